#include "node/gateway/objects/object_versions.h"

#include "node/gateway/objects/implied_directories.h"

namespace vnetfs::gateway {

// A version moves between the file and the directory in both directions. It cannot have been missed in both places if
// the file was the same before and after the directory was read.
Task<Result<std::optional<ObjectFile>>> ObjectVersions::find(std::string id) {
  std::optional<std::pair<std::uint64_t, node::FileTime>> before;
  for (ConflictLoop loop(client_.env);;) {
    auto located = co_await locate_object(client_, paths_, SymbolicLinks::refuse);
    // A symbolic link or a special file that has taken the name is no version, and hides none.
    if (located.is(Code::invalid_path)) located = ObjectLocation();
    CO_ASSIGN_OR_RETURN(ObjectLocation place, std::move(located));
    if (place.file && node::has_version_id(place.file->inode, id)) co_return std::move(place.file);
    const node::Inode current = place.file ? place.file->inode : node::Inode();
    const auto now = std::pair(current.version, current.attributes.changed);
    if (std::exchange(before, now) == now) co_return std::nullopt;
    CO_RETURN_IF_ERROR(co_await loop.next());
    if (place.path != paths_.escaped && !label_of(current)) {
      CO_ASSIGN_OR_RETURN(auto behind, co_await hidden());
      if (behind && behind->label.has_id(id)) co_return std::move(behind->file);
    }
    CO_ASSIGN_OR_RETURN(auto version, co_await noncurrent_.find(id));
    if (version) co_return std::move(version->file);
  }
}

Task<Result<std::optional<StoredVersion>>> ObjectVersions::hidden() {
  auto file = co_await client_.names.stat(paths_.escaped, false, client_.timeout);
  if (!file.ok() && !is_absent(file.error()) && !file.is(Code::permission_denied)) co_return file.error();
  if (!file.ok() || !label_of(*file)) co_return std::nullopt;
  StoredVersion version{ObjectFile(paths_.escaped, *file), *label_of(*file)};
  co_return version;
}

Task<Result<Deletion>> ObjectVersions::send(node::ObjectDeletion deletion, node::Precondition only_if,
                                            Versioning versioning) {
  const std::string& path = paths_.natural.empty() ? paths_.escaped : paths_.natural;
  node::Change change = client_.names.change(client_.timeout);
  change.only_if = std::move(only_if);
  change.exact_label = deletion.label.has_value();
  const node::FileOperation operation = deletion;
  for (ConflictLoop loop(client_.env, ConflictLoop::kBrief);;) {
    auto deleted = co_await client_.files.apply_for_inode(path, operation, change);
    if (deleted.is(Code::exists)) co_return Code::precondition_failed;
    if (!deleted.ok() && !deleted.is(Code::not_found) && !deleted.is(Code::not_directory)) co_return deleted.error();
    // The node creates the directories for a marker, unless they are too many, or an object has the name of one.
    if (!deleted.ok() && versioning != Versioning::off && !deletion.version) {
      CO_RETURN_IF_ERROR(co_await make_directories_above(client_, path, &loop));
      continue;
    }
    Deletion result{.version = deletion.version.value_or(""), .marker = deleted.ok() && is_delete_marker(*deleted)};
    if (result.marker && !deletion.version) result.version = version_id_of(*deleted);
    co_return result;
  }
}

Task<Result<Deletion>> ObjectVersions::remove_current(Versioning versioning, ObjectConditions conditions) {
  const node::ObjectDeletion deletion;
  for (ConflictLoop loop(client_.env);;) {
    node::Precondition unchanged;
    if (conditions.any()) {
      CO_RETURN_IF_ERROR(co_await loop.next());
      CO_ASSIGN_OR_RETURN(ObjectLocation place, co_await locate_object(client_, paths_, SymbolicLinks::refuse));
      unchanged.absent = !place.file;
      if (place.file) unchanged.version = place.file->inode.version;
      if (!place.file && versioning != Versioning::off) {
        CO_ASSIGN_OR_RETURN(const auto latest, co_await noncurrent_.latest());
        if (latest && latest->label.marker) place.file = latest->file;
      }
      if (!place.file) co_return Deletion();
      CO_RETURN_IF_ERROR(conditions.check(place.file->inode));
    }
    auto deleted = co_await send(deletion, unchanged, versioning);
    if (!conditions.any() || !deleted.is(Code::precondition_failed)) co_return deleted;
  }
}

Task<Result<Deletion>> ObjectVersions::remove_version(std::string id, ObjectConditions conditions,
                                                      bool bypass_governance) {
  const node::ObjectDeletion deletion{id, bypass_governance};
  for (ConflictLoop loop(client_.env);;) {
    node::Precondition unchanged;
    if (conditions.any()) {
      CO_RETURN_IF_ERROR(co_await loop.next());
      CO_ASSIGN_OR_RETURN(const auto file, co_await find(id));
      unchanged.absent = !file;
      if (file) unchanged.version = file->inode.version;
      if (file) CO_RETURN_IF_ERROR(conditions.check(file->inode));
    }
    auto deleted = co_await send(deletion, unchanged, Versioning::enabled);
    if (!conditions.any() || !deleted.is(Code::precondition_failed)) co_return deleted;
  }
}

}  // namespace vnetfs::gateway
