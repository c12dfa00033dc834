// Sends the requests of a client session that change the locks of a file, or whether it is kept open. A member may
// execute such a request long after the client has stopped waiting for it, and undo later ones. So an attempt without
// an answer is cancelled before the next one for the same file is sent.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "node/client/remote/remote_metadata_client.h"
#include "node/model/protocol/session_messages.h"

namespace vnetfs::node {

class FileAttempts {
 public:
  explicit FileAttempts(Env& env) : env_(env) {}

  // Makes attempts until one is answered or the timeout passes. `through` must outlive the task.
  template <class Method>
  Task<Result<typename Method::Response>> call(RemoteMetadataClient& through, Id file, typename Method::Request request,
                                               Duration timeout);
  // When the session has ended, its attempts do no harm.
  void forget() { unanswered_.clear(); }

 private:
  using SessionAndFile = std::pair<Id, Id>;
  Task<Status> cancel_unanswered(RemoteMetadataClient& through, SessionAndFile of, Instant deadline) {
    // An attempt stays listed until it is cancelled, so that concurrent requests wait for that, too.
    for (auto next = unanswered_.find(of); next != unanswered_.end(); next = unanswered_.find(of)) {
      const std::uint64_t attempt = next->second;
      net::CancelAttemptRequest request{.session = of.first, .file = of.second, .attempt = attempt};
      CO_RETURN_IF_ERROR(co_await through.call<net::CancelAttempt>(std::move(request), true, deadline - env_.now()));
      std::erase_if(unanswered_, [attempt](const auto& listed) { return listed.second == attempt; });
    }
    co_return Status();
  }

  Env& env_;
  std::uint64_t last_attempt_ = 0;
  // The attempts without a response that are not cancelled yet. For each file, at most as many as there were requests
  // at the same time.
  std::multimap<SessionAndFile, std::uint64_t> unanswered_;
};

template <class Method>
Task<Result<typename Method::Response>> FileAttempts::call(RemoteMetadataClient& through, Id file,
                                                           typename Method::Request request, Duration timeout) {
  static_assert(!Method::kInfo.idempotent, "an attempt must not be sent twice");
  const Instant deadline = env_.now() + timeout;
  const SessionAndFile of(request.session, file);
  while (true) {
    CO_RETURN_IF_ERROR(co_await cancel_unanswered(through, of, deadline));
    request.attempt = ++last_attempt_;
    auto answer = co_await through.call<Method>(request, false, deadline - env_.now());
    if (answer.ok()) co_return answer;
    if (answer.is(Code::cancelled) || may_succeed(answer.error())) unanswered_.emplace(of, request.attempt);
    if (!answer.is(Code::outcome_unknown) || env_.now() >= deadline) co_return answer;
  }
}

}  // namespace vnetfs::node
