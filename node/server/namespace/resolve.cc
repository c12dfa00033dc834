// Resolving paths to directories and names.
#include <algorithm>

#include "base/loop_scheduler.h"
#include "node/model/access/private_uploads.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/implied_directories.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

namespace {

// Each step of a walk may check the whole path, and links can make tens of thousands of them.
constexpr std::size_t kStepsInOneTurn = 8;

// A key that may only write could read what others store through its link.
bool leads_into_upload(const Path& named, const Path& found) {
  const std::string from = named.to_string(), to = found.to_string();
  return !upload_id_in(to).empty() && upload_id_in(to) != upload_id_in(from);
}

// The gateway has evaluated the bucket policy for the name of the link, not for its target.
bool may_follow_to(const Rights& rights, Permission right, const Path& target) {
  if (&rights.direct() == &rights) return true;
  const std::string path = target.to_string();
  return rights.direct().allow(right == Permission::read ? right : Permission::write, path) &&
         rights.direct().allow_listing(path);
}

// The id of a directory does not tell which rules and policies apply. Administrators could remove a policy anyway.
bool may_name_by_id(const Caller& caller, Permission right) {
  return caller.may(Permission::read, Path()) && caller.may(right, Path()) &&
         (!caller.rights->policy_limits() || caller.rights->administer());
}

Resolved file_of(const FileHandle& handle, Path path) {
  Resolved file;
  file.directory = handle.parent;
  file.directory.hold = handle.directory_hold;
  file.name = path.names.back();
  file.path = std::move(path);
  file.file = handle.id;
  file.lock_hold = handle.lock_hold;
  file.expires = handle.expires;
  return file;
}

}  // namespace

// The state of a path resolution: the directories passed, and the components to come. The first directory is the root
// or that of a handle.
struct Namespace::Walk {
  struct Directory {
    Id id;
    std::string name;
  };
  std::vector<Directory> directories;
  Path base;                      // of the first directory
  std::optional<Id> hold;         // the same, as in its handle
  std::vector<std::string> todo;  // in reverse order
  unsigned links = 0;
  bool wants_directory = false;
  std::optional<std::string> last;  // the last component, unless it is a directory that was entered
  std::optional<Slot> slot;         // the last component's entry, if it was read
  LinkRights link_rights;
  bool link_refuses = false;  // the reason for `permission_denied` is a link, not the caller
  std::vector<Slot> ahead;    // of the next names, in reverse order
  std::shared_ptr<const Rights> rights;
  bool implies = false;
  LeaseWait wait = LeaseWait::end;
  std::vector<std::string> below;  // the names behind `last`, if that is a missing directory

  // Whether this missing directory, and those that follow, can be created together with an object.
  bool may_imply(const std::string& name) const {
    if (!implies || links > 0 || !base.root() || todo.size() > ImpliedDirectories::kLevelsMax) return false;
    Path next = path();
    next.names.push_back(name);
    return next.names.size() > bucket_depth(next) && std::ranges::count(todo, kSnapshotsName) == 0 &&
           rights->allow(Permission::create, next.to_string());
  }

  // After a symbolic link, the path may lead anywhere. Whether names exist there must not be revealed.
  bool may_enter(const std::string& name) {
    if (links == 0) return true;
    Path next = path();
    next.names.push_back(name);
    link_refuses = !link_rights.may_enter(next);
    return !link_refuses && rights && rights->allow_traversal(next.to_string());
  }

  bool is_ahead(const std::string& name) const {
    return !ahead.empty() && ahead.back().location.directory == directories.back().id &&
           ahead.back().location.name == name;
  }
  void begin_at(const Id& id, Path path) {
    directories.assign(1, Directory{.id = id});
    base = std::move(path);
  }
  Path path() const {
    Path entered = base;
    for (std::size_t i = 1; i < directories.size(); ++i) entered.names.push_back(directories[i].name);
    return entered;
  }
  // The first directory has no name here: it is the root, or was found by its handle.
  FoundDirectory found(std::size_t i) const {
    FoundDirectory at(directories[i].id);
    if (i > 0) at = FoundDirectory(at.id, directories[i - 1].id, directories[i].name);
    if (i == 0) at.hold = hold;
    at.wait = wait;
    return at;
  }
  // Up to the directory that contains the last name. Empty unless the walk began at the root.
  std::vector<Id> ids_from_root() const {
    std::vector<Id> ids;
    if (directories.front().id != kRootDirectory || !base.root()) return ids;
    ids.reserve(directories.size());
    for (const Directory& directory : directories) ids.push_back(directory.id);
    if (!last) ids.pop_back();
    return ids;
  }
  Resolved resolved() {
    Resolved out;
    out.wants_directory = wants_directory;
    out.slot = std::move(slot);
    out.below = std::move(below);
    if (links > 0) out.links = std::move(link_rights);
    out.path = path();
    if (last) {
      out.path.names.push_back(*last);
      out.directory = found(directories.size() - 1);
      out.name = *last;
    } else if (directories.size() > 1) {
      out.directory = found(directories.size() - 2);
      out.name = directories.back().name;
    } else {
      out.directory = directories[0].id;
    }
    return out;
  }
};

// The slot of a name in the directory that was reached. Reads the names after it, too, if that costs no more.
Task<Result<Slot>> Namespace::next_slot(Walk& walk, const std::string& name, Duration timeout) {
  if (!walk.is_ahead(name)) {
    std::vector<std::string> names(1, name);
    for (auto next = walk.todo.rbegin(); next != walk.todo.rend() && *next != ".."; ++next) names.push_back(*next);
    const FoundDirectory reached = walk.found(walk.directories.size() - 1);
    CO_ASSIGN_OR_RETURN(walk.ahead, co_await tree_.slots(reached, std::move(names), timeout));
    std::ranges::reverse(walk.ahead);
  }
  CHECK_MSG(!walk.ahead.empty(), "even a missing name has a slot");
  Slot slot = std::move(walk.ahead.back());
  walk.ahead.pop_back();
  co_return slot;
}

Task<Status> Namespace::leave_directories(Walk& walk, std::size_t depth, Duration timeout) {
  if (depth == 0 && !walk.base.root()) {
    if (base_) co_return Error(Code::invalid_path, "a symbolic link leads out of the snapshot");
    // The directory may have been moved since its handle was issued, to where the caller may not look around.
    co_return Error(Code::invalid_path, "a symbolic link leads above the directory of the handle");
  }
  for (; walk.directories.size() > std::max<std::size_t>(depth, 1); walk.directories.pop_back()) {
    CO_ASSIGN_OR_RETURN(const Inode left, co_await tree_.directory(walk.directories.back().id, timeout));
    walk.link_rights.leave(walk.path(), left.attributes);
  }
  co_return Status();
}

Task<Status> Namespace::follow_link(Walk& walk, std::string name, Entry entry, bool last, Duration timeout) {
  if (++walk.links > kLinksFollowedMax) co_return Error(Code::invalid_path, "too many levels of symbolic links");
  if (!entry.inode) {
    CO_ASSIGN_OR_RETURN(entry.inode, co_await tree_.lookup(walk.directories.back().id, name, timeout));
  }
  CO_ASSIGN_OR_RETURN(LinkTarget target, LinkTarget::parse(entry.inode->target));
  Path link = walk.path();
  link.names.push_back(std::move(name));
  CO_RETURN_IF_ERROR(walk.link_rights.follow(link, entry.inode->attributes, target));
  if (target.absolute && base_) co_return Error(Code::invalid_path, "a symbolic link leads out of the snapshot");
  if (target.absolute) CO_RETURN_IF_ERROR(co_await leave_directories(walk, 0, timeout));
  if (last) walk.wants_directory = walk.wants_directory || target.directory;
  walk.todo.insert(walk.todo.end(), target.names.rbegin(), target.names.rend());
  co_return Status();
}

Task<Status> Namespace::step(Walk& walk, std::string name, bool last, FollowSymlinks follow, Duration timeout) {
  walk.slot.reset();
  if (name == "..") co_return co_await leave_directories(walk, walk.directories.size() - 1, timeout);
  if (!walk.may_enter(name)) co_return Code::permission_denied;
  // A link with a trailing slash is followed.
  if (last && follow == FollowSymlinks::no && !walk.wants_directory) {
    if (walk.is_ahead(name)) walk.slot = std::move(walk.ahead.back());
    walk.last = std::move(name);
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(Slot slot, co_await next_slot(walk, name, timeout));
  const Entry& entry = slot.entry;
  if (slot.exists() && entry.type == FileType::directory) {
    walk.directories.push_back({entry.id, std::move(name)});
    walk.slot = std::move(slot);
    co_return Status();
  }
  if (slot.exists() && entry.type == FileType::symlink)
    co_return co_await follow_link(walk, std::move(name), std::move(slot.entry), last, timeout);
  // Reading finds snapshots before it comes here, unless only the target of a link names them.
  const bool in_snapshot = !last && !slot.exists() && name == kSnapshotsName && !base_;
  if (in_snapshot && walk.links > 0) co_return Error(Code::unsupported, "symbolic links cannot lead into snapshots");
  if (in_snapshot) co_return snapshots_are_read_only();
  if (!last && slot.exists()) co_return Code::not_directory;
  if (!last && !walk.may_imply(name)) co_return Code::not_found;
  walk.below.assign(walk.todo.rbegin(), walk.todo.rend());
  walk.todo.clear();
  walk.last = std::move(name);
  walk.slot = std::move(slot);
  co_return Status();
}

Task<Result<Resolved>> Namespace::resolve(Caller caller, std::string text, Permission right, FollowSymlinks follow,
                                          Duration timeout, ImplyDirectories imply) {
  auto denied = [&caller, right](const Path& path) {
    return caller.denied(right == Permission::read ? "read" : "write", path);
  };
  std::int64_t expires = 0;
  Walk walk;
  walk.rights = caller.rights;
  walk.implies = imply == ImplyDirectories::yes;
  walk.begin_at(kRootDirectory, Path());
  if (base_) walk.begin_at(base_->id, base_->path);
  std::string_view rest = text;
  if (FileHandles::begins(text)) {
    CO_ASSIGN_OR_RETURN(FileHandle handle, handles_.take(rest, caller.handle_key()));
    CO_ASSIGN_OR_RETURN(Path found, Path::parse(handle.path));
    CO_ASSIGN_OR_RETURN(Path present, co_await paths_.present_path(caller, handle, found, right, timeout));
    expires = handle.expires;
    if (!handle.directory) {
      if (!rest.empty()) co_return Code::not_directory;
      // Both paths, since the file may have left the directory before that was moved.
      if (!caller.may(right, found) || !caller.may(right, present)) co_return denied(found);
      Resolved file = file_of(handle, std::move(found));
      if (!caller.has_same_rights_everywhere()) CO_RETURN_IF_ERROR(co_await check_in_reach(caller, file, timeout));
      file.caller = std::move(caller);
      co_return file;
    }
    if (rest.empty()) rest = "/";
    walk.begin_at(handle.id, std::move(present));
    walk.hold = handle.directory_hold;
  } else if (rest.starts_with(kDirectoryIdPrefix)) {
    Path unknown;
    Id directory;
    const std::string_view digits = rest.substr(kDirectoryIdPrefix.size(), 2 * Id::kSize);
    if (!may_name_by_id(caller, right) || !from_hex(digits, directory.bytes))
      co_return Error(Code::invalid_path,
                      "a path of more than " + std::to_string(kPathMax) + " bytes requires a key for /");
    rest.remove_prefix(kDirectoryIdPrefix.size() + digits.size());
    unknown.names.push_back("(directory " + directory.short_hex() + ")");
    walk.begin_at(directory, std::move(unknown));
  }
  CO_ASSIGN_OR_RETURN(Path path, Path::parse(rest));
  Path whole = walk.base;
  whole.names.insert(whole.names.end(), path.names.begin(), path.names.end());
  if (!caller.may(right, whole)) co_return denied(whole);
  walk.wait = caller.lease_wait;
  walk.todo.assign(path.names.rbegin(), path.names.rend());
  walk.wants_directory = path.directory;
  for (std::size_t steps = 0; !walk.todo.empty(); ++steps) {
    if (steps >= kStepsInOneTurn) CO_RETURN_IF_ERROR(co_await next_turn(tree_.env().loop()));
    std::string name = std::move(walk.todo.back());
    walk.todo.pop_back();
    bool last = walk.todo.empty();
    Status stepped = co_await step(walk, std::move(name), last, follow, timeout);
    if (stepped.is(Code::permission_denied)) co_return walk.link_refuses ? LinkRights::denied(whole) : denied(whole);
    CO_RETURN_IF_ERROR(std::move(stepped));
  }
  Resolved resolved = walk.resolved();
  resolved.expires = expires;
  if (right != Permission::read) resolved.above = walk.ids_from_root();
  if (resolved.links && !resolved.links->permit(right, resolved.path)) co_return LinkRights::denied(whole);
  if (resolved.path.names != whole.names && !caller.may(right, resolved.path)) co_return denied(whole);
  if (walk.links > 0 && !may_follow_to(*caller.rights, right, resolved.path)) co_return denied(whole);
  if (walk.links > 0 && leads_into_upload(whole, resolved.path)) co_return denied(whole);
  if (resolved.root() && !caller.lease) caller.lease = walk.hold;
  resolved.caller = std::move(caller);
  co_return resolved;
}

Task<Result<Resolved>> Namespace::resolve_name(Caller caller, std::string path, Duration timeout,
                                               ImplyDirectories imply) {
  bool slash = path.size() > 1 && path.ends_with('/');
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  CO_ASSIGN_OR_RETURN(Resolved resolved, co_await resolve(std::move(caller), std::move(path), Permission::create,
                                                          FollowSymlinks::no, timeout, imply));
  if (resolved.file) co_return Error(Code::invalid_argument, "a file handle has no name that could be changed");
  CO_RETURN_IF_ERROR(co_await check_reserved(resolved, timeout));
  resolved.wants_directory = slash;
  co_return resolved;
}

Task<Status> Namespace::check_reserved(const Resolved& at, Duration timeout) {
  if (at.name != kSnapshotsName) co_return Status();
  CO_ASSIGN_OR_RETURN(std::optional<Entry> stored, co_await tree_.entry(at.directory, at.name, timeout));
  if (stored) co_return Status();
  co_return Error(Code::invalid_path, "the name .snapshots is reserved for the snapshots of a directory");
}

Task<Result<Resolved>> Namespace::resolve_file(Caller caller, std::string path, FollowSymlinks follow,
                                               Duration timeout) {
  Resolved at;
  if (FileHandles::begins(path)) {
    CO_ASSIGN_OR_RETURN(at, co_await resolve(caller, path, Permission::create, FollowSymlinks::no, timeout));
    if (at.file) co_return at;
  }
  if (path.ends_with('/') || follow == FollowSymlinks::no) {
    CO_ASSIGN_OR_RETURN(at, co_await resolve_name(std::move(caller), std::move(path), timeout));
  } else {
    CO_ASSIGN_OR_RETURN(
        at, co_await resolve(std::move(caller), std::move(path), Permission::create, FollowSymlinks::yes, timeout));
    CO_RETURN_IF_ERROR(co_await check_reserved(at, timeout));
  }
  if (at.root() || at.wants_directory) co_return Code::is_directory;
  co_return at;
}

Task<Result<Namespace::Base>> Namespace::find_directory(Caller caller, std::string path, Permission right,
                                                        Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved resolved,
                      co_await resolve(std::move(caller), std::move(path), right, FollowSymlinks::yes, timeout));
  Base found{.id = resolved.directory.id, .path = std::move(resolved.path), .expires = resolved.expires};
  if (resolved.root()) co_return found;
  if (resolved.file) co_return Code::not_directory;
  if (!resolved.slot) {
    CO_ASSIGN_OR_RETURN(resolved.slot, co_await tree_.slot(resolved.directory, resolved.name, timeout));
  }
  if (!resolved.slot->exists()) co_return Code::not_found;
  if (resolved.slot->entry.type != FileType::directory) co_return Code::not_directory;
  found.id = resolved.slot->entry.id;
  co_return found;
}

}  // namespace vnetfs::node
