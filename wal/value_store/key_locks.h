// Locks that serialize the operations on each value.
#pragma once

#include <list>
#include <unordered_map>
#include <utility>

#include "base/id.h"
#include "base/loop.h"

namespace vnetfs::wal::values {

class KeyLocks;

// Releases the lock on destruction.
class KeyLock {
 public:
  KeyLock() = default;
  KeyLock(KeyLocks* locks, const Id& id) : locks_(locks), id_(id) {}
  KeyLock(KeyLock&& other) noexcept : locks_(std::exchange(other.locks_, nullptr)), id_(other.id_) {}
  KeyLock& operator=(KeyLock&& other) noexcept {
    std::swap(locks_, other.locks_);
    std::swap(id_, other.id_);
    return *this;
  }
  ~KeyLock() { release(); }
  void release();
  explicit operator bool() const { return locks_ != nullptr; }

 private:
  KeyLocks* locks_ = nullptr;
  Id id_;
};

// Locks are granted in the order of requests. Must outlive its locks and all waiting callers.
class KeyLocks {
 public:
  explicit KeyLocks(Loop& loop) : loop_(loop) {}

  // Returns an empty lock instead of waiting.
  KeyLock try_acquire(const Id& id) { return KeyLock(held_.try_emplace(id).second ? this : nullptr, id); }
  // Returns an error only if the task is cancelled.
  Task<Result<KeyLock>> acquire(Id id) {
    if (held_.try_emplace(id).second) co_return KeyLock(this, id);
    Waiter waiter(loop_);
    auto& line = held_[id];
    auto position = line.insert(line.end(), &waiter);
    bool woken = co_await waiter.wait_point.wait();
    if (waiter.granted) {
      KeyLock lock(this, id);  // released again if the task was cancelled at the same time
      if (!woken) co_return Code::cancelled;
      co_return std::move(lock);
    }
    held_[id].erase(position);
    co_return Code::cancelled;
  }

 private:
  friend class KeyLock;
  struct Waiter {
    explicit Waiter(Loop& loop) : wait_point(loop) {}
    WaitPoint wait_point;
    bool granted = false;
  };
  void release(const Id& id) {
    auto line = held_.find(id);
    if (line->second.empty()) {
      held_.erase(line);
      return;
    }
    Waiter* next = line->second.front();
    line->second.pop_front();
    next->granted = true;
    next->wait_point.wake();
  }

  Loop& loop_;
  std::unordered_map<Id, std::list<Waiter*>> held_;  // by id; waiters live in the frames of acquire()
};

inline void KeyLock::release() {
  if (locks_) std::exchange(locks_, nullptr)->release(id_);
}

}  // namespace vnetfs::wal::values
