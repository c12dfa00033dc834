#include "dht/cluster/decision_store.h"

#include <algorithm>
#include <map>

#include "base/hash.h"
#include "net/hello.h"

namespace vnetfs::dht {

namespace {

// Concurrent changes are rare, and in each round one of them succeeds.
constexpr int kDecideTries = 50;
constexpr std::size_t kDecisionsRestoredAtOnce = 1000;

// Member directories reject longer names, so such a decision must not be recorded.
Error location_too_long() {
  return Error(Code::invalid_argument, "a name of the zone, machine, disk or class is too long");
}

constexpr std::uint8_t kDecisionFormat = 1;

// Record names: one letter, for members followed by the id.
ByteVector latest_name() { return ByteVector{'l'}; }
ByteVector settings_name() { return ByteVector{'s'}; }
ByteVector keys_name() { return ByteVector{'k'}; }
ByteVector member_name(const NodeId& id) {
  ByteVector name(1 + id.bytes.size(), 'm');
  std::copy(id.bytes.begin(), id.bytes.end(), name.begin() + 1);
  return name;
}

Key decision_key(ByteVector name) { return Key{DecisionStore::partition_key(), std::move(name)}; }

template <class T>
Result<T> decode_decision(ByteView bytes) {
  Decoder decoder(bytes);
  std::uint8_t format = 0;
  T value{};
  decoder(format);
  if (format != kDecisionFormat)
    return Error(Code::unsupported_version, "membership decision with unknown format " + std::to_string(format));
  decoder.get(value);
  if (!decoder.finish_extensible().ok()) return Error(Code::damaged, "damaged membership decision");
  return value;
}

void expect_version(Batch& batch, ByteVector name, Version version) {
  batch.conditions.push_back({.key = decision_key(std::move(name)), .version = version});
}

// Every value begins with its format version.
template <class T>
void put_decision(Batch& batch, ByteVector name, const T& value) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(kDecisionFormat, value);
  batch.writes.push_back({.key = decision_key(std::move(name)), .value = std::move(bytes)});
}

// Returns false if a condition has failed. Every decision also changes the record `latest`, so that a single read
// detects new decisions.
Task<Result<bool>> commit_decision(Records& records, Batch batch, Duration timeout) {
  batch.writes.push_back({.key = decision_key(latest_name()), .value = ByteVector(1, kDecisionFormat)});
  CO_ASSIGN_OR_RETURN(Commit commit, co_await records.commit(std::move(batch), timeout));
  co_return commit.done;
}

// For retry loops: if the outcome is unknown, the next round reads it.
Task<Result<bool>> try_decision(Records& records, Batch batch, Duration timeout) {
  auto done = co_await commit_decision(records, std::move(batch), timeout);
  if (done.is(Code::outcome_unknown)) co_return false;
  co_return done;
}

struct Secrets {
  std::vector<net::ClusterKey> keys;  // newest first
  std::uint32_t wanted = 0;           // epoch that the newest key should have

  bool due() const { return !keys.empty() && wanted > keys.front().epoch; }
  VORTEX_FIELDS(keys, wanted)
};

Batch missing_decisions(const KnownDecisions& known, const ClusterDecisions& stored) {
  std::map<NodeId, std::uint64_t> versions;
  for (const auto& [id, decision] : stored.members) versions[id] = decision.decision_version;
  Batch batch;
  bool evictions = false;
  for (const Member& member : known.members) {
    if (member.decision_version <= versions[member.id] || batch.writes.size() == kDecisionsRestoredAtOnce) continue;
    put_decision(batch, member_name(member.id), decision_of(member));
    evictions = evictions || member.state == MembershipState::evicted;
  }
  if (!stored.settings || stored.settings->version < known.settings.version)
    put_decision(batch, settings_name(), known.settings);
  const bool newer_keys = stored.keys.empty() || stored.keys.front().epoch < known.keys.front().epoch;
  if (newer_keys || evictions) {
    Secrets secrets{.keys = newer_keys ? known.keys : stored.keys};
    // The request for a new secret may have been lost with the eviction.
    if (evictions) secrets.wanted = secrets.keys.front().epoch + 1;
    put_decision(batch, keys_name(), secrets);
  }
  expect_version(batch, latest_name(), stored.as_of);

  return batch;
}

Error decided_meanwhile() { return Error(Code::stale, "another decision was made in the meantime"); }

bool machine_in_maintenance(const ClusterDecisions& all, const std::string& machine) {
  bool found = false;
  for (const auto& [id, decision] : all.members) {
    if (!is_member(decision.state) || decision.location.machine != machine) continue;
    if (!decision.maintenance) return false;
    found = true;
  }
  return found;
}

bool is_unencrypted_member(const MembershipDecision& decision) {
  return is_member(decision.state) && !decision.location.encrypted;
}

Status check_all_encrypted(const ClusterDecisions& all) {
  for (const auto& [id, decision] : all.members)
    if (is_unencrypted_member(decision))
      return Error(Code::precondition_failed,
                   "cannot require encryption: " + net::node_name(id, decision.location) +
                       " is not encrypted. Replace all such nodes first; 'vortex nodes' lists them");
  return Status();
}

}  // namespace

Status check_unencrypted_allowed(const net::ClusterSettings& settings) {
  if (!settings.require_encryption) return Status();
  return Error(Code::bad_config,
               "the cluster requires encryption: start the node with --encryption-key and an empty data directory");
}

MembershipDecision StateChange::applied_to(MembershipDecision decision) const {
  decision.state = state.value_or(decision.state);
  decision.maintenance = is_member(decision.state) && maintenance.value_or(decision.maintenance);
  return decision;
}

Status check_settings(const net::ChangeSettingsRequest& request) {
  if (const auto ms = request.heartbeat_ms;
      ms && (milliseconds(*ms) < kHeartbeatMin || milliseconds(*ms) > kHeartbeatMax))
    return Error(Code::invalid_argument, "the heartbeat interval must be from 20 ms to 10 s");
  if (const auto count = request.metadata_replicas; count && (*count % 2 == 0 || *count > net::kMetadataReplicasMax))
    return Error(Code::invalid_argument,
                 "metadata-replicas must be an odd number from 1 to " + std::to_string(net::kMetadataReplicasMax));
  return Status();
}

MembershipDecision decision_of(const Member& member) {
  return {member.decision_version, member.state, member.capacity, member.location, member.maintenance};
}

void set_decision(Member& member, const MembershipDecision& decision) {
  member.decision_version = decision.decision_version;
  member.state = decision.state;
  member.capacity = decision.capacity;
  member.location = decision.location;
  member.maintenance = decision.maintenance;
}

Id DecisionStore::partition_key() { return sha256(as_bytes("vortex decisions")); }

bool DecisionStore::is_secret(const Key& key) {
  return key.name == keys_name() && key.partition_key == partition_key();
}

template <class T>
Task<Result<std::pair<Version, std::optional<T>>>> DecisionStore::read(ByteVector name, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<Record> found, co_await records_.get(decision_key(std::move(name)), timeout));
  std::pair<Version, std::optional<T>> result(0, std::nullopt);
  if (!found) co_return result;
  CO_ASSIGN_OR_RETURN(result.second, decode_decision<T>(found->value));
  result.first = found->version;
  co_return result;
}

Task<Status> DecisionStore::initialize(NodeId maker, MembershipDecision about, net::ClusterSettings settings,
                                       std::vector<net::ClusterKey> keys, Duration timeout) {
  Batch batch;
  expect_version(batch, settings_name(), 0);
  put_decision(batch, member_name(maker), about);
  put_decision(batch, settings_name(), settings);
  put_decision(batch, keys_name(), Secrets{.keys = std::move(keys)});
  // A failed condition means that the records exist already.
  CO_RETURN_IF_ERROR(co_await commit_decision(records_, std::move(batch), timeout));
  co_return Status();
}

Task<Result<std::vector<MembershipDecision>>> DecisionStore::decide(std::vector<NodeId> ids, Change change,
                                                                    Duration timeout, std::optional<Version> as_of,
                                                                    std::optional<net::LevelRange> admitted) {
  Instant deadline = env_.now() + timeout;
  for (int i = 0; i < kDecideTries && env_.now() < deadline; ++i) {
    std::vector<MembershipDecision> decided;
    Batch batch;
    bool evicts = false, admits_unencrypted = false;
    for (const NodeId& id : ids) {
      CO_ASSIGN_OR_RETURN(auto known, co_await read<MembershipDecision>(member_name(id), deadline - env_.now()));
      std::optional<MembershipDecision>& decision = known.second;
      const bool was_unencrypted = decision && is_unencrypted_member(*decision);
      CO_ASSIGN_OR_RETURN(bool changes, change(decision));
      expect_version(batch, member_name(id), known.first);
      if (changes) {
        ++decision->decision_version;
        admits_unencrypted = admits_unencrypted || (!was_unencrypted && is_unencrypted_member(*decision));
        put_decision(batch, member_name(id), *decision);
        if (admitted && on_admission_) on_admission_(batch, id, decision->location);
        evicts = evicts || decision->state == MembershipState::evicted;
      }
      decided.push_back(std::move(*decision));
    }
    if (batch.writes.empty()) co_return decided;
    if (as_of && i > 0) co_return decided_meanwhile();
    if (as_of) expect_version(batch, latest_name(), *as_of);
    if (admits_unencrypted || admitted) {
      CO_ASSIGN_OR_RETURN(auto settings, co_await read<net::ClusterSettings>(settings_name(), deadline - env_.now()));
      if (settings.second && admitted) CO_RETURN_IF_ERROR(admitted->check(settings.second->format_level));
      if (settings.second && admits_unencrypted) CO_RETURN_IF_ERROR(check_unencrypted_allowed(*settings.second));
      expect_version(batch, settings_name(), settings.first);
    }
    if (evicts) CO_RETURN_IF_ERROR(co_await add_secret_request(batch, deadline - env_.now()));
    CO_ASSIGN_OR_RETURN(bool done, co_await try_decision(records_, std::move(batch), deadline - env_.now()));
    if (done) co_return decided;
  }
  if (env_.now() >= deadline) co_return Code::timed_out;
  co_return Error(Code::busy, "too many concurrent changes of this member");
}

Task<Result<MembershipDecision>> DecisionStore::admit(NodeId id, NodeLocation location, std::uint64_t capacity,
                                                      Duration timeout, net::LevelRange levels) {
  if (!location.valid()) co_return location_too_long();
  const Instant deadline = env_.now() + timeout;
  std::optional<Version> maintenance_as_of;
  if (!location.machine.empty()) {
    CO_ASSIGN_OR_RETURN(const ClusterDecisions known, co_await all(timeout));
    if (machine_in_maintenance(known, location.machine)) maintenance_as_of = known.as_of;
  }
  Change change = [location = std::move(location), maintenance_as_of,
                   capacity](std::optional<MembershipDecision>& decision) -> Result<bool> {
    if (!decision) decision.emplace();
    if (decision->state == MembershipState::evicted)
      return Error(Code::permission_denied, "this node was evicted from the cluster");
    bool in = is_member(decision->state) && decision->state != MembershipState::joining;
    if (in) return false;
    decision->state = MembershipState::active;
    decision->maintenance = maintenance_as_of.has_value();
    decision->location = location;
    decision->capacity = capacity;
    return true;
  };
  auto deciding = decide({id}, std::move(change), deadline - env_.now(), maintenance_as_of, levels);
  CO_ASSIGN_OR_RETURN(auto decided, co_await std::move(deciding));
  co_return decided.front();
}

Task<Result<std::vector<MembershipDecision>>> DecisionStore::change_states(std::vector<NodeId> ids, StateChange wanted,
                                                                           Duration timeout,
                                                                           std::optional<Version> as_of) {
  Change change = [wanted](std::optional<MembershipDecision>& decision) -> Result<bool> {
    if (!decision) return Error(Code::not_found, "no such member");
    MembershipDecision next = wanted.applied_to(*decision);
    if (next == *decision) return false;
    if (decision->state == MembershipState::evicted)
      return Error(Code::precondition_failed, "an evicted node cannot become a member again");
    decision = std::move(next);
    return true;
  };
  return decide(std::move(ids), std::move(change), timeout, as_of);
}

Task<Result<MembershipDecision>> DecisionStore::set_attributes(NodeId id, NodeLocation location, std::uint64_t capacity,
                                                               Duration timeout) {
  if (!location.valid()) co_return location_too_long();
  Change change = [location = std::move(location),
                   capacity](std::optional<MembershipDecision>& decision) -> Result<bool> {
    if (!decision) return Error(Code::not_found, "no such member");
    if (!is_member(decision->state)) return Error(Code::permission_denied, "no longer a member");
    if (decision->location == location && decision->capacity == capacity) return false;
    decision->location = location;
    decision->capacity = capacity;
    return true;
  };
  auto deciding = decide({id}, std::move(change), timeout);
  CO_ASSIGN_OR_RETURN(auto decided, co_await std::move(deciding));
  co_return decided.front();
}

Task<Result<net::ClusterSettings>> DecisionStore::change_settings(net::ChangeSettingsRequest request, Duration timeout,
                                                                  std::optional<Version> as_of) {
  CO_RETURN_IF_ERROR(check_settings(request));
  Instant deadline = env_.now() + timeout;
  for (int i = 0; i < kDecideTries && env_.now() < deadline; ++i) {
    CO_ASSIGN_OR_RETURN(auto known, co_await read<net::ClusterSettings>(settings_name(), deadline - env_.now()));
    if (!known.second) co_return Error(Code::damaged, "the record of the cluster settings is missing");
    net::ClusterSettings settings = *known.second;
    settings.topology = request.topology.value_or(settings.topology);
    settings.heartbeat_ms = request.heartbeat_ms.value_or(settings.heartbeat_ms);
    settings.metadata_replicas = request.metadata_replicas.value_or(settings.metadata_replicas);
    settings.require_encryption = request.require_encryption.value_or(settings.require_encryption);
    if (settings == *known.second) co_return settings;
    if (as_of && i > 0) co_return decided_meanwhile();
    ++settings.version;
    Batch batch;
    if (as_of) expect_version(batch, latest_name(), *as_of);
    if (settings.require_encryption && !known.second->require_encryption) {
      // Of this change and the admission of an unencrypted node, the later one fails its condition.
      CO_ASSIGN_OR_RETURN(const ClusterDecisions checked, co_await all(deadline - env_.now()));
      CO_RETURN_IF_ERROR(check_all_encrypted(checked));
      if (!as_of) expect_version(batch, latest_name(), checked.as_of);
    }
    expect_version(batch, settings_name(), known.first);
    put_decision(batch, settings_name(), settings);
    CO_ASSIGN_OR_RETURN(bool done, co_await try_decision(records_, std::move(batch), deadline - env_.now()));
    if (done) co_return settings;
  }
  if (env_.now() >= deadline) co_return Code::timed_out;
  co_return Error(Code::busy, "too many concurrent changes of the settings");
}

Task<Result<net::ClusterSettings>> DecisionStore::raise_level(const ClusterDecisions& checked, net::FormatLevel level,
                                                              Duration timeout) {
  net::ClusterSettings settings = *checked.settings;
  settings.format_level = level;
  ++settings.version;
  Batch batch;
  // Of this decision and the admission of a node, the later one fails its condition.
  expect_version(batch, latest_name(), checked.as_of);
  put_decision(batch, settings_name(), settings);
  CO_ASSIGN_OR_RETURN(const bool done, co_await try_decision(records_, std::move(batch), timeout));
  if (!done) co_return decided_meanwhile();
  co_return settings;
}

Task<Status> DecisionStore::add_secret_request(Batch& batch, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto keys, co_await read<Secrets>(keys_name(), timeout));
  if (!keys.second || keys.second->keys.empty())
    co_return Error(Code::damaged, "the record of the cluster secret is missing");
  keys.second->wanted = keys.second->keys.front().epoch + 1;
  expect_version(batch, keys_name(), keys.first);
  put_decision(batch, keys_name(), *keys.second);
  co_return Status();
}

Task<Status> DecisionStore::request_secret(Duration timeout) {
  Instant deadline = env_.now() + timeout;
  for (int i = 0; i < kDecideTries && env_.now() < deadline; ++i) {
    Batch batch;
    CO_RETURN_IF_ERROR(co_await add_secret_request(batch, deadline - env_.now()));
    CO_ASSIGN_OR_RETURN(bool done, co_await try_decision(records_, std::move(batch), deadline - env_.now()));
    if (done) co_return Status();
  }
  co_return Error(Code::busy, "too many concurrent changes of the cluster secret");
}

Task<Status> DecisionStore::replace_secret(Version keys_version, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(auto known, co_await read<Secrets>(keys_name(), timeout));
  if (!known.second || !known.second->due() || known.first != keys_version) co_return Status();
  Secrets& keys = *known.second;
  net::ClusterKey next{.epoch = keys.keys.front().epoch + 1, .secret = net::Secret::random(env_.random())};
  keys.keys.insert(keys.keys.begin(), std::move(next));
  if (keys.keys.size() > net::kClusterKeysMax) keys.keys.resize(net::kClusterKeysMax);
  Batch batch;
  expect_version(batch, keys_name(), known.first);
  put_decision(batch, keys_name(), keys);
  CO_ASSIGN_OR_RETURN(bool done, co_await commit_decision(records_, std::move(batch), deadline - env_.now()));
  if (!done) co_return Error(Code::busy, "another node is replacing the cluster secret");
  co_return Status();
}

Task<Result<Version>> DecisionStore::latest(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<Record> found, co_await records_.get(decision_key(latest_name()), timeout));
  co_return found ? found->version : 0;
}

Task<Result<ClusterDecisions>> DecisionStore::all(Duration timeout) {
  Instant deadline = env_.now() + timeout;
  ClusterDecisions decisions;
  ByteVector from;
  do {
    CO_ASSIGN_OR_RETURN(
        Page page, co_await records_.scan(partition_key(), from, ByteVector(), ScanLimits(), deadline - env_.now()));
    for (const Record& record : page.records) {
      const ByteVector& name = record.key.name;
      if (name == latest_name()) {
        // This record is read before those of members, so a change during the scan makes the version outdated.
        decisions.as_of = record.version;
      } else if (name == settings_name()) {
        CO_ASSIGN_OR_RETURN(decisions.settings, decode_decision<net::ClusterSettings>(record.value));
      } else if (name == keys_name()) {
        CO_ASSIGN_OR_RETURN(Secrets keys, decode_decision<Secrets>(record.value));
        decisions.secret_is_due = keys.due();
        decisions.keys_version = record.version;
        decisions.keys = std::move(keys.keys);
      } else if (name.size() == 1 + sizeof(NodeId::bytes) && name.front() == 'm') {
        NodeId id;
        std::copy(name.begin() + 1, name.end(), id.bytes.begin());
        CO_ASSIGN_OR_RETURN(MembershipDecision decision, decode_decision<MembershipDecision>(record.value));
        decisions.members.emplace_back(id, std::move(decision));
      }
    }
    from = std::move(page.next);
  } while (!from.empty());
  co_return decisions;
}

Task<Status> restore_decisions(Env& env, Records& records, KnownDecisions known, Duration timeout) {
  DecisionStore store(env, records);
  while (true) {
    CO_ASSIGN_OR_RETURN(ClusterDecisions stored, co_await store.all(timeout));
    Batch batch = missing_decisions(known, stored);
    if (batch.writes.empty()) co_return Status();
    CO_ASSIGN_OR_RETURN(bool done, co_await commit_decision(records, std::move(batch), timeout));
    if (!done) co_return Code::busy;
  }
}

}  // namespace vnetfs::dht
