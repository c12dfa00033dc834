#include "net/served_requests.h"

#include <utility>

namespace vnetfs::net {

void ServedRequests::admit(std::size_t bytes, Instant now) {
  CHECK(admitted_ == 0 && bytes > 0);
  ++count_;
  bytes_ += bytes;
  load_.add(party_, &Load::Usage::requests, 1);
  admitted_ = bytes;
  admitted_at_ = now;
}

bool ServedRequests::charge(std::size_t arrived) {
  if (admitted_ == 0 || arrived <= charged_) return true;
  if (!load_.bytes_fit(party_, arrived - charged_)) return false;
  load_.add(party_, &Load::Usage::bytes, arrived - charged_);
  charged_ = arrived;
  return true;
}

void ServedRequests::end_admitted() { release(std::exchange(admitted_, 0), std::exchange(charged_, 0)); }

void ServedRequests::release(std::size_t bytes, std::size_t charged) {
  if (bytes == 0) return;
  CHECK(count_ > 0 && bytes_ >= bytes);
  --count_;
  bytes_ -= bytes;
  load_.remove(party_, &Load::Usage::requests, 1);
  load_.remove(party_, &Load::Usage::bytes, charged);
}

void ServedRequests::spawn(std::uint64_t id, const MethodInfo& method, Instant deadline, Task<void> task) {
  Running& request = running_[id];
  request = {.method = &method, .bytes = std::exchange(admitted_, 0), .deadline = deadline};
  charged_ = 0;
  tasks_.spawn(std::move(task), request.task);
}

bool ServedRequests::finish(std::uint64_t id) {
  auto found = running_.find(id);
  CHECK(found != running_.end());
  const bool wanted = !found->second.cancelled;
  release(found->second.bytes, found->second.bytes);
  running_.erase(found);
  return wanted;
}

bool ServedRequests::renew(std::uint64_t id, Instant deadline) {
  auto found = running_.find(id);
  if (found == running_.end() || found->second.cancelled) return false;
  found->second.deadline = deadline;
  return true;
}

bool ServedRequests::cancel(std::uint64_t id) {
  auto found = running_.find(id);
  if (found == running_.end() || found->second.cancelled) return false;
  found->second.cancelled = true;
  tasks_.cancel(found->second.task);
  return true;
}

}  // namespace vnetfs::net
