#include "node/client/mirror/large_files.h"

#include "base/join_or_cancel.h"
#include "node/client/mirror/round_plan.h"
#include "node/client/remote/change_feed.h"
#include "node/model/schema/path_text.h"

namespace vnetfs::node {

LargeFiles::LargeFiles(MirrorLink& link, SyncOptions options, std::string cursor, SyncResult& result)
    : link_(link), options_(std::move(options)), cursor_(std::move(cursor)), result_(result) {
  for (const std::string& path : std::exchange(result.large, {})) large_.add(path, true);
}

Task<Status> LargeFiles::run() {
  TaskGroup sending(link_.env.loop());
  sending.spawn(send());
  const Status copied = co_await copy_later_changes();
  if (!copied.ok()) sending.cancel();
  co_await join_or_cancel(sending);
  CO_RETURN_IF_ERROR(copied);
  co_return *sent_;
}

Task<void> LargeFiles::send() {
  TreeSync sync(link_, {.source = options_.source, .due = options_.due}, large_, result_);
  sent_ = co_await sync.run();
}

ChangedPaths LargeFiles::select(const std::vector<FeedChange>& changes) {
  const std::string& top = options_.source;
  for (const FeedChange& change : changes) {
    const bool is_new = change.kind == ChangeKind::created && !change.moved;
    if (change.file.type != FileType::directory || !replaces_whole(change) || is_new) continue;
    held_.add(change, top);
    ++held_count_;
  }
  auto waits = [&](const std::string& path) {
    return is_within(top, path) && (held_.covers(relative_path(top, path)) || large_.covers(relative_path(top, path)));
  };
  ChangedPaths selected;
  for (const FeedChange& change : changes)
    if (!waits(change.present_path) && !waits(change.present_from)) selected.add(change, top);
  return selected;
}

Task<Status> LargeFiles::copy_later_changes() {
  ChangeFeed feed(link_.env, link_.from.files, link_.from.timeout);
  const ChangedPaths none;
  for (bool more = false; held_count_ < RoundPlan::kChangesMax;) {
    if (!more) CO_RETURN_IF_ERROR(co_await sleep_for(link_.env, ChangeFeed::kPollEvery));
    if (sent_) break;
    auto page = co_await feed.read(options_.source, cursor_);
    more = page.ok() && page->more;
    // The next round deals with it.
    if (!page.ok() || page->directory != options_.source) continue;
    cursor_ = std::move(page->cursor);
    const ChangedPaths changed = select(page->changes);
    if (changed.entries.empty()) continue;
    SyncResult ignored;
    TreeSync sync(link_, {.source = options_.source, .due = &none, .mode = SyncMode::only_small}, changed, ignored);
    CO_RETURN_IF_ERROR(co_await sync.run());
  }
  co_return Status();
}

}  // namespace vnetfs::node
