#include "node/server/namespace/object_history.h"

namespace vnetfs::node {

Task<Status> ObjectHistory::open() {
  if (directory_) co_return Status();
  CO_ASSIGN_OR_RETURN(directory_, co_await directories_.find(top_, names_, ImpliedDirectories::Missing::required));
  if (directory_->slot.entry.kind != EntryKind::directory) {
    directory_->target = nullptr;
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await tx_.load_header(directory_->slot.entry.id));
  plan_.serialize_on(loaded);
  co_return Status();
}

Task<Result<std::optional<FoundVersion>>> ObjectHistory::named(std::string name) {
  FoundVersion found;
  found.target = &plan_.own(directory_->target->inside(directory_->slot.entry.id, name));
  CO_ASSIGN_OR_RETURN(found.slot, co_await tx_.find_to_change(found.target->directory, name));
  if (!found.has_file()) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(found.file, co_await tx_.load_inode(found.slot));
  if (!is_noncurrent(found.file.inode, name)) co_return std::nullopt;
  co_return std::move(found);
}

Task<Result<std::optional<FoundVersion>>> ObjectHistory::search(std::string id, std::string except) {
  constexpr std::size_t kFirstPage = 2, kPageMax = 1000;
  CO_RETURN_IF_ERROR(co_await open());
  if (directory_->target == nullptr) co_return std::nullopt;
  if (parse_version_name(id) && !is_imported_version_id(id)) co_return co_await named(std::move(id));
  std::string after;
  for (std::size_t page = kFirstPage;; page = kPageMax) {
    auto listing = co_await tx_.tree().list(directory_->slot.entry.id, after, page, tx_.left());
    if (listing.is(Code::not_found)) co_return Code::stale;
    CO_RETURN_IF_ERROR(listing);
    for (const Listed& listed : listing->entries) {
      after = listed.name;
      if (listed.name == except || (listed.entry.inode && !id.empty() && !has_version_id(*listed.entry.inode, id)))
        continue;
      CO_ASSIGN_OR_RETURN(auto found, co_await named(listed.name));
      if (found && (id.empty() || found->label().has_id(id))) co_return found;
    }
    if (!listing->more) co_return std::nullopt;
  }
}

Task<Result<std::optional<FoundVersion>>> ObjectHistory::latest(std::string except) {
  return search(std::string(), std::move(except));
}

Task<Result<std::optional<FoundVersion>>> ObjectHistory::find(std::string id) {
  if (!is_version_id(id)) co_return std::nullopt;
  co_return co_await search(std::move(id), std::string());
}

Task<Result<EntryLocation>> ObjectHistory::add(EntryKind kind, Inode file) {
  CO_RETURN_IF_ERROR(co_await open());
  std::vector<std::string> names;
  if (directory_->target == nullptr) names = names_;
  names.push_back(file.attributes.label.value().name());
  const ChangeTarget& first = directory_->target == nullptr ? top_ : *directory_->target;
  auto place = co_await directories_.find(first, names, ImpliedDirectories::Missing::created);
  if (place.is(Code::not_directory) || (place.ok() && place->slot.exists() && !place->has_file()))
    co_return Error(Code::invalid_path,
                    "cannot keep a version: something else has its place in " + top_.path.to_string());
  CO_RETURN_IF_ERROR(place);
  const EntryLocation& location = place->slot.location;
  if (place->has_file()) {
    const Precondition none;
    CO_ASSIGN_OR_RETURN(const Tree::Trash trash, co_await trash_for(tx_.tree(), *place->target, tx_.left()));
    const std::optional<Inode>& other = place->slot.entry.inode;
    if (other && other->etag == file.etag) plan_.decide(other->id, Fate::kept);
    CO_RETURN_IF_ERROR(co_await plan_removal(tx_, plan_, Action::displace, *place->target, place->slot, none, trash));
  }
  plan_.in_part(location);
  plan_.modified(location, tx_.now());
  PlannedChange& planned = plan_.add(Action::keep, *place->target, location, kind, std::move(file));
  // In quotas, the version takes the place of the file that it was.
  if (!plan_.new_directory(top_.directory.id)) planned.charged_to = top_.directory.id;
  if (!plan_.new_directory(location.directory)) tx_.tree().entry_made(location);
  co_return location;
}

}  // namespace vnetfs::node
