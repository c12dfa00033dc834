#include "node/server/feed/change_filter.h"

#include <algorithm>

#include "base/loop_scheduler.h"
#include "node/model/schema/path_text.h"

namespace vnetfs::node {

std::size_t estimated_size(const std::vector<FeedChange>& changes) {
  constexpr std::size_t kFixedBytes = 104;
  std::size_t bytes = 0;
  for (const FeedChange& each : changes)
    bytes += kFixedBytes + each.path.size() + each.from.size() + each.present_path.size() + each.present_from.size() +
             (each.file.label ? sizeof(VersionLabel) + each.file.label->imported_id.size() : 0) +
             each.file.object_etag.size();
  return bytes;
}

bool ChangeFilter::may_see(const std::string& directory, const std::string& name) const {
  const std::string path = path_with_name(directory, name);
  return caller_.rights->allow(Permission::read, path) && (path == top_ || caller_.rights->allow_listing(directory));
}

std::string ChangeFilter::visible(const std::string& directory, const std::string& name) const {
  std::string path = path_with_name(directory, name);
  return !directory.empty() && is_within(top_, path) && may_see(directory, name) ? path : std::string();
}

Task<Result<std::string>> ChangeFilter::present_path(Id directory) {
  CO_RETURN_IF_ERROR(co_await next_turn(loop_));
  // Parents that are read at different times may form a cycle. The renames follow in the feed.
  CO_ASSIGN_OR_RETURN(const std::optional<Path> below, co_await ancestors_.path_below(top_id_, directory, timeout_));
  if (!below) co_return std::string();
  co_return below->root() ? top_ : absolute_path(top_, below->to_string());
}

Task<Status> ChangeFilter::locate(const JournalRecord& record, const JournalName& name, std::string& path,
                                  std::string& present) {
  const JournalDirectory& directory = record.directories[name.directory];
  CO_ASSIGN_OR_RETURN(const std::string above, co_await present_path(directory.id));
  path = visible(directory.path, name.name);
  present = path == top_ && above.empty() ? top_ : visible(above, name.name);
  // The name may have been removed before its directory became readable. But the writer's path may also be outdated.
  if (!present.empty() && !directory.path.empty() && !may_see(directory.path, name.name)) {
    rescans_[above] = directory.id;
    present.clear();
  }
  if (path.empty()) path = present;
  co_return Status();
}

Task<Result<std::vector<std::string>>> ChangeFilter::paths_of(Id file) {
  const dht::ScanLimits limits;
  const std::uint64_t parents_max = ancestors_.headers_read() + kLinkDirectoriesMax;
  std::vector<std::string> paths;
  std::size_t bytes = 0;
  for (ByteVector from = begin_of(RecordKind::link); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(file, from, end_of(RecordKind::link), limits, timeout_));
    for (const dht::Record& record : page.records) {
      const std::optional<LinkName> link = link_name_in(record.key);
      if (!link) co_return Error(Code::damaged, "a name of " + file.short_hex() + " is invalid");
      CO_ASSIGN_OR_RETURN(const std::string above, co_await present_path(link->directory));
      std::string path = visible(above, link->name);
      bytes += path.size();
      if (!path.empty()) paths.push_back(std::move(path));
      if (bytes > kChangesBytesMax || paths.size() > kNamesFoundMax || ancestors_.headers_read() > parents_max)
        co_return Code::too_large;
    }
    from = std::move(page.next);
  }
  std::ranges::sort(paths);
  co_return paths;
}

Task<Status> ChangeFilter::add(const JournalRecord& record, const JournalChange& change,
                               std::vector<FeedChange>& changes) {
  FeedChange shown{.kind = change.kind, .time = record.time, .file = change.file};
  if (change.at) CO_RETURN_IF_ERROR(co_await locate(record, *change.at, shown.path, shown.present_path));
  if (change.from) CO_RETURN_IF_ERROR(co_await locate(record, *change.from, shown.from, shown.present_from));
  if (shown.kind == ChangeKind::renamed && shown.from.empty()) shown.kind = ChangeKind::created;
  if (shown.kind == ChangeKind::renamed && shown.path.empty()) {
    shown.kind = ChangeKind::removed;
    shown.path.swap(shown.from);
    shown.present_path.swap(shown.present_from);
  }
  shown.moved = change.from && shown.kind != ChangeKind::renamed;
  if (!shown.path.empty()) changes.push_back(shown);
  if (change.from && change.at && change.file.type == FileType::directory) {
    // The tree has come to its path with a directory above it. Until then, its files have seemed to be missing.
    const std::string moved = path_with_name(record.directories[change.at->directory].path, change.at->name);
    if (moved != top_ && is_within(moved, top_)) rescans_[top_] = top_id_;
  }
  if (!change.other_names) co_return Status();
  if (!links_.contains(change.file.id)) {
    auto found = co_await paths_of(change.file.id);
    links_.emplace(change.file.id, std::move(found));
  }
  const auto& paths = links_.at(change.file.id);
  if (!paths.ok()) co_return paths.error();
  const ChangeKind kind = change.kind == ChangeKind::modified ? ChangeKind::modified : ChangeKind::attributes;
  for (const std::string& path : *paths)
    if (path != shown.present_path)
      changes.push_back({.kind = kind, .path = path, .present_path = path, .time = record.time, .file = change.file});
  co_return Status();
}

Task<Result<std::vector<FeedChange>>> ChangeFilter::changes_in(const JournalRecord& record) {
  std::vector<FeedChange> changes;
  for (const JournalChange& change : record.changes) {
    const Status added = co_await add(record, change, changes);
    if (!added.ok() && !added.is(Code::too_large)) co_return added.error();
    if (!added.ok()) rescans_[top_] = top_id_;
    if (estimated_size(changes) <= kChangesBytesMax) continue;
    while (estimated_size(changes) > kChangesBytesMax) changes.resize(changes.size() / 2);
    rescans_[top_] = top_id_;
    break;
  }
  for (const auto& [path, id] : rescans_) {
    const ChangedFile file{id, FileType::directory};
    if (rescanned_.insert(path).second)
      changes.push_back(
          {.kind = ChangeKind::rescan, .path = path, .present_path = path, .time = record.time, .file = file});
  }
  rescans_.clear();
  co_return changes;
}

}  // namespace vnetfs::node
