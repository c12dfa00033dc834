// The requests of a peer that this node handles at the moment, and what they use.
#pragma once

#include <map>

#include "base/task_group.h"
#include "net/load.h"
#include "net/messages/method.h"

namespace vnetfs::net {

// A request is admitted when its header has arrived. Its bytes count for the connection immediately, and for the node
// as they arrive, so that a peer cannot use up the node's limits by announcing large requests. When it is complete, it
// is answered at once or taken over by a task.
class ServedRequests {
 public:
  ServedRequests(Loop& loop, Load& load, Load::Party& party) : load_(load), party_(party), tasks_(loop) {}
  ~ServedRequests() { CHECK(count_ == 0); }

  // No request is in progress.
  bool empty() const { return count_ == 0; }
  std::size_t count() const { return count_; }

  // Whether another request of this size may begin.
  bool fits(std::size_t bytes, Priority priority) const {
    return fits_window(count_, bytes_, bytes, priority) && load_.request_fits(party_);
  }
  void admit(std::size_t bytes, Instant now);
  // The size of the request that is being received or handled; 0: none.
  std::size_t admitted_bytes() const { return admitted_; }
  Instant admitted_at() const { return admitted_at_; }
  // The received part of this request has grown. False if there is no space for it on the node: it must be refused.
  bool charge(std::size_t arrived);
  // This request has ended. No effect if a task has taken it over.
  void end_admitted();

  bool running(std::uint64_t id) const { return !running_.empty() && running_.contains(id); }
  // Starts a task that has taken over the admitted request. It ends with finish().
  void spawn(std::uint64_t id, const MethodInfo& method, Instant deadline, Task<void> task);
  // False if no response is wanted any more.
  bool finish(std::uint64_t id);
  // The peer does not want the response any more. False if the request has ended or was cancelled before.
  bool cancel(std::uint64_t id);
  // Moves the deadline. False if the request has ended or was cancelled.
  bool renew(std::uint64_t id, Instant deadline);
  // Cancels the tasks whose deadlines have passed, and calls expired(id, method) for each. Returns the next deadline.
  template <class Expired>
  Instant expire(Instant now, Expired expired);

  void cancel_all() { tasks_.cancel(); }
  // Returns when all tasks have ended.
  Task<void> join() { return tasks_.join(); }

 private:
  struct Running {
    const MethodInfo* method = nullptr;
    std::size_t bytes = 0;
    Instant deadline;
    bool cancelled = false;  // no response is wanted any more
    TaskGroup::Handle task;
  };
  void release(std::size_t bytes, std::size_t charged);

  Load& load_;
  Load::Party& party_;
  std::size_t count_ = 0, bytes_ = 0;       // admitted and not yet answered
  std::size_t admitted_ = 0, charged_ = 0;  // the request being received: its size, and the part in the node's load
  Instant admitted_at_;
  std::map<std::uint64_t, Running> running_;
  TaskGroup tasks_;
};

template <class Expired>
Instant ServedRequests::expire(Instant now, Expired expired) {
  Instant next = Instant::max();
  for (auto& [id, request] : running_) {
    if (request.cancelled) continue;
    if (request.deadline > now) {
      next = std::min(next, request.deadline);
      continue;
    }
    request.cancelled = true;
    tasks_.cancel(request.task);
    expired(id, *request.method);
  }
  return next;
}

}  // namespace vnetfs::net
