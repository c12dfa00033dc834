// Creating files, directories and symbolic links, and replacing the contents of files.
#include <algorithm>

#include "dht/partition/key_space.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/edit_records.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/path.h"
#include "node/model/schema/session.h"
#include "node/model/schema/upload_series.h"
#include "node/model/schema/xattrs.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/other_name_check.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/tier_rules.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/namespace/version_keeper.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

// An id near an entry is searched for in so many times the number of partitions.
constexpr std::uint32_t kIdTries = 16;

void stamp(Attributes& attributes, FileType type, const ChangeTarget& at, const Inheritance& inherited, FileTime now) {
  // The attributes of the directory of an upload are those of the object.
  if (attributes.born == 0 && !inherited.empty() && std::ranges::count(at.path.names, kUploadsDirectory) == 0)
    inherited.pass_on(type, at.caller.gid, attributes);
  if (attributes.modified == 0) attributes.modified = now;
  if (attributes.accessed == 0) attributes.accessed = attributes.modified;
  attributes.changed = attributes.born = now;
  attributes.mode &= kModeMask;
  if (type == FileType::regular) return;
  attributes.object.reset();
  attributes.label.reset();
}

Status check_content(const NewContent& content) {
  if (content.manifest) {
    RETURN_IF_ERROR(chunker::validate(*content.manifest));
    const bool matches = content.manifest->size == content.size && content.manifest->file_etag() == content.etag;
    if ((content.patches.empty() && !content.edits && !matches) || !content.small.empty())
      return Error(Code::invalid_argument, "the manifest does not match the content");
    if (content.patches.size() > kPatchesMax) return Code::too_large;
    return Status();
  }
  if (content.small.size() > kInlineMax) return Code::too_large;
  if (content.small.size() != content.size || content.upload || content.keeps_uploads || content.edits)
    return Error(Code::invalid_argument, "the size does not match the content");
  return Status();
}

void fill(Inode& inode, const NewContent& content) {
  inode.size = content.size;
  inode.etag = content.etag;
  inode.manifest = content.manifest;
  inode.patched = !content.patches.empty() || content.edits;
  inode.edits = content.edits;
  const std::uint64_t in_chunks = content.manifest ? content.manifest->size - content.manifest->holes : 0;
  std::uint64_t in_records = content.small.size() + content.patches.size();
  if (content.edits) in_records += content.edits->bytes;
  inode.holes = content.size - std::min(content.size, in_chunks + in_records);
  if (content.keeps_uploads) return;
  inode.uploads.clear();
  inode.borrowed = false;
}

// Extended attributes describe the content that they come with. But access control lists stay, like the mode: without
// its list, a file would grant its group all that the mask permits.
Status replace_xattrs(std::vector<Xattr>& present, std::vector<Xattr> given) {
  auto is_list = [](const Xattr& xattr) { return xattr.name.starts_with("system.posix_acl_"); };
  std::erase_if(given, is_list);
  for (Xattr& xattr : present)
    if (is_list(xattr)) given.insert(std::ranges::lower_bound(given, xattr.name, {}, &Xattr::name), std::move(xattr));
  present = std::move(given);
  return check_xattrs(present);
}

// The target of a copy keeps its extended attributes, except those that describe the content.
Status copy_description(std::vector<Xattr>& present, const std::vector<Xattr>& source) {
  if (std::ranges::none_of(source, describes_content)) return Status();
  std::erase_if(present, describes_content);
  std::ranges::copy_if(source, std::back_inserter(present), describes_content);
  std::ranges::sort(present, {}, &Xattr::name);
  return check_xattrs(present);
}

// Drops the description of another content than the file has.
void verify_description(Inode& file) {
  std::optional<ObjectInfo>& object = file.attributes.object;
  if (object && std::exchange(object->only_for, std::nullopt).value_or(file.etag) != file.etag) object = ObjectInfo();
}

// For a file whose content, which had the ETag `before`, has just been replaced.
Status update_description(Inode& file, const chunker::Etag& before, bool copied, const Attributes& given) {
  Attributes& own = file.attributes;
  if (file.etag != before || given.object) {
    std::erase_if(own.xattrs, describes_content);
    if (own.object || given.object) own.object = given.object.value_or(ObjectInfo());
  }
  if (copied) RETURN_IF_ERROR(copy_description(own.xattrs, given.xattrs));
  if (!copied && (given.object || !given.xattrs.empty())) RETURN_IF_ERROR(replace_xattrs(own.xattrs, given.xattrs));
  verify_description(file);
  return check_attributes(own);
}

void write_content(NamespacePlan& plan, const Id& partition_key, const Inode& inode, const NewContent& content) {
  if (!inode.has_content_record()) return;
  plan.write_content(partition_key, inode, content.manifest ? content.patches : content.small);
}

// False if the file was compacted or folded since the content was made. Neither changes its version.
bool builds_on(const NewContent& content, const Inode& file) {
  if (content.replaces && (!file.manifest || file.manifest->etag != *content.replaces)) return false;
  if (!content.edits) return true;
  const std::uint64_t first_new = content.edits->end - content.new_edits.size();
  if (!file.edits) return content.edits->first == first_new;
  return file.edits->first <= content.edits->first && file.edits->end == first_new;
}

// The content record follows the inode, which gets a record of its own with its first edit.
Task<Status> plan_edits(TreeTransaction& tx, NamespacePlan& plan, const LoadedInode& before, const Inode& inode,
                        const NewContent& content) {
  std::uint64_t number = content.edits->end - content.new_edits.size();
  for (const ByteVector& record : content.new_edits) plan.write(edit_key(inode.id, number++), record);
  if (!before.inode.patched) plan.write_content(inode.id, inode, Patches().encode());
  return plan_content_move(tx, plan, before.inode, before.key.partition_key, inode.id);
}

// Adds that the copied file is unchanged. `stale` when it is not.
Task<Status> plan_copied(TreeTransaction& tx, NamespacePlan& plan, const CopiedFile& copied) {
  if (!copied.version) co_return Status();
  auto slot = co_await tx.find(copied.directory, copied.name);
  const bool there = slot.ok() && slot->exists() && slot->entry.id == copied.inode;
  if (!there && (slot.ok() || slot.is(Code::not_found))) co_return Error(Code::stale, "the copied file is gone");
  if (!slot.ok()) co_return slot.error();
  CO_ASSIGN_OR_RETURN(LoadedInode loaded, co_await tx.load_inode(*slot));
  if (loaded.inode.version != copied.version) co_return Error(Code::stale, "the copied file has changed");
  plan.require_version(slot->location.key(), slot->version);
  if (slot->entry.kind == EntryKind::linked) plan.require_version(loaded.key, loaded.version);
  co_return Status();
}

// Whether the file may be replaced at all.
Status check_replaceable(const Slot& slot, const Change& change) {
  if (change.only_if.absent) return Code::exists;
  if (slot.entry.type == FileType::directory) return Code::is_directory;
  if (slot.entry.type == FileType::symlink) return Error(Code::exists, "the name is a symbolic link");
  if (is_special(slot.entry.type)) return Error(Code::invalid_argument, "not a regular file");
  return Status();
}

// The arguments of Tree::put().
struct PutRequest {
  const ChangeTarget& at;
  const Change& change;
  const NewContent& content;
  const Attributes& attributes;

  // Otherwise a new file takes the name, and those who have the old one open keep its content.
  bool is_in_place() const {
    return change.in_place || change.only_if.inode || change.lease || content.keeps_uploads || content.same;
  }
};

// Gives a file that exists the times, the description and the lock of its new content.
Task<Status> plan_new_attributes(TreeTransaction& tx, NamespacePlan& plan, const PutRequest& put, Slot& slot,
                                 const Inode& before, Inode& inode) {
  const FileTime now = tx.now();
  inode.version = next_version(inode.version, tx.tree().wall_now()) + put.content.steps.size();
  inode.attributes.changed = put.change.time_of_change(inode, now);
  inode.attributes.modified = put.attributes.modified != 0 ? put.attributes.modified : now;
  if (put.content.attributes) set_mode_owner_and_times(inode.attributes, *put.content.attributes);
  if (put.at.caller.mirror_token != 0) inode.attributes.object.reset();
  CO_RETURN_IF_ERROR(update_description(inode, before.etag, put.content.copied.has_value(), put.attributes));
  if (!inode.lock && put.change.lock.empty() && tx.passes_nothing(slot.location)) co_return Status();
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(slot.location));
  const LockedAnew file{put.at, inherited, put.change, std::exchange(inode.lock, std::nullopt)};
  if (file.may_get_lock()) {
    CO_ASSIGN_OR_RETURN(inode.lock, co_await new_lock(tx, plan, file));
  }
  co_return Status();
}

Task<Result<PlannedChange*>> plan_in_place(TreeTransaction& tx, NamespacePlan& plan, const PutRequest& put,
                                           const Slot& slot, LoadedInode before, Inode& inode) {
  const NewContent& content = put.content;
  const ChangeInPlace file{put.at, slot, before, inode, put.change.interface != Interface::files || !put.is_in_place()};
  if (!content.same) CO_RETURN_IF_ERROR(co_await keep_version(tx, plan, put.change, file));
  std::optional<chunker::Manifest> kept;
  if (content.keeps_uploads) kept = content.manifest;
  if (content.new_edits.empty()) {
    plan.release_content(tx.tree(), before.key.partition_key, before.inode, kept, inode.edits);
    write_content(plan, before.key.partition_key, inode, content);
  } else {
    CO_RETURN_IF_ERROR(co_await plan_edits(tx, plan, before, inode, content));
  }
  co_return &plan.update(content.same ? Action::internal : Action::write, put.at, slot, std::move(before), inode);
}

Task<Result<PlannedChange*>> plan_replacement(TreeTransaction& tx, NamespacePlan& plan, const PutRequest& put,
                                              const Slot& slot, LoadedInode before, Inode& inode) {
  const Tree::Trash not_kept;
  plan.in_part(slot.location);
  plan.modified(slot.location, tx.now());
  if (slot.entry.kind == EntryKind::linked) plan.require_version(before.key, before.version);
  inode.attributes.label = put.attributes.label;
  // A version is restored over itself, for example because it is damaged.
  const bool same_version = inode.attributes.label && inode.attributes.label == before.inode.attributes.label &&
                            (inode.etag == before.inode.etag || put.change.only_if.version) &&
                            put.at.caller.may(Permission::manage, put.at.path);
  if (is_noncurrent(before.inode, put.at.name) && !same_version && put.at.caller.mirror_token == 0)
    co_return Error(Code::permission_denied,
                    "permission denied: a noncurrent version cannot be changed, only deleted with the right m");
  VersionKeeper keeper(tx, plan, put.change);
  if (!same_version) CO_RETURN_IF_ERROR(co_await keeper.open(put.at, &before.inode));
  if (keeper.has_versions() && !before.inode.attributes.label) CO_RETURN_IF_ERROR(co_await keeper.retire_escaped());
  CO_RETURN_IF_ERROR(co_await keeper.retire(Action::displace, put.at, slot, not_kept));
  if (!same_version) CO_RETURN_IF_ERROR(co_await keeper.label(inode, EntryKind::inode));
  write_content(plan, slot.location.partition_key, inode, put.content);
  co_return &plan.add(Action::replace, put.at, slot.location, EntryKind::inode, inode);
}

Id id_of_new_file(Tree& tree, const EntryLocation& location, const PutRequest& put) {
  const Id id = tree.env().random().id();
  // Other small files are hardly ever changed in place, and the search would slow down storing them.
  const bool edited = put.change.lease || put.change.in_place || put.content.manifest;
  return edited ? tree.id_near(location, FileType::regular, id) : id;
}

// Whether the caller's key holds an exclusive advisory lock on the file. A new file would not be locked.
Task<Result<bool>> is_locked_by_caller(TreeTransaction& tx, const PutRequest& put, Id file) {
  CO_ASSIGN_OR_RETURN(const auto locks,
                      co_await read_stored<FileLocks>(tx.records(), key_of(file, RecordKind::locks), tx.left()));
  const KeyTag own = key_tag(put.at.caller.key);
  co_return std::ranges::any_of(
      locks.value.held, [own](const AdvisoryLock& lock) { return lock.exclusive && key_tag(lock.session) == own; });
}

Task<Attempt> try_replace(TreeTransaction& tx, const PutRequest& put, Slot slot) {
  const Change& change = put.change;
  const NewContent& content = put.content;
  CO_RETURN_IF_ERROR(check_replaceable(slot, change));
  auto loaded = co_await tx.load_inode(slot);
  if (!loaded.ok()) co_return retry_if_stale(loaded.error());
  if (!content.same) CO_RETURN_IF_ERROR(apply_lease(tx.tree().options().leases, *loaded, change));
  CO_RETURN_IF_ERROR(check(change.only_if, loaded->inode));
  if (!builds_on(content, loaded->inode))
    co_return Error(Code::precondition_failed, "the file was compacted meanwhile");
  Inode inode = loaded->inode;
  bool in_place = put.is_in_place();
  // A file that is locked has a record of its own.
  if (!in_place && slot.entry.kind == EntryKind::linked && change.interface == Interface::files &&
      put.at.caller.mirror_token == 0) {
    CO_ASSIGN_OR_RETURN(in_place, co_await is_locked_by_caller(tx, put, inode.id));
  }
  if (!in_place) {
    inode.id = id_of_new_file(tx.tree(), slot.location, put);
    inode.links = 1;
    inode.version = std::max(inode.version, tx.tree().first_version());
    inode.stored_whole = true;
  }
  fill(inode, content);
  NamespacePlan plan(put.at);
  if (!content.same) CO_RETURN_IF_ERROR(co_await plan_new_attributes(tx, plan, put, slot, loaded->inode, inode));
  // Changes that free space are possible on a full disk.
  if (content.upload || (content.size > 0 && content.size >= loaded->inode.size)) plan.adds_data();
  if (content.copied) CO_RETURN_IF_ERROR(co_await plan_copied(tx, plan, *content.copied));
  if (change.only_if.lock_hold) plan.locked_by(inode.id, *change.only_if.lock_hold);
  if (content.upload) CO_RETURN_IF_ERROR(co_await plan_upload(tx, plan, content, inode));
  if (content.plan_chunks) CO_RETURN_IF_ERROR(co_await content.plan_chunks(tx, plan, inode));
  const auto plan_change = in_place ? plan_in_place : plan_replacement;
  const Result<PlannedChange*> planned = co_await plan_change(tx, plan, put, slot, std::move(*loaded), inode);
  if (!planned.ok()) co_return retry_if_stale(planned.error());
  (*planned)->steps = content.steps;
  if (content.attributes) (*planned)->requested = &*content.attributes;
  plan.operation(slot.location, change, inode, tx.now());
  plan.steps(slot.location, content.steps, inode, tx.now());
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.step_known) co_return Error(Code::stale, "one of the changes was executed before");
  if (outcome.kind == CommitOutcome::Kind::already_executed) take_result(inode, outcome.operation);
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  co_return inode;
}

Task<Attempt> try_make_unnamed(TreeTransaction& tx, NamespacePlan& plan, EntryLocation location, Inode inode,
                               const Change& change) {
  if (inode.size > 0 || inode.lease) co_return Error(Code::invalid_argument, "a file without a name begins empty");
  plan.adds_data();
  plan.in_part(location);
  if (!TrashChanges(tx, plan).keep_file(location, entry_with(inode), 0, std::nullopt)) co_return Code::unsupported;
  plan.operation(location, change, inode, tx.now());
  CO_ASSIGN_OR_RETURN(const CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  if (outcome.kind == CommitOutcome::Kind::already_executed) take_result(inode, outcome.operation);
  co_return inode;
}

// Plans the version label of a file whose name is free.
Task<Status> plan_first_label(TreeTransaction& tx, NamespacePlan& plan, const Change& change, const ChangeTarget& at,
                              Inode& inode) {
  VersionKeeper keeper(tx, plan, change);
  CO_RETURN_IF_ERROR(co_await keeper.open(at, nullptr));
  if (!keeper.has_versions() && !inode.attributes.label) co_return Status();
  CO_ASSIGN_OR_RETURN(const PlannedName escaped, co_await keeper.find_escaped(ImpliedDirectories::Missing::required));
  if (escaped.has_file()) {
    // Readers look at the natural path first, and would miss an object that moved there.
    CO_ASSIGN_OR_RETURN(const Slot natural, co_await tx.find(at.directory, at.name));
    if (natural.exists()) co_return Code::stale;
    if (change.interface == Interface::objects) co_return Error(Code::is_directory, "the object has its escaped path");
    CO_RETURN_IF_ERROR(co_await keeper.retire_escaped());
  }
  co_return co_await keeper.label(inode, EntryKind::inode);
}

// Plans the missing directories of a target that has names below it. Returns the last of these names.
Task<Result<PlannedName>> plan_directories(ImpliedDirectories& directories, NamespacePlan& plan,
                                           const ChangeTarget& at) {
  CO_ASSIGN_OR_RETURN(PlannedName name, co_await directories.find(at, at.below, ImpliedDirectories::Missing::created));
  if (plan.new_directories.size() < at.below.size()) co_return Code::stale;
  for (const PlannedChange& made : plan.changes()) plan.add_target(*made.at.target);
  plan.add_target(*name.target);
  co_return name;
}

// `first`: that of the name of the target, which is free.
Task<Attempt> try_create(TreeTransaction& tx, const PutRequest& put, EntryLocation first) {
  const Change& change = put.change;
  const NewContent& content = put.content;
  NamespacePlan plan(put.at);
  ImpliedDirectories directories(tx, plan);
  PlannedName name{&put.at, {first}};
  if (!put.at.below.empty()) {
    CO_ASSIGN_OR_RETURN(name, co_await plan_directories(directories, plan, put.at));
  }
  const ChangeTarget& at = *name.target;
  EntryLocation& location = name.slot.location;
  Inode inode{.id = id_of_new_file(tx.tree(), location, put),
              .version = tx.tree().first_version(),
              .attributes = put.attributes};
  Inheritance inherited;
  if (!tx.passes_nothing(location)) {
    CO_ASSIGN_OR_RETURN(inherited, co_await directories.inheritance(location));
  }
  stamp(inode.attributes, FileType::regular, at, inherited, tx.now());
  fill(inode, content);
  verify_description(inode);
  const LockedAnew file{at, inherited, change};
  if (file.may_get_lock()) {
    CO_ASSIGN_OR_RETURN(inode.lock, co_await new_lock(tx, plan, file));
  }
  if (!change.only_if.other_name.empty() && put.at.below.empty()) {
    Status planned = co_await plan_other_name(tx.tree(), plan, at.directory.id, change.only_if.other_name, tx.left());
    if (planned.is(Code::not_found) || planned.is(Code::stale)) co_return std::nullopt;
    CO_RETURN_IF_ERROR(std::move(planned));
  }
  inode.stored_whole = !put.is_in_place() && !change.unnamed;
  if (inode.stored_whole) {
    const Status labelled = co_await plan_first_label(tx, plan, change, at, inode);
    if (!labelled.ok()) co_return retry_if_stale(labelled.error());
  } else {
    inode.attributes.label.reset();
  }
  if (content.copied) CO_RETURN_IF_ERROR(co_await plan_copied(tx, plan, *content.copied));
  if (content.upload) CO_RETURN_IF_ERROR(co_await plan_upload(tx, plan, content, inode));
  if (content.plan_chunks) CO_RETURN_IF_ERROR(co_await content.plan_chunks(tx, plan, inode));
  write_content(plan, location.partition_key, inode, content);
  if (change.lease && change.lease->step != LeaseStep::take) co_return Code::not_found;
  if (change.lease) inode.lease = change.lease->lease;
  if (change.unnamed) co_return co_await try_make_unnamed(tx, plan, location, std::move(inode), change);
  plan.add(Action::create, at, location, EntryKind::inode, inode);
  // A retry looks for the operation at either name, depending on whether it resolves the path again.
  if (!put.at.below.empty()) plan.operation(location, change, inode, tx.now());
  const EntryLocation& free = put.at.below.empty() ? location : first;
  co_return co_await try_make(tx, plan, free, std::move(inode), change);
}

Task<Attempt> try_put(TreeTransaction& tx, const PutRequest& put) {
  const ChangeTarget& at = put.at;
  const Change& change = put.change;
  Slot slot;
  bool may_be_new = !change.only_if.version && !change.only_if.etag && !change.only_if.inode;
  if (tx.seen) {
    slot = std::move(*tx.seen);
    tx.seen.reset();
  } else if (may_be_new && tx.retries() == 0 && !change.is_retry && !tx.seems_taken(at.directory.id, at.name)) {
    // A retry must read the name: if that is a symbolic link, the record of the operation is at its target.
    CO_ASSIGN_OR_RETURN(slot.location, co_await tx.location_to_change(at.directory, at.name));
  } else {
    CO_ASSIGN_OR_RETURN(slot, co_await tx.find_file_to_change(at.directory, at.name, change.only_if.inode));
  }
  if (slot.exists() && !at.below.empty()) co_return Error(Code::stale, "the directory was created meanwhile");
  if (slot.exists()) co_return co_await try_replace(tx, put, std::move(slot));
  if (!may_be_new) co_return Code::not_found;
  co_return co_await try_create(tx, put, std::move(slot.location));
}

// Creates a file that is all in its inode: a symbolic link or a special file.
Task<Attempt> try_make_inode(TreeTransaction& tx, const ChangeTarget& at, const Change& change, Inode inode) {
  if (tx.seen) co_return Code::exists;
  CO_ASSIGN_OR_RETURN(EntryLocation location, co_await tx.location_to_change(at.directory, at.name));
  inode.id = tx.tree().env().random().id();
  inode.version = tx.tree().first_version();
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(location));
  stamp(inode.attributes, inode.type, at, inherited, tx.now());
  NamespacePlan plan(at);
  plan.add(Action::create, at, location, EntryKind::inode, inode);
  co_return co_await try_make(tx, plan, location, std::move(inode), change);
}

Task<Attempt> try_mkdir_below(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                              const Attributes& attributes) {
  if (tx.seen) co_return Error(Code::stale, "the directory was created meanwhile");
  CO_ASSIGN_OR_RETURN(const EntryLocation first, co_await tx.location_to_change(at.directory, at.name));
  NamespacePlan plan(at);
  ImpliedDirectories directories(tx, plan);
  CO_ASSIGN_OR_RETURN(const PlannedName name, co_await plan_directories(directories, plan, at));
  const EntryLocation& location = name.slot.location;
  const NamespacePlan::NewDirectory& parent = plan.new_directories.back();
  DirectoryHeader header = new_header(tx, *name.target, location, attributes, parent.passes, parent.header.salt);
  Inode inode = plan.add_directory(Action::create, *name.target, location, std::move(header)).file();
  plan.operation(location, change, inode, tx.now());
  co_return co_await try_make(tx, plan, first, std::move(inode), change);
}

Task<Attempt> try_mkdir(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                        const Attributes& attributes) {
  if (!at.below.empty()) co_return co_await try_mkdir_below(tx, at, change, attributes);
  if (tx.seen) co_return Code::exists;
  if (tx.seems_taken(at.directory.id, at.name)) {
    CO_ASSIGN_OR_RETURN(const Slot slot, co_await tx.find_to_change(at.directory, at.name));
    if (slot.exists()) co_return Code::exists;
  }
  auto parent = co_await tx.load_header(at.directory.id);
  if (parent.is(Code::stale)) co_return tx.removed(at.directory);
  if (!parent.ok()) co_return parent.error();
  CO_ASSIGN_OR_RETURN(EntryLocation location, co_await tx.location_to_change(at.directory, at.name));
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await tx.inheritance(location));
  DirectoryHeader header = new_header(tx, at, location, attributes, inherited, parent->header.salt);
  NamespacePlan plan(at);
  Inode inode = plan.add_directory(Action::create, at, location, std::move(header)).file();
  co_return co_await try_make(tx, plan, location, std::move(inode), change);
}

}  // namespace

Task<Status> plan_upload(TreeTransaction& tx, NamespacePlan& plan, const NewContent& content, Inode& inode) {
  CO_ASSIGN_OR_RETURN(auto upload, co_await read_open_upload(tx.records(), *content.upload, tx.left()));
  const ChangeTarget& at = *plan.targets().front();
  // Those who may read a part can learn the key of its upload.
  if (is_shared(*content.upload) && upload.value.stored_by != at.caller.key_hash())
    co_return Error(Code::permission_denied, "permission denied: the upload belongs to another access key");
  if (is_shared(*content.upload) && at.directory.id == content.upload->partition_key) {
    inode.borrowed = true;
    upload.value.renewed = tx.tree().wall_now();
  } else {
    upload.value.state = UploadState::committed;
    upload.value.inode = inode.id;
    CO_ASSIGN_OR_RETURN(upload.value.storage_class,
                        co_await permitted_class_of(tx.tree(), inode, plan.tenant(inode.tenant), tx.left()));
    upload.value.manifest = content.added ? content.added : content.manifest;
  }
  plan.require_version(upload_key(*content.upload), upload.version);
  plan.write(upload_key(*content.upload), encode_record(upload.value));
  co_return add_upload(inode.uploads, content.upload->id);
}

DirectoryHeader new_header(TreeTransaction& tx, const ChangeTarget& at, const EntryLocation& location,
                           Attributes attributes, const Inheritance& inherited, std::uint64_t salt) {
  // Versions stay in the partition of their objects, however busy that is: each change concerns both.
  const FileType placed_like = is_among_versions(at.path) ? FileType::regular : FileType::directory;
  DirectoryHeader header{.id = tx.tree().id_near(location, placed_like, tx.tree().env().random().id()),
                         .parent = at.directory.id,
                         .version = tx.tree().first_version(),
                         .attributes = std::move(attributes),
                         .salt = salt,
                         .name = at.name};
  stamp(header.attributes, FileType::directory, at, inherited, tx.now());
  if (inherited.locking) header.locking.emplace();
  return header;
}

Task<Attempt> try_make(TreeTransaction& tx, NamespacePlan& plan, const EntryLocation& location, Inode inode,
                       const Change& change) {
  FileTime now = tx.now();
  plan.adds_data();
  plan.in_part(location);
  const std::size_t free = plan.name_free(location);
  plan.modified(location, now);
  plan.operation(location, change, inode, now);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::already_executed) take_result(inode, outcome.operation);
  if (outcome.kind != CommitOutcome::Kind::retry) {
    tx.tree().entry_made(location);
    co_return std::move(inode);
  }
  if (outcome.failed == free && outcome.found) {
    CO_ASSIGN_OR_RETURN(Entry found, decode_entry(outcome.found->value));
    tx.seen = Slot{location, outcome.found->version, std::move(found)};
  }
  co_return std::nullopt;
}

Id Tree::id_near(const EntryLocation& entry, FileType type, Id id) {
  std::uint32_t partitions = 0;
  if (type != FileType::directory) {
    // Its records begin there anyway, however busy the partition is.
    if (options_.trash.partitions) partitions = options_.trash.partitions();
  } else if (entry.directory != kRootDirectory && options_.partitions_near) {
    // The directories below the root are spread over the partitions, and so are the trees below them.
    partitions = options_.partitions_near(entry.partition_key);
  }
  if (partitions == 0) return id;
  const dht::PartitionNumber wanted = dht::partition_of(entry.partition_key, partitions);
  // One in `partitions` ids belongs there. The first bytes stay random.
  const auto end = id.bytes.end() - sizeof(std::uint32_t);
  for (std::uint32_t tries = 0; tries < kIdTries * partitions; ++tries) {
    if (dht::partition_of(id, partitions) == wanted) break;
    for (auto byte = end; byte != id.bytes.end() && ++*byte == 0; ++byte) {
    }
  }
  return id;
}

Task<Result<Inode>> Tree::put(ChangeTarget at, const NewContent& content, Attributes attributes, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  CO_RETURN_IF_ERROR(check_attributes(attributes));
  CO_RETURN_IF_ERROR(check_content(content));
  if (content.keeps_uploads && !change.only_if.etag)
    co_return Error(Code::invalid_argument, "an edit must name the ETag of the content that it changes");
  const PutRequest put{at, change, content, attributes};
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_put(tx, put); };
  co_return co_await run_with_retries(*this, at, change, attempt, content.precedence);
}

Task<Result<Inode>> Tree::symlink(ChangeTarget at, std::string target, Attributes attributes, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  CO_RETURN_IF_ERROR(check_xattrs(attributes.xattrs));
  // Any text will do: a target that is no valid path leads nowhere.
  if (target.empty() || target.size() > kPathMax || target.contains('\0'))
    co_return Error(Code::invalid_path,
                    "the target of a symbolic link must have 1 to " + std::to_string(kPathMax) + " bytes and no NUL");
  Inode inode{.type = FileType::symlink, .attributes = std::move(attributes)};
  inode.attributes.mode = 0777;
  inode.size = target.size();
  inode.etag = chunker::etag_of_inline(as_bytes(target));
  inode.target = std::move(target);
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_make_inode(tx, at, change, inode); };
  co_return co_await run_with_retries(*this, at, change, attempt);
}

Task<Result<Inode>> Tree::make_special(ChangeTarget at, SpecialFile file, Attributes attributes, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  CO_RETURN_IF_ERROR(check_xattrs(attributes.xattrs));
  if (!is_special(file.type)) co_return Error(Code::invalid_argument, "not the type of a special file");
  Inode inode{.type = file.type, .attributes = std::move(attributes), .device = file.device};
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_make_inode(tx, at, change, inode); };
  co_return co_await run_with_retries(*this, at, change, attempt);
}

Task<Result<Inode>> Tree::mkdir(ChangeTarget at, Attributes attributes, Change change) {
  CO_RETURN_IF_ERROR(check_name(at.name));
  CO_RETURN_IF_ERROR(check_xattrs(attributes.xattrs));
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_mkdir(tx, at, change, attributes); };
  co_return co_await run_with_retries(*this, at, change, attempt);
}

}  // namespace vnetfs::node
