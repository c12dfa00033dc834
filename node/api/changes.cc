// The change feed in the public API.
#include "node/api/core.h"
#include "node/client/remote/change_feed.h"

namespace vortex {

namespace {

constexpr std::chrono::milliseconds kChangesWaitMax = std::chrono::hours(24 * 365);

Task<vnetfs::Result<node::FeedPage>> read_feed(node::ClientParts& parts, std::string path, std::string cursor,
                                               Duration wait) {
  node::ChangeFeed feed(parts.env, parts.files, parts.timeout);
  co_return co_await feed.read(std::move(path), std::move(cursor), wait);
}

ChangePage change_page_of(node::FeedPage read) {
  ChangePage page{.cursor = std::move(read.cursor), .more = read.more};
  for (node::FeedChange& each : read.changes)
    page.changes.push_back({static_cast<ChangeKind>(each.kind), std::move(each.path), std::move(each.from),
                            std::move(each.present_path), std::move(each.present_from),
                            static_cast<FileType>(each.file.type), each.file.size, each.file.version,
                            time_of(each.time)});
  return page;
}

}  // namespace

Result<ChangePage> Changes::read(std::string path, std::string cursor, std::chrono::milliseconds wait) {
  wait = std::clamp(wait, std::chrono::milliseconds(0), kChangesWaitMax);
  auto make = [=](node::ClientParts& parts) { return read_feed(parts, path, cursor, wait); };
  return core_->run<ChangePage>(make, change_page_of);
}

}  // namespace vortex
