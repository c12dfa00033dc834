// Removing names.
#include <functional>

#include "node/server/namespace/run_with_retries.h"
#include "node/server/namespace/trash_changes.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kLeftOperationsMax = 10'000;
}  // namespace

Task<Status> Tree::plan_removal(NamespacePlan& plan, Slot slot, const Precondition& only_if,
                                const std::optional<Id>& kept_for, const Trash& trash, RetryState& retry) {
  TrashChanges trashing(*this, plan, retry);
  FileTime now = wall_now();
  plan.require_version(slot.location.key(), slot.version);
  plan.erase(slot.location.key());
  if (slot.entry.kind == EntryKind::directory) {
    CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await load_header(slot.entry.id, retry));
    CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await parts_of(loaded, retry));
    plan.remove_directory(slot.entry.id, parts);
    co_return co_await trashing.keep_directory(slot.location, std::move(loaded.header), trash);
  }
  CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await load_inode(slot, retry));
  if (only_if.version || only_if.etag) CO_RETURN_IF_ERROR(check_lease(options_.leases, loaded, only_if));
  CO_RETURN_IF_ERROR(check(only_if, loaded.inode));
  Inode& inode = loaded.inode;
  const bool linked = slot.entry.kind == EntryKind::linked;
  if (linked) plan.require_version(loaded.key, loaded.version);
  bool stays = linked && inode.links > 1;
  if (kept_for || (linked && !stays)) {
    CO_ASSIGN_OR_RETURN(bool open, co_await plan_open(plan, inode.id, linked, kept_for, retry));
    stays = stays || open;
  }
  const bool own_record = linked || stays;
  const Entry kept = own_record ? entry_of(EntryKind::linked, inode.id, inode.type) : std::move(slot.entry);
  const bool trashed = trashing.keep_file(slot.location, kept, inode.links > 1 ? 0 : inode.size, trash);
  if (trashed && !own_record) co_return Status();
  if (trashed || (linked && !stays)) {
    const int added = trashed ? 1 : 0;
    CO_ASSIGN_OR_RETURN(bool in_trash, co_await trashing.count_names(inode.id, added));
    stays = stays || in_trash;
  }
  if (!stays) {
    if (linked) plan.erase(loaded.key);
    plan.release_content(loaded.key.partition_key, inode, std::nullopt, now, env_.random().id());
    co_return Status();
  }
  --inode.links;
  inode.attributes.changed = now;
  inode.version = next_version(inode.version, now);
  plan.write(key_of(inode.id, RecordKind::header), encode_record(inode));
  co_return co_await plan_content_move(plan, inode, loaded.key.partition_key, inode.id, retry);
}

Task<Tree::Attempt> Tree::try_unlink(const FoundDirectory& directory, std::string name, const Change& change,
                                     RetryState& retry, const Trash& trash) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await find_to_change(directory, name, retry));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
  NamespacePlan plan;
  plan.in_part(slot.location);
  Status planned = co_await plan_removal(plan, slot, change.only_if, change.kept_for, trash, retry);
  if (planned.is(Code::stale)) co_return std::nullopt;
  CO_RETURN_IF_ERROR(std::move(planned));
  FileTime now = wall_now();
  plan.modified(slot.location, now);
  plan.operation(slot.location, change, slot.entry.id, 0, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await commit(std::move(plan), change, retry));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  Inode gone;
  gone.id = slot.entry.id;
  co_return gone;
}

Task<Tree::Attempt> Tree::try_rmdir(const FoundDirectory& directory, std::string name, const Change& change,
                                    RetryState& retry, const Trash& trash) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await find_to_change(directory, name, retry));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind != EntryKind::directory) co_return Code::not_directory;
  NamespacePlan plan;
  plan.in_part(slot.location);
  Status planned = co_await plan_removal(plan, slot, change.only_if, change.kept_for, trash, retry);
  if (planned.is(Code::stale)) co_return std::nullopt;
  CO_RETURN_IF_ERROR(std::move(planned));
  FileTime now = wall_now();
  plan.modified(slot.location, now);
  plan.operation(slot.location, change, slot.entry.id, 0, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await commit(std::move(plan), change, retry));
  if (outcome.not_empty) {
    // It may have been renamed before it was filled.
    CO_ASSIGN_OR_RETURN(bool here, co_await unchanged(slot, retry));
    if (here) co_return Code::not_empty;
  }
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  parts_.forget(slot.entry.id);
  trash_.forget(slot.entry.id);
  (void)(co_await forget_operations(slot.entry.id, kLeftOperationsMax)).ok();
  Inode gone;
  gone.id = slot.entry.id;
  co_return gone;
}

Task<Status> Tree::unlink(FoundDirectory directory, std::string name, Change change, Trash trash) {
  auto gone = co_await run_with_retries(std::move(directory), std::move(name), std::move(change), &Tree::try_unlink,
                                        std::cref(trash));
  if (!gone.ok()) co_return gone.error();
  co_return Status();
}

Task<Status> Tree::rmdir(FoundDirectory directory, std::string name, Change change, Trash trash) {
  auto gone = co_await run_with_retries(std::move(directory), std::move(name), std::move(change), &Tree::try_rmdir,
                                        std::cref(trash));
  if (!gone.ok()) co_return gone.error();
  co_return Status();
}

}  // namespace vnetfs::node
