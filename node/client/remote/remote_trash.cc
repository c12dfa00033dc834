#include "node/client/remote/remote_trash.h"

#include <algorithm>
#include <map>
#include <set>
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

std::string directory_above(const std::string& path) {
  return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1));
}

}  // namespace

struct RemoteTrash::Progress {
  // The user who owns all that was restored below the directory; 0 if there is no such user.
  std::uint32_t sole_owner(const std::string& directory) const {
    const std::string prefix = directory + "/";
    std::set<std::uint32_t> users;
    for (auto each = owners.lower_bound({prefix, 0}); each != owners.end() && each->first.starts_with(prefix); ++each)
      users.insert(each->second);
    return users.size() == 1 ? *users.begin() : 0;
  }

  // The next attempt cannot know which directories this one has created.
  Error interrupted_by(const Error& error) const {
    if (created.empty() || error.is(Code::cancelled)) return error;
    return Error(error).with_context("directories that were created anew, such as " + created.rbegin()->first +
                                     ", stay private to you until 'vortex chown'");
  }

  RestoredTree tree;
  std::map<std::string, Id, std::greater<>> created;       // directories, the lower ones first
  std::set<std::pair<std::string, std::uint32_t>> owners;  // of restored items, behind their directory with a slash
};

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

Task<Result<Inode>> RemoteTrash::restore_noting_owner(TrashKey item, std::string to, Progress& progress) {
  auto restored = co_await restore_item(std::move(item), to);
  if (restored.ok()) progress.owners.emplace(directory_above(to) + "/", restored->attributes.uid);
  co_return restored;
}

// Creates the missing ones above it, too. `exists` if something else has the name.
Task<Status> RemoteTrash::create_directory(std::string path, Progress& progress) {
  auto made = co_await names_.make_directory(path, false, private_directory(), timeout_);
  if (made.is(Code::not_found) && path != "/") {
    CO_RETURN_IF_ERROR(co_await create_directory(directory_above(path), progress));
    made = co_await names_.make_directory(path, false, private_directory(), timeout_);
  }
  if (made.ok()) progress.created[path] = made->id;
  if (made.is(Code::exists)) made = co_await names_.make_directory(path, true, private_directory(), timeout_);
  co_return made.ok() ? Status() : Status(made.error());
}

// With files of several users, any of them would gain access to those of the others.
Task<Status> RemoteTrash::assign_owners(const Progress& progress) {
  for (const auto& directory : progress.created) {
    AttributeChange owner;
    owner.uid = progress.sole_owner(directory.first);
    if (owner.uid == 0u) continue;
    auto there = co_await names_.stat(directory.first, false, timeout_);
    // Another client may put a directory in its place, which must not be given away.
    if (there.ok() && there->id == directory.second && there->attributes.uid != owner.uid) {
      Change change = names_.change(timeout_);
      change.only_if.version = there->version;
      FileOperation operation = op::SetAttributes{std::move(owner), false};
      there = co_await files_.apply_for_inode(directory.first, std::move(operation), std::move(change));
    }
    const bool changed =
        there.is(Code::not_found) || there.is(Code::not_directory) || there.is(Code::precondition_failed);
    if (!there.ok() && !changed && !there.is(Code::permission_denied)) co_return there.error();
  }
  co_return Status();
}

Task<Status> RemoteTrash::restore_parents(Path path, Progress& progress) {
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
    Result<Inode> restored = Code::expired;
    if (latest != items.end()) restored = co_await restore_noting_owner(latest->key, text, progress);
    Status made = restored.ok() ? Status() : Status(restored.error());
    if (made.is(Code::expired)) made = co_await create_directory(text, progress);
    if (!made.ok() && !made.is(Code::exists)) co_return made.error();
  }
  co_return Status();
}

Task<Status> RemoteTrash::restore_below(net::TrashItem item, std::string to, Progress& progress) {
  RestoredTree& tree = progress.tree;
  auto restored = co_await restore_noting_owner(item.key, to, progress);
  if (restored.is(Code::not_found)) {
    // Its directory was renamed since, or has left the trash.
    const Status made = co_await create_directory(directory_above(to), progress);
    if (made.ok()) restored = co_await restore_noting_owner(item.key, to, progress);
    if (!made.ok()) restored = made.error();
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

Task<Status> RemoteTrash::restore_level(std::vector<net::TrashItem> items, Path from, Path to, Progress& progress) {
  BoundedTasks tasks(env_.loop(), kRestoredAtOnce);
  for (net::TrashItem& item : items) {
    auto path = Path::parse(item.path);
    if (!path.ok() || !from.covers(*path)) tasks.fail(Code::bad_message);
    if (!tasks.ok()) break;
    Path target = to;
    const auto rest = path->names.begin() + static_cast<std::ptrdiff_t>(from.names.size());
    target.names.insert(target.names.end(), rest, path->names.end());
    co_await tasks.start(restore_below(std::move(item), target.to_string(), progress));
  }
  co_return co_await tasks.join();
}

Task<Result<RestoredTree>> RemoteTrash::restore(std::string path, TrashFilter filter, std::string to) {
  CO_ASSIGN_OR_RETURN(Path from, Path::parse(path));
  CO_ASSIGN_OR_RETURN(Path target, Path::parse(to.empty() ? path : to));
  CO_ASSIGN_OR_RETURN(std::vector<net::TrashItem> items, co_await list(std::move(path), filter));
  const auto earlier = std::ranges::unique(items, {}, &net::TrashItem::path);
  items.erase(earlier.begin(), earlier.end());
  Progress progress{.tree = {.found = items.size()}};
  if (items.empty()) co_return progress.tree;
  Status done;
  if (to.empty()) done = co_await restore_parents(target, progress);
  // Directories come before what is in them.
  std::map<std::ptrdiff_t, std::vector<net::TrashItem>> levels;
  for (net::TrashItem& item : items) {
    const std::ptrdiff_t depth = std::ranges::count(item.path, '/');
    levels[depth].push_back(std::move(item));
  }
  for (auto& level : levels)
    if (done.ok()) done = co_await restore_level(std::move(level.second), from, target, progress);
  if (done.ok()) done = co_await assign_owners(progress);
  if (!done.ok()) co_return progress.interrupted_by(done.error());
  co_return progress.tree;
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
