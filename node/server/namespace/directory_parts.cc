#include "node/server/namespace/directory_parts.h"

namespace vnetfs::node {

EntryLocation DirectoryParts::locate(const Id& directory, const std::string& name) const {
  EntryLocation location{.directory = directory, .name = name, .partition_key = directory};
  const Forks* hints = hints_.find(directory);
  if (!hints) return location;
  std::uint32_t hash = hash_of(name);
  for (auto fork = hints->find(location.part); fork != hints->end(); fork = hints->find(location.part)) {
    location.old_partition_key.reset();
    if (fork->second) location.old_partition_key = location.partition_key;
    location.part = location.part.child(hash);
    location.partition_key = partition_key_of(directory, location.part);
  }
  return location;
}

dht::Version DirectoryParts::version_at(const Id& partition_key, const FoundDirectory& place) const {
  const Place* known = places_.find(partition_key);
  const bool there = known && known->parent == place.parent && known->name == place.name;
  return there ? known->header : 0;
}

dht::Version DirectoryParts::known_version(const Id& partition_key) const {
  const Place* known = places_.find(partition_key);
  return known != nullptr ? known->header : 0;
}

void DirectoryParts::note_parent(const Id& partition_key, const FoundDirectory& place, dht::Version header) {
  Place& known = places_[partition_key];
  if (header < known.header) return;  // results may arrive out of order
  known = {header, *place.parent, place.name};
}

Status DirectoryParts::read_markers(const std::vector<dht::Record>& records, PartState& state) {
  for (const dht::Record& record : records) {
    if (name_in(record.key, RecordKind::write_lease)) {
      ASSIGN_OR_RETURN(state.lease, decode_record<WriteLease>(record.value));
    }
    if (name_in(record.key, RecordKind::part)) state.header = record.version;
    if (name_in(record.key, RecordKind::fork)) {
      ASSIGN_OR_RETURN(PartFork fork, decode_record<PartFork>(record.value));
      state.fork = record.version;
      state.moving = fork.moving;
    }
    if (name_in(record.key, RecordKind::modified)) {
      ASSIGN_OR_RETURN(PartModified part_time, decode_record<PartModified>(record.value));
      state.modified = part_time.at;
    }
  }
  return Status();
}

Task<Result<PartState>> DirectoryParts::read_part(Id directory, Part part, Duration timeout) {
  PartState state{.part = part, .partition_key = partition_key_of(directory, part)};
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(state.partition_key, begin_of(RecordKind::write_lease),
                                                             end_of(RecordKind::modified), dht::ScanLimits(), timeout));
  CO_RETURN_IF_ERROR(read_markers(page.records, state));
  co_return state;
}

void DirectoryParts::cache(const Id& directory, const PartState& state) {
  if (state.fork == 0) return;
  // Results may arrive out of order: a finished move stays finished.
  bool& moving = hints_[directory].try_emplace(state.part, true).first->second;
  moving = moving && state.moving;
}

Task<Status> DirectoryParts::refresh(Id directory, Part part, Duration timeout) {
  CO_ASSIGN_OR_RETURN(PartState state, co_await read_part(directory, part, timeout));
  cache(directory, state);
  if (state.header != 0 || state.fork != 0) co_return Status();
  forget(directory);
  co_return Error(Code::not_found, "the directory has been removed");
}

Task<Result<std::vector<PartState>>> DirectoryParts::all(Id directory, Duration timeout) {
  std::vector<PartState> found;
  std::vector<Part> todo(1);
  while (!todo.empty()) {
    Part part = todo.back();
    todo.pop_back();
    CO_ASSIGN_OR_RETURN(PartState state, co_await read_part(directory, part, timeout));
    cache(directory, state);
    if (state.header == 0 && state.fork == 0) co_return Error(Code::not_found, "the directory does not exist");
    found.push_back(state);
    if (state.fork == 0) continue;
    todo.push_back(part.child_of(1));
    todo.push_back(part.child_of(0));
  }
  co_return found;
}

void DirectoryParts::collect(const Forks& forks, const Id& directory, Part part, std::vector<PartState>& out) const {
  auto fork = forks.find(part);
  bool forked = fork != forks.end();
  if (!forked || fork->second)
    out.push_back({.part = part, .partition_key = partition_key_of(directory, part), .moving = forked});
  if (!forked) return;
  collect(forks, directory, part.child_of(0), out);
  collect(forks, directory, part.child_of(1), out);
}

std::vector<PartState> DirectoryParts::cached(const Id& directory) const {
  static const Forks kNone;
  const Forks* hints = hints_.find(directory);
  std::vector<PartState> out;
  collect(hints ? *hints : kNone, directory, Part(), out);
  return out;
}

}  // namespace vnetfs::node
