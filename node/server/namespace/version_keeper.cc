#include "node/server/namespace/version_keeper.h"

#include "node/model/schema/announced_label.h"
#include "node/model/schema/edit_records.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/trash_changes.h"

namespace vnetfs::node {

namespace {

// A label that a client names may be so far ahead of the clock of this node, or be so old after a long copy.
constexpr Duration kLabelAheadMax = std::chrono::hours(1), kLabelAgeMax = std::chrono::hours(24);

// It is even, unlike that of an announced_label().
std::uint64_t own_label_number(TreeTransaction& tx) { return tx.tree().env().random().next() << 1; }

bool is_temporary_copy(const Path& path) {
  return std::ranges::any_of(path.names,
                             [](const std::string& name) { return name.starts_with(kTemporaryCopyPrefix); });
}

// The target with the present path of its directory, which that in a handle may not be. `not_found` if that is too
// deep.
Task<Result<ChangeTarget>> with_present_path(TreeTransaction& tx, ChangeTarget at) {
  if (!at.above.empty()) co_return at;
  CO_ASSIGN_OR_RETURN(Lineage above, co_await tx.tree().ancestors().ascend(at.directory.id, tx.left()));
  at.path = std::move(above.path);
  at.path.names.push_back(at.name);
  at.above = std::move(above.ids);
  co_return at;
}

// The content record for a copy of the file, with its edits. `busy` if these must be folded first.
Task<Result<ByteVector>> content_for_copy(TreeTransaction& tx, const ChangeTarget& at, const LoadedInode& from) {
  const Inode& file = from.inode;
  if (!file.has_content_record()) co_return ByteVector();
  if (!file.edits || file.edits->bytes <= kEditsFoldedSoon.bytes) {
    CO_ASSIGN_OR_RETURN(ByteVector content, co_await tx.content_of(from.key.partition_key, file));
    CO_RETURN_IF_ERROR(co_await add_edits(tx.records(), file, content, tx.left()));
    if (content.size() <= kPatchesMax) co_return content;
  }
  if (tx.tree().contents.fold) tx.tree().contents.fold(at, file.id);
  co_return Error(Code::busy, "the file is being kept as a version; try again");
}

void take_content(Inode& file, const Inode& from) {
  file.size = from.size;
  file.holes = from.holes;
  file.etag = from.etag;
  file.manifest = from.manifest;
  file.patched = from.patched;
}

// Makes `copy`, which has the content of another file, a new file with references of its own.
Task<Status> plan_own_references(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& at, Inode& copy) {
  copy.edits.reset();
  const auto original = std::pair(copy.id, copy.manifest ? copy.manifest->etag : chunker::Etag());
  if (copy.manifest && !tx.referred.contains(original)) {
    if (!tx.tree().contents.refer) co_return Error(Code::busy, "the node is stopping");
    CO_ASSIGN_OR_RETURN(const UploadKey upload, co_await tx.tree().contents.refer(at, copy, tx.left() * 3 / 4));
    tx.referred[original] = upload;
  }
  copy.id = tx.tree().env().random().id();
  copy.version = tx.tree().first_version();
  copy.links = 1;
  copy.lease.reset();
  copy.uploads.clear();
  copy.borrowed = false;
  if (!copy.manifest) co_return Status();
  const NewContent content = NewContent::in_chunks(*copy.manifest, tx.referred[original]);
  plan.version_uploads.push_back(*content.upload);
  const Status planned = co_await plan_upload(tx, plan, content, copy);
  if (!planned.is(Code::expired)) co_return planned;
  tx.referred.clear();
  co_return Code::stale;
}

// The only name of a file that has lost the one in its handle.
Task<Result<ChangeTarget>> present_name_of(TreeTransaction& tx, const ChangeTarget& at, Id file) {
  const dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await tx.records().scan(file, begin_of(RecordKind::link),
                                                                       end_of(RecordKind::link), one, tx.left()));
  const auto name = page.records.empty() ? std::nullopt : link_name_in(page.records.front().key);
  if (!name) co_return Code::stale;
  co_return ChangeTarget{at.caller, at.path, name->directory, name->name};
}

// Handles a file that has become a noncurrent version while it was open. A copy takes its place, so that it can be
// changed like any file that was removed.
Task<Status> detach_from_version(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& version,
                                 const ChangeInPlace& file) {
  CO_ASSIGN_OR_RETURN(const Slot slot, co_await tx.find_to_change(version.directory, version.name));
  if (slot.entry.id != file.after.id) co_return Code::stale;
  const std::optional<Id> no_session;
  CO_ASSIGN_OR_RETURN(const bool open, co_await plan_open(tx, plan, file.after.id, true, no_session));
  if (!open) co_return Error(Code::expired, "the file was replaced or removed");
  CO_ASSIGN_OR_RETURN(const ByteVector content, co_await content_for_copy(tx, version, file.before));
  Inode copy = file.before.inode;
  CO_RETURN_IF_ERROR(co_await plan_own_references(tx, plan, version, copy));
  if (copy.has_content_record()) plan.write_content(slot.location.partition_key, copy, content);
  --file.after.links;
  plan.decide(file.after.id, Fate::kept);
  plan.in_part(slot.location);
  plan.remove(Action::internal, version, slot, file.before, file.after);
  plan.add(Action::internal, version, slot.location, EntryKind::inode, std::move(copy));
  co_return Status();
}

}  // namespace

Task<Status> VersionKeeper::open(const ChangeTarget& at, const Inode* file) {
  at_ = &at;
  const bool labelled = file != nullptr && file->attributes.label, mirrors = at.caller.mirror_token != 0;
  // A mirror brings the versions of its source. But in a former source, it cannot replace what is locked.
  if (mirrors && !(labelled && file->lock)) {
    if (labelled) plan_.decide(file->id, Fate::unversioned);
    co_return Status();
  }
  if (change_.ends_bucket || (labelled && is_noncurrent(*file, at.name))) co_return Status();
  Ancestors& ancestors = tx_.tree().ancestors();
  CO_ASSIGN_OR_RETURN(Versioning state, co_await versioning_at(ancestors, at, Ancestors::Source::cache, tx_.left()));
  if (state == Versioning::off && !labelled) co_return Status();
  if (at.above.empty()) {
    auto present = co_await with_present_path(tx_, at);
    if (present.is(Code::not_found)) co_return Status();
    CO_RETURN_IF_ERROR(present);
    at_ = &plan_.own(std::move(*present));
    CO_ASSIGN_OR_RETURN(state, co_await versioning_at(ancestors, *at_, Ancestors::Source::cache, tx_.left()));
  }
  // No cache decides that a version is given up.
  if (state == Versioning::off && labelled) {
    CO_ASSIGN_OR_RETURN(state, co_await versioning_at(ancestors, *at_, Ancestors::Source::records, tx_.left()));
    if (state == Versioning::off) plan_.decide(file->id, Fate::unversioned);
  }
  if (state == Versioning::off ||
      (!labelled && change_.interface != Interface::objects && is_temporary_copy(at_->path)))
    co_return Status();
  ObjectPlaces places(at_->path);
  const ChangeTarget* home = at_;
  while (home->above.size() > places.depth + 1) home = &plan_.own(home->parent());
  open(*home, std::move(places), state);
  co_return Status();
}

void VersionKeeper::open(const ChangeTarget& home, ObjectPlaces places, Versioning state) {
  CHECK_MSG(home.above.size() == places.depth + 1, "the versions would be kept in another directory");
  if (at_ == nullptr) at_ = &home;
  home_ = &home;
  state_ = state;
  history_.emplace(tx_, plan_, home, places_.emplace(std::move(places)));
}

Task<Status> VersionKeeper::exempt_program_file(const ChangeTarget& at, const Inode* file) {
  const bool is_object = file != nullptr && (file->attributes.label || file->stored_whole);
  if (!has_versions() || is_object || !at.above.empty() || change_.interface != Interface::files) co_return Status();
  CO_ASSIGN_OR_RETURN(const auto latest, co_await history_->latest(std::string()));
  if (latest) co_return Status();
  state_ = Versioning::off;
  places_.reset();
  co_return Status();
}

bool VersionKeeper::is_same_object(const VersionKeeper& other) const {
  return places_ && other.places_ && home_->directory.id == other.home_->directory.id &&
         places_->escaped == other.places_->escaped;
}

Task<Result<PlannedName>> VersionKeeper::find_escaped(ImpliedDirectories::Missing missing) {
  if (!places_ || at_ != home_) co_return PlannedName();
  ImpliedDirectories directories(tx_, plan_);
  co_return co_await directories.find(plan_.own(home_->beside(kEscapedDirectory)), places_->escaped, missing);
}

Task<Status> VersionKeeper::retire_escaped() {
  CO_ASSIGN_OR_RETURN(const PlannedName escaped, co_await find_escaped(ImpliedDirectories::Missing::ignored));
  if (!escaped.has_file()) co_return Status();
  const Tree::Trash not_kept;
  plan_.in_part(escaped.slot.location);
  plan_.modified(escaped.slot.location, tx_.now());
  co_return co_await retire(Action::remove, *escaped.target, escaped.slot, not_kept);
}

Task<Result<bool>> VersionKeeper::is_to_be_kept(const Inode& file) {
  if (!has_versions() || file.type != FileType::regular) co_return false;
  const std::optional<VersionLabel>& label = file.attributes.label;
  if (state_ == Versioning::suspended && (!label || label->null)) {
    replaces_null_ = label.has_value();
    plan_.decide(file.id, Fate::unversioned);
    co_return false;
  }
  if (label || !file.lock || file.lock->writer != key_tag(at_->caller.key)) co_return true;
  // The temporary files of a program would otherwise stay locked.
  CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await tx_.tree().cluster_time());
  co_return !file.lock->is_draft(now);
}

Task<Result<bool>> VersionKeeper::is_shared(const Inode& file, EntryKind kind) {
  if (file.links > 1 || kind != EntryKind::linked) co_return file.links > 1;
  TrashChanges trash(tx_, plan_);
  co_return co_await trash.count_names(file.id, 0);
}

Task<Result<std::uint64_t>> VersionKeeper::latest_sequence() {
  if (!latest_) {
    CO_ASSIGN_OR_RETURN(const auto latest, co_await history_->latest(std::string()));
    latest_ = latest ? latest->label().sequence : 0;
  }
  co_return *latest_;
}

Task<Result<Inode>> VersionKeeper::as_version(Inode file) {
  std::optional<VersionLabel>& label = file.attributes.label;
  if (!label) {
    // It stays the null version only if it cannot hide another one.
    CO_ASSIGN_OR_RETURN(const std::uint64_t before, co_await latest_sequence());
    label = VersionLabel{before + 1, own_label_number(tx_), before == 0};
  }
  latest_ = std::max(latest_.value_or(0), label->sequence);
  // Lifecycle rules count from this time.
  file.attributes.born = file.attributes.changed = tx_.now();
  if (file.lock) file.lock->draft_until = 0;
  co_return file;
}

Task<Status> VersionKeeper::keep_copy(const LoadedInode& loaded) {
  CO_ASSIGN_OR_RETURN(const bool kept, co_await is_to_be_kept(loaded.inode));
  if (!kept) co_return Status();
  // A database may never pause long enough. Its later edits are not lost, since the file stays under another name.
  auto earlier = tx_.edited.extract(loaded.inode.id);
  SmallFile source{loaded.inode};
  if (earlier && loaded.inode.edits) {
    take_content(source.inode, earlier.mapped().inode);
    source.bytes = std::move(earlier.mapped().bytes);
  } else {
    auto content = co_await content_for_copy(tx_, *at_, loaded);
    // A change in place may hold the mutex that folding needs.
    if (content.is(Code::busy) && !change_.in_place) co_return Code::stale;
    CO_ASSIGN_OR_RETURN(source.bytes, std::move(content));
  }
  CO_ASSIGN_OR_RETURN(Inode copy, co_await as_version(source.inode));
  CO_RETURN_IF_ERROR(co_await plan_own_references(tx_, plan_, *at_, copy));
  if (loaded.inode.edits && !change_.in_place) tx_.edited[loaded.inode.id] = source;
  CO_ASSIGN_OR_RETURN(const EntryLocation place, co_await history_->add(EntryKind::inode, copy));
  plan_.decide(loaded.inode.id, Fate::kept);
  plan_.require_version(loaded.key, loaded.version);
  if (copy.has_content_record()) plan_.write_content(place.partition_key, copy, source.bytes);
  co_return Status();
}

Task<Status> VersionKeeper::retire(Action action, const ChangeTarget& by, const Slot& slot, const Tree::Trash& trash) {
  const Precondition none;
  if (!has_versions() || slot.entry.type != FileType::regular)
    co_return co_await plan_removal(tx_, plan_, action, by, slot, none, trash);
  CO_ASSIGN_OR_RETURN(const LoadedInode loaded, co_await tx_.load_inode(slot));
  CO_RETURN_IF_ERROR(co_await tx_.require_unleased(loaded));
  const Inode& file = loaded.inode;
  CO_ASSIGN_OR_RETURN(const bool kept, co_await is_to_be_kept(file));
  if (!kept) co_return co_await plan_removal(tx_, plan_, action, by, slot, none, trash);
  const bool knows_versions = change_.interface != Interface::files || by.caller.mirror_token != 0;
  plan_.decide(file.id, knows_versions ? Fate::superseded : Fate::kept);
  CO_ASSIGN_OR_RETURN(const bool shared, co_await is_shared(file, slot.entry.kind));
  if (shared) {
    // Restoring it would undo a deletion.
    const Tree::Trash not_kept;
    CO_RETURN_IF_ERROR(co_await keep_copy(loaded));
    co_return co_await plan_removal(tx_, plan_, action, by, slot, none, not_kept);
  }
  CO_ASSIGN_OR_RETURN(Inode version, co_await as_version(file));
  plan_.remove(action, by, slot, loaded);
  CO_ASSIGN_OR_RETURN(const EntryLocation place, co_await history_->add(slot.entry.kind, std::move(version)));
  TrashChanges(tx_, plan_).note_move(slot.location.partition_key, slot.location.name, file.id, place);
  if (slot.entry.kind != EntryKind::inode) co_return Status();
  co_return co_await plan_content_move(tx_, plan_, file, slot.location.partition_key, place.partition_key);
}

// If the caller may not do that, the version stays, under its name.
Task<Status> VersionKeeper::remove_null_version() {
  if (replaces_null_) co_return Status();
  CO_ASSIGN_OR_RETURN(const auto earlier, co_await history_->find(std::string(kNullVersion)));
  if (!earlier || earlier->file.inode.lock) co_return Status();
  if (!earlier->label().marker && !at_->caller.may(Permission::manage, earlier->target->path)) co_return Status();
  const Precondition none;
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(tx_.tree(), *earlier->target, tx_.left()));
  if (earlier->label().marker) trash.reset();
  plan_.decide(earlier->file.inode.id, Fate::unversioned);
  plan_.in_part(earlier->slot.location);
  plan_.modified(earlier->slot.location, tx_.now());
  co_return co_await plan_removal(tx_, plan_, Action::remove, *earlier->target, earlier->slot, none, trash);
}

Task<Result<VersionLabel>> VersionKeeper::next_label(std::optional<VersionLabel> wanted) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t latest, co_await latest_sequence());
  const auto now = static_cast<std::uint64_t>(std::max<FileTime>(tx_.tree().wall_now(), 0));
  if (wanted) {
    CO_ASSIGN_OR_RETURN(const auto noncurrent, co_await history_->latest(std::string()));
    const bool later = wanted->sequence > std::max(latest, noncurrent ? noncurrent->label().sequence : 0);
    const bool manages = at_->caller.may(Permission::manage, at_->path);
    // Any other id could be that of an earlier version.
    const bool plain = change_.exact_label && wanted->random % 2 == 1 && !wanted->null && wanted->imported_id.empty() &&
                       wanted->sequence <= now + kLabelAheadMax.count() &&
                       wanted->sequence + kLabelAgeMax.count() >= now;
    const bool unused = later && wanted->random == announced_label(wanted->sequence, home_->directory.id).random;
    if (manages ? later || change_.exact_label : unused && plain) co_return *wanted;
    if (change_.exact_label && !plain) co_return at_->caller.cannot_manage("import versions", at_->path);
    if (change_.exact_label) co_return Error(Code::busy, "another client has changed the object meanwhile; try again");
  }
  if (state_ == Versioning::suspended) CO_RETURN_IF_ERROR(co_await remove_null_version());
  co_return VersionLabel{std::max(now, latest + 1), own_label_number(tx_), state_ == Versioning::suspended};
}

Task<Status> VersionKeeper::label(Inode& file, EntryKind kind) {
  std::optional<VersionLabel> wanted = std::exchange(file.attributes.label, std::nullopt);
  if (file.type != FileType::regular || (!wanted && !has_versions())) co_return Status();
  // With the label that no version has, a restore asks for none.
  if (wanted == VersionLabel()) co_return Status();
  CO_ASSIGN_OR_RETURN(const bool shared, co_await is_shared(file, kind));
  if (shared) co_return Status();
  if (at_->caller.mirror_token != 0) {
    file.attributes.label = wanted;
  } else if (wanted && wanted->name() == at_->name && !has_versions()) {
    plan_.manages("add versions of objects");
    file.attributes.label = wanted;
  } else if (has_versions()) {
    if (wanted && (wanted->marker || wanted->name() == at_->name)) wanted.reset();
    CO_ASSIGN_OR_RETURN(file.attributes.label, co_await next_label(std::move(wanted)));
  } else if (!wanted->null && !wanted->marker && at_->caller.may(Permission::manage, at_->path)) {
    // A bucket may be restored elsewhere, or before it gets its settings.
    file.attributes.label = wanted;
  }
  co_return Status();
}

Task<Result<Inode>> VersionKeeper::add_marker(Attributes given) {
  if (!has_versions() || at_->caller.mirror_token != 0) co_return Inode();
  Inode marker{.id = tx_.tree().env().random().id(),
               .version = tx_.tree().first_version(),
               .etag = chunker::etag_of_inline(ByteView())};
  Attributes& attributes = marker.attributes;
  at_->caller.own(attributes);
  attributes.born = attributes.changed = tx_.now();
  attributes.accessed = attributes.modified = given.modified != 0 ? given.modified : attributes.born;
  CO_ASSIGN_OR_RETURN(attributes.label, co_await next_label(std::move(given.label)));
  attributes.label->marker = true;
  CO_RETURN_IF_ERROR(co_await history_->add(EntryKind::inode, marker));
  co_return marker;
}

Task<Status> VersionKeeper::mark_deleted() {
  if (!has_versions()) co_return Status();
  if (!latest_) {
    CO_ASSIGN_OR_RETURN(const auto latest, co_await history_->latest(std::string()));
    if (!latest || latest->label().marker) co_return Status();
  }
  const Attributes usual;
  CO_RETURN_IF_ERROR(co_await add_marker(usual));
  co_return Status();
}

Task<Status> keep_version(TreeTransaction& tx, NamespacePlan& plan, const Change& change, const ChangeInPlace& file) {
  const Inode& before = file.before.inode;
  file.after.attributes.label.reset();
  file.after.stored_whole = false;
  if (before.links == 0) plan.decide(before.id, Fate::unversioned);
  // Only the first change of a content costs anything.
  const bool matters = before.attributes.label || (!file.slot.nameless && (before.stored_whole || file.completes));
  if (!matters || before.links == 0) co_return Status();
  const ChangeTarget* at = &file.at;
  if (file.slot.nameless) {
    CO_ASSIGN_OR_RETURN(ChangeTarget present, co_await present_name_of(tx, file.at, before.id));
    at = &plan.own(std::move(present));
    if (is_noncurrent(before, at->name)) co_return co_await detach_from_version(tx, plan, *at, file);
  }
  VersionKeeper keeper(tx, plan, change);
  CO_RETURN_IF_ERROR(co_await keeper.open(*at, &before));
  if (!before.attributes.label) CO_RETURN_IF_ERROR(co_await keeper.retire_escaped());
  CO_RETURN_IF_ERROR(co_await keeper.keep_copy(file.before));
  if (!file.completes) co_return Status();
  co_return co_await keeper.label(file.after, file.slot.entry.kind);
}

Task<Status> check_stays_versioned(TreeTransaction& tx, const ChangeTarget& from, const ChangeTarget& to,
                                   const DirectoryHeader& moved) {
  if (from.caller.may(Permission::manage, from.path) || from.caller.mirror_token != 0) co_return Status();
  const Error refusal = from.caller.cannot_manage("move a directory out of a bucket with versions", from.path);
  auto source = co_await with_present_path(tx, from);
  auto target = co_await with_present_path(tx, to);
  if (source.is(Code::not_found))
    co_return Error(Code::invalid_path, "the directory was removed, or its path is too long");
  CO_RETURN_IF_ERROR(source);
  const std::size_t depth = bucket_depth(source->path);
  if (source->above.size() < depth) co_return from.caller.cannot_manage("move the buckets of a tenant", from.path);
  if (source->above.size() == depth && moved.settings.versioning != Versioning::off)
    co_return from.caller.cannot_manage("move a bucket with versions", from.path);
  CO_ASSIGN_OR_RETURN(const Versioning before,
                      co_await versioning_at(tx.tree().ancestors(), *source, Ancestors::Source::records, tx.left()));
  if (before == Versioning::off) co_return Status();
  if (target.is(Code::not_found)) co_return refusal;
  CO_RETURN_IF_ERROR(target);
  const bool stays = target->above.size() > depth && target->above[depth] == source->above[depth] &&
                     is_natural(from.name) && std::ranges::all_of(target->path.names, is_natural) &&
                     !is_temporary_copy(target->path);
  co_return stays ? Status() : refusal;
}

}  // namespace vnetfs::node
