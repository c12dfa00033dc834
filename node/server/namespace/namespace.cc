#include "node/server/namespace/namespace.h"

#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kDetailsAtOnce = 32;
// Leaves the entry without an inode if it was removed since it was listed.
Task<Status> read_inode_of(Tree& tree, Id directory, Listed& listed, LeaseReader reader, Duration timeout) {
  auto inode = co_await tree.lookup(directory, listed.name, timeout, std::nullopt, std::nullopt, reader);
  listed.entry.inode.reset();
  if (inode.ok()) listed.entry.inode = std::move(*inode);
  co_return inode.ok() || inode.is(Code::not_found) ? Status() : inode.error();
}

// A directory can be looked up even if those above it cannot be read. It has no policy then.
Task<Status> add_applied_policy(Tree& tree, Inode& directory, Duration timeout) {
  const auto applied = co_await tree.ancestors().settings_in(directory.id, Ancestors::Source::last_known, timeout / 4);
  if (applied.ok()) directory.policy = applied->policy();
  co_return applied.is(Code::cancelled) ? applied.error() : Status();
}

}  // namespace

Task<Result<Inode>> Namespace::stat(Caller caller, std::string path, FollowSymlinks follow, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved at,
                      co_await resolve(std::move(caller), std::move(path), Permission::read, follow, timeout));
  const bool for_listing = at.caller.lease_wait == LeaseWait::silent;
  const LeaseReader reader =
      for_listing ? LeaseReader::for_listing(tree_.env().now(), timeout) : LeaseReader(at.caller.lease);
  Inode inode;
  if (at.root()) {
    CO_ASSIGN_OR_RETURN(inode, co_await tree_.directory(at.directory.id, timeout, reader));
  } else {
    CO_ASSIGN_OR_RETURN(inode,
                        co_await tree_.lookup(at.directory, at.name, timeout, std::move(at.slot), at.file, reader));
    CO_RETURN_IF_ERROR(check_found(at, inode));
  }
  if (inode.type == FileType::directory) CO_RETURN_IF_ERROR(co_await add_applied_policy(tree_, inode, timeout));
  co_return inode;
}

Task<Result<Namespace::Found>> Namespace::look_up(Caller caller, std::string path, FollowSymlinks follow,
                                                  Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await resolve(caller, std::move(path), Permission::read, follow, timeout));
  Found found;
  FileHandle handle{
      .parent = at.directory.id, .path = at.path.to_string(), .expires = at.expires, .lock_hold = at.lock_hold};
  if (at.root()) {
    CO_ASSIGN_OR_RETURN(found.inode, co_await tree_.directory(at.directory.id, timeout, LeaseReader(at.caller.lease)));
  } else {
    CO_ASSIGN_OR_RETURN(found.inode, co_await tree_.lookup(at.directory, at.name, timeout, std::move(at.slot), at.file,
                                                           LeaseReader(at.caller.lease)));
    CO_RETURN_IF_ERROR(check_found(at, found.inode));
  }
  handle.id = found.inode.id;
  handle.directory = found.inode.type == FileType::directory;
  if (!handle.directory) handle.directory_hold = at.directory.hold;
  if (handle.directory) CO_RETURN_IF_ERROR(co_await add_applied_policy(tree_, found.inode, timeout));
  // Changes through a handle do not pass the links again.
  const bool gains =
      at.links && caller.may(Permission::create, at.path) && !at.links->permit(Permission::write, at.path);
  if (!gains) found.handle = handles_.issue(std::move(handle), caller.handle_key());
  co_return found;
}

Task<Result<Id>> Namespace::file_id(Caller caller, std::string path, Permission right, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await resolve(caller, path, right, FollowSymlinks::yes, timeout));
  if (at.root()) co_return at.directory.id;
  // A handle does not tell whether the file was moved away. A reader must not lock what it can no longer read.
  if (at.file && !caller.may(Permission::write, at.path)) {
    CO_ASSIGN_OR_RETURN(Inode inode, co_await stat(std::move(caller), std::move(path), FollowSymlinks::yes, timeout));
    co_return inode.id;
  }
  if (at.file) co_return *at.file;
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, co_await tree_.entry(at.directory, at.name, timeout));
  if (!entry) co_return Code::not_found;
  co_return entry->id;
}

std::string Namespace::handle_under_lock(const Caller& caller, const std::string& handle, const Id& hold) const {
  std::string_view text = handle;
  if (!FileHandles::begins(text)) return std::string();
  auto taken = handles_.take(text, caller.handle_key());
  if (!taken.ok() || taken->directory || !text.empty()) return std::string();
  taken->lock_hold = hold;
  return handles_.issue(std::move(*taken), caller.handle_key());
}

std::string Namespace::handle_under_lease(const Caller& caller, const Base& directory, const Id& hold) const {
  FileHandle handle{.id = directory.id, .directory = true, .path = directory.path.to_string()};
  handle.expires = directory.expires;
  handle.directory_hold = hold;
  return handles_.issue(std::move(handle), caller.handle_key());
}

Task<Result<std::string>> Namespace::pin_open(Caller caller, std::string path, Id session, Duration timeout,
                                              std::optional<Id> attempt, std::optional<Id> file) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await resolve(caller, path, Permission::read, FollowSymlinks::no, timeout));
  if (at.root()) co_return Code::is_directory;
  // A path could lead to another file the second time.
  if (at.links || !(at.file || file) || (at.file && file && at.file != file))
    co_return Error(Code::invalid_argument, "a file is kept open by its handle, or by its name and its id");
  Change change;
  change.timeout = timeout;
  change.only_if.inode = at.file ? at.file : file;
  change.attempt = attempt;
  PinOptions how{.read_only = !caller.may(Permission::write, at.path), .follows = !at.file, .tenant = caller.tenant()};
  const Permission right = how.read_only ? Permission::read : Permission::write;
  if (!caller.has_same_rights_everywhere())
    how.may_follow = std::bind_front(&DirectoryPaths::in_reach, &paths_, caller, right, timeout);
  CO_RETURN_IF_ERROR(co_await tree_.pin_open(at.directory.id, at.name, session, std::move(change), how));
  if (at.file) co_return path;
  FileHandle handle{.id = *file, .parent = at.directory.id, .path = at.path.to_string(), .expires = at.expires};
  handle.directory_hold = at.directory.hold;
  co_return handles_.issue(std::move(handle), caller.handle_key());
}

Status Namespace::check_found(const Resolved& at, const Inode& inode) {
  if (at.file && inode.id != *at.file) return Error(Code::not_found, "the file was moved, removed or replaced");
  if (at.wants_directory && inode.type != FileType::directory) return Code::not_directory;
  return Status();
}

Task<Result<SmallFile>> Namespace::read_small(Caller caller, std::string path, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await resolve(std::move(caller), std::move(path), Permission::read,
                                                    FollowSymlinks::yes, timeout));
  if (at.root()) co_return Code::is_directory;
  CO_ASSIGN_OR_RETURN(SmallFile file, co_await tree_.read_small(at.directory, at.name, timeout, std::move(at.slot),
                                                                at.file, LeaseReader(at.caller.lease)));
  CO_RETURN_IF_ERROR(check_found(at, file.inode));
  co_return file;
}

Task<Result<Listing>> Namespace::list(Caller caller, std::string path, std::string after, std::size_t max,
                                      Duration timeout) {
  CO_ASSIGN_OR_RETURN(Base directory, co_await find_directory(caller, std::move(path), Permission::read, timeout));
  CO_RETURN_IF_ERROR(caller.check_listing(directory.path));
  co_return co_await tree_.list(directory.id, std::move(after), max, timeout);
}

Task<Result<DetailedListing>> Namespace::list_details(Caller caller, std::string path, std::string after,
                                                      std::size_t max, Duration timeout, bool recalls) {
  ListOptions how;
  how.hold = caller.lease;
  how.wait = caller.lease_wait;
  CO_ASSIGN_OR_RETURN(Base at, co_await find_directory(caller, std::move(path), Permission::read, timeout));
  CO_RETURN_IF_ERROR(caller.check_listing(at.path));
  const LeaseReader reader = LeaseReader::for_listing(tree_.env().now(), recalls ? timeout : Duration(0));
  DetailedListing out;
  // A caller continues after the last name of a page, so only the last page may be empty.
  do {
    CO_ASSIGN_OR_RETURN(Listing listing, co_await tree_.list(at.id, after, max, timeout, how));
    BoundedTasks tasks(tree_.env().loop(), kDetailsAtOnce);
    for (Listed& listed : listing.entries)
      if (!listed.entry.inode || listed.entry.inode->lease)
        co_await tasks.start(read_inode_of(tree_, at.id, listed, reader, timeout));
    CO_RETURN_IF_ERROR(co_await tasks.join());
    out.more = listing.more;
    if (listing.entries.empty()) break;
    after = listing.entries.back().name;
    out.entries.reserve(listing.entries.size());
    for (auto& [name, entry] : listing.entries)
      if (entry.inode)
        out.entries.push_back({std::move(name), std::move(*entry.inode), entry.kind == EntryKind::inode});
  } while (out.more && out.entries.empty());
  co_return out;
}

Task<void> Namespace::enter(std::optional<FoundDirectory>& directory, std::string name, Duration timeout) {
  if (!directory) co_return;
  auto slot = co_await tree_.slot(directory->id, name, timeout);
  if (slot.ok() && slot->exists() && slot->entry.type == FileType::directory) {
    directory = FoundDirectory(slot->entry.id, directory->id, std::move(name));
  } else {
    directory.reset();
  }
}

Task<Result<Inode>> Namespace::mkdir_in(const Caller& caller, std::optional<FoundDirectory>& directory,
                                        const Path& path, const Path& permitted, const Attributes& attributes,
                                        Change change) {
  const std::string& name = path.names.back();
  if (name == kSnapshotsName) directory.reset();
  if (directory) {
    // Most directories above exist, and looking is much faster than an attempt to create them.
    std::optional<FoundDirectory> next = directory;
    co_await enter(next, name, change.timeout);
    Result<Inode> made = Code::exists;
    if (!next) {
      ChangeTarget at{caller, permitted, *directory, name};
      made = co_await tree_.mkdir(std::move(at), attributes, change);
    }
    if (made.ok()) next = FoundDirectory(made->id, directory->id, name);
    if (!next && made.is(Code::exists)) {
      // Created by another client meanwhile, or not a directory.
      next = directory;
      co_await enter(next, name, change.timeout);
    }
    directory = std::move(next);
    // Otherwise the directory was moved or removed.
    if (!made.is(Code::stale)) co_return made;
  }
  co_return co_await mkdir(caller, path.to_string(), attributes, std::move(change));
}

Task<Result<Inode>> Namespace::mkdir_all(Caller caller, std::string path, Attributes attributes, Change change) {
  CO_ASSIGN_OR_RETURN(Path parsed, Path::parse(path));
  caller.own(attributes);
  if (parsed.root()) co_return co_await stat(std::move(caller), "/", FollowSymlinks::yes, change.timeout);
  // Usually the parent exists. A caller that may not create the directory may not create any above it either.
  auto last = co_await mkdir_last(caller, path, attributes, change, false);
  if (!last.is(Code::not_found) || !caller.may(Permission::create, parsed)) co_return last;
  Attributes usual = attributes;
  std::erase_if(usual.xattrs, [](const Xattr& xattr) { return xattr.name != kImpliedAttribute; });
  Path upper;
  bool unmade = false;  // a missing parent that the caller may not create
  // The directory `upper`. Nothing once a symbolic link leads there: then each step resolves the whole path.
  std::optional<FoundDirectory> directory = FoundDirectory(kRootDirectory);
  for (std::size_t i = 0; i + 1 < parsed.names.size(); ++i) {
    CO_RETURN_IF_ERROR(co_await next_turn(tree_.env().loop()));
    upper.names.push_back(parsed.names[i]);
    // A key for a single file may write to its upload, but not to the directory of all uploads (private_uploads.h).
    const bool of_uploads = i + 2 == parsed.names.size() && parsed.names[i] == kUploadsDirectory;
    const bool forbidden = !of_uploads && !caller.may(Permission::create, upper);
    // A key does not imply its bucket.
    if (forbidden || (!usual.xattrs.empty() && upper.to_string().size() <= bucket_of_path(parsed.to_string()).size())) {
      unmade = forbidden;
      co_await enter(directory, parsed.names[i], change.timeout);
      continue;
    }
    // The operation id belongs to the last directory only.
    Change each = change;
    each.operation.reset();
    const Path& permitted = of_uploads ? parsed : upper;
    auto made = co_await mkdir_in(caller, directory, upper, permitted, usual, std::move(each));
    if (made.ok()) unmade = false;
    if (made.is(Code::not_found) && unmade) co_return caller.denied("create the directories above", upper);
    // An existing name may be a link or a file: the next step finds out.
    if (!made.ok() && !made.is(Code::exists)) co_return made;
  }
  co_return co_await mkdir_last(std::move(caller), std::move(path), std::move(attributes), std::move(change), unmade);
}

// Creates the last directory of mkdir_all(), which may exist. An existing one is returned if the caller may write or
// read it.
Task<Result<Inode>> Namespace::mkdir_last(Caller caller, std::string path, Attributes attributes, Change change,
                                          bool unmade) {
  CO_ASSIGN_OR_RETURN(Path parsed, Path::parse(path));
  const Permission right = caller.may(Permission::create, parsed) ? Permission::create : Permission::read;
  const Error denied = caller.denied("create", parsed);
  if (right == Permission::create) {
    auto made = co_await mkdir(caller, path, std::move(attributes), change);
    if (made.is(Code::not_found) && unmade) co_return denied;
    if (!made.is(Code::exists)) co_return made;
  }
  auto found = co_await resolve(std::move(caller), std::move(path), right, FollowSymlinks::yes, change.timeout);
  if (found.is(Code::not_found) && right == Permission::read) co_return denied;
  if (!found.ok()) co_return found.error();
  if (found->root()) co_return co_await tree_.directory(kRootDirectory, change.timeout);
  auto inode = co_await tree_.lookup(found->directory, found->name, change.timeout, std::move(found->slot));
  if (inode.is(Code::not_found) && right == Permission::read) co_return denied;
  if (inode.ok() && inode->type != FileType::directory) co_return Code::not_directory;
  co_return inode;
}

}  // namespace vnetfs::node
