#include "node/server/namespace/implied_directories.h"

#include "node/model/access/link_rights.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/posix_acl.h"

namespace vnetfs::node {

namespace {

bool has_own_acl(const DirectoryHeader& directory, const DirectoryHeader& parent) {
  Attributes inherited{.mode = 0755};
  Inheritance::of(parent.attributes, std::nullopt).pass_on(FileType::directory, 0, inherited);
  std::vector<Xattr> own = directory.attributes.xattrs;
  std::erase_if(own, [](const Xattr& xattr) { return !is_acl_name(xattr.name); });
  return !own.empty() && own != inherited.xattrs;
}

bool is_erased_by(const NamespacePlan& plan, const dht::Key& key) {
  return std::ranges::any_of(plan.writes(),
                             [&key](const dht::Write& write) { return write.key == key && !write.value; });
}

}  // namespace

Task<Result<Slot>> ImpliedDirectories::slot_of(const ChangeTarget& at, Missing missing) {
  for (const NamespacePlan::NewDirectory& made : plan_.new_directories)
    if (made.header.parent == at.directory.id && made.header.name == at.name)
      co_return Slot{.version = 1, .entry = entry_of(EntryKind::directory, made.header.id, FileType::directory)};
  if (plan_.new_directory(at.directory.id)) co_return Slot{tx_.tree().parts().locate(at.directory.id, at.name)};
  CO_ASSIGN_OR_RETURN(Slot slot, co_await tx_.find_to_change(at.directory, at.name));
  if (slot.exists() || missing == Missing::ignored) co_return slot;
  plan_.in_part(slot.location);
  plan_.name_free(slot.location);
  co_return slot;
}

Task<Result<PlannedName>> ImpliedDirectories::find(const ChangeTarget& first, std::span<const std::string> names,
                                                   Missing missing) {
  PlannedName found{&first};
  for (const std::string& name : names) {
    CO_ASSIGN_OR_RETURN(Slot slot, co_await slot_of(*found.target, missing));
    if (slot.entry.kind != EntryKind::directory) {
      if (missing != Missing::created) co_return PlannedName();
      if (slot.exists()) co_return Error(Code::not_directory, found.target->name + " is not a directory");
      CO_ASSIGN_OR_RETURN(slot.entry.id, co_await create(*found.target, slot.location));
    }
    found.target = &plan_.own(found.target->inside(slot.entry.id, name));
  }
  CO_ASSIGN_OR_RETURN(found.slot, co_await slot_of(*found.target, missing));
  co_return found;
}

Task<Result<Inheritance>> ImpliedDirectories::inheritance(EntryLocation& location) {
  if (const auto* made = plan_.new_directory(location.directory)) co_return made->passes;
  co_return co_await tx_.inheritance(location);
}

Task<Result<Id>> ImpliedDirectories::create(const ChangeTarget& at, EntryLocation location) {
  // Those of a key, of its escaped path, and of its versions.
  if (plan_.new_directories.size() == 3 * kLevelsMax) co_return Error(Code::too_large, "the key is too long");
  CO_ASSIGN_OR_RETURN(const Inheritance inherited, co_await inheritance(location));
  NamespacePlan::NewDirectory made{.below = location.directory};
  if (const auto* parent = plan_.new_directory(location.directory)) {
    made = *parent;
  } else {
    CO_ASSIGN_OR_RETURN(LoadedHeader loaded, co_await tx_.load_header(location.directory));
    made.header = std::move(loaded.header);
    tx_.tree().entry_made(location);
  }
  Attributes attributes{.mode = 0755, .xattrs = implied_directory()};
  at.caller.own(attributes);
  made.header = new_header(tx_, at, location, std::move(attributes), inherited, made.header.salt);
  made.passes = Inheritance::of(made.header.attributes, inherited.locking);
  plan_.in_part(location);
  plan_.modified(location, tx_.now());
  plan_.add_directory(Action::create, at, location, made.header);
  co_return plan_.new_directories.emplace_back(std::move(made)).header.id;
}

Task<Result<bool>> ImpliedDirectories::is_emptied(Id directory) {
  if (plan_.adds_to(directory)) co_return false;
  // Reading all parts is left to a plan of its own.
  if (tx_.tree().parts().is_split(directory)) {
    if (!plan_.changes().empty()) co_return false;
    CO_ASSIGN_OR_RETURN(const Listing listing, co_await tx_.tree().list(directory, std::string(), 1, tx_.left()));
    co_return listing.entries.empty();
  }
  const dht::ScanLimits limits{.records = static_cast<std::uint32_t>(plan_.changes().size() + 1)};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await tx_.records().scan(directory, begin_of(RecordKind::entry),
                                                                        end_of(RecordKind::entry), limits, tx_.left()));
  co_return page.next.empty() &&
      std::ranges::all_of(page.records, std::bind_front(is_erased_by, std::cref(plan_)), &dht::Record::key);
}

Task<Result<bool>> ImpliedDirectories::is_disposable(Id directory) {
  CO_ASSIGN_OR_RETURN(const LoadedHeader own, co_await tx_.load_header(directory));
  const DirectoryHeader& header = own.header;
  auto of_s3 = [](const Xattr& xattr) {
    return xattr.name.starts_with("user.s3.") || xattr.name == kLinkRightsAttribute || is_acl_name(xattr.name);
  };
  const bool implied = is_implied(to_inode(header)) || header.name == kUploadsDirectory;
  if (!implied || !std::ranges::all_of(header.attributes.xattrs, of_s3)) co_return false;
  CO_ASSIGN_OR_RETURN(const LoadedHeader above, co_await tx_.load_header(header.parent));
  if (!header.settings.empty() || header.salt != above.header.salt || (header.locking && header.locking->own) ||
      has_own_acl(header, above.header))
    co_return false;
  const dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page snapshots,
                      co_await tx_.records().scan(directory, begin_of(RecordKind::snapshot),
                                                  end_of(RecordKind::snapshot), one, tx_.left()));
  co_return snapshots.records.empty();
}

Task<Result<const ChangeTarget*>> ImpliedDirectories::remove_emptied(const ChangeTarget& inside) {
  const ChangeTarget* at = &inside;
  for (std::size_t levels = 0; levels < kLevelsMax && at->above.size() > bucket_depth(at->path) + 1; ++levels) {
    const Id directory = at->directory.id;
    if (is_erased_by(plan_, key_of(directory, RecordKind::header))) {
      at = &plan_.own(at->parent());
      continue;
    }
    CO_ASSIGN_OR_RETURN(const bool emptied, co_await is_emptied(directory));
    if (!emptied) break;
    CO_ASSIGN_OR_RETURN(const bool disposable, co_await is_disposable(directory));
    const ChangeTarget& above = plan_.own(at->parent());
    if (!disposable || !(is_among_versions(above.path) || above.caller.may(Permission::write, above.path))) break;
    CO_ASSIGN_OR_RETURN(const Slot slot, co_await tx_.find_to_change(above.directory, above.name));
    if (slot.entry.id != directory) co_return Code::stale;
    CO_ASSIGN_OR_RETURN(const Tree::Trash trash, co_await trash_for(tx_.tree(), above, tx_.left()));
    const Precondition none;
    plan_.in_part(slot.location);
    plan_.modified(slot.location, tx_.now());
    CO_RETURN_IF_ERROR(co_await plan_removal(tx_, plan_, Action::remove, above, slot, none, trash));
    at = &above;
  }
  co_return at;
}

Task<Status> Tree::remove_implied(ChangeTarget inside, Duration timeout) {
  const Change change;
  for (TreeTransaction tx(*this, timeout);;) {
    NamespacePlan plan(inside);
    ImpliedDirectories directories(tx, plan);
    const auto stays = co_await directories.remove_emptied(inside);
    // Another client has removed or moved one of them.
    if (stays.is(Code::stale) || stays.is(Code::not_found) || (stays.ok() && plan.changes().empty()))
      co_return Status();
    CO_RETURN_IF_ERROR(stays);
    plan.replace_targets(*plan.changes().front().at.target);
    CO_ASSIGN_OR_RETURN(const CommitOutcome outcome, co_await tx.commit(plan, change));
    if (outcome.kind == CommitOutcome::Kind::retry) {
      CO_RETURN_IF_ERROR(co_await tx.back_off());
    } else {
      inside = **stays;
    }
  }
}

}  // namespace vnetfs::node
