#include "node/gateway/objects/object_versions.h"

#include <algorithm>

#include "node/gateway/objects/implied_directories.h"
#include "node/model/schema/quota.h"

namespace vnetfs::gateway {

namespace {

// Whether the step failed only because of another client.
bool interfered(const Status& step) { return step.is(Code::precondition_failed); }

std::uint64_t sequence_now(Env& env) {
  return static_cast<std::uint64_t>(env.clock().wall_now().time_since_epoch().count());
}

std::uint64_t sequence_of(const ObjectFile& file) {
  const auto label = label_of(file.inode);
  return label ? label->sequence : UINT64_MAX;
}

bool is_changed_copy(const ObjectFile& current, const ObjectFile& noncurrent) {
  const std::string id = version_id_of(current.inode);
  return id != kNullVersion && id == version_id_of(noncurrent.inode) &&
         !is_same_version(current.inode, noncurrent.inode);
}

// While versioning is suspended, the null version is not kept.
bool is_replaced(const ObjectFile& current, Versioning versioning) {
  return versioning == Versioning::suspended && version_id_of(current.inode) == kNullVersion;
}

}  // namespace

VersionLabel ObjectVersions::new_label(std::uint64_t sequence, bool null) {
  return {.sequence = sequence, .random = client_.env.random().next(), .null = null};
}

// A version moves between the file and the directory in both directions. It cannot have been missed in both places if
// the file was the same before and after the directory was read.
Task<Result<std::optional<ObjectFile>>> ObjectVersions::find(std::string id) {
  std::optional<std::uint64_t> before;
  for (ConflictLoop loop(client_.env);;) {
    auto located = co_await locate_object(client_, paths_, SymbolicLinks::refuse);
    // A symbolic link or a special file that has taken the name is no version, and hides none.
    if (located.is(Code::invalid_path)) located = ObjectLocation();
    CO_ASSIGN_OR_RETURN(ObjectLocation place, std::move(located));
    if (place.file && (id == kNullVersion || id == version_id_of(place.file->inode))) {
      CO_ASSIGN_OR_RETURN(const bool changed_copy, co_await noncurrent_.has_original_of(place.file->inode));
      if (changed_copy ? id == kNullVersion : id == version_id_of(place.file->inode)) co_return std::move(place.file);
    }
    const std::uint64_t now = place.file ? place.file->inode.version : 0;
    if (before == now) co_return std::nullopt;
    before = now;
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(auto version, co_await noncurrent_.find(id, std::string()));
    if (version) co_return std::move(version->file);
  }
}

Task<Result<std::uint64_t>> ObjectVersions::keep_current(const std::optional<ObjectFile>& current,
                                                         Versioning versioning) {
  CO_ASSIGN_OR_RETURN(const auto latest, co_await noncurrent_.latest());
  const std::uint64_t sequence = latest ? latest->label.sequence : 0;
  if (!current) co_return sequence;
  const auto label = label_of(current->inode);
  const std::uint64_t greatest = std::max(sequence, label ? label->sequence : 0);
  if (is_replaced(*current, versioning)) co_return greatest;
  if (label && !label->marker) {
    Status kept = co_await noncurrent_.keep(*current, *label);
    if (kept.ok()) co_return greatest;
    if (!kept.is(Code::exists)) co_return kept.error();
  }
  // The file was stored or changed by other means. It stays the null version only if it cannot replace another one.
  node::AttributeChange change;
  change.xattrs.push_back(new_label(greatest + 1, !latest).attribute());
  CO_RETURN_IF_ERROR(co_await set_unchanged(client_, *current, std::move(change)));
  co_return Code::precondition_failed;
}

Task<Result<std::uint64_t>> ObjectVersions::retire_current(const std::optional<ObjectFile>& current,
                                                           Versioning versioning) {
  auto greatest = co_await keep_current(current, versioning);
  if (!current) co_return greatest;
  if (greatest.ok()) {
    const RemovedContent content =
        is_replaced(*current, versioning) ? RemovedContent::given_up : RemovedContent::kept_as_version;
    CO_RETURN_IF_ERROR(co_await remove_object_file(client_, paths_, *current, content));
    co_return greatest;
  }
  const auto label = label_of(current->inode);
  if (!label || !node::is_quota_exceeded(greatest.error())) co_return greatest;
  // The copy would exceed a quota, so the file itself becomes the noncurrent version.
  CO_ASSIGN_OR_RETURN(const auto latest, co_await noncurrent_.latest());
  std::string kept = paths_.versions + "/" + label->name();
  CO_RETURN_IF_ERROR(co_await make_directories_above(client_, kept));
  CO_RETURN_IF_ERROR(co_await move_object_file(client_, paths_, *current, std::move(kept)));
  co_return std::max(label->sequence, latest ? latest->label.sequence : 0);
}

Task<Result<VersionLabel>> ObjectVersions::prepare_replacement(const std::optional<ObjectFile>& current,
                                                               Versioning versioning,
                                                               std::optional<VersionLabel> announced) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t greatest, co_await keep_current(current, versioning));
  // One number is left for the marker of a deletion that has removed the file and not added its marker yet.
  const std::uint64_t least = greatest + 2;
  if (!announced) co_return new_label(std::max(sequence_now(client_.env), least), versioning == Versioning::suspended);
  if (announced->sequence < least || versioning != Versioning::enabled)
    co_return Error(Code::busy, "another client has changed the object meanwhile; try again");
  co_return *announced;
}

Task<Result<Deletion>> ObjectVersions::remove_unversioned(ObjectConditions conditions) {
  for (ConflictLoop loop(client_.env); conditions.any();) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate_object(client_, paths_, SymbolicLinks::refuse));
    if (!place.file) co_return Deletion();
    CO_RETURN_IF_ERROR(conditions.check(place.file->inode));
    Status removed = co_await remove_object_file(client_, paths_, *place.file);
    if (removed.ok()) co_return Deletion();
    if (!interfered(removed)) co_return removed.error();
  }
  CO_RETURN_IF_ERROR(co_await remove_object_files(client_, paths_));
  co_return Deletion();
}

Task<Result<Deletion>> ObjectVersions::add_marker(Versioning versioning, ObjectConditions conditions) {
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate_object(client_, paths_, SymbolicLinks::refuse));
    if (place.file) {
      CO_RETURN_IF_ERROR(conditions.check(place.file->inode));
    } else if (conditions.any()) {
      CO_ASSIGN_OR_RETURN(const auto latest, co_await noncurrent_.latest());
      if (!latest || !latest->label.marker) co_return Deletion();
      CO_RETURN_IF_ERROR(conditions.check(latest->file.inode));
    }
    auto greatest = co_await retire_current(place.file, versioning);
    if (greatest.is(Code::precondition_failed)) continue;
    if (!greatest.ok()) co_return greatest.error();
    std::uint64_t sequence = *greatest + 1;
    if (!place.file) {
      // The latest version was in neither place if it became current between the two reads.
      CO_ASSIGN_OR_RETURN(const ObjectLocation now, co_await locate_object(client_, paths_, SymbolicLinks::refuse));
      if (now.file) continue;
      sequence = std::max(sequence, sequence_now(client_.env));
    }
    VersionLabel label = new_label(sequence, versioning == Versioning::suspended);
    label.marker = true;
    CO_RETURN_IF_ERROR(co_await noncurrent_.add_marker(label));
    if (label.null) CO_RETURN_IF_ERROR(co_await noncurrent_.remove_nulls_before(label));
    CO_RETURN_IF_ERROR(co_await expose_latest(label.sequence, true));
    Deletion deletion{.version = label.id(), .marker = true};
    co_return deletion;
  }
}

Task<Result<Deletion>> ObjectVersions::remove_current(Versioning versioning, ObjectConditions conditions) {
  if (versioning == Versioning::off) return remove_unversioned(std::move(conditions));
  return add_marker(versioning, std::move(conditions));
}

Task<Status> ObjectVersions::replace_by_earlier(const ObjectFile& current) {
  CO_ASSIGN_OR_RETURN(const auto earlier, co_await noncurrent_.latest(&current.inode));
  if (!earlier || earlier->label.marker) co_return co_await remove_object_file(client_, paths_, current);
  if (earlier->label == label_of(current.inode)) {
    // With its label, a changed copy would pass for the original after the exchange.
    node::AttributeChange change;
    change.xattrs_gone.emplace_back(kVersionAttribute);
    CO_RETURN_IF_ERROR(co_await set_unchanged(client_, current, std::move(change)));
    co_return Code::precondition_failed;
  }
  CO_RETURN_IF_ERROR(co_await move_unchanged(client_, current, earlier->file.path, node::RenameMode::exchange));
  // Under that name it does not count any more, also if it stays.
  const ObjectFile replaced(earlier->file.path, current.inode);
  (void)(co_await remove_unchanged(client_, replaced)).ok();
  co_return Status();
}

// The nodes would let a locked file go if an interrupted store has left a copy of it, and then refuse to remove that.
// They also refuse to remove a retention that is in force, by their clocks.
Task<Status> ObjectVersions::unlock_version(const ObjectFile& file, bool bypass_governance) {
  const std::optional<node::ObjectLock>& lock = file.inode.lock;
  if (lock && lock->legal_hold) co_return node::file_is_locked("the version", *lock);
  if (!lock || lock->retention.mode == node::RetentionMode::none) co_return Status();
  node::AttributeChange change;
  change.lock.retention.emplace();
  change.lock.bypass_governance = bypass_governance;
  CO_RETURN_IF_ERROR(co_await set_unchanged(client_, file, std::move(change)));
  co_return Code::precondition_failed;
}

Task<Status> ObjectVersions::remove_stored(const ObjectFile& file) {
  if (parent_of(file.path) != paths_.versions) co_return co_await replace_by_earlier(file);
  auto place = co_await locate_object(client_, paths_, SymbolicLinks::refuse);
  if (!place.ok() && !place.is(Code::invalid_path)) co_return place.error();
  // This gives it an id of its own, or it would be removed next.
  if (place.ok() && place->file && is_changed_copy(*place->file, file))
    CO_RETURN_IF_ERROR(co_await keep_current(place->file, Versioning::enabled));
  co_return co_await remove_unchanged(client_, file);
}

Task<Result<Deletion>> ObjectVersions::remove_version(std::string id, ObjectConditions conditions,
                                                      bool bypass_governance) {
  Deletion deletion{.version = id};
  // A request that is repeated does not find the version any more, and has to finish what the first one began.
  const auto named = parse_version_label(id);
  std::uint64_t sequence = named ? named->sequence : UINT64_MAX;
  std::optional<node::Inode> gone;
  // The current version can have a copy among the others.
  for (ConflictLoop loop(client_.env);;) {
    CO_ASSIGN_OR_RETURN(const auto file, co_await find(id));
    if (!file) break;
    // A null version can hide an earlier one, which the client has not seen.
    if (gone && id == kNullVersion && !is_same_version(*gone, file->inode)) break;
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_RETURN_IF_ERROR(conditions.check(file->inode));
    Status removed = co_await unlock_version(*file, bypass_governance);
    if (removed.ok()) removed = co_await remove_stored(*file);
    if (interfered(removed)) continue;
    CO_RETURN_IF_ERROR(std::move(removed));
    conditions = ObjectConditions();
    deletion.marker = deletion.marker || is_delete_marker(file->inode);
    sequence = sequence_of(*file);
    gone = file->inode;
  }
  CO_RETURN_IF_ERROR(co_await expose_latest(sequence, false));
  co_await noncurrent_.remove_if_empty();
  co_return deletion;
}

Task<Status> ObjectVersions::expose_latest(std::uint64_t removed, bool caused) {
  for (ConflictLoop loop(client_.env);;) {
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate_object(client_, paths_, SymbolicLinks::refuse));
    if (place.file && !caused) co_return Status();
    CO_ASSIGN_OR_RETURN(const auto latest, co_await noncurrent_.latest());
    if (!latest) co_return Status();
    const VersionLabel& label = latest->label;
    const bool hides = place.file && label.marker && sequence_of(*place.file) < label.sequence;
    const bool shows = !place.file && !label.marker && label.sequence < removed;
    if (!hides && !shows) co_return Status();
    CO_RETURN_IF_ERROR(co_await loop.next());
    Status step;
    if (hides) {
      auto retired = co_await retire_current(place.file, Versioning::enabled);
      if (!retired.ok()) step = retired.error();
    } else {
      if (place.path == paths_.escaped) step = co_await make_directories_above(client_, place.path);
      const std::string other_name = paths_.other_name(place.path);
      if (step.ok())
        step = co_await move_unchanged(client_, latest->file, place.path, node::RenameMode::no_replace, other_name);
      caused = caused || step.ok();
    }
    if (!step.ok() && !interfered(step)) co_return step;
  }
}

}  // namespace vnetfs::gateway
