#include "node/server/sessions/session_registry.h"

#include "node/model/schema/batch_plan.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

Task<Status> SessionRegistry::probe(std::uint8_t group, Duration timeout) {
  dht::Key any = key_of(AccessRegistry::keys_partition_key(), RecordKind::session);
  CO_RETURN_IF_ERROR(co_await records_.get(std::move(any), timeout));
  dht::Batch no_effect{.writes = {{.key = key_of(session_partition_key(group), RecordKind::session)}}};
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(no_effect), timeout));
  co_return Status();
}

Task<Status> SessionRegistry::renew(Id session, SessionRecord record, Duration timeout) {
  if (record.renewals > 0) co_return co_await write(session, std::move(record), timeout);
  const auto opening = opening_.try_emplace(record.access_key, 0).first;
  if (opening->second == kOpeningOfKeyMax)
    co_return Error(Code::busy, "too many client sessions are being opened with this access key; try again");
  ++opening->second;
  Status opened = co_await write(session, std::move(record), timeout);
  if (--opening->second == 0) opening_.erase(opening);
  co_return opened;
}

Task<Status> SessionRegistry::write(Id session, SessionRecord record, Duration timeout) {
  const bool opens = record.renewals == 0;
  if (opens) CO_RETURN_IF_ERROR(co_await may_open(session, record.access_key, timeout));
  dht::Key key = session_key(session);
  BatchPlan plan;
  if (opens) {
    plan.require_absent(key);
  } else {
    plan.require_exists(key);
  }
  plan.write(std::move(key), encode_record(record));
  CO_ASSIGN_OR_RETURN(dht::Commit committed, co_await records_.commit(plan.take(), timeout));
  // The client may ask again to open it after an answer was lost.
  if (committed.done || opens) co_return Status();
  co_return Error(Code::expired, "the client session has ended, because it was not renewed in time");
}

// A session takes memory until it has been silent for some time, so a client could fill it with new ones.
Task<Status> SessionRegistry::may_open(Id session, std::string access_key, Duration timeout) {
  std::size_t all = 0, own = 0;
  ByteVector from = begin_of(RecordKind::session);
  while (!from.empty()) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records_.scan(session_partition_key(group_of(session)), from,
                                               end_of(RecordKind::session), dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(SessionRecord known, decode_record<SessionRecord>(record.value));
      ++all;
      own += known.access_key == access_key;
    }
    // An access key may use as much as it leaves to the others, as in net/load.h.
    if (own >= kGroupOfKeyMax || all + own >= kGroupMax)
      co_return Error(Code::busy, "too many client sessions are open; unmount those that are not needed");
    from = std::move(page.next);
  }
  co_return Status();
}

Task<Status> SessionRegistry::end(Id session, Duration timeout) {
  BatchPlan plan;
  plan.erase(session_key(session));
  CO_RETURN_IF_ERROR(co_await records_.commit(plan.take(), timeout));
  co_return Status();
}

Task<Result<bool>> SessionRegistry::end_silent(Id session, dht::Version version, Duration timeout) {
  dht::Key key = session_key(session);
  BatchPlan plan;
  plan.require_version(key, version);
  plan.erase(std::move(key));
  CO_ASSIGN_OR_RETURN(dht::Commit committed, co_await records_.commit(plan.take(), timeout));
  co_return committed.done;
}

Task<Result<bool>> SessionRegistry::exists(Id session, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const dht::Version now, co_await version(session, timeout));
  co_return now != 0;
}

Task<Result<dht::Version>> SessionRegistry::version(Id session, Duration timeout) {
  const Instant asked = env_.now();
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(session_key(session), timeout));
  if (record) known_[session] = asked;
  co_return record ? record->version : 0;
}

Task<Result<std::vector<Id>>> SessionRegistry::ended(std::vector<Id> sessions, Duration timeout) {
  std::vector<Id> ended;
  for (const Id& session : sessions) {
    const Instant* seen = known_.find(session);
    if (seen && env_.now() - *seen < kKnownFor) continue;
    CO_ASSIGN_OR_RETURN(bool there, co_await exists(session, timeout));
    if (!there) ended.push_back(session);
  }
  co_return ended;
}

Task<Status> SessionRegistry::require(Id session, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::vector<Id> gone, co_await ended(std::vector<Id>(1, session), timeout));
  if (gone.empty()) co_return Status();
  co_return Error(Code::expired, "the client session has ended, because it was not renewed in time");
}

Task<Result<std::vector<SessionRegistry::Listed>>> SessionRegistry::list(std::optional<Id> after, std::size_t max,
                                                                         Duration timeout) {
  std::vector<Listed> found;
  std::uint8_t group = 0;
  ByteVector from = begin_of(RecordKind::session);
  if (after) {
    group = group_of(*after);
    from = session_key(*after).name;
    from.push_back(0);
  }
  while (group < kSessionGroups && found.size() < max) {
    dht::ScanLimits limits{.records = static_cast<std::uint32_t>(max - found.size())};
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(session_partition_key(group), from,
                                                               end_of(RecordKind::session), limits, timeout));
    for (const dht::Record& record : page.records) {
      auto id = session_in(record.key.name);
      if (!id) continue;
      Listed& listed = found.emplace_back();
      listed.id = *id;
      CO_ASSIGN_OR_RETURN(listed.record, decode_record<SessionRecord>(record.value));
    }
    from = std::move(page.next);
    if (!from.empty()) continue;
    ++group;
    from = begin_of(RecordKind::session);
  }
  co_return found;
}

}  // namespace vnetfs::node
