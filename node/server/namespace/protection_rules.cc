#include "node/server/namespace/protection_rules.h"

#include <algorithm>
#include <set>

#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/session.h"
#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

namespace {

// A version keeps what describes its content, but a copy may still get its metadata. A lock also keeps
// the time of the file.
bool keeps_description(const Inode& file, const Inode& changed) {
  const Attributes &before = file.attributes, &after = changed.attributes;
  auto kept = [&](const Xattr& xattr) {
    return !describes_content(xattr) || has_same_xattr(before, after, xattr.name);
  };
  auto may_be_added = [&](const Xattr& xattr) {
    return kept(xattr) || (!file.lock && xattr.name.starts_with("user.s3.x-amz-meta-"));
  };
  const bool described = std::ranges::all_of(before.xattrs, kept) && std::ranges::all_of(after.xattrs, may_be_added);
  return described && (!file.lock || before.modified == after.modified);
}

// Whether the change concerns the content or a name of a file that exists.
bool alters(const PlannedChange& change) {
  if (!change.before || change.of_directory() || change.action == Action::internal || change.action == Action::promote)
    return false;
  return change.action != Action::attributes || !keeps_description(*change.before, *change.after);
}

bool is_of_locked_file(const PlannedChange& change) { return change.before && change.before->lock; }

const std::string& name_before(const PlannedChange& change) { return change.from ? change.from->name : change.at.name; }

// Whether a key that may only create can make the change, provided that its file is a draft if it has a lock.
bool is_for_creators(const PlannedChange& change) { return !change.before || change.before->lock; }

bool is_draft_of_all(const ObjectLock& lock, const NamespacePlan& plan, const ClusterTime& now) {
  auto writes_it = [&lock](const ChangeTarget* target) { return key_tag(target->caller.key) == lock.writer; };
  return lock.is_draft(now) && std::ranges::all_of(plan.targets(), writes_it);
}

// Each of the changes would count its links by itself.
bool changes_two_names_of_one_file(const NamespacePlan& plan) {
  std::set<Id> files;
  return std::ranges::any_of(plan.changes(), [&files](const PlannedChange& change) {
    return change.before && change.before->links > 1 && change.action != Action::lease &&
           !files.insert(change.before->id).second;
  });
}

// Whether the caller changes the very names that the plan needs for a version.
bool collides_with_version(const NamespacePlan& plan) {
  if (std::ranges::count(plan.changes(), Action::keep, &PlannedChange::action) == 0) return false;
  using Names = std::set<std::pair<Id, std::string_view>>;
  Names given, taken;
  auto twice = [](Names& names, const ChangedName& at) { return !names.emplace(at.directory, at.name).second; };
  return std::ranges::any_of(plan.changes(), [&](const PlannedChange& change) {
    return twice(change.takes_name() ? taken : given, change.at) || (change.from && twice(taken, *change.from));
  });
}

// The parts of uploads are removed again, and a noncurrent version has the lock of the file that it was.
bool takes_default(const Path& path) {
  return !is_among_versions(path) && std::ranges::count(path.names, kUploadsDirectory) == 0;
}

RetentionTerm default_retention(const Inheritance& inherited, const ClusterTime& now) {
  if (!inherited.locking || inherited.locking->mode == RetentionMode::none) return RetentionTerm();
  return {inherited.locking->mode, now.latest + Duration(seconds(inherited.locking->period_s)).count()};
}

constexpr const char* kLockOutside = "lock files outside of a locking directory";

}  // namespace

bool changes_locked_files(const NamespacePlan& plan) { return std::ranges::any_of(plan.changes(), is_of_locked_file); }

Task<Result<bool>> check_locks(TreeTransaction& tx, NamespacePlan& plan) {
  CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await tx.tree().cluster_time());
  bool drafts = true;
  for (const PlannedChange& change : plan.changes()) {
    if (!is_of_locked_file(change)) continue;
    const ObjectLock& lock = *change.before->lock;
    if (is_draft_of_all(lock, plan, now)) continue;
    drafts = false;
    if (!alters(change) || !lock.in_force(now)) continue;
    const Fate fate = plan.fate_of(change.before->id);
    if (fate == Fate::superseded) continue;
    if (fate == Fate::bypassed && !lock.legal_hold && lock.retention.mode == RetentionMode::governance) continue;
    tx.tree().lock_refusals().add();
    co_return file_is_locked(name_before(change), lock);
  }
  co_return drafts;
}

Status check_rights(const NamespacePlan& plan, bool drafts) {
  for (const ChangeTarget* target : plan.targets()) {
    const Caller& caller = target->caller;
    if (!caller.may(Permission::write, target->path)) {
      if (!caller.may(Permission::create, target->path)) return caller.denied("write", target->path);
      if (!std::ranges::all_of(plan.changes(), is_for_creators) || !drafts)
        return Error(Code::permission_denied, Reason::missing_right,
                     "permission denied: key \"" + caller.name + "\" can only create files, and cannot change " +
                         target->path.to_string());
    }
  }
  return Status();
}

Status check_versions(NamespacePlan& plan) {
  if (changes_two_names_of_one_file(plan))
    return Error(Code::invalid_path,
                 "the file has another name in .vortex-keys or .vortex-versions; remove that first");
  if (collides_with_version(plan)) return Error(Code::invalid_path, "the name is needed for a version of the file");
  for (const PlannedChange& change : plan.changes()) {
    // A file there would prevent all versions, and an implied directory comes with a copy of some.
    if (change.at.name == kVersionsDirectory && !change.takes_name() && !plan.new_directory(change.file().id) &&
        (!change.of_directory() || (change.action == Action::create && is_implied(change.file()))))
      plan.manages("add versions of objects");
    if (!alters(change) || !change.before->attributes.label) continue;
    const Fate fate = plan.fate_of(change.before->id);
    // A version is not recognized by its path, which a handle or the id of a directory can hide.
    const bool noncurrent = is_noncurrent(*change.before, name_before(change));
    const bool changes_content =
        change.action == Action::write || change.action == Action::lease || change.action == Action::link;
    if (noncurrent && changes_content)
      return Error(Code::permission_denied,
                   "permission denied: a noncurrent version cannot be changed, only deleted with the right m");
    CHECK_MSG(change.action != Action::write || change.after->attributes.label != change.before->attributes.label,
              "a version id would return other bytes");
    if (fate <= Fate::bypassed && change.action != Action::lease) plan.manages("change or delete versions of objects");
  }
  return Status();
}

Status check_right_to_manage(const NamespacePlan& plan) {
  if (plan.managed_action() == nullptr) return Status();
  for (const ChangeTarget* target : plan.targets())
    if (!target->caller.may(Permission::manage, target->path))
      return target->caller.cannot_manage(plan.managed_action(), target->path);
  return Status();
}

bool LockedAnew::may_get_lock() const {
  return !change.lock.empty() || inherited.locking || (change.in_place && !at.caller.may(Permission::write, at.path));
}

Task<Result<std::optional<ObjectLock>>> new_lock(TreeTransaction& tx, NamespacePlan& plan, const LockedAnew& file) {
  const LockChange& wanted = file.change.lock;
  if (wanted.retention) CO_RETURN_IF_ERROR(validate(*wanted.retention));
  if (!wanted.empty() && !file.inherited.locking) plan.manages(kLockOutside);
  CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await tx.tree().cluster_time());
  ObjectLock lock;
  if (takes_default(file.at.path)) lock.retention = default_retention(file.inherited, now);
  lock.retention = wanted.retention.value_or(lock.retention);
  lock.legal_hold = wanted.legal_hold.value_or(false);
  const bool restricted = lock != ObjectLock() || !file.at.caller.may(Permission::write, file.at.path);
  if (file.change.in_place && wanted.empty() && restricted) {
    // By the earliest time, since the commit reads the clocks again and may still find a draft.
    const bool continues = file.previous && now.earliest < file.previous->draft_until;
    lock.draft_since = continues ? file.previous->draft_since : now.earliest;
    lock.draft_until =
        std::min(now.earliest + Duration(kDraftTime).count(), lock.draft_since + Duration(kDraftTimeMax).count());
    lock.writer = key_tag(file.at.caller.key);
  }
  if (lock == ObjectLock()) co_return std::nullopt;
  co_return lock;
}

Task<Status> lock_on_arrival(TreeTransaction& tx, const ChangeTarget& at, const Inheritance& inherited, Inode& file) {
  if (!inherited.locking || file.type != FileType::regular || !takes_default(at.path)) co_return Status();
  CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await tx.tree().cluster_time());
  const RetentionTerm retention = default_retention(inherited, now);
  if (retention.mode == RetentionMode::none) co_return Status();
  if (!file.lock) file.lock.emplace();
  if (!file.lock->retention.lasts(now) || file.lock->is_draft(now)) file.lock->retention = retention;
  co_return Status();
}

Task<Status> change_lock(TreeTransaction& tx, NamespacePlan& plan, const LockChange& change, bool locking,
                         Inode& file) {
  if (file.type != FileType::regular) co_return Error(Code::invalid_argument, "only regular files can be locked");
  if (!locking) plan.manages(kLockOutside);
  ObjectLock lock = file.lock.value_or(ObjectLock());
  if (change.retention) {
    CO_RETURN_IF_ERROR(validate(*change.retention));
    CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await tx.tree().cluster_time());
    // As in S3, making the mode stricter takes the same right as making it laxer.
    const bool extends = change.retention->mode == lock.retention.mode && change.retention->covers(lock.retention);
    if (lock.retention.lasts(now) && !extends) {
      if (lock.retention.mode == RetentionMode::compliance || !change.bypass_governance) {
        tx.tree().lock_refusals().add();
        lock.legal_hold = false;
        co_return file_is_locked(plan.targets().front()->name, lock);
      }
      plan.manages("bypass a retention in governance mode");
    }
    lock.retention = *change.retention;
  }
  if (lock.legal_hold && change.legal_hold == false) plan.manages("release a legal hold");
  lock.legal_hold = change.legal_hold.value_or(lock.legal_hold);
  lock.draft_until = 0;
  file.lock = lock;
  co_return Status();
}

}  // namespace vnetfs::node
