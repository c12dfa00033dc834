// A bounded queue between coroutines of one loop.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <utility>

#include "base/event.h"

namespace vnetfs {

// FIFO, for any number of producers and consumers, which it must outlive.
template <class T>
class BoundedQueue {
 public:
  BoundedQueue(Loop& loop, std::size_t limit) : limit_(limit), filled_(loop), emptied_(loop) { CHECK(limit > 0); }

  // Returns false and leaves `item` untouched if the queue is full or closed.
  bool try_push(T&& item) {
    if (closed_ || items_.size() >= limit_) return false;
    items_.push_back(std::move(item));
    filled_.notify_one();
    return true;
  }
  std::optional<T> try_pop() {
    if (items_.empty()) return std::nullopt;
    std::optional<T> item(std::move(items_.front()));
    items_.pop_front();
    emptied_.notify_one();
    return item;
  }

  // Waits for space. `closed` if the queue is closed.
  Task<Status> push(T item) {
    while (!closed_ && items_.size() >= limit_) {
      bool woken = co_await emptied_.wait();
      if (!woken) co_return Code::cancelled;
    }
    co_return try_push(std::move(item)) ? Status() : Code::closed;
  }
  // Waits for an item. `closed` if the queue is closed and empty.
  Task<Result<T>> pop() {
    while (items_.empty()) {
      if (closed_) co_return Code::closed;
      bool woken = co_await filled_.wait();
      if (!woken) co_return Code::cancelled;
    }
    co_return Result<T>(*try_pop());
  }

  // Rejects new items. Queued items can still be taken.
  void close() {
    closed_ = true;
    filled_.notify_all();
    emptied_.notify_all();
  }
  bool closed() const { return closed_; }
  std::size_t size() const { return items_.size(); }
  bool empty() const { return items_.empty(); }

 private:
  const std::size_t limit_;
  std::deque<T> items_;
  bool closed_ = false;
  Event filled_, emptied_;
};

}  // namespace vnetfs
