// Deleting objects of S3 and their versions, each in one batch.
#include "node/model/schema/xattrs.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/namespace/version_keeper.h"

namespace vnetfs::node {

namespace {

// One attempt.
class ObjectRemoval {
 public:
  // `object`: has the path for which the rights count. `at`: the first name on it that is missing, or else that in the
  // directory from which the places of the object begin.
  ObjectRemoval(TreeTransaction& tx, const ChangeTarget& object, const ChangeTarget& at, const ObjectDeletion& deletion,
                const Change& change)
      : tx_(tx), object_(object), at_(at), deletion_(deletion), change_(change) {}
  // `stays`: gets a name in the lowest directory that is left.
  Task<Attempt> run(std::optional<ChangeTarget>& stays);

 private:
  using Missing = ImpliedDirectories::Missing;

  Task<Status> find_places(Versioning state);
  Task<Status> plan_current();
  Task<Status> plan_version();
  Task<Status> remove_version(const FoundVersion& version);
  Task<Status> promote(FoundVersion version, PlannedName place);
  Task<Status> remove_directories();

  TreeTransaction& tx_;
  const ChangeTarget &object_, &at_;
  const ObjectDeletion& deletion_;
  const Change& change_;
  const ObjectPlaces places_{object_.path};
  NamespacePlan plan_{object_};
  ImpliedDirectories directories_{tx_, plan_};
  VersionKeeper keeper_{tx_, plan_, change_};
  PlannedName home_, natural_, escaped_;
  std::vector<const ChangeTarget*> emptied_;  // names that are gone; then those in the directories that stay
  Inode result_;
};

Task<Status> ObjectRemoval::find_places(Versioning state) {
  // Without versions, no conditions: they would make a transaction of most deletions in a directory that is split.
  Missing missing = state == Versioning::off && !deletion_.version ? Missing::ignored : Missing::required;
  const std::span<const std::string> below =
      std::span(object_.path.names).first(places_.depth + 1).subspan(at_.above.size());
  const Missing on_the_way = state == Versioning::off || deletion_.version ? missing : Missing::created;
  CO_ASSIGN_OR_RETURN(home_, co_await directories_.find(at_, below, on_the_way));
  if (home_.target == nullptr) co_return Status();
  if (home_.target->name == places_.natural) natural_ = home_;
  if (natural_.has_file()) missing = Missing::ignored;
  keeper_.open(*home_.target, places_, state);
  CO_ASSIGN_OR_RETURN(escaped_, co_await keeper_.find_escaped(missing));
  co_return Status();
}

Task<Status> ObjectRemoval::plan_current() {
  const bool has_natural = natural_.slot.exists() && natural_.slot.entry.kind != EntryKind::directory;
  if (has_natural && !natural_.has_file() && keeper_.has_versions())
    co_return Error(Code::invalid_path, object_.path.to_string() + " is a symbolic link or a special file");
  // The file with the escaped path is the older one, and must not appear in place of the other.
  std::vector<const PlannedName*> files;
  if (escaped_.has_file()) files.push_back(&escaped_);
  if (has_natural) files.push_back(&natural_);
  if (files.empty() && change_.only_if.version) co_return Code::precondition_failed;
  for (const PlannedName* file : files) {
    CO_ASSIGN_OR_RETURN(const LoadedInode loaded, co_await tx_.load_inode(file->slot));
    if (file == files.back()) CO_RETURN_IF_ERROR(check(change_.only_if, loaded.inode));
    if (loaded.inode.attributes.label && !keeper_.has_versions()) {
      VersionKeeper certain(tx_, plan_, change_);
      CO_RETURN_IF_ERROR(co_await certain.open(*file->target, &loaded.inode));
      if (certain.has_versions()) co_return Code::stale;
    }
    if (file->slot.entry.kind == EntryKind::linked) plan_.require_version(loaded.key, loaded.version);
    CO_ASSIGN_OR_RETURN(const Tree::Trash trash, co_await trash_for(tx_.tree(), *file->target, tx_.left()));
    plan_.in_part(file->slot.location);
    plan_.modified(file->slot.location, tx_.now());
    CO_RETURN_IF_ERROR(co_await keeper_.retire(Action::remove, *file->target, file->slot, trash));
    if (file == &escaped_ || !keeper_.has_versions()) emptied_.push_back(file->target);
  }
  if (!keeper_.has_versions()) co_return Status();
  if (files.empty()) plan_.adds_data();
  if (natural_.slot.exists() && !has_natural) plan_.unchanged(natural_.slot);
  const Attributes given{.modified = deletion_.modified, .label = deletion_.label};
  CO_RETURN_IF_ERROR(check_attributes(given));
  CO_ASSIGN_OR_RETURN(result_, co_await keeper_.add_marker(given));
  co_return Status();
}

Task<Status> ObjectRemoval::remove_version(const FoundVersion& version) {
  const Inode& file = version.file.inode;
  if (deletion_.bypass_governance && file.lock) {
    plan_.decide(file.id, Fate::bypassed);
    note_administration(plan_, *version.target, "retention set")
        .of(version.slot.entry)
        .event.with("bypass-governance", "yes");
  }
  Precondition only_if;
  if (emptied_.empty()) only_if = change_.only_if;
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(tx_.tree(), *version.target, tx_.left()));
  // A marker that was restored would hide the object again.
  if (is_delete_marker(file)) trash.reset();
  plan_.add_target(*version.target);
  plan_.require_version(version.file.key, version.file.version);
  plan_.in_part(version.slot.location);
  plan_.modified(version.slot.location, tx_.now());
  emptied_.push_back(version.target);
  result_.attributes.label = file.attributes.label;
  co_return co_await plan_removal(tx_, plan_, Action::remove, *version.target, version.slot, only_if, trash);
}

// `place`: that of the version that was current, if any. Readers would miss an object that moved to its natural path.
Task<Status> ObjectRemoval::promote(FoundVersion version, PlannedName place) {
  if (place.target == nullptr && !natural_.slot.exists()) place = natural_;
  if (place.target == nullptr) {
    CO_ASSIGN_OR_RETURN(place, co_await keeper_.find_escaped(Missing::created));
    if (place.has_file()) co_return Code::stale;
    if (place.slot.exists()) co_return Error(Code::invalid_path, place.target->path.to_string() + " is not an object");
  }
  CO_RETURN_IF_ERROR(co_await tx_.require_unleased(version.file));
  const EntryLocation &from = version.slot.location, &to = place.slot.location;
  const Inode& file = version.file.inode;
  plan_.in_part(from);
  plan_.modified(from, tx_.now());
  plan_.modified(to, tx_.now());
  plan_.move({Action::promote, *version.target, version.slot, *place.target, to}, version.file, file);
  TrashChanges(tx_, plan_).note_move(from.partition_key, from.name, file.id, to);
  emptied_.push_back(version.target);
  if (version.slot.entry.kind != EntryKind::inode) co_return Status();
  co_return co_await plan_content_move(tx_, plan_, file, from.partition_key, to.partition_key);
}

Task<Status> ObjectRemoval::plan_version() {
  std::string id = *deletion_.version;
  PlannedName vacated;
  bool has_current = false;
  const std::array places = {&natural_, &escaped_};
  for (const PlannedName* place : places) {
    if (place->slot.exists()) plan_.unchanged(place->slot);
    if (!place->has_file()) continue;
    FoundVersion current{*place};
    CO_ASSIGN_OR_RETURN(current.file, co_await tx_.load_inode(place->slot));
    if (vacated.target != nullptr || !has_version_id(current.file.inode, id)) {
      has_current = true;
      continue;
    }
    CO_RETURN_IF_ERROR(co_await remove_version(current));
    vacated = *place;
    // An interrupted mirror or import can have left a second copy.
    id = result_.attributes.label ? current.label().name() : std::string();
  }
  CO_ASSIGN_OR_RETURN(const auto noncurrent, co_await keeper_.history().find(id));
  if (noncurrent) CO_RETURN_IF_ERROR(co_await remove_version(*noncurrent));
  if (has_current || emptied_.empty()) co_return Status();
  const std::string removed = noncurrent ? noncurrent->target->name : std::string();
  CO_ASSIGN_OR_RETURN(auto next, co_await keeper_.history().latest(removed));
  if (!next || next->label().marker || (vacated.target == nullptr && next->target->name < removed)) co_return Status();
  co_return co_await promote(std::move(*next), std::move(vacated));
}

Task<Status> ObjectRemoval::remove_directories() {
  for (const ChangeTarget*& name : emptied_) {
    CO_ASSIGN_OR_RETURN(name, co_await directories_.remove_emptied(*name));
  }
  co_return Status();
}

Task<Attempt> ObjectRemoval::run(std::optional<ChangeTarget>& stays) {
  CO_ASSIGN_OR_RETURN(const EntryLocation first, co_await tx_.location_to_change(at_.directory, at_.name));
  CO_ASSIGN_OR_RETURN(const Versioning state,
                      co_await versioning_at(tx_.tree().ancestors(), at_, Ancestors::Source::cache, tx_.left()));
  Status planned = co_await find_places(state);
  if (planned.ok() && home_.target == nullptr) co_return Inode();
  if (planned.ok() && deletion_.version) planned = co_await plan_version();
  if (planned.ok() && !deletion_.version) planned = co_await plan_current();
  if (planned.ok()) planned = co_await remove_directories();
  // The client would take these for the absence of the object.
  if (planned.is(Code::not_found)) planned = Code::stale;
  if (planned.is(Code::not_directory) && deletion_.version)
    planned = Error(Code::invalid_path, std::string(planned.error().message()));
  // The path must be resolved again if its directory is gone.
  if (planned.is(Code::stale)) tx_.tree().parts().forget_parent(first.partition_key);
  if (!planned.ok()) co_return retry_if_stale(planned.error());
  // A version may have become current while it was looked for, which only a commit shows.
  if (plan_.changes().empty() && !deletion_.version) co_return Inode();
  plan_.in_part(first);
  if (home_.target != &at_) plan_.operation(home_.slot.location, change_, result_, tx_.now());
  plan_.operation(first, change_, result_, tx_.now());
  CO_ASSIGN_OR_RETURN(const CommitOutcome outcome, co_await tx_.commit(plan_, change_));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  if (outcome.kind == CommitOutcome::Kind::already_executed) take_result(result_, outcome.operation);
  if (!emptied_.empty()) stays = *emptied_.back();
  co_return std::move(result_);
}

Task<Attempt> try_delete_object(TreeTransaction& tx, const ChangeTarget& object, const ChangeTarget& at,
                                const ObjectDeletion& deletion, const Change& change,
                                std::optional<ChangeTarget>& stays) {
  ObjectRemoval removal(tx, object, at, deletion, change);
  co_return co_await removal.run(stays);
}

}  // namespace

Task<Result<Inode>> Tree::delete_object(ChangeTarget at, ObjectDeletion deletion, Change change) {
  ChangeTarget object{at.caller, at.path};
  object.path.names.insert(object.path.names.end(), at.below.begin(), at.below.end());
  if (at.above.empty() || is_among_versions(object.path) || object.path.names.back() == kEscapedDirectory)
    co_return Error(Code::invalid_path, "not the path of an object");
  if (!at.caller.may(Permission::write, object.path)) co_return at.caller.denied("write", object.path);
  if (deletion.version && !at.caller.may(Permission::manage, object.path))
    co_return at.caller.cannot_manage("delete a version", object.path);
  for (const std::size_t depth = ObjectPlaces(object.path).depth; at.above.size() > depth + 1;) at = at.parent();
  change.interface = Interface::objects;
  const Instant deadline = env_.now() + change.timeout;
  std::optional<ChangeTarget> stays;
  const AttemptFunction attempt = [&](TreeTransaction& tx) {
    return try_delete_object(tx, object, at, deletion, change, stays);
  };
  auto deleted = co_await run_with_retries(*this, at, change, attempt);
  // Concurrent deletions have each seen the entries of the others.
  if (stays) (void)(co_await remove_implied(std::move(*stays), (deadline - env_.now()) / 2)).ok();
  co_return deleted;
}

}  // namespace vnetfs::node
