#include "tests/scenarios/features_feed.h"

#include "node/client/remote/change_feed.h"

namespace vnetfs::sim::features {

Task<Status> FeedCheck::start() {
  if (run_.seed() % 4 == 0) co_return Status();
  node::ChangeFeed feed(admin_.client().env, admin_.client().files, kActorTimeout);
  CO_ASSIGN_OR_RETURN(const node::FeedPage page, co_await feed.read("/", std::string()));
  cursor_ = page.cursor;
  co_return Status();
}

Task<Status> FeedCheck::verify(const Model& model) {
  if (cursor_.empty()) co_return Status();
  // First, since that has mounts store what they have buffered.
  std::set<std::pair<std::string, std::uint64_t>> missing;
  for (const auto& name : model.names) {
    if (is_in_snapshot(name.first)) continue;
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await admin_.client().names.stat(name.first, false, kActorTimeout));
    missing.emplace(name.first, file.version);
  }
  node::ChangeFeed feed(admin_.client().env, admin_.client().files, kActorTimeout);
  node::FeedPage page{.cursor = cursor_, .more = true};
  while (page.more) {
    CO_ASSIGN_OR_RETURN(page, co_await feed.read("/", page.cursor));
    run_.measure("changes in the feed", page.changes.size());
    for (const node::FeedChange& change : page.changes) missing.erase({change.present_path, change.file.version});
  }
  co_return missing.empty() ? Status() : violation("the feed lacks the last change of " + missing.begin()->first);
}

}  // namespace vnetfs::sim::features
