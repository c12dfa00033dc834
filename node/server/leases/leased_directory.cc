#include "node/server/leases/leased_directory.h"

#include "node/model/schema/last_batch.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

namespace {

void write_lease(BatchPlan& plan, const Id& directory, const WriteLease& lease) {
  plan.write(key_of(directory, RecordKind::write_lease), encode_record(lease));
  plan.write(lock_hold_key(directory, lease.hold), encode_record(LockHold()));
}

// A directory with a lease has a single part.
EntryLocation location_in(const Id& directory, std::string name) {
  return {.directory = directory, .name = std::move(name), .partition_key = directory};
}

Error too_many_names() { return Error(Code::too_large, "the directory has too many names for a write lease"); }

}  // namespace

Task<Result<LoadedHeader>> LeasedDirectory::load() {
  auto loaded = co_await tx_.load_header(id_);
  if (loaded.is(Code::stale)) co_return Error(Code::not_found, "the directory has been removed");
  if (loaded.ok() && loaded->root.header == 0) co_return too_many_names();
  co_return loaded;
}

Task<Status> LeasedDirectory::grant() {
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await load());
  if (const std::optional<WriteLease>& other = loaded.root.lease) {
    if (other->is(lease_)) co_return Status();
    tree_.options().leases->recall(FoundLease::of_directory(id_, *other));
    co_return Error(Code::in_use, "another client has a write lease on the directory");
  }
  BatchPlan plan;
  plan.adds_data();
  plan.require_exists(key_of(id_, RecordKind::part));
  plan.require_absent(key_of(id_, RecordKind::write_lease));
  plan.require_absent(lock_hold_key(id_, lease_.hold));
  write_lease(plan, id_, lease_);
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await tree_.records().commit(plan.take(), tx_.left()));
  if (!commit.done) co_return Error(Code::in_use, "another client is changing the directory");
  co_return Status();
}

Task<Result<std::vector<std::uint32_t>>> LeasedDirectory::names(std::size_t max) {
  std::vector<std::uint32_t> hashes;
  ByteVector from = begin_of(RecordKind::entry);
  while (!from.empty()) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await tree_.records().scan(id_, from, end_of(RecordKind::entry),
                                                                      dht::ScanLimits(), tx_.left()));
    for (const dht::Record& record : page.records)
      hashes.push_back(hash_of(as_text(*name_in(record.key, RecordKind::entry))));
    if (hashes.size() > max) co_return too_many_names();
    from = std::move(page.next);
  }
  co_return hashes;
}

LeasedDirectory::Made LeasedDirectory::plan_entry(NamespacePlan& plan, const LoadedHeader& parent,
                                                  const NewEntry& entry, std::uint64_t salt) {
  const EntryLocation location = location_in(id_, entry.name);
  Inode inode = node::inode_of(entry);
  Made made;
  made.id = inode.id = id_of(entry, salt, tree_.env().random().id());
  made.version = inode.version = tree_.first_version();
  if (entry.type != FileType::directory) {
    if (entry.leased && entry.type == FileType::regular) inode.lease = parent.root.lease;
    if (inode.has_content_record()) plan.write_content(id_, inode, entry.content);
    plan.write(location.key(), encode_record(entry_with(std::move(inode))));
    return made;
  }
  made.id = tree_.new_directory(location, made.id);
  const DirectoryHeader header{made.id,   id_, made.version, std::move(inode.attributes), parent.header.policy,
                               entry.name};
  plan.write_directory(header);
  plan.write(location.key(), encode_record(entry_of(EntryKind::directory, header.id, FileType::directory)));
  if (parent.root.lease) write_lease(plan, header.id, *parent.root.lease);
  return made;
}

Task<Result<LeasedDirectory::Outcome>> LeasedDirectory::try_add(const Addition& addition, std::vector<bool>& taken,
                                                                Added& added) {
  CO_ASSIGN_OR_RETURN(const LoadedHeader loaded, co_await load());
  const std::optional<WriteLease>& lease = loaded.root.lease;
  added.held = lease && lease->is(lease_);
  added.recalled = lease && lease->recalled;
  const dht::Key batch_key = last_batch_key(id_, lease_.hold);
  const ByteVector batch = encode_record(LastBatch{*addition.change.operation});
  if (addition.change.is_retry || tx_.unknown) {
    CO_ASSIGN_OR_RETURN(const auto last, co_await tree_.records().get(batch_key, tx_.left()));
    if (last && last->value == batch) co_return Outcome::executed_before;
  }
  if (lease && !added.held) {
    CO_RETURN_IF_ERROR(co_await tx_.await_lease(id_, lease));
    co_return Outcome::again;
  }
  NamespacePlan plan(addition.directory);
  plan.adds_data();
  const EntryLocation here = location_in(id_, std::string());
  plan.operation(here, addition.change, id_, 0, tree_.wall_now());
  plan.in_part(here);
  const std::size_t first_name = 1 + (added.held ? plan.require_exists(lock_hold_key(id_, lease_.hold))
                                                 : plan.require_absent(key_of(id_, RecordKind::write_lease)));
  const std::size_t inline_max = loaded.header.policy.value_or(FilePolicy()).inline_max;
  Growth growth = Growth::of(id_, 0, 0);
  std::vector<std::size_t> planned;
  for (std::size_t i = 0; i < addition.entries.size(); ++i) {
    const NewEntry& entry = addition.entries[i];
    if (taken[i]) continue;
    if (entry.type == FileType::regular && entry.content.size() > inline_max) co_return Code::too_large;
    planned.push_back(i);
    plan.require_absent(entry_key(id_, entry.name));
    added.entries[i] = plan_entry(plan, loaded, entry, addition.salt);
    growth.added.bytes += entry.content.size();
    ++growth.added.files;
  }
  plan.write(batch_key, batch);
  if (addition.modified != 0) plan.write_modified(id_, addition.modified);
  plan.growth = std::move(growth);
  CO_ASSIGN_OR_RETURN(const CommitOutcome commit, co_await tx_.commit(plan, addition.change));
  added.limited = commit.under_quota;
  if (commit.kind == CommitOutcome::Kind::committed) co_return Outcome::committed;
  if (commit.kind == CommitOutcome::Kind::already_executed) co_return Outcome::executed_before;
  if (commit.failed >= first_name && commit.failed != CommitOutcome::kNoCondition)
    taken[planned.at(commit.failed - first_name)] = true;
  co_return Outcome::again;
}

Task<Result<LeasedDirectory::Made>> LeasedDirectory::find_made(const NewEntry& entry, std::uint64_t salt) {
  Made made;
  CO_ASSIGN_OR_RETURN(auto record, co_await tree_.records().get(entry_key(id_, entry.name), tx_.left()));
  if (!record) co_return made;
  CO_ASSIGN_OR_RETURN(const Entry found, decode_entry(record->value));
  if (found.type != entry.type || found.id != id_of(entry, salt, found.id)) co_return made;
  // Its version is not told: other clients may have changed the file since.
  made.id = found.id;
  co_return made;
}

Task<Result<LeasedDirectory::Added>> LeasedDirectory::add(const Addition& addition) {
  Added added;
  added.entries.resize(addition.entries.size());
  std::vector<bool> taken(addition.entries.size());
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await try_add(addition, taken, added));
  while (outcome == Outcome::again) {
    CO_RETURN_IF_ERROR(co_await tx_.back_off());
    auto tried = co_await try_add(addition, taken, added);
    if (!tried.ok() && tx_.unknown) co_return Code::outcome_unknown;
    CO_ASSIGN_OR_RETURN(outcome, std::move(tried));
  }
  for (std::size_t i = 0; i < taken.size(); ++i) {
    if (outcome == Outcome::committed && !taken[i]) {
      tree_.entry_made(location_in(id_, addition.entries[i].name));
      continue;
    }
    auto made = co_await find_made(addition.entries[i], addition.salt);
    if (!made.ok()) co_return Code::outcome_unknown;
    added.entries[i] = *made;
  }
  co_return added;
}

}  // namespace vnetfs::node
