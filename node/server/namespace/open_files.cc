// Files that clients have open. Such a file gets an inode record of its own, with a list of the client sessions beside
// it, and stays when its last name is removed.
#include <algorithm>

#include "node/model/schema/attempt.h"
#include "node/model/schema/path.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/namespace.h"
#include "node/server/namespace/run_with_retries.h"
#include "node/server/namespace/trash_changes.h"

namespace vnetfs::node {

Task<Status> Namespace::check_in_reach(const Caller& caller, Resolved& file, Duration timeout) {
  auto slot = co_await tree_.slot(file.directory.id, file.name, timeout);
  if (!slot.ok() && !slot.is(Code::not_found)) co_return slot.error();
  if (slot.ok() && slot->exists() && slot->entry.id == *file.file) {
    file.slot = std::move(*slot);
    co_return Status();
  }
  dht::Records& records = tree_.records();
  const dht::Key key = key_of(*file.file, RecordKind::open_file);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records.get(key, timeout));
  OpenFileRecord open;
  if (record) {
    CO_ASSIGN_OR_RETURN(open, decode_record<OpenFileRecord>(record->value));
  }
  const KeyTag own = key_tag(caller.key);
  for (const Id& session : open.sessions) {
    if (key_tag(session) != own) continue;
    CO_ASSIGN_OR_RETURN(record, co_await records.get(session_key(session), timeout));
    if (record) co_return Status();
  }
  co_return Error(Code::not_found, "the file was moved, removed or replaced");
}

Task<Result<Slot>> Tree::or_nameless(Result<Slot> found, Id directory, std::string name, std::optional<Id> file,
                                     RetryState& retry) {
  const bool no_directory = found.is(Code::not_found);
  if (!file || (!found.ok() && !no_directory)) co_return found;
  if (found.ok() && found->exists() && found->entry.id == *file) co_return found;
  const dht::Key key = key_of(*file, RecordKind::header);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, time_left(retry)));
  if (!record) co_return found;
  CO_ASSIGN_OR_RETURN(Inode inode, decode_record<Inode>(record->value));
  Slot slot;
  slot.location = no_directory ? parts_.locate(directory, name) : found->location;
  slot.entry = entry_of(EntryKind::linked, *file, inode.type);
  slot.nameless = true;
  co_return slot;
}

Task<Result<Slot>> Tree::find_file_to_change(const FoundDirectory& directory, std::string name, std::optional<Id> file,
                                             RetryState& retry) {
  auto found = co_await find_to_change(directory, name, retry);
  if (!file) co_return found;
  auto slot = co_await or_nameless(std::move(found), directory.id, std::move(name), file, retry);
  // The file has outlived the directory, and so have the records of its operations.
  if (slot.ok()) retry.removed = false;
  co_return slot;
}

Task<Result<bool>> Tree::plan_open(NamespacePlan& plan, Id file, bool own_record, const std::optional<Id>& session,
                                   RetryState& retry, bool read_only) {
  const dht::Key key = key_of(file, RecordKind::open_file);
  OpenFileRecord open;
  dht::Version version = 0;
  // Files without an inode record of their own are not kept for any session.
  if (own_record) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, time_left(retry)));
    if (record) {
      version = record->version;
      CO_ASSIGN_OR_RETURN(open, decode_record<OpenFileRecord>(record->value));
    }
  }
  plan.require_version(key, version);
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

Task<Status> Tree::plan_content_move(NamespacePlan& plan, const Inode& inode, Id from, Id to, RetryState& retry) {
  if (from == to || !inode.has_content_record()) co_return Status();
  dht::Key key = key_of(from, RecordKind::content, inode.id.bytes);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> content, co_await records_.get(key, time_left(retry)));
  if (!content) co_return Error(Code::stale, "the file has changed");
  plan.require_version(key, content->version);
  plan.erase(std::move(key));
  plan.write(key_of(to, RecordKind::content, inode.id.bytes), std::move(content->value));
  co_return Status();
}

Task<Tree::Attempt> Tree::try_keep_open(const FoundDirectory& directory, std::string name, const Change& change,
                                        RetryState& retry, const Id& session, bool read_only) {
  CO_ASSIGN_OR_RETURN(Slot slot, co_await find_file_to_change(directory, name, change.only_if.inode, retry));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
  auto loaded = co_await load_inode(slot, retry);
  if (loaded.is(Code::stale)) co_return std::nullopt;
  if (!loaded.ok()) co_return loaded.error();
  CO_RETURN_IF_ERROR(check(change.only_if, loaded->inode));
  const Inode& inode = loaded->inode;
  const bool linked = slot.entry.kind == EntryKind::linked;
  NamespacePlan plan;
  if (linked) {
    plan.require_exists(loaded->key);
  } else {
    plan.unchanged(slot);
    plan.write(loaded->key, encode_record(entry_of(EntryKind::linked, inode.id, inode.type)));
    plan.write(key_of(inode.id, RecordKind::header), encode_record(inode));
    Status moved = co_await plan_content_move(plan, inode, loaded->key.partition_key, inode.id, retry);
    if (moved.is(Code::stale)) co_return std::nullopt;
    CO_RETURN_IF_ERROR(std::move(moved));
  }
  auto open = co_await plan_open(plan, inode.id, linked, session, retry, read_only);
  if (!open.ok()) co_return open.error();
  const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, inode.id, change.attempt);
  CO_ASSIGN_OR_RETURN(CommitOutcome outcome, co_await commit(std::move(plan), change, retry));
  if (outcome.kind != CommitOutcome::Kind::retry) co_return inode;
  if (outcome.failed == if_cancelled) co_return attempt_cancelled();
  co_return std::nullopt;
}

Task<Status> Tree::keep_open(FoundDirectory directory, std::string name, Id session, Change change, bool read_only) {
  auto kept = co_await run_with_retries(std::move(directory), std::move(name), std::move(change), &Tree::try_keep_open,
                                        session, read_only);
  if (!kept.ok()) co_return kept.error();
  co_return Status();
}

Task<Status> Tree::release_open(Id file, std::vector<Id> sessions, Duration timeout, std::optional<Id> attempt) {
  const dht::Key open_key = key_of(file, RecordKind::open_file), inode_key = key_of(file, RecordKind::header);
  auto released = [&sessions](const Id& session) { return std::ranges::find(sessions, session) != sessions.end(); };
  const Change change;
  RetryState retry = begin(timeout);
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(open_key, time_left(retry)));
    if (!found) co_return Status();
    CO_ASSIGN_OR_RETURN(OpenFileRecord open, decode_record<OpenFileRecord>(found->value));
    if (std::erase_if(open.sessions, released) == 0) co_return Status();
    NamespacePlan plan;
    plan.require_version(open_key, found->version);
    const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, file, attempt);
    if (!open.sessions.empty()) {
      plan.write(open_key, encode_record(open));
    } else {
      plan.erase(open_key);
      CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(inode_key, time_left(retry)));
      Inode inode;
      if (record) {
        // The last name may be removed at the same time.
        plan.require_version(inode_key, record->version);
        CO_ASSIGN_OR_RETURN(inode, decode_record<Inode>(record->value));
      }
      bool stays = !record || inode.links > 0;
      if (!stays) {
        TrashChanges trashing(*this, plan, retry);
        CO_ASSIGN_OR_RETURN(stays, co_await trashing.count_names(file, 0));
      }
      if (!stays) {
        plan.erase(inode_key);
        plan.release_content(file, inode, std::nullopt, wall_now(), env_.random().id());
      }
    }
    auto outcome = co_await commit(std::move(plan), change, retry);
    if (!outcome.ok() && !outcome.is(Code::outcome_unknown)) co_return outcome.error();
    if (outcome.ok() && outcome->kind != CommitOutcome::Kind::retry) co_return Status();
    if (outcome.ok() && outcome->failed == if_cancelled) co_return attempt_cancelled();
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

}  // namespace vnetfs::node
