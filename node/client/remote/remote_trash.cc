#include "node/client/remote/remote_trash.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRestoredAtOnce = 32;

bool is_trashed_directory(const net::TrashItem& item) {
  return item.type == static_cast<std::uint8_t>(FileType::directory);
}

// The attributes for a directory of which the trash has no record. It may have kept others from reading its files.
Attributes private_directory() { return Attributes{.mode = 0700}; }

}  // namespace

Task<Result<std::vector<net::TrashItem>>> RemoteTrash::list(std::string path, TrashFilter filter) {
  std::vector<net::TrashItem> items;
  net::ListTrashRequest request{.path = std::move(path), .below = filter.below};
  while (true) {
    CO_ASSIGN_OR_RETURN(net::ListTrashResponse page, co_await files_.call<net::ListTrash>(request, true, timeout_));
    for (net::TrashItem& item : page.items) {
      if (item.type > static_cast<std::uint8_t>(max_enum_value(FileType()))) co_return Code::bad_message;
      if (item.removed >= filter.since && filter.id.value_or(item.id) == item.id) items.push_back(std::move(item));
    }
    if (items.size() > kTrashItemsMax)
      co_return Error(Code::too_large, "the trash has too many items there; name the directories below it one by one");
    if (!page.next) break;
    request.after = std::move(*page.next);
  }
  std::ranges::sort(items, [](const net::TrashItem& a, const net::TrashItem& b) {
    return std::tie(a.path, b.removed, a.id) < std::tie(b.path, a.removed, b.id);
  });
  co_return items;
}

Task<Result<Inode>> RemoteTrash::restore_item(TrashKey item, std::string to) {
  return files_.apply_for_inode(std::move(to), op::Restore{std::move(item)}, names_.change(timeout_));
}

Task<Status> RemoteTrash::restore_parents(Path path) {
  Path above;
  for (std::size_t i = 0; i + 1 < path.names.size(); ++i) {
    above.names.push_back(path.names[i]);
    const std::string text = above.to_string();
    auto there = co_await names_.stat(text, false, timeout_);
    // What is in the way is reported for the items themselves.
    if (there.ok() || there.is(Code::permission_denied) || there.is(Code::not_directory)) continue;
    if (!there.is(Code::not_found)) co_return there.error();
    TrashFilter exact;
    exact.below = false;
    CO_ASSIGN_OR_RETURN(std::vector<net::TrashItem> items, co_await list(text, exact));
    auto latest = std::ranges::find_if(items, is_trashed_directory);
    Result<Inode> made = Code::expired;
    if (latest != items.end()) made = co_await restore_item(latest->key, text);
    if (made.is(Code::expired)) made = co_await names_.make_directory(text, true, private_directory(), timeout_);
    if (!made.ok() && !made.is(Code::exists)) co_return made.error();
  }
  co_return Status();
}

Task<Status> RemoteTrash::restore_below(net::TrashItem item, std::string to, RestoredTree& tree) {
  auto restored = co_await restore_item(item.key, to);
  if (restored.is(Code::not_found)) {
    // Its directory was renamed since, or has left the trash.
    const std::string parent = to.substr(0, std::max<std::size_t>(to.rfind('/'), 1));
    restored = co_await names_.make_directory(parent, true, private_directory(), timeout_);
    if (restored.ok()) restored = co_await restore_item(item.key, to);
  }
  if (restored.is(Code::exists) && is_trashed_directory(item)) {
    auto there = co_await names_.stat(to, false, timeout_);
    if (there.ok() && there->type == FileType::directory) co_return Status();
  }
  if (restored.ok()) {
    ++tree.restored;
    co_return Status();
  }
  const bool taken = restored.is(Code::exists) || restored.is(Code::not_directory) || restored.is(Code::invalid_path);
  // A file whose inode was lost with its partition must not keep the rest of the tree in the trash.
  const bool gone = restored.is(Code::expired) || restored.is(Code::damaged);
  if (!taken && !gone) co_return restored.error();
  if (tree.skipped++ < RestoredTree::kSkippedNamed)
    tree.first_skipped.push_back(RestoredTree::Skipped{std::move(to), restored.error()});
  co_return Status();
}

Task<Status> RemoteTrash::restore_level(std::vector<net::TrashItem> items, Path from, Path to, RestoredTree& tree) {
  BoundedTasks tasks(env_.loop(), kRestoredAtOnce);
  for (net::TrashItem& item : items) {
    auto path = Path::parse(item.path);
    if (!path.ok() || !from.covers(*path)) tasks.fail(Code::bad_message);
    if (!tasks.ok()) break;
    Path target = to;
    const auto rest = path->names.begin() + static_cast<std::ptrdiff_t>(from.names.size());
    target.names.insert(target.names.end(), rest, path->names.end());
    co_await tasks.start(restore_below(std::move(item), target.to_string(), tree));
  }
  co_return co_await tasks.join();
}

Task<Result<RestoredTree>> RemoteTrash::restore(std::string path, TrashFilter filter, std::string to) {
  CO_ASSIGN_OR_RETURN(Path from, Path::parse(path));
  CO_ASSIGN_OR_RETURN(Path target, Path::parse(to.empty() ? path : to));
  CO_ASSIGN_OR_RETURN(std::vector<net::TrashItem> items, co_await list(std::move(path), filter));
  const auto earlier = std::ranges::unique(items, {}, &net::TrashItem::path);
  items.erase(earlier.begin(), earlier.end());
  RestoredTree tree{.found = items.size()};
  if (items.empty()) co_return tree;
  if (to.empty()) CO_RETURN_IF_ERROR(co_await restore_parents(target));
  // Directories come before what is in them.
  std::map<std::ptrdiff_t, std::vector<net::TrashItem>> levels;
  for (net::TrashItem& item : items) {
    const std::ptrdiff_t depth = std::ranges::count(item.path, '/');
    levels[depth].push_back(std::move(item));
  }
  for (auto& level : levels) CO_RETURN_IF_ERROR(co_await restore_level(std::move(level.second), from, target, tree));
  co_return tree;
}

Task<Result<std::uint64_t>> RemoteTrash::empty(std::string path) {
  std::uint64_t purged = 0;
  net::EmptyTrashRequest request{.path = std::move(path)};
  while (true) {
    CO_ASSIGN_OR_RETURN(net::EmptyTrashResponse step, co_await files_.call<net::EmptyTrash>(request, true, timeout_));
    purged += step.purged;
    if (!step.next) co_return purged;
    request.after = std::move(*step.next);
  }
}

Task<Result<net::TrashTotals>> RemoteTrash::totals() {
  const net::ReportStatusRequest request(net::status::kTrash);
  CO_ASSIGN_OR_RETURN(const auto report, co_await files_.call<net::ReportStatus>(request, true, timeout_));
  co_return report.trash;
}

}  // namespace vnetfs::node
