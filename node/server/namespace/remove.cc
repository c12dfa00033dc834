// Removing names.
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/namespace/version_keeper.h"

namespace vnetfs::node {

namespace {

Task<Status> plan_deletion(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& at, const Slot& slot,
                           const Change& change, Tree::Trash trash) {
  if (slot.entry.type != FileType::regular)
    co_return co_await plan_removal(tx, plan, Action::remove, at, slot, change.only_if, trash);
  CO_ASSIGN_OR_RETURN(const LoadedInode loaded, co_await tx.load_inode(slot));
  CO_RETURN_IF_ERROR(co_await tx.require_unleased(loaded));
  CO_RETURN_IF_ERROR(check(change.only_if, loaded.inode));
  if (slot.entry.kind == EntryKind::linked) plan.require_version(loaded.key, loaded.version);
  // A marker returns from the trash only together with the versions that it hides.
  if (is_delete_marker(loaded.inode) && change.interface != Interface::files) trash.reset();
  VersionKeeper keeper(tx, plan, change);
  CO_RETURN_IF_ERROR(co_await keeper.open(at, &loaded.inode));
  CO_RETURN_IF_ERROR(co_await keeper.exempt_program_file(at, &loaded.inode));
  CO_RETURN_IF_ERROR(co_await keeper.retire_escaped());
  CO_RETURN_IF_ERROR(co_await keeper.retire(Action::remove, at, slot, trash));
  co_return co_await keeper.mark_deleted();
}

Task<Attempt> try_remove(TreeTransaction& tx, const ChangeTarget& at, const Change& change, const Tree::Trash& trash,
                         bool is_rmdir) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.find_to_change(at.directory, at.name));
  if (!slot.exists()) co_return Code::not_found;
  if ((slot.entry.kind == EntryKind::directory) != is_rmdir)
    co_return is_rmdir ? Code::not_directory : Code::is_directory;
  NamespacePlan plan(at);
  plan.in_part(slot.location);
  if (is_rmdir && change.lease) {
    const auto loaded = co_await tx.load_header(slot.entry.id);
    if (!loaded.ok()) co_return retry_if_stale(loaded.error());
    tx.plan_lease_end(plan, *loaded, change.lease->lease);
  }
  const Status planned = co_await plan_deletion(tx, plan, at, slot, change, trash);
  if (!planned.ok()) co_return retry_if_stale(planned.error());
  FileTime now = tx.now();
  plan.modified(slot.location, now);
  plan.operation(slot.location, change, slot.entry.id, 0, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.not_empty) {
    // It may have been renamed before it was filled.
    CO_ASSIGN_OR_RETURN(bool here, co_await tx.unchanged(slot));
    if (here) co_return Code::not_empty;
  }
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  if (is_rmdir) tx.tree().parts().forget(slot.entry.id);
  co_return Inode();
}

}  // namespace

Task<Status> plan_removal(TreeTransaction& tx, NamespacePlan& plan, Action action, const ChangeTarget& by,
                          const Slot& slot, const Precondition& only_if, const Tree::Trash& trash) {
  TrashChanges trashing(tx, plan);
  FileTime now = tx.now();
  if (slot.entry.kind == EntryKind::directory) {
    CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await tx.load_header(slot.entry.id));
    CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await tx.parts_of(loaded));
    if (loaded.header.locking && loaded.header.locking->own) plan.manages("remove a default retention");
    // A new bucket with its name would have no versions.
    if (loaded.header.settings.versioning != Versioning::off) plan.manages("remove a bucket with versions");
    plan.remove_directory(action, by, slot, loaded.header, parts);
    trashing.keep_directory(slot.location, loaded.header, trash);
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await tx.load_inode(slot));
  CO_RETURN_IF_ERROR(co_await tx.require_unleased(loaded));
  CO_RETURN_IF_ERROR(check(only_if, loaded.inode));
  const Inode& inode = loaded.inode;
  const bool linked = slot.entry.kind == EntryKind::linked;
  bool stays = linked && inode.links > 1;
  if (linked && !stays) {
    CO_ASSIGN_OR_RETURN(stays, co_await plan_open(tx, plan, inode.id, linked, std::nullopt));
  }
  const bool trashed = inode.links > 1 ? trashing.keep_name(slot.location, slot.entry, trash)
                                       : trashing.keep_file(slot.location, slot.entry, inode.size, trash);
  if (linked && (trashed || !stays)) {
    const int added = trashed ? 1 : 0;
    CO_ASSIGN_OR_RETURN(bool in_trash, co_await trashing.count_names(inode.id, added));
    stays = stays || in_trash;
  }
  std::optional<Inode> after;
  if (stays) {
    after = inode;
    --after->links;
    after->attributes.changed = now;
    after->version = next_version(inode.version, tx.tree().wall_now());
  } else if (!trashed) {
    plan.release_content(tx.tree(), loaded.key.partition_key, inode);
  }
  plan.remove(action, by, slot, std::move(loaded), std::move(after));
  co_return Status();
}

Task<Result<Tree::Trash>> trash_for(Tree& tree, const ChangeTarget& at, Duration timeout) {
  if (at.above.empty()) return tree.trash().target_for(at.directory.id, std::nullopt, timeout);
  Lineage above{at.path, at.above};
  above.path.names.pop_back();
  return tree.trash().target_for(at.directory.id, std::move(above), timeout);
}

Task<Status> Tree::unlink(ChangeTarget at, Change change, Trash trash) {
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_remove(tx, at, change, trash, false); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

Task<Status> Tree::rmdir(ChangeTarget at, Change change, Trash trash) {
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_remove(tx, at, change, trash, true); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

}  // namespace vnetfs::node
