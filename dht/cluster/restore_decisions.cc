#include "dht/cluster/restore_decisions.h"

#include <map>

#include "dht/cluster/decision_records.h"

namespace vnetfs::dht {

namespace {

constexpr std::size_t kDecisionsRestoredAtOnce = 1000;

Batch missing_decisions(const KnownDecisions& known, const ClusterDecisions& stored) {
  using namespace decision_records;
  std::map<NodeId, std::uint64_t> versions;
  for (const auto& [id, decision] : stored.members) versions[id] = decision.decision_version;
  Batch batch;
  bool evictions = false;
  for (const Member& member : known.members) {
    if (member.decision_version <= versions[member.id] || batch.writes.size() == kDecisionsRestoredAtOnce) continue;
    put(batch, member_name(member.id), decision_of(member));
    evictions = evictions || member.state == MembershipState::evicted;
  }
  if (!stored.settings || stored.settings->version < known.settings.version)
    put(batch, settings_name(), known.settings);
  const bool newer_keys = stored.keys.empty() || stored.keys.front().epoch < known.keys.front().epoch;
  if (newer_keys || evictions) {
    Secrets secrets = secrets_of(newer_keys ? known.keys : stored.keys);
    // The request for a new secret may have been lost with the eviction.
    if (evictions) secrets.wanted = secrets.keys.front().epoch + 1;
    put(batch, keys_name(), secrets);
  }
  if (batch.writes.empty()) return batch;
  expect_version(batch, latest_name(), stored.as_of);
  note_change(batch);
  return batch;
}

}  // namespace

Task<Status> restore_decisions(Env& env, Records& records, KnownDecisions known, Duration timeout) {
  DecisionStore store(env, records);
  while (true) {
    CO_ASSIGN_OR_RETURN(ClusterDecisions stored, co_await store.all(timeout));
    Batch batch = missing_decisions(known, stored);
    if (batch.writes.empty()) co_return Status();
    CO_ASSIGN_OR_RETURN(Commit commit, co_await records.commit(std::move(batch), timeout));
    if (!commit.done) co_return Code::busy;
  }
}

}  // namespace vnetfs::dht
