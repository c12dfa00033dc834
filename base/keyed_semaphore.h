// A separate limit for each of many names, such as tenants. Before a common semaphore, it keeps one of them from
// filling the queue of all.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/semaphore.h"

namespace vnetfs {

// A name takes memory only while it has permits or waits for one. The semaphore must outlive both.
class KeyedSemaphore {
 public:
  // One unit, released on destruction.
  using Permit = std::shared_ptr<const void>;

  KeyedSemaphore(Loop& loop, std::size_t limit_of_each) : loop_(loop), limit_(limit_of_each) {}
  ~KeyedSemaphore() { CHECK(semaphores_.empty()); }

  // Fails only with `cancelled`.
  Task<Result<Permit>> acquire(std::string name);

 private:
  class Claim;

  Loop& loop_;
  const std::size_t limit_;
  std::map<std::string, std::weak_ptr<Semaphore>> semaphores_;
};

}  // namespace vnetfs
