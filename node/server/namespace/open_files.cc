// Files that clients have open. Such a file gets an inode record of its own, with a list of the client sessions beside
// it, and stays when its last name is removed.
#include <algorithm>

#include "node/model/schema/attempt.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/namespace.h"
#include "node/server/namespace/trash_changes.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

Task<Attempt> try_pin_open(TreeTransaction& tx, const ChangeTarget& at, const Change& change, const Id& session,
                           bool read_only) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.find_file_to_change(at.directory, at.name, change.only_if.inode));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
  auto loaded = co_await tx.load_inode(slot);
  if (!loaded.ok()) co_return retry_if_stale(loaded.error());
  CO_RETURN_IF_ERROR(check(change.only_if, loaded->inode));
  const Inode& inode = loaded->inode;
  const bool linked = slot.entry.kind == EntryKind::linked;
  NamespacePlan plan(at);
  if (linked) {
    plan.require_exists(loaded->key);
  } else {
    plan.unchanged(slot);
    plan.write(loaded->key, encode_record(entry_of(EntryKind::linked, inode.id, inode.type)));
    plan.write(key_of(inode.id, RecordKind::header), encode_record(inode));
    Status moved = co_await plan_content_move(tx, plan, inode, loaded->key.partition_key, inode.id);
    if (!moved.ok()) co_return retry_if_stale(moved.error());
  }
  CO_RETURN_IF_ERROR(co_await plan_open(tx, plan, inode.id, linked, session, read_only));
  const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, inode.id, change.attempt);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind != CommitOutcome::Kind::retry) co_return inode;
  if (outcome.failed == if_cancelled) co_return attempt_cancelled();
  co_return std::nullopt;
}

}  // namespace

Task<Result<bool>> plan_open(TreeTransaction& tx, NamespacePlan& plan, Id file, bool own_record,
                             const std::optional<Id>& session, bool read_only) {
  const dht::Key key = key_of(file, RecordKind::open_file);
  StoredRecord<OpenFileRecord> stored;
  // Files without an inode record of their own are not pinned for any session.
  if (own_record) {
    CO_ASSIGN_OR_RETURN(stored, co_await read_stored<OpenFileRecord>(tx.records(), key, tx.left()));
  }
  OpenFileRecord& open = stored.value;
  plan.require_version(key, stored.version);
  if (session) {
    const bool listed = std::ranges::find(open.sessions, *session) != open.sessions.end();
    const std::size_t sessions_max = OpenFileRecord::kSessionsMax / (read_only ? 2 : 1);
    // A key that may only read uses as many places as it leaves to other such keys.
    auto same_key = [&session](const Id& other) { return key_tag(other) == key_tag(*session); };
    const std::size_t of_key = read_only ? std::size_t(std::ranges::count_if(open.sessions, same_key)) : 0;
    if (!listed && open.sessions.size() + of_key >= sessions_max)
      co_return Error(Code::busy, "too many clients have the file open");
    if (!listed) open.sessions.push_back(*session);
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
  auto slot = co_await tree_.slot(file.directory.id, file.name, timeout);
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
  co_return Error(Code::not_found, "the file was moved, removed or replaced");
}

Task<Status> Tree::pin_open(FoundDirectory directory, std::string name, Id session, Change change, bool read_only) {
  // Readers may ask for this: it moves records, but changes nothing that a client can see.
  const ChangeTarget at = ChangeTarget::of_member(directory, std::move(name));
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_pin_open(tx, at, change, session, read_only); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(*this, at, change, attempt));
  co_return Status();
}

Task<Status> Tree::release_open(Id file, std::vector<Id> sessions, Duration timeout, std::optional<Id> attempt) {
  const dht::Key open_key = key_of(file, RecordKind::open_file), inode_key = key_of(file, RecordKind::header);
  auto released = [&sessions](const Id& session) { return std::ranges::find(sessions, session) != sessions.end(); };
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
        plan.erase(inode_key);
        plan.release_content(file, inode.value, std::nullopt, wall_now(), env_.random().id());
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
