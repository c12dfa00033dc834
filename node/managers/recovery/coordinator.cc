#include "node/managers/recovery/coordinator.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "base/run_to_end.h"
#include "dht/groups/group_recovery.h"
#include "dht/partition/limits.h"
#include "node/managers/recovery/call_member.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

namespace {

constexpr Duration kRecordWithin = seconds(20);
// The whole partition is copied and written.
constexpr Duration kRebuildWithin = std::chrono::minutes(10);
constexpr std::size_t kKeyBytesRestored = 512 * kKiB;
static_assert(kKeyBytesRestored < dht::kBatchBytesMax);

Error try_again(std::string why) { return Error(Code::busy, std::move(why)); }

Task<void> keep_first_error(Task<Status> task, Status& first) {
  Status status = co_await std::move(task);
  if (first.ok()) first = std::move(status);
}

Status check_absent(const Survey& survey, const dht::MemberDirectory& members) {
  for (const net::AbsentNode& absent : survey.absent)
    if (!absent.responds && !absent.why.empty())
      return Error(Code::precondition_failed, "a majority may still exist: node " + members.name(absent.node) + " at " +
                                                  absent.address.to_string() + " may be running, since " + absent.why);
  return Status();
}

Status check_loss(const net::PartitionForecast& forecast, const net::AcceptedForecast& accepted) {
  std::pair<std::uint64_t, std::uint64_t> best;
  if (!forecast.empty) best = {forecast.replicas.front().log_term, forecast.replicas.front().log_index};
  if (best >= std::pair(accepted.log_term, accepted.log_index)) return Status();
  return Error(Code::precondition_failed,
               "the best replica of partition " + std::to_string(forecast.partition) + " does not respond any more");
}

void set_source(net::Recovery& recovery, const net::PartitionForecast& forecast) {
  recovery.node = forecast.node;
  recovery.empty = forecast.empty;
  recovery.records = 0;
  if (!forecast.empty && forecast.replicas.front().content)
    recovery.records = forecast.replicas.front().content->records;
}

}  // namespace

Task<Result<net::ReportRecoveryResponse>> RecoveryCoordinator::report(std::uint32_t first) {
  std::vector<std::uint32_t> wanted;
  for (std::uint32_t number = first; number < partitions() && wanted.size() < net::kRecoveryPartitionsMax; ++number)
    wanted.push_back(number);
  CO_ASSIGN_OR_RETURN(Survey survey, co_await surveyor_.survey(wanted));
  net::ReportRecoveryResponse response;
  for (std::uint32_t partition : wanted) {
    if (auto recovery = survey.latest_recovery(partition)) response.recoveries.push_back(*recovery);
    std::optional<net::PartitionForecast> forecast = forecast_of(survey, partition, partitions());
    if (!forecast) continue;
    for (net::SurveyedReplica& replica : forecast->replicas) replica.configuration.clear();
    response.partitions.push_back(std::move(*forecast));
  }
  response.absent = std::move(survey.absent);
  if (!wanted.empty() && wanted.back() + 1 < partitions()) response.next = wanted.back() + 1;
  co_return response;
}

Task<Result<net::RecoverPartitionsResponse>> RecoveryCoordinator::recover(Accepted partitions, std::string key) {
  return run_to_end(env_.loop(), tasks_, run(std::move(partitions), std::move(key)));
}

Task<Result<net::RecoverPartitionsResponse>> RecoveryCoordinator::run(Accepted accepted, std::string key) {
  std::vector<std::uint32_t> wanted;
  for (const net::AcceptedForecast& one : accepted) wanted.push_back(one.partition);
  if (std::ranges::adjacent_find(wanted, std::greater_equal<>()) != wanted.end())
    co_return Error(Code::invalid_argument, "the partitions must be sorted and distinct");
  if (wanted.size() > net::kRecoveryPartitionsMax)
    co_return Error(Code::invalid_argument, "too many partitions at once");
  if (!wanted.empty() && wanted.back() >= partitions())
    co_return Error(Code::invalid_argument, "there is no partition " + std::to_string(wanted.back()));
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await surveyor_.survey(wanted));
  for (const auto& [node, said] : survey.responses)
    if (said.recovering || surveyor_.recovering) co_return try_again("another recovery is in progress");
  CO_ASSIGN_OR_RETURN(Recoveries planned, plan(survey, accepted, key));
  net::RecoverPartitionsResponse response;
  if (planned.empty()) co_return response;
  surveyor_.recovering = true;
  auto rebuilt = co_await carry_out(survey, std::move(planned));
  surveyor_.recovering = false;
  CO_ASSIGN_OR_RETURN(response.rebuilt, std::move(rebuilt));
  co_return response;
}

Result<RecoveryCoordinator::Recoveries> RecoveryCoordinator::plan(const Survey& survey, const Accepted& accepted,
                                                                  const std::string& key) {
  Recoveries planned;
  for (const net::AcceptedForecast& one : accepted) {
    const std::uint32_t partition = one.partition;
    const std::optional<net::PartitionForecast> forecast = forecast_of(survey, partition, partitions());
    const std::uint32_t epoch = survey.latest_epoch(partition);
    if (!forecast && epoch == 0)
      return Error(Code::precondition_failed, "partition " + std::to_string(partition) + " has a majority");
    if (!forecast) continue;
    RETURN_IF_ERROR(check_loss(*forecast, one));
    net::Recovery& recovery = planned.emplace_back(net::Recovery{.partition = partition, .key = key});
    recovery.epoch = dht::groups::next_epoch(epoch, static_cast<std::uint16_t>(env_.random().next()));
    recovery.time_ns = env_.clock().wall_now().time_since_epoch().count();
    set_source(recovery, *forecast);
  }
  if (!planned.empty()) RETURN_IF_ERROR(check_absent(survey, membership_.directory()));
  return planned;
}

// Replicas can change until they are fenced, so only a second survey shows which one is the best.
Task<Result<RecoveryCoordinator::Recoveries>> RecoveryCoordinator::carry_out(const Survey& before, Recoveries planned) {
  // Of two recoveries at once, the one that is second on the first node ends before it has had any effect.
  Status fenced = co_await record_on(before.responses.begin()->first, planned);
  if (fenced.ok()) fenced = co_await record_everywhere(before, planned);
  if (fenced.is(Code::superseded)) co_return try_again("another recovery is in progress");
  if (!fenced.ok()) co_return std::move(fenced).error().with_context("cannot fence the old replicas");
  std::vector<std::uint32_t> wanted;
  for (const net::Recovery& recovery : planned) wanted.push_back(recovery.partition);
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await surveyor_.survey(std::move(wanted)));
  auto same_node = [](const auto& a, const auto& b) { return a.first == b.first; };
  if (!std::ranges::equal(before.responses, survey.responses, same_node))
    co_return try_again("a node has appeared or vanished during the recovery");
  CO_RETURN_IF_ERROR(check_absent(survey, membership_.directory()));

  Recoveries rebuilt;
  Status done;
  for (net::Recovery& recovery : planned) {
    std::optional<net::PartitionForecast> forecast = forecast_of(survey, recovery.partition, partitions());
    if (!forecast || survey.latest_epoch(recovery.partition) != recovery.epoch) {
      done = try_again("another recovery is in progress");
      break;
    }
    set_source(recovery, *forecast);
    done = co_await rebuild(std::move(*forecast), recovery);
    if (!done.ok()) {
      done = Error(done.error()).with_context("cannot rebuild partition " + std::to_string(recovery.partition));
      break;
    }
    recovery.stage = net::RecoveryStage::rebuilt;
    rebuilt.push_back(recovery);
  }
  note(rebuilt);
  // Nodes that miss this learn it from others.
  (void)(co_await record_everywhere(survey, rebuilt)).ok();
  CO_RETURN_IF_ERROR(std::move(done));
  co_return rebuilt;
}

Task<Status> RecoveryCoordinator::record(std::vector<net::Recovery> recoveries) {
  for (const net::Recovery& recovery : recoveries) {
    if (recovery.partition >= partitions()) co_return Code::invalid_argument;
    const std::uint32_t known = groups_.known().epoch_of(recovery.partition);
    const bool rival = known != recovery.epoch && dht::groups::round_of(known) >= dht::groups::round_of(recovery.epoch);
    if (rival && recovery.stage == net::RecoveryStage::fenced) co_return Code::superseded;
  }
  co_return co_await groups_.learn(std::move(recoveries));
}

Task<Status> RecoveryCoordinator::record_on(NodeId node, Recoveries recoveries) {
  if (node == membership_.id()) co_return co_await record(std::move(recoveries));
  net::RecordRecoveriesRequest request{std::move(recoveries)};
  auto recorded = co_await call_member<net::RecordRecoveries>(env_, membership_, node, request, kRecordWithin);
  if (!recorded.ok()) co_return std::move(recorded).error().with_context("node " + membership_.directory().name(node));
  co_return Status();
}

Task<Status> RecoveryCoordinator::record_everywhere(const Survey& survey, Recoveries recoveries) {
  Status status;
  TaskGroup calls(env_.loop());
  for (const auto& [node, said] : survey.responses) calls.spawn(keep_first_error(record_on(node, recoveries), status));
  co_await join_or_cancel(calls);
  co_return status;
}

Task<Status> RecoveryCoordinator::rebuild(net::PartitionForecast forecast, net::Recovery recovery) {
  net::RebuildPartitionRequest request;
  if (!forecast.empty) request.generation = forecast.replicas.front().generation;
  if (recovery.partition == dht::partition_of(AccessRegistry::keys_partition_key(), partitions()))
    request.commands = restore_keys(recovery.epoch, forecast.empty);
  for (const net::SurveyedReplica& replica : forecast.replicas)
    if (replica.node != forecast.node) request.others.push_back(replica.node);
  request.home = trash_bins(partitions())[recovery.partition];
  request.recovery = std::move(recovery);
  if (forecast.node == membership_.id()) co_return co_await groups_.rebuild(std::move(request));
  CO_RETURN_IF_ERROR(
      co_await call_member<net::RebuildPartition>(env_, membership_, forecast.node, request, kRebuildWithin));
  co_return Status();
}

// They are a part of the rebuild, since nodes forget the keys that they know as soon as they can read the partition.
std::vector<ByteVector> RecoveryCoordinator::restore_keys(std::uint32_t epoch, bool empty) {
  dht::Command open, store;
  open.kind = dht::CommandKind::open_session;
  store.operation.session = dht::groups::start_of(epoch) + 1;
  store.batch.writes.push_back({AccessRecords::key_of_recovery(), ByteVector()});
  if (!empty) return {dht::encode_command(open), dht::encode_command(store)};
  std::size_t bytes = 0;
  auto add = [&](std::vector<dht::Write> writes) {
    for (dht::Write& write : writes) {
      bytes += encode(write).size();
      if (bytes <= kKeyBytesRestored && store.batch.writes.size() < dht::kBatchItemsMax)
        store.batch.writes.push_back(std::move(write));
    }
  };
  for (const bool administration : {true, false}) {
    for (const auto& [id, key] : keys_.known_keys().all())
      if (key.rights->administrator() == administration) add(keys_.access().restoring(key));
    if (administration) add(keys_.known_keys().accounts().changes_since(AccessRecords()).writes);
  }
  return {dht::encode_command(open), dht::encode_command(store)};
}

void RecoveryCoordinator::note(const Recoveries& rebuilt) {
  for (const bool empty : {false, true}) {
    std::string list;
    for (const net::Recovery& recovery : rebuilt)
      if (recovery.empty == empty) list += " " + std::to_string(recovery.partition);
    if (list.empty()) continue;
    note_(std::string("partitions were rebuilt ") + (empty ? "empty" : "from survivors") + " with access key " +
          rebuilt.front().key.substr(0, 8) + ":" + list);
  }
}

}  // namespace vnetfs::node
