// Files that clients have open. Such a file gets an inode record of its own, with a list of the client sessions beside
// it, and stays when its last name is removed. A file that loses a name before that leaves a Departure.
#include <algorithm>

#include "node/model/schema/attempt.h"
#include "node/model/schema/departure.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/namespace.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kDeparturesFollowedMax = 4096;

Error out_of_reach() { return Error(Code::not_found, "the file was moved, removed or replaced"); }

// An inode in an entry or in the trash, or the slot of one with a record of its own.
struct FileToPin {
  Slot slot;
  std::optional<dht::Record> trashed;
};

struct FoundDeparture {
  dht::Key key;
  dht::Version version = 0;
  Departure departure;
};

// The directory may be gone, and with it the knowledge of its parts. A deeper part is a later one.
Task<Result<FoundDeparture>> find_departure(TreeTransaction& tx, Id directory, std::string name, Id file) {
  std::vector<Part> parts(1);
  while (parts.back().depth < kPartDepthMax) parts.push_back(parts.back().child(hash_of(name)));
  for (; !parts.empty(); parts.pop_back()) {
    dht::Key key = departure_key(partition_key_of(directory, parts.back()), name, file);
    CO_ASSIGN_OR_RETURN(auto stored, co_await read_stored<Departure>(tx.records(), key, tx.left()));
    if (stored.exists()) co_return FoundDeparture{std::move(key), stored.version, std::move(stored.value)};
  }
  co_return out_of_reach();
}

// Finds a file whose last departure is a removal. `stale` if it has left the trash meanwhile.
Task<Result<FileToPin>> find_removed(TreeTransaction& tx, FoundDeparture found, Id file, const PinOptions& how) {
  const dht::Key own_key = key_of(file, RecordKind::header);
  CO_ASSIGN_OR_RETURN(const auto own, co_await read_stored<Inode>(tx.records(), own_key, tx.left()));
  if (own.exists() && own.value.links > 0 && how.may_follow) co_return out_of_reach();
  if (own.exists()) co_return FileToPin{{.entry = entry_of(EntryKind::linked, file, own.value.type), .nameless = true}};
  if (found.departure.trashed.empty()) co_return out_of_reach();
  dht::Key key{tx.tree().partition_keys().bin_near(found.key.partition_key), std::move(found.departure.trashed)};
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> trashed, co_await tx.records().get(std::move(key), tx.left()));
  if (trashed) co_return FileToPin{Slot(), std::move(trashed)};
  CO_ASSIGN_OR_RETURN(const dht::Version now, co_await tx.version_of(found.key));
  if (now != found.version) co_return Code::stale;
  co_return out_of_reach();
}

Task<Result<FileToPin>> follow(TreeTransaction& tx, Id directory, std::string name, Id file, const PinOptions& how) {
  for (unsigned steps = 0; steps < kDeparturesFollowedMax; ++steps) {
    auto slot = co_await tx.find_to_change(directory, name);
    if (slot.ok() && slot->exists() && slot->entry.id == file) co_return FileToPin{std::move(*slot)};
    if (!slot.ok() && !slot.is(Code::not_found)) co_return slot.error();
    CO_ASSIGN_OR_RETURN(FoundDeparture found, co_await find_departure(tx, directory, name, file));
    if (found.departure.name.empty()) co_return co_await find_removed(tx, std::move(found), file, how);
    directory = found.departure.directory;
    name = std::move(found.departure.name);
    if (!how.may_follow) continue;
    CO_ASSIGN_OR_RETURN(const bool in_reach, co_await how.may_follow(directory, name));
    if (!in_reach) break;
  }
  co_return out_of_reach();
}

// Gives the inode a record of its own, and returns whether it had one.
Task<Result<bool>> plan_own_record(TreeTransaction& tx, NamespacePlan& plan, FileToPin file,
                                   const Precondition& only_if) {
  if (file.trashed) {
    TrashChanges trashing(tx, plan);
    co_return co_await trashing.separate_inode(*file.trashed);
  }
  const Slot& slot = file.slot;
  if (!slot.exists() || slot.entry.id != only_if.inode.value_or(slot.entry.id)) co_return Code::not_found;
  if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
  CO_ASSIGN_OR_RETURN(const LoadedInode loaded, co_await tx.load_inode(slot));
  if (slot.entry.kind == EntryKind::linked) {
    plan.require_exists(loaded.key);
    co_return true;
  }
  const Inode& inode = loaded.inode;
  plan.unchanged(slot);
  plan.separate_inode(&slot.location, inode);
  CO_RETURN_IF_ERROR(co_await plan_content_move(tx, plan, inode, loaded.key.partition_key, inode.id));
  co_return false;
}

Task<Attempt> try_pin_open(TreeTransaction& tx, const ChangeTarget& at, const Change& change, const Id& session,
                           const PinOptions& how) {
  Result<FileToPin> file = FileToPin();
  if (how.follows) {
    file = co_await follow(tx, at.directory.id, at.name, *change.only_if.inode, how);
    if (!file.ok()) co_return retry_if_stale(file.error());
  } else {
    CO_ASSIGN_OR_RETURN(file->slot, co_await tx.find_file_to_change(at.directory, at.name, change.only_if.inode));
  }
  const Id id = change.only_if.inode.value_or(file->slot.entry.id);
  NamespacePlan plan(at);
  const Result<bool> linked = co_await plan_own_record(tx, plan, std::move(*file), change.only_if);
  if (!linked.ok()) co_return retry_if_stale(linked.error());
  CO_RETURN_IF_ERROR(co_await plan_open(tx, plan, id, *linked, session, how.read_only, how.tenant));
  const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, id, change.attempt);
  auto outcome = co_await tx.commit(plan, change);
  // The directory in which it was found is gone, but the file need not be.
  if (how.follows && outcome.is(Code::not_found)) co_return std::nullopt;
  if (!outcome.ok()) co_return outcome.error();
  if (outcome->kind != CommitOutcome::Kind::retry) co_return Inode();
  if (outcome->failed == if_cancelled) co_return attempt_cancelled();
  co_return std::nullopt;
}

}  // namespace

Task<Result<bool>> plan_open(TreeTransaction& tx, NamespacePlan& plan, Id file, bool own_record,
                             const std::optional<Id>& session, bool read_only, TenantTag tenant) {
  const dht::Key key = key_of(file, RecordKind::open_file);
  StoredRecord<OpenFileRecord> stored;
  // Files without an inode record of their own are not pinned for any session.
  if (own_record) {
    CO_ASSIGN_OR_RETURN(stored, co_await read_stored<OpenFileRecord>(tx.records(), key, tx.left()));
  }
  OpenFileRecord& open = stored.value;
  plan.require_version(key, stored.version);
  if (session) {
    const bool listed = std::ranges::contains(open.sessions, *session);
    const std::size_t sessions_max = OpenFileRecord::kSessionsMax / (read_only ? 2 : 1);
    // A key that may only read uses as many places as it leaves to other such keys.
    auto same_key = [&session](const Id& other) { return key_tag(other) == key_tag(*session); };
    const std::size_t of_key = read_only ? std::size_t(std::ranges::count_if(open.sessions, same_key)) : 0;
    if (!listed && open.sessions.size() + of_key >= sessions_max)
      co_return Error(Code::busy, "too many clients have the file open");
    if (!listed) open.sessions.push_back(*session);
    open.tenant = tenant ? tenant : plan.tenant(open.tenant);
    plan.write(key, encode_record(open));
  }
  co_return !open.sessions.empty();
}

Task<Status> plan_content_move(TreeTransaction& tx, NamespacePlan& plan, const Inode& inode, Id from, Id to) {
  if (from == to || !inode.has_content_record()) co_return Status();
  dht::Key key = key_of(from, RecordKind::content, inode.id.bytes);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> content, co_await tx.records().get(key, tx.left()));
  if (!content) co_return Error(Code::stale, "the file has changed");
  plan.require_version(key, content->version);
  plan.erase(std::move(key));
  plan.write(key_of(to, RecordKind::content, inode.id.bytes), std::move(content->value));
  co_return Status();
}

Task<Status> Namespace::check_in_reach(const Caller& caller, Resolved& file, Duration timeout) {
  auto slot = co_await tree_.slot(file.directory, file.name, timeout);
  if (!slot.ok() && !slot.is(Code::not_found)) co_return slot.error();
  if (slot.ok() && slot->exists() && slot->entry.id == *file.file) {
    file.slot = std::move(*slot);
    co_return Status();
  }
  dht::Records& records = tree_.records();
  const dht::Key key = key_of(*file.file, RecordKind::open_file);
  CO_ASSIGN_OR_RETURN(auto open, co_await read_stored<OpenFileRecord>(records, key, timeout));
  const KeyTag own = key_tag(caller.key);
  for (const Id& session : open.value.sessions) {
    if (key_tag(session) != own) continue;
    CO_ASSIGN_OR_RETURN(const auto record, co_await records.get(session_key(session), timeout));
    if (record) co_return Status();
  }
  co_return out_of_reach();
}

Task<Status> Tree::pin_open(Id directory, std::string name, Id session, Change change, PinOptions how) {
  // Readers may ask for this: it moves records, but changes nothing that a client can see.
  const ChangeTarget at = ChangeTarget::of_member(directory, std::move(name));
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_pin_open(tx, at, change, session, how); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

Task<Status> Tree::release_open(Id file, std::vector<Id> sessions, Duration timeout, std::optional<Id> attempt) {
  const dht::Key open_key = key_of(file, RecordKind::open_file), inode_key = key_of(file, RecordKind::header);
  auto released = [&sessions](const Id& session) { return std::ranges::contains(sessions, session); };
  const ChangeTarget at = ChangeTarget::of_member(kRootDirectory);
  const Change change;
  TreeTransaction tx(*this, timeout);
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(open_key, tx.left()));
    if (!found) co_return Status();
    CO_ASSIGN_OR_RETURN(OpenFileRecord open, decode_record<OpenFileRecord>(found->value));
    if (std::erase_if(open.sessions, released) == 0) co_return Status();
    NamespacePlan plan(at);
    plan.require_version(open_key, found->version);
    const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, file, attempt);
    if (!open.sessions.empty()) {
      plan.write(open_key, encode_record(open));
    } else {
      plan.erase(open_key);
      CO_ASSIGN_OR_RETURN(auto inode, co_await read_stored<Inode>(records_, inode_key, tx.left()));
      // The last name may be removed at the same time.
      if (inode.exists()) plan.require_version(inode_key, inode.version);
      bool stays = !inode.exists() || inode.value.links > 0;
      if (!stays) {
        TrashChanges trashing(tx, plan);
        CO_ASSIGN_OR_RETURN(stays, co_await trashing.count_names(file, 0));
      }
      if (!stays) {
        plan.erase_inode(inode.value);
        plan.release_content(*this, file, inode.value);
      }
    }
    auto outcome = co_await tx.commit(plan, change);
    if (!outcome.ok() && !outcome.is(Code::outcome_unknown)) co_return outcome.error();
    if (outcome.ok() && outcome->kind != CommitOutcome::Kind::retry) co_return Status();
    if (outcome.ok() && outcome->failed == if_cancelled) co_return attempt_cancelled();
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

}  // namespace vnetfs::node
