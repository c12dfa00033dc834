#include "node/client/remote/change_feed.h"

#include <algorithm>

namespace vnetfs::node {

Task<Result<FeedPage>> ChangeFeed::read(std::string path, std::string cursor, Duration wait) {
  const Instant begun = env_.now();
  net::ReadChangesRequest request{std::move(path), std::move(cursor)};
  while (true) {
    auto response = co_await files_.call<net::ReadChanges>(request, true, timeout_);
    rolled_back_ = response.is(Code::precondition_failed);
    if (rolled_back_) co_return Error(Code::expired, std::string(response.error().message()));
    CO_ASSIGN_OR_RETURN(FeedPage page, std::move(response));
    const Duration left = wait - (env_.now() - begun);
    if (!page.changes.empty() || left <= Duration(0)) co_return page;
    request.cursor = std::move(page.cursor);
    if (!page.more) CO_RETURN_IF_ERROR(co_await sleep_for(env_, std::min(left, kPollEvery)));
  }
}

}  // namespace vnetfs::node
