// Changing modes, owners, times, extended attributes and policies.
#include <algorithm>

#include "node/model/access/bucket_paths.h"
#include "node/model/access/link_rights.h"
#include "node/model/protocol/access_time.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/xattrs.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/file_events.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/settings_changes.h"

namespace vnetfs::node {

namespace {

Status set_xattr(std::vector<Xattr>& xattrs, const Xattr& xattr, const AttributeChange& change) {
  if (xattr.name.empty() || xattr.name.size() > kNameMax || xattr.name.contains('\0'))
    return Error(Code::invalid_argument, "the name of an extended attribute must have 1 to 255 bytes and no NUL");
  auto before = [](const Xattr& a, const std::string& name) { return a.name < name; };
  auto position = std::lower_bound(xattrs.begin(), xattrs.end(), xattr.name, before);
  bool there = position != xattrs.end() && position->name == xattr.name;
  if (there && change.xattrs_new)
    return Error(Code::exists, "the extended attribute \"" + xattr.name + "\" already exists");
  if (!there && change.xattrs_there)
    return Error(Code::not_found, "there is no extended attribute \"" + xattr.name + "\"");
  // Only a key without restrictions may remove these rights, and so replace them.
  if (xattr.name == kLinkRightsAttribute && std::ranges::count(change.xattrs_gone, xattr.name) == 0) {
    narrow_link_rights(xattrs, decode_link_rights(xattr.value));
  } else if (there) {
    position->value = xattr.value;
  } else {
    xattrs.insert(position, xattr);
  }
  return Status();
}

Status apply(const AttributeChange& change, Attributes& attributes, FileTime now) {
  set_mode_owner_and_times(attributes, change);
  attributes.changed = now;
  for (const std::string& name : change.xattrs_gone) {
    auto same = [&name](const Xattr& xattr) { return xattr.name == name; };
    if (std::erase_if(attributes.xattrs, same) == 0)
      return Error(Code::not_found, "there is no extended attribute \"" + name + "\"");
  }
  for (const Xattr& xattr : change.xattrs) RETURN_IF_ERROR(set_xattr(attributes.xattrs, xattr, change));
  return check_attributes(attributes);
}

Status apply_to_directory(const AttributeChange& change, DirectoryHeader& header, NamespacePlan& plan, FileTime now) {
  if (!change.lock.empty()) return Error(Code::is_directory, "a directory has only a default retention");
  if (change.locking) RETURN_IF_ERROR(validate(*change.locking));
  const DirectoryHeader before = header;
  header.version = next_version(header.version, now);
  RETURN_IF_ERROR(apply(change, header.attributes, now));
  // A subdirectory of one that becomes locking keeps its own default.
  if (change.locking && (change.locking->own || !header.locking)) header.locking = change.locking;
  if (header.locking != before.locking) plan.manages("change a policy");
  return Status();
}

// The name for the ledger; null unless the change is one of administration.
const char* administration_of(const NamespacePlan& plan, const AttributeChange& change) {
  if (sets_only_quota(change)) return "quota set";
  if (plan.managed_action() == nullptr && change.settings.empty()) return nullptr;
  if (change.locking && change.settings.empty()) return "retention set";
  return change.settings.has_only_bucket_settings() && !change.policy ? "bucket set" : "policy set";
}

// The operation is recorded at the name it was requested for, where a retry looks for it. Without a name, the directory
// itself was found by its id.
Task<Attempt> set_directory_at(TreeTransaction& tx, const ChangeTarget& at, Id id, EntryLocation location,
                               const Change& change, const AttributeChange& attributes) {
  if (is_access_by_reading(attributes) || change.lease) co_return Code::is_directory;
  auto loaded = co_await tx.load_header(id);
  if (loaded.is(Code::stale)) co_return Error(Code::not_found, "the directory has been removed");
  if (!loaded.ok()) co_return loaded.error();
  DirectoryHeader header = loaded->header;
  const bool named = !location.name.empty();
  const bool renamed = header.parent != location.directory || header.name != location.name;
  if (named && renamed) co_return std::nullopt;
  CO_RETURN_IF_ERROR(check(change.only_if, to_inode(header)));
  FileTime now = tx.now();
  NamespacePlan plan(at);
  if (!attributes.xattrs.empty() || attributes.settings.values.document_bytes() > 0) plan.adds_data();
  const Inheritance inherited = Inheritance::of(header);
  CO_RETURN_IF_ERROR(apply_to_directory(attributes, header, plan, now));
  CO_RETURN_IF_ERROR(co_await plan_settings(tx, plan, attributes, header));
  CO_RETURN_IF_ERROR(check_xattrs(header.attributes.xattrs, header.settings.document_bytes()));
  const bool passes_other = Inheritance::of(header) != inherited;
  if (attributes.modified || passes_other) {
    CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await tx.tree().parts().all(id, tx.left()));
    if (passes_other) plan.renew_parts(header, parts);
    // A modification time that is set stays until the entries change, so the times recorded by the parts are removed.
    for (const PartState& part : parts)
      if (part.modified && attributes.modified) plan.erase(key_of(part.partition_key, RecordKind::modified));
  }
  if (named) plan.in_part(location);
  PlannedChange& planned = plan.update_directory(Action::attributes, at, *loaded, header);
  planned.requested = &attributes;
  planned.administration = administration_of(plan, attributes);
  plan.operation(location, change, id, header.version, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  if (!attributes.modified) {
    auto with_times = co_await tx.tree().directory(id, tx.left());
    if (with_times.ok() && with_times->version == header.version) co_return std::move(*with_times);
  }
  co_return to_inode(header);
}

Task<Attempt> try_set(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                      const AttributeChange& attributes) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.find_file_to_change(at.directory, at.name, change.only_if.inode));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind == EntryKind::directory)
    co_return co_await set_directory_at(tx, at, slot.entry.id, std::move(slot.location), change, attributes);
  if (attributes.is_for_directory()) co_return Error(Code::not_directory, "only directories have a policy");
  auto loaded = co_await tx.load_inode(slot);
  if (!loaded.ok()) co_return retry_if_stale(loaded.error());
  const bool read = is_access_by_reading(attributes) && attributes.lock.empty(),
             only_lease = change.lease && attributes.empty();
  if (!read) CO_RETURN_IF_ERROR(apply_lease(tx.tree().options().leases, *loaded, change));
  CO_RETURN_IF_ERROR(check(change.only_if, loaded->inode));
  FileTime now = tx.now();
  Inode inode = loaded->inode;
  if (read) {
    Attributes& times = inode.attributes;
    if (inode.lease || !is_access_due(*attributes.accessed, times.accessed, times.modified, times.changed))
      co_return inode;
    times.accessed = *attributes.accessed;
  } else if (!only_lease) {
    CO_RETURN_IF_ERROR(apply(attributes, inode.attributes, change.time_of_change(inode, now)));
    inode.version = next_version(inode.version, tx.tree().wall_now());
  }
  NamespacePlan plan(at);
  if (!attributes.xattrs.empty()) plan.adds_data();
  if (!attributes.lock.empty()) {
    CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(slot.location));
    CO_RETURN_IF_ERROR(co_await change_lock(tx, plan, attributes.lock, inherited.locking.has_value(), inode));
  }
  // A client with a write lease would acknowledge changes that cannot be stored.
  if (change.lease && change.lease->step == LeaseStep::take) plan.update(Action::lease, at, slot, *loaded, inode);
  PlannedChange& planned =
      plan.update(read || only_lease ? Action::internal : Action::attributes, at, slot, std::move(*loaded), inode);
  planned.requested = &attributes;
  if (!attributes.lock.empty()) planned.administration = "retention set";
  if (change.only_if.lock_hold) plan.locked_by(inode.id, *change.only_if.lock_hold);
  // Repeating these does no harm.
  if (!read && !only_lease) plan.operation(slot.location, change, inode.id, inode.version, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  co_return inode;
}

Task<Attempt> try_charge(TreeTransaction& tx, const ChangeTarget& at, const Change& change, TenantTag tenant) {
  CO_ASSIGN_OR_RETURN(const Slot slot, co_await tx.find_to_change(at.directory, at.name));
  if (!slot.exists()) co_return Code::not_found;
  NamespacePlan plan(at);
  if (slot.entry.kind == EntryKind::directory) {
    auto directory = co_await tx.load_header(slot.entry.id);
    if (!directory.ok()) co_return retry_if_stale(directory.error());
    plan.charge(std::move(*directory), tenant);
  } else {
    auto file = co_await tx.load_inode(slot);
    if (!file.ok()) co_return retry_if_stale(file.error());
    plan.charge(slot, std::move(*file), tenant);
  }
  if (plan.writes().empty()) co_return Inode();
  CO_ASSIGN_OR_RETURN(const CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  co_return Inode();
}

}  // namespace

Task<Result<Inode>> Tree::set(ChangeTarget at, AttributeChange attributes, Change change) {
  const AttemptFunction attempt = [&](TreeTransaction& tx) {
    if (!at.name.empty()) return try_set(tx, at, change, attributes);
    const Id& id = at.directory.id;
    return set_directory_at(tx, at, id, {.directory = id, .partition_key = id}, change, attributes);
  };
  auto set = co_await run_with_retries(*this, at, change, attempt);
  // Gateways cache whether a bucket has object lock.
  const bool locks_bucket = attributes.locking && attributes.locking->own && is_bucket_path(at.path.to_string());
  // Wait for the caches even if nothing has changed: the request that changed the setting may still be waiting.
  const bool is_cached = locks_bucket || attributes.settings.has_cached_settings();
  if (set.ok() && (is_cached || (attributes.policy && set->settings))) (void)(co_await await_settings(env_)).ok();
  co_return set;
}

Task<Status> Tree::charge(FoundDirectory directory, std::string name, TenantTag tenant, Duration timeout) {
  const ChangeTarget at = ChangeTarget::of_member(directory, std::move(name));
  Change change;
  change.timeout = timeout;
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_charge(tx, at, change, tenant); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

}  // namespace vnetfs::node
