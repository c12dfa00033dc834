// Renaming and exchanging, with the semantics of POSIX.
#include <algorithm>

#include "dht/partition/limits.h"
#include "node/model/access/link_rights.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/path.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/namespace/version_keeper.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kDepthMax = 10'000;
// Limits the directories between two parents: each adds a condition to the batch.
constexpr std::size_t kBetweenMax = 2048;
static_assert(kBetweenMax <= dht::kBatchItemsMax / 2);

// A directory above one that is to be moved, or above its new place.
struct Ancestor {
  Id id, parent;
  dht::Version version = 0;  // of its header, which every move replaces
};
// The old and the new parent of a directory, each with those above it, up to the lowest one that is above both. That
// one is left out.
struct MovePaths {
  std::vector<Ancestor> from, to;
};

bool is_directory(const Slot& slot) { return slot.exists() && slot.entry.kind == EntryKind::directory; }

bool contains(const std::vector<Ancestor>& directories, const Id& id) {
  return std::ranges::contains(directories, id, &Ancestor::id);
}

// Returns `from` and the directories above it, up to the root or to one in `below`, which are left out. `stale` when
// one of them was removed.
Task<Result<std::vector<Ancestor>>> ancestors(TreeTransaction& tx, Id from, const std::vector<Ancestor>& below) {
  std::vector<Ancestor> found;
  while (from != kRootDirectory && !contains(below, from)) {
    if (found.size() == kDepthMax)
      co_return Error(Code::damaged, "directory " + from.short_hex() + " does not lead to the root");
    CO_ASSIGN_OR_RETURN(auto header, co_await read_directory_header(tx.records(), from, tx.left()));
    if (!header.exists()) co_return Error(Code::stale, "a directory above was removed meanwhile");
    found.push_back({from, header.value.parent, header.version});
    from = header.value.parent;
  }
  co_return found;
}

// A directory must not be moved below itself. That is decided by the directories between each of the two parents and
// the lowest one that is above both: as long as none of them is moved, neither parent gets below what is moved. So the
// commit requires their versions, and moves elsewhere do not matter.
Task<Result<MovePaths>> move_paths(TreeTransaction& tx, Id from, Id to) {
  MovePaths paths;
  const std::vector<Ancestor> none;
  CO_ASSIGN_OR_RETURN(paths.to, co_await ancestors(tx, to, none));
  CO_ASSIGN_OR_RETURN(paths.from, co_await ancestors(tx, from, paths.to));
  const Id common = paths.from.empty() ? from : paths.from.back().parent;
  paths.to.erase(std::ranges::find(paths.to, common, &Ancestor::id), paths.to.end());
  if (paths.from.size() + paths.to.size() > kBetweenMax)
    co_return Error(Code::too_large, "too many directories are between the old and the new parent; move it in steps");
  co_return paths;
}

// True when none of these directories was moved. Then they were all there at one moment after they were read.
Task<Result<bool>> none_moved(TreeTransaction& tx, const MovePaths& paths) {
  for (const std::vector<Ancestor>* path : {&paths.from, &paths.to}) {
    for (const Ancestor& directory : *path) {
      CO_ASSIGN_OR_RETURN(dht::Version now, co_await tx.version_of(key_of(directory.id, RecordKind::header)));
      if (now != directory.version) co_return false;
    }
  }
  co_return true;
}

Status check_rename(const Slot& from, const Slot& to, const MovePaths& paths, RenameOptions options) {
  const bool directory = is_directory(from), onto_directory = is_directory(to);
  if (directory && options.files_only)
    return Error(Code::permission_denied,
                 "permission denied: a directory can only be moved to where this access key may read, too, and only if "
                 "no bucket policy restricts its contents");
  if (options.no_replace && to.exists()) return Code::exists;
  if (options.exchange && !to.exists()) return Code::not_found;
  const bool into_itself = directory && contains(paths.to, from.entry.id);
  const bool from_below = onto_directory && contains(paths.from, to.entry.id);
  if (into_itself || (from_below && options.exchange))
    return Error(Code::invalid_argument, "cannot move a directory into itself");
  if (from_below) return Code::not_empty;
  if (options.exchange || !to.exists()) return Status();
  if (onto_directory && !directory) return Code::is_directory;
  if (directory && !onto_directory) return Code::not_directory;
  return Status();
}

// The directory gets a new place in its header, and its parts get new versions.
Task<Status> plan_directory_move(TreeTransaction& tx, NamespacePlan& plan, const NamespacePlan::Move& move,
                                 const MoverRights& mover, bool to_locking) {
  const ChangeTarget& target = move.target;
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await tx.load_header(move.from.entry.id));
  if (loaded.header.locking || to_locking)
    co_return Error(Code::permission_denied, Reason::directory_lock,
                    "permission denied: no directory can be moved into, out of or within a directory with object lock");
  auto among_versions = [](const ChangeTarget* each) { return is_among_versions(each->path); };
  if (std::ranges::any_of(plan.targets(), among_versions)) plan.manages("move versions of objects");
  CO_RETURN_IF_ERROR(co_await check_stays_versioned(tx, move.source, target, loaded.header));
  // Its snapshots and versions could be deleted there, by the caller or together with an abandoned upload.
  if (target.caller.may(Permission::manage, target.path) ||
      std::ranges::count(target.path.names, kUploadsDirectory) > 0)
    plan.manages("move a directory to where it is not protected");
  CO_ASSIGN_OR_RETURN(std::vector<PartState> parts, co_await tx.parts_of(loaded));
  DirectoryHeader header = loaded.header;
  header.attributes.changed = tx.now();
  if (mover) narrow_link_rights(header.attributes.xattrs, *mover);
  plan.move_directory(move, loaded, header);
  plan.renew_parts(header, parts);
  co_return Status();
}

// One of the two names of a rename.
struct RenamedName {
  const ChangeTarget& at;
  const Slot& slot;
  VersionKeeper versions;
  std::optional<LoadedInode> file;  // unless the name is free, or that of a directory

  bool has_regular_file() const { return file && file->inode.type == FileType::regular; }
};

Task<Status> open_name(TreeTransaction& tx, NamespacePlan& plan, RenamedName& name, bool concerns_files) {
  plan.in_part(name.slot.location);
  if (name.slot.exists() && !is_directory(name.slot)) {
    CO_ASSIGN_OR_RETURN(name.file, co_await tx.load_inode(name.slot));
    CO_RETURN_IF_ERROR(co_await tx.require_unleased(*name.file));
  }
  const Inode* file = name.file ? &name.file->inode : nullptr;
  if (!concerns_files) co_return Status();
  CO_RETURN_IF_ERROR(co_await name.versions.open(name.at, file));
  co_return co_await name.versions.exempt_program_file(name.at, file);
}

// A version belongs to its key, so a copy stays there. That is not needed for what a program has written under a
// temporary name, if it gets a version under its new one.
Task<Status> leave_version(NamespacePlan& plan, RenamedName& from, const RenamedName& to) {
  if (!from.has_regular_file()) co_return Status();
  const Inode& file = from.file->inode;
  if (from.versions.is_same_object(to.versions)) {
    plan.decide(file.id, Fate::kept);
  } else if (file.attributes.label || file.stored_whole || !to.versions.has_versions()) {
    co_return co_await from.versions.keep_copy(*from.file);
  }
  co_return Status();
}

Task<Status> plan_move(TreeTransaction& tx, NamespacePlan& plan, const RenamedName& from, RenamedName& to,
                       const RenameOptions& options) {
  EntryLocation place = to.slot.location;
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(place));
  plan.in_part(place);
  const NamespacePlan::Move move{options.exchange ? Action::exchange : Action::rename, from.at, from.slot, to.at,
                                 place};
  if (!from.file) co_return co_await plan_directory_move(tx, plan, move, options.mover, inherited.locking.has_value());
  const Id& partition_key = from.slot.location.partition_key;
  Inode inode = from.file->inode;
  TrashChanges(tx, plan).note_move(partition_key, from.at.name, inode.id, place);
  if (options.mover && inode.type == FileType::symlink) narrow_link_rights(inode.attributes.xattrs, *options.mover);
  if (!from.versions.is_same_object(to.versions)) {
    if (from.at.caller.mirror_token == 0) inode.attributes.label.reset();
    CO_RETURN_IF_ERROR(co_await to.versions.label(inode, from.slot.entry.kind));
  }
  CO_RETURN_IF_ERROR(co_await lock_on_arrival(tx, to.at, inherited, inode));
  inode.attributes.changed = tx.now();
  plan.move(move, *from.file, inode);
  if (from.slot.entry.kind != EntryKind::inode) co_return Status();
  co_return co_await plan_content_move(tx, plan, inode, partition_key, place.partition_key);
}

Task<Status> plan_rename(TreeTransaction& tx, NamespacePlan& plan, const Slot& source, const Slot& target,
                         const Change& change, RenameOptions options) {
  RenamedName from{*plan.targets()[0], source, {tx, plan, change}}, to{*plan.targets()[1], target, {tx, plan, change}};
  const bool concerns_files = !is_directory(source) || (target.exists() && !is_directory(target));
  CO_RETURN_IF_ERROR(co_await open_name(tx, plan, from, concerns_files));
  CO_RETURN_IF_ERROR(co_await open_name(tx, plan, to, concerns_files));
  // An object moves to its escaped path when a directory needs its name.
  const bool same_object = from.versions.is_same_object(to.versions);
  if (!same_object && (from.has_regular_file() || to.has_regular_file())) {
    if (from.has_regular_file() || options.exchange) CO_RETURN_IF_ERROR(co_await from.versions.retire_escaped());
    CO_RETURN_IF_ERROR(co_await to.versions.retire_escaped());
  }
  CO_RETURN_IF_ERROR(co_await leave_version(plan, from, to));
  if (options.exchange) {
    CO_RETURN_IF_ERROR(co_await leave_version(plan, to, from));
  } else if (target.exists()) {
    const Tree::Trash not_kept;
    CO_RETURN_IF_ERROR(co_await to.versions.retire(Action::displace, to.at, target, not_kept));
  } else {
    plan.name_free(target.location);
  }
  CO_RETURN_IF_ERROR(co_await plan_move(tx, plan, from, to, options));
  if (options.exchange) CO_RETURN_IF_ERROR(co_await plan_move(tx, plan, to, from, options));
  if (same_object) co_return Status();
  if (to.has_regular_file() && !from.has_regular_file()) co_return co_await to.versions.mark_deleted();
  if (from.has_regular_file() && !(options.exchange && to.has_regular_file()))
    co_return co_await from.versions.mark_deleted();
  co_return Status();
}

// Takes the place of the entry that the plan erases.
void plan_whiteout(TreeTransaction& tx, NamespacePlan& plan, const EntryLocation& location, const Attributes& owner) {
  const FileTime now = tx.now();
  Inode inode{.id = tx.tree().env().random().id(), .type = FileType::character_device, .device = 0};
  inode.version = tx.tree().first_version();
  inode.attributes = {0, owner.uid, owner.gid, now, now, now, now};
  plan.add(Action::create, *plan.targets().front(), location, EntryKind::inode, std::move(inode));
  plan.adds_data();
}

Task<Attempt> commit_rename(TreeTransaction& tx, NamespacePlan plan, Slot from, Slot to, const MovePaths& paths,
                            const Change& change, RenameOptions options) {
  // A condition on the version concerns the file that is moved.
  if (change.only_if.version) {
    if (is_directory(from)) co_return Code::is_directory;
    auto loaded = co_await tx.load_inode(from);
    if (!loaded.ok()) co_return retry_if_stale(loaded.error());
    CO_RETURN_IF_ERROR(check(change.only_if, loaded->inode));
    if (from.entry.kind == EntryKind::linked) plan.require_version(loaded->key, loaded->version);
  }
  Status planned = co_await plan_rename(tx, plan, from, to, change, options);
  if (!planned.ok()) co_return retry_if_stale(planned.error());
  const FileTime now = tx.now();
  for (const std::vector<Ancestor>* path : {&paths.from, &paths.to})
    for (const Ancestor& directory : *path)
      plan.require_version(key_of(directory.id, RecordKind::header), directory.version);
  if (options.whiteout) plan_whiteout(tx, plan, from.location, *options.whiteout);
  plan.modified(from.location, now);
  plan.modified(to.location, now);
  plan.operation(from.location, change, from.entry.id, 0, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.not_empty) {
    // Both names must have been the same when the target directory had entries.
    CO_ASSIGN_OR_RETURN(bool source, co_await tx.unchanged(from));
    CO_ASSIGN_OR_RETURN(bool target, co_await tx.unchanged(to));
    if (source && target) co_return Code::not_empty;
  }
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  if (is_directory(from)) tx.tree().parts().forget_parent(from.entry.id);
  if (is_directory(to)) tx.tree().parts().forget_parent(to.entry.id);
  tx.tree().entry_made(to.location);
  co_return Inode();
}

Task<Attempt> try_rename(TreeTransaction& tx, const ChangeTarget& at, const Change& change, const ChangeTarget& target,
                         const RenameOptions& options) {
  CO_ASSIGN_OR_RETURN(Slot from, co_await tx.find_to_change(at.directory, at.name));
  if (!from.exists()) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Slot to, co_await tx.find_to_change(target.directory, target.name));
  const bool other_parent = at.directory.id != target.directory.id;
  const bool same_name = !other_parent && at.name == target.name;
  if (same_name && options.no_replace) co_return Code::exists;
  if (same_name) co_return Inode();
  // Two names of one file: nothing is to be done.
  const bool same_file = to.exists() && to.entry.id == from.entry.id && !options.no_replace;
  MovePaths paths;
  if (other_parent && (is_directory(from) || is_directory(to))) {
    auto read = co_await move_paths(tx, at.directory.id, target.directory.id);
    if (!read.ok()) co_return retry_if_stale(read.error());
    paths = std::move(*read);
  }
  Status allowed;
  if (!same_file) allowed = check_rename(from, to, paths, options);
  NamespacePlan plan(at);
  plan.add_target(target);
  if (allowed.ok() && !same_file)
    co_return co_await commit_rename(tx, std::move(plan), from, to, paths, change, options);
  // The names were read one after the other, and a file that was renamed in between is found twice. If the source is
  // still the same, the verdict was true when the target was read.
  CO_ASSIGN_OR_RETURN(bool valid, co_await tx.unchanged(from));
  if (valid) {
    CO_ASSIGN_OR_RETURN(valid, co_await none_moved(tx, paths));
  }
  if (!valid) co_return std::nullopt;
  CO_RETURN_IF_ERROR(std::move(allowed));
  co_return Inode();
}

}  // namespace

Task<Status> Tree::rename(ChangeTarget at, ChangeTarget target, RenameOptions options, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  CO_RETURN_IF_ERROR(check_name(target.name));
  if (options.exchange && (options.no_replace || options.whiteout))
    co_return Error(Code::invalid_argument, "an exchange always replaces the target");
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_rename(tx, at, change, target, options); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

}  // namespace vnetfs::node
