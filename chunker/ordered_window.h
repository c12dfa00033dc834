// Runs work on the pool in parallel and returns the results in the order of submission. The total weight of pending
// work and results, including those still in use by the consumer, is bounded.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/event.h"
#include "base/pool.h"

namespace vnetfs::chunker {

// The part of a window that a result occupies while the consumer uses it; released on destruction. May outlive the
// window. Loop thread only.
class WindowShare {
 public:
  // The total weight in the window, and an event for waiting until it changes.
  struct Usage {
    explicit Usage(Loop& loop) : changed(loop) {}
    std::size_t weight = 0, pieces = 0;
    Event changed;
  };

  WindowShare() = default;
  WindowShare(std::shared_ptr<Usage> usage, std::size_t weight) : usage_(std::move(usage)), weight_(weight) {}
  WindowShare(WindowShare&& other) noexcept : usage_(std::move(other.usage_)), weight_(other.weight_) {}
  WindowShare& operator=(WindowShare&& other) noexcept {
    std::swap(usage_, other.usage_);
    std::swap(weight_, other.weight_);
    other.release();
    return *this;
  }
  ~WindowShare() { release(); }

  // Releases it early. The caller must then account for the memory of the result itself.
  void release() {
    if (usage_ == nullptr) return;
    usage_->weight -= weight_;
    --usage_->pieces;
    usage_->changed.notify_all();
    usage_.reset();
  }

 private:
  std::shared_ptr<Usage> usage_;
  std::size_t weight_ = 0;
};

// One producer and one consumer, both on the loop thread. drain() must have returned before destruction.
template <class T>
class OrderedWindow {
 public:
  struct Item {
    T value;
    WindowShare share;
  };
  using WeightOf = std::size_t (*)(const T&);

  // Two pieces are always admitted, whatever their weight: one in use by the consumer, and the next one. `weight_of`
  // gives the weight of a result, which may be less than that of the work.
  OrderedWindow(Loop& loop, Pool& pool, std::size_t weight_max, WeightOf weight_of = nullptr)
      : pool_(pool),
        weight_max_(weight_max),
        weight_of_(weight_of),
        usage_(std::make_shared<WindowShare::Usage>(loop)),
        idle_(loop) {}
  ~OrderedWindow() { CHECK(running_ == 0); }
  OrderedWindow(const OrderedWindow&) = delete;
  OrderedWindow& operator=(const OrderedWindow&) = delete;

  // Submits work, and waits while the window is full. The weight counts until the consumer has released the result.
  // Returns `cancelled`, without running the work, if the task is cancelled.
  Task<Status> put(std::size_t weight, std::move_only_function<T()> work) {
    CHECK(!finished_);
    while (usage_->pieces >= kPiecesMin && usage_->weight + weight > weight_max_) {
      bool woken = co_await usage_->changed.wait();
      if (!woken || abandoned_) co_return Code::cancelled;
    }
    usage_->weight += weight;
    ++usage_->pieces;
    auto slot = std::make_shared<Slot>();
    slot->weight = weight;
    slot->work = std::move(work);
    slots_.push_back(slot);
    ++running_;
    auto run = [slot] {
      slot->result.emplace(slot->work());
      slot->work = nullptr;
    };
    auto done = [this, slot] { ended(*slot); };
    pool_.submit(run, done);
    co_return Status();
  }

  // Call after the last put().
  void finish() {
    finished_ = true;
    usage_->changed.notify_all();
  }
  // Call if the input is incomplete. From now on next() returns `cancelled`, so that the results are not mistaken for
  // complete ones.
  void abandon() {
    finished_ = abandoned_ = true;
    usage_->changed.notify_all();
  }

  // Returns the next result, or nothing after the last one. Returns `cancelled` if the task is cancelled, or after
  // abandon().
  Task<Result<std::optional<Item>>> next() {
    while (!abandoned_ && (slots_.empty() ? !finished_ : !slots_.front()->done)) {
      bool woken = co_await usage_->changed.wait();
      if (!woken) co_return Code::cancelled;
    }
    if (abandoned_) co_return Code::cancelled;
    std::optional<Item> taken;
    if (!slots_.empty()) {
      Slot& first = *slots_.front();
      taken.emplace(Item{std::move(*first.result), WindowShare(usage_, first.weight)});
      slots_.pop_front();
    }
    co_return std::move(taken);
  }

  // Waits until the pool has finished all work of this window, even in a cancelled task, and discards the remaining
  // results. Call after producer and consumer have ended, once at a time.
  Task<void> drain() {
    if (running_ > 0) co_await idle_.wait_uncancellable();
    for (const auto& slot : slots_) WindowShare(usage_, slot->weight).release();
    slots_.clear();
  }

  std::size_t weight() const { return usage_->weight; }

 private:
  static constexpr std::size_t kPiecesMin = 2;
  struct Slot {
    std::size_t weight = 0;
    bool done = false;  // set on the loop thread; until then `result` belongs to the pool
    std::move_only_function<T()> work;
    std::optional<T> result;
  };

  void ended(Slot& slot) {
    slot.done = true;
    if (weight_of_ != nullptr) {
      std::size_t less = slot.weight - std::min(slot.weight, weight_of_(*slot.result));
      slot.weight -= less;
      usage_->weight -= less;
    }
    --running_;
    usage_->changed.notify_all();
    if (running_ == 0) idle_.wake();
  }

  Pool& pool_;
  const std::size_t weight_max_;
  const WeightOf weight_of_;
  const std::shared_ptr<WindowShare::Usage> usage_;
  std::size_t running_ = 0;
  bool finished_ = false, abandoned_ = false;
  std::deque<std::shared_ptr<Slot>> slots_;
  WaitPoint idle_;
};

}  // namespace vnetfs::chunker
