#include "node/client/remote/file_attempts.h"
#include "node/model/protocol/session_messages.h"

namespace vnetfs::node {

Task<Status> FileAttempts::cancel_unanswered(RemoteMetadataClient& through, SessionAndFile of, Instant deadline) {
  // An attempt stays listed until it is cancelled, so that concurrent requests wait for that, too.
  for (auto next = unanswered_.find(of); next != unanswered_.end(); next = unanswered_.find(of)) {
    const std::uint64_t attempt = next->second;
    net::CancelAttemptRequest request{.session = of.first, .file = of.second, .attempt = attempt};
    CO_RETURN_IF_ERROR(co_await through.call<net::CancelAttempt>(std::move(request), true, deadline - env_.now()));
    std::erase_if(unanswered_, [attempt](const auto& listed) { return listed.second == attempt; });
  }
  co_return Status();
}

}  // namespace vnetfs::node
