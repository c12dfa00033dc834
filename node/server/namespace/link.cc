// Hard links. With a file's second name, its inode moves from the entry to a record of its own.
#include "node/model/access/link_rights.h"
#include "node/model/schema/path.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/version_keeper.h"

namespace vnetfs::node {

namespace {

Task<Attempt> try_link(TreeTransaction& tx, const ChangeTarget& at, const Change& change, const ChangeTarget& source) {
  CO_ASSIGN_OR_RETURN(Slot from, co_await tx.find_file_to_change(source.directory, source.name, change.only_if.inode));
  if (!from.exists() || from.entry.id != change.only_if.inode.value_or(from.entry.id)) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Slot to, co_await tx.find_to_change(at.directory, at.name));
  if (to.exists()) {
    // `exists` would be wrong if the source was gone before the target was created.
    CO_ASSIGN_OR_RETURN(bool both, co_await tx.unchanged(from));
    if (both || from.nameless) co_return Code::exists;
    co_return std::nullopt;
  }
  if (from.entry.kind == EntryKind::directory)
    co_return Error(Code::is_directory, "directories cannot have hard links");
  auto loaded = co_await tx.load_inode(from);
  if (!loaded.ok()) co_return retry_if_stale(loaded.error());
  // The caller may have no access to its present names.
  if (from.nameless && loaded->inode.links > 0 && !at.caller.has_same_rights_everywhere()) co_return Code::not_found;
  const Status unleased = co_await tx.require_unleased(*loaded);
  if (!unleased.ok()) co_return retry_if_stale(unleased.error());
  FileTime now = tx.now();
  Inode inode = loaded->inode;
  if (inode.links >= kLinksMax) co_return Error(Code::too_large, "the file has the maximum number of hard links");
  ++inode.links;
  if (at.caller.rights && inode.type == FileType::symlink)
    narrow_link_rights(inode.attributes.xattrs, *at.caller.rights);
  inode.attributes.changed = now;
  inode.version = next_version(inode.version, tx.tree().wall_now());
  NamespacePlan plan(at);
  plan.add_target(source);
  // It can be changed through its other name from now on.
  const ChangeInPlace file{source, from, *loaded, inode};
  const Status kept = co_await keep_version(tx, plan, change, file);
  if (!kept.ok()) co_return retry_if_stale(kept.error());
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(to.location));
  CO_RETURN_IF_ERROR(co_await lock_on_arrival(tx, at, inherited, inode));
  plan.unchanged(from);
  if (from.entry.kind == EntryKind::inode) {
    plan.separate_inode(&from.location, inode);
    Status moved = co_await plan_content_move(tx, plan, inode, from.location.partition_key, inode.id);
    if (!moved.ok()) co_return retry_if_stale(moved.error());
  } else {
    plan.require_version(loaded->key, loaded->version);
  }
  PlannedChange& planned = plan.add(Action::link, at, to.location, EntryKind::linked, inode);
  planned.before = std::move(loaded->inode);
  planned.from = source;
  co_return co_await try_make(tx, plan, to.location, std::move(inode), change);
}

}  // namespace

Task<Result<Inode>> Tree::link(ChangeTarget source, ChangeTarget at, Change change) {
  CO_RETURN_IF_ERROR(check_name(source.name));
  CO_RETURN_IF_ERROR(check_name(at.name));
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_link(tx, at, change, source); };
  co_return co_await run_with_retries(*this, at, change, attempt);
}

}  // namespace vnetfs::node
