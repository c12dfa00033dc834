// An asynchronous semaphore: limits what is in flight, such as bytes, requests or copies.
#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <utility>

#include "base/loop.h"

namespace vnetfs {

class Semaphore;

// Units acquired from a Semaphore, released on destruction.
class Permit {
 public:
  Permit() = default;
  Permit(Permit&& other) noexcept
      : window_(std::exchange(other.window_, nullptr)), units_(std::exchange(other.units_, 0)) {}
  Permit& operator=(Permit&& other) noexcept {
    std::swap(window_, other.window_);
    std::swap(units_, other.units_);
    return *this;
  }
  ~Permit() { release(); }

  void release();
  std::size_t units() const { return units_; }

 private:
  friend class Semaphore;
  Permit(Semaphore* window, std::size_t units) : window_(window), units_(units) {}
  Semaphore* window_ = nullptr;
  std::size_t units_ = 0;
};

// Strictly FIFO: small requests do not overtake a large one. A request for more than the limit acquires the whole
// limit. The semaphore must outlive its permits and waiting tasks.
class Semaphore {
 public:
  Semaphore(Loop& loop, std::size_t limit) : loop_(loop), limit_(limit) {}
  ~Semaphore();
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  // Fails only with `cancelled`.
  Task<Result<Permit>> acquire(std::size_t units);
  // Returns nothing instead of waiting.
  std::optional<Permit> try_acquire(std::size_t units);
  // A lower limit takes effect as permits are released.
  void set_limit(std::size_t limit);

  std::size_t limit() const { return limit_; }
  std::size_t used() const { return used_; }
  std::size_t waiting() const { return waiting_.size(); }

 private:
  friend class Permit;
  struct Waiter {
    Waiter(Loop& loop, std::size_t wanted) : wait_point(loop), units(wanted) {}
    WaitPoint wait_point;
    std::size_t units;
    bool granted = false;
  };
  bool fits(std::size_t units) const { return used_ == 0 || (used_ <= limit_ && units <= limit_ - used_); }
  void give_back(std::size_t units);
  void grant();

  Loop& loop_;
  std::size_t limit_;
  std::size_t used_ = 0;
  std::list<Waiter*> waiting_;  // in order of arrival, not granted yet; each lives in the frame of acquire()
};

}  // namespace vnetfs
