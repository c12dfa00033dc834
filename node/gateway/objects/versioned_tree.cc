#include "node/gateway/objects/versioned_tree.h"

#include <algorithm>

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

namespace {

// A recursion holds one page for each level.
constexpr std::uint32_t kRecursionPage = 32;

std::string without_final_slash(std::string path) {
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

// For a path below a bucket.
Result<KeyPaths> paths_of_file(const std::string& path) {
  const std::string bucket(node::bucket_of_path(path));
  ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(path));
  if (parsed.directory || path == bucket) return Code::is_directory;
  if (std::ranges::count(parsed.names, kEscapedDirectory) > 0)
    return KeyPaths{.bucket = bucket, .escaped = path, .versions = node::versions_directory_of(parsed)};
  return paths_of(bucket.substr(1), path.substr(bucket.size() + 1));
}

// Whether the change has failed because this condition does not hold any more.
bool has_lost_race(const Result<node::Inode>& changed, const node::Precondition& unchanged) {
  if (unchanged.absent) return changed.is(Code::exists);
  return unchanged.version && (changed.is(Code::precondition_failed) || changed.is(Code::not_found));
}

Task<Status> rename_if(node::ClientParts& client, std::string from, std::string to, node::RenameMode mode,
                       node::Precondition only_if, std::optional<std::uint64_t> replaced_version = std::nullopt) {
  node::Change change = client.names.change(client.timeout);
  change.only_if = std::move(only_if);
  node::op::Rename rename{.to = std::move(to), .mode = mode, .replaced_version = replaced_version};
  return client.files.apply_for_status(std::move(from), std::move(rename), std::move(change));
}

}  // namespace

Task<Result<Versioning>> VersionedTree::versioning(std::string path) {
  CO_ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(path));
  auto of_object = [](const std::string& name) {
    return name == kEscapedDirectory || (is_natural(name) && !name.starts_with(kTemporaryCopyPrefix));
  };
  const std::string bucket(node::bucket_of_path(parsed.to_string()));
  if (bucket.empty() || !std::ranges::all_of(parsed.names, of_object)) co_return Versioning::off;
  co_return co_await find_(bucket.substr(1));
}

Task<Result<bool>> VersionedTree::holds_only_versions(std::string directory) {
  node::DirectoryCursor cursor(client_.names, directory, client_.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next(kRecursionPage));
    for (const node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(directory + "/" + entry.name, entry.inode));
      if (!deleted) co_return false;
    }
  }
  co_return true;
}

Task<Result<bool>> VersionedTree::is_deleted(std::string path, const node::Inode& inode) {
  if (inode.type != node::FileType::directory || !is_implied(inode)) co_return false;
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  if (state == Versioning::off) co_return false;
  const auto deleted = co_await holds_only_versions(without_final_slash(std::move(path)));
  if (deleted.is(Code::not_found) || deleted.is(Code::permission_denied)) co_return deleted.is(Code::not_found);
  co_return deleted;
}

Task<Result<node::Inode>> VersionedTree::stat(std::string path, bool follow) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await client_.names.stat(path, follow, client_.timeout));
  CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(std::move(path), inode));
  if (deleted) co_return Code::not_found;
  co_return inode;
}

Task<Result<std::vector<node::ListedInode>>> VersionedTree::next_page(node::DirectoryCursor& cursor,
                                                                      std::string directory) {
  if (!directory.ends_with('/')) directory += '/';
  std::vector<node::ListedInode> shown;
  while (shown.empty() && cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(directory + entry.name, entry.inode));
      if (!deleted) shown.push_back(std::move(entry));
    }
  }
  co_return shown;
}

Task<Result<VersionedTree::Kept>> VersionedTree::keep(std::string path, node::Precondition only_if, bool appends) {
  Kept kept;
  kept.unchanged = only_if;
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  if (state == Versioning::off) co_return kept;
  CO_ASSIGN_OR_RETURN(const KeyPaths paths, paths_of_file(path));
  ObjectVersions versions(client_, paths);
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate_object(client_, paths, SymbolicLinks::refuse));
    if (place.path != path) {
      const auto natural = co_await client_.names.stat(path, false, client_.timeout);
      if (natural.ok() && natural->type == node::FileType::directory) co_return Code::is_directory;
    }
    kept.unchanged = node::Precondition();
    kept.unchanged.absent = !place.file || place.path != path;
    if (kept.unchanged.absent && (only_if.version || only_if.etag)) co_return Code::precondition_failed;
    if (!kept.unchanged.absent) {
      const node::Inode& file = place.file->inode;
      CO_RETURN_IF_ERROR(node::check(only_if, file));
      kept.unchanged.version = file.version;
      // Giving the file a label changes its version.
      if (std::exchange(only_if.version, std::nullopt)) only_if.etag = file.etag;
      if (appends) {
        CO_ASSIGN_OR_RETURN(const bool appended, co_await versions.noncurrent().has_original_of(file));
        if (appended || version_id_of(file) == kNullVersion) co_return kept;
      }
    }
    const auto label = co_await versions.prepare_replacement(place.file, state, std::nullopt);
    if (label.is(Code::precondition_failed)) continue;
    if (!label.ok()) co_return label.error();
    if (!appends) kept.next = *label;
    co_return kept;
  }
}

// The change has taken effect, and the state is valid without these steps. So their failure is not reported.
Task<void> VersionedTree::conclude(std::string path, Kept kept, const node::Inode* file) {
  if (!kept.next) co_return;
  const NoncurrentVersions noncurrent(client_, paths_of_file(path)->versions);
  Status done;
  if (!file) {
    kept.next->marker = true;
    done = co_await noncurrent.add_marker(*kept.next);
  } else if (label_of(*file) != kept.next) {
    node::AttributeChange change;
    change.xattrs.push_back(kept.next->attribute());
    const ObjectFile current(path, *file);
    done = co_await set_unchanged(client_, current, std::move(change));
  }
  if (done.ok() && kept.next->null) (void)(co_await noncurrent.remove_nulls_before(*kept.next)).ok();
}

Task<Result<node::Inode>> VersionedTree::replace(std::string path, node::Change change, node::Attributes& attributes,
                                                 Send send) {
  const node::Precondition wanted = change.only_if;
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(const Kept kept, co_await keep(path, wanted, false));
    change.only_if = kept.unchanged;
    if (kept.next) set_attribute(attributes.xattrs, kept.next->attribute());
    auto stored = co_await send(path, change);
    if (stored.ok() && label_of(*stored) == kept.next) co_await conclude(path, kept, &*stored);
    if (wanted.any() || !has_lost_race(stored, kept.unchanged)) co_return stored;
  }
}

Task<Result<node::Inode>> VersionedTree::edit(std::string path, node::EditRequest request, node::Change change) {
  const node::Precondition wanted = change.only_if;
  request.create.reset();
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(const Kept kept, co_await keep(path, wanted, request.append));
    change.only_if = kept.unchanged;
    auto edited = co_await client_.files.edit(path, request, change);
    if (edited.ok()) co_await conclude(path, kept, &*edited);
    if (wanted.any() || !has_lost_race(edited, kept.unchanged)) co_return edited;
  }
}

Task<Status> VersionedTree::make_directory(std::string path, bool parents, std::uint32_t mode) {
  path = without_final_slash(std::move(path));
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  std::vector<std::string> revived;
  for (std::string at = path; state != Versioning::off && !node::is_bucket_path(at); at = parent_of(at)) {
    const auto inode = co_await client_.names.stat(at, false, client_.timeout);
    if (inode.is(Code::not_found) && parents) continue;
    if (!inode.ok()) break;
    CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(at, *inode));
    if (!deleted) break;
    revived.push_back(at);
  }
  for (const std::string& directory : revived)
    CO_RETURN_IF_ERROR(co_await make_directory_key(client_, directory, std::vector<node::Xattr>()));
  const node::Attributes attributes{.mode = mode};
  CO_RETURN_IF_ERROR(
      co_await client_.names.make_directory(path, parents || !revived.empty(), attributes, client_.timeout));
  co_return Status();
}

Task<Status> VersionedTree::move_entries(std::string from, std::string to) {
  if (to.starts_with(from + "/")) co_return Error(Code::invalid_argument, "cannot move a directory into itself");
  CO_RETURN_IF_ERROR(co_await make_directory(to, true, 0755));
  node::DirectoryCursor cursor(client_.names, from, client_.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next(kRecursionPage));
    for (const node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      const std::string source = from + "/" + entry.name, target = to + "/" + entry.name;
      Status moved = co_await rename(source, target, node::RenameMode::no_replace, node::Precondition());
      if (moved.is(Code::exists) && entry.inode.type == node::FileType::directory)
        moved = co_await move_entries(source, target);
      if (!moved.ok() && !moved.is(Code::not_found)) co_return moved;
      node::kill_point(client_.env, node::kill_points::kGatewayEntryMoved);
    }
  }
  const Status removed =
      co_await remove_directory(from, from.find("/" + std::string(kTemporaryCopyPrefix)) != from.npos);
  // An implied directory goes with its last entry.
  co_return removed.is(Code::not_found) ? Status() : removed;
}

// `stale` after a conflict.
Task<Status> VersionedTree::try_rename(std::string from, std::string to, node::RenameMode mode,
                                       node::Precondition only_if) {
  CO_ASSIGN_OR_RETURN(const node::Inode source, co_await stat(from, false));
  const auto target = co_await client_.names.stat(to, false, client_.timeout);
  const bool of_directory = source.type == node::FileType::directory;
  if (target.ok()) {
    CO_ASSIGN_OR_RETURN(const bool deleted, co_await is_deleted(to, *target));
    if (deleted && of_directory) co_return co_await move_entries(without_final_slash(from), to);
    if (deleted) co_return Error(Code::in_use, to + " is a deleted directory that still has versions");
    if (mode == node::RenameMode::no_replace) co_return Code::exists;
  }
  if (of_directory || (target.ok() && (target->id == source.id || target->type == node::FileType::directory)))
    co_return co_await rename_if(client_, from, to, mode, only_if);
  CO_RETURN_IF_ERROR(node::check(only_if, source));
  Kept left, replaced;
  left.unchanged = only_if;
  if (source.type == node::FileType::regular) {
    CO_ASSIGN_OR_RETURN(left, co_await keep(from, only_if, false));
    if (left.unchanged.absent) co_return Code::not_found;
  }
  if (!target.ok() || target->type == node::FileType::regular) {
    CO_ASSIGN_OR_RETURN(replaced, co_await keep(to, node::Precondition(), false));
  }
  const node::RenameMode needed = replaced.unchanged.absent ? node::RenameMode::no_replace : mode;
  const Status renamed = co_await rename_if(client_, from, to, needed, left.unchanged, replaced.unchanged.version);
  if (renamed.is(Code::exists) && needed != mode) co_return Code::stale;
  if (renamed.is(Code::precondition_failed) && (left.next || replaced.next)) co_return Code::stale;
  if (!renamed.ok()) co_return renamed;
  co_await conclude(from, left, nullptr);
  const auto arrived = co_await client_.names.stat(to, false, client_.timeout);
  if (arrived.ok() && arrived->id == source.id && arrived->type == node::FileType::regular && !label_of(*arrived))
    co_await conclude(to, replaced, &*arrived);
  co_return Status();
}

Task<Status> VersionedTree::rename(std::string from, std::string to, node::RenameMode mode,
                                   node::Precondition only_if) {
  CO_ASSIGN_OR_RETURN(const Versioning at_source, co_await versioning(from));
  CO_ASSIGN_OR_RETURN(const Versioning at_target, co_await versioning(to));
  if (at_source == Versioning::off && at_target == Versioning::off)
    co_return co_await rename_if(client_, from, to, mode, only_if);
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    const Status renamed = co_await try_rename(from, to, mode, only_if);
    if (!renamed.is(Code::stale)) co_return renamed;
  }
}

Task<Status> VersionedTree::remove(std::string path, node::Precondition only_if) {
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  if (state == Versioning::off) co_return co_await remove_file(client_, path, only_if);
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await stat(path, false));
  if (file.type != node::FileType::regular) co_return co_await remove_file(client_, path, only_if);
  CO_RETURN_IF_ERROR(node::check(only_if, file));
  ObjectConditions conditions;
  if (only_if.any()) conditions.match = "\"" + etag_of(file) + "\"";
  CO_ASSIGN_OR_RETURN(const KeyPaths paths, paths_of_file(path));
  ObjectVersions versions(client_, paths);
  CO_RETURN_IF_ERROR(co_await versions.remove_current(state, conditions));
  ++objects_deleted_;
  co_return Status();
}

Task<Status> VersionedTree::remove_directory(std::string path, bool recursive) {
  CO_ASSIGN_OR_RETURN(const Versioning state, co_await versioning(path));
  if (state == Versioning::off && recursive) {
    CO_RETURN_IF_ERROR(co_await client_.names.remove_tree(path, client_.timeout));
    co_return Status();
  }
  if (state == Versioning::off)
    co_return co_await client_.names.remove(path, node::RemoveWhat::directory, client_.timeout);
  path = without_final_slash(std::move(path));
  CO_ASSIGN_OR_RETURN(const node::Inode directory, co_await stat(path, false));
  if (directory.type != node::FileType::directory) co_return Code::not_directory;
  node::DirectoryCursor cursor(client_.names, path, client_.timeout);
  while (recursive && !node::is_bucket_path(path) && cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next(kRecursionPage));
    for (const node::ListedInode& entry : page) {
      if (entry.name == kVersionsDirectory) continue;
      const std::string below = path + "/" + entry.name;
      auto removal = entry.inode.type == node::FileType::directory ? remove_directory(below, true)
                                                                   : remove(below, node::Precondition());
      const Status removed = co_await std::move(removal);
      if (!removed.ok() && !removed.is(Code::not_found)) co_return removed;
    }
  }
  const Status removed = co_await client_.names.remove(path, node::RemoveWhat::directory, client_.timeout);
  // An implied directory goes with its last entry.
  if (removed.is(Code::not_found)) co_return Status();
  if (!removed.is(Code::not_empty)) co_return removed;
  if (node::is_bucket_path(path))
    co_return Error(Code::not_empty, path + " is a bucket with versions; delete its objects and their versions first");
  CO_ASSIGN_OR_RETURN(const bool emptied, co_await holds_only_versions(path));
  if (!emptied) co_return removed;
  co_return co_await remove_directory_key(client_, path);
}

}  // namespace vnetfs::gateway
