#include "tests/scenarios/machines_clients.h"

#include <algorithm>

#include "net/messages/read_records.h"
#include "net/messages/repair.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "node/server/access/access_registry.h"
#include "tests/scenarios/machines_shards.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs::sim::failure_domains {

namespace {

constexpr Duration kLoadPause = milliseconds(200), kPollPause = milliseconds(700);

Task<Status> fetch_file(remote::Remote& at, Shared& shared, std::size_t number) {
  node::Fetcher fetcher(at.env, at.files, at.holders);
  node::MemorySink sink;
  node::FetchOptions options;
  if (const std::size_t size = shared.files[number].size(); shared.under_load && size >= node::kCodedBytesMin) {
    options.offset = at.env.random().below(size);
    options.length = 1 + at.env.random().below(size);
  }
  const std::string path = "/" + std::to_string(number) + "/file";
  auto fetched = co_await fetcher.fetch(path, sink, options);
  if (!fetched.ok()) co_return std::move(fetched).error().with_context("fetch " + path);
  if (as_text(sink.take()) != as_text(shared.files[number]).substr(options.offset, options.length))
    co_return Error(Code::damaged, path + " has the wrong content");
  co_return Status();
}

ByteVector next_content(Random& random, const Shared& shared) {
  const std::size_t number = shared.files.size();
  if (shared.codable_files && number % 4 == 0) return codable_content(random, number > 0 && random.chance(0.3));
  // A chunk that exists, perhaps with another code or in the middle of a conversion.
  if (shared.codable_files && number % 8 == 5) return shared.files[4 + 4 * random.below(number / 4)];
  ByteVector content(number % 2 == 0 ? 2 * kSmallFileMax : 100);
  random.fill(content);
  return content;
}

Task<Status> store_file(remote::Remote& at, Shared& shared) {
  const std::string directory = "/" + std::to_string(shared.files.size()), path = directory + "/file";
  node::Attributes attributes;
  attributes.mode = 0755;
  auto made = co_await at.names.make_directory(directory, false, attributes, kRequestTimeout);
  if (!made.ok()) co_return std::move(made).error().with_context("mkdir " + directory);
  const ByteVector content = next_content(at.env.random(), shared);
  node::Storer storer(at.env, at.files, at.holders);
  node::MemorySource source(content);
  node::StoreOptions options;
  const Duration begun = shared.fleet.world().now();
  auto stored = co_await storer.store(path, source, options);
  if (!stored.ok()) co_return std::move(stored).error().with_context("store " + path);
  if (shared.files.empty() && stored->manifest) shared.first_chunk = only_chunk_of(*stored->manifest).value();
  shared.files.push_back(content);
  if (shared.codable_files) co_return Status();
  const std::size_t machines = per_domain(shared.fleet.holding(content, begun), kMachine).size();
  if (machines < shared.machines_required)
    co_return Error(Code::damaged, path + " is acknowledged, but on " + std::to_string(machines) + " machines");
  co_return Status();
}

// The voters of a partition, or the holders of a chunk.
struct Copies {
  std::string of;
  bool is_chunk = false;
  Nodes running;
  std::size_t needed = 1;    // to stay available
  chunker::CodePolicy code;  // if they are shards

  std::string describe() const {
    std::string text = of + " is on";
    for (const FleetNode* node : running)
      text += " " + node->options.location.zone + "/" + net::node_name(node->id, node->options.location);
    return text;
  }
};
using Survey = std::vector<Copies>;

Task<Status> survey_chunks(remote::Remote& at, Fleet& fleet, net::PartitionReport partition, Survey& survey) {
  net::ReadRecordsRequest request;
  request.partition = partition.id;
  net::Target leader = at.session.target(partition.leader);
  net::CallOptions options(kRequestTimeout);
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto reply, co_await at.session.peers().call<net::ReadRecords>(leader, request, options));
    for (const net::ReadRecord& record : reply.response.records) {
      const auto chunk = node::decode_record<node::ChunkRecord>(record.value);
      if (!node::name_in(record.name, node::RecordKind::chunk) || !chunk.ok()) continue;
      std::vector<NodeId> holders;
      const bool coded = chunk->stripe && chunk->holders.empty();
      const chunker::CodePolicy code = coded ? chunk->stripe->layout.code : chunker::CodePolicy();
      for (const node::Holder& holder : coded ? chunk->stripe->shards : chunk->holders) holders.push_back(holder.node);
      survey.push_back(
          {"chunk " + record.partition_key.short_hex(), true, fleet.running(holders), coded ? code.data : 1u, code});
    }
    if (!reply.response.more) co_return Status();
    request.partition_key = reply.response.next_partition_key;
    request.name = reply.response.next_name;
  }
}

Task<Result<Survey>> survey_all(remote::Remote& at, Shared& shared, const remote::ClusterState& state) {
  if (state.without_leader > 0) co_return Error(Code::busy, "a partition has no leader");
  Survey survey;
  for (const net::PartitionReport& partition : state.partitions) {
    std::vector<NodeId> voters;
    for (const net::PartitionReplica& replica : partition.members)
      if (replica.voter) voters.push_back(replica.node);
    survey.push_back(
        {"partition " + std::to_string(partition.id), false, shared.fleet.running(voters), voters.size() / 2 + 1});
    CO_RETURN_IF_ERROR(co_await survey_chunks(at, shared.fleet, partition, survey));
  }
  if (survey.size() < state.partitions.size() + shared.files.size() / 2)
    co_return Error(Code::busy, "records of chunks are missing");
  co_return survey;
}

bool is_spread(const Copies& copies, const Nodes& active, Level level) {
  std::size_t wanted = std::min(kCopies, per_domain(active, kDisk).size());
  if (!copies.is_chunk && wanted == 2) wanted = 1;  // the number of voters is odd
  return per_domain(copies.running, level).size() >= std::min(wanted, per_domain(active, level).size());
}

bool is_in_place(const Copies& copies, Shared& shared) {
  const Nodes active = shared.fleet.active();
  if (!is_spread(copies, active, kDisk) || !is_spread(copies, active, kMachine)) return false;
  if (active_of(copies.running) != copies.running) return false;
  if (copies.code.coded())
    return std::ssize(per_domain(copies.running, kDisk)) == copies.code.shards() &&
           per_domain(copies.running, kMachine).front() <= copies.code.parity;
  // The substitute for a full disk may be in any zone, and its copy may be moving back at any time.
  if (copies.is_chunk && shared.full) return copies.running.size() <= kCopies + 1;
  return copies.running.size() <= kCopies && per_domain(copies.running, kDisk).front() == 1 &&
         is_spread(copies, active, kZone);
}

// How many domains may fail, if those with the most copies do.
std::size_t tolerated(const Survey& survey, Level level) {
  std::size_t least = SIZE_MAX;
  for (const Copies& copies : survey) {
    std::size_t left = copies.running.size(), failures = 0;
    for (std::size_t count : per_domain(copies.running, level)) {
      left -= count;
      if (left >= copies.needed) ++failures;
    }
    least = std::min(least, failures);
  }
  return least;
}

Status compare_tolerance(const Survey& survey, const net::FailureTolerance& reported, Code otherwise) {
  auto text = [](std::size_t disks, std::size_t machines, std::size_t zones) {
    return std::to_string(disks) + " disks, " + std::to_string(machines) + " machines or " + std::to_string(zones) +
           " zones";
  };
  const std::string claim = text(reported.disks, reported.machines, reported.zones);
  const std::string truth = text(tolerated(survey, kDisk), tolerated(survey, kMachine), tolerated(survey, kZone));
  if (claim == truth) return Status();
  return Error(otherwise, "the cluster claims that " + claim + " may fail, not " + truth);
}

Task<Result<remote::ClusterState>> read_healthy_state(remote::Remote& at, Fleet& fleet) {
  CO_ASSIGN_OR_RETURN(remote::ClusterState state, co_await remote::read_cluster_state(at));
  if (!state.healthy()) co_return Error(Code::busy, state.problem());
  std::vector<NodeId> active;
  for (const net::Member& member : state.members.members)
    if (member.state == net::MembershipState::active) active.push_back(member.id);
  if (fleet.running(active) != fleet.active()) co_return Error(Code::busy, "the latest join or drain is not known");
  co_return state;
}

Task<Status> try_healthy(remote::Remote& at, Shared& shared) {
  CO_RETURN_IF_ERROR(co_await read_healthy_state(at, shared.fleet));
  // The reports that first showed a healthy cluster were not all made at the same moment.
  CO_ASSIGN_OR_RETURN(const auto state, co_await read_healthy_state(at, shared.fleet));
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await survey_all(at, shared, state));
  for (const Copies& copies : survey) {
    // A scrub in the background may have removed the falsified shard since.
    const Code code = copies.code.coded() && shared.falsified_shard >= 0 ? Code::busy : Code::damaged;
    if (!is_in_place(copies, shared)) co_return Error(code, "the cluster is healthy, but " + copies.describe());
  }
  co_return compare_tolerance(survey, state.tolerates(), Code::damaged);
}

Task<Status> try_repaired(remote::Remote& at, Shared& shared) {
  CO_ASSIGN_OR_RETURN(const auto state, co_await remote::read_cluster_state(at));
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await survey_all(at, shared, state));
  for (const Copies& copies : survey)
    if (!is_spread(copies, shared.fleet.active(), kMachine)) co_return Error(Code::busy, copies.describe());
  co_return Status();
}

Task<Status> try_true_tolerance(remote::Remote& at, Shared& shared) {
  CO_ASSIGN_OR_RETURN(const auto state, co_await remote::read_cluster_state(at));
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await survey_all(at, shared, state));
  co_return compare_tolerance(survey, state.tolerates(), Code::busy);
}

Task<Status> try_majorities(remote::Remote& at, Shared& shared) {
  CO_ASSIGN_OR_RETURN(const auto state, co_await remote::read_cluster_state(at));
  CO_ASSIGN_OR_RETURN(const Survey survey, co_await survey_all(at, shared, state));
  for (const Copies& copies : survey)
    if (!copies.is_chunk && per_domain(copies.running, kMachine).at(0) >= copies.needed)
      co_return Error(Code::damaged, "one machine has a majority: " + copies.describe());
  co_return Status();
}

Task<Status> try_scrub(remote::Remote& at, Shared& shared) {
  net::ControlManagersRequest request{.what = net::ManagerCommand::start_scrub};
  request.everywhere = shared.scrub_started = true;
  CO_ASSIGN_OR_RETURN(const auto started, co_await at.session.ask<net::ControlManagers>(request, kRequestTimeout));
  if (started.nodes < shared.fleet.active().size()) co_return Error(Code::busy, "a node does not scrub");
  co_return Status();
}

Task<Status> try_token(remote::Remote& at, Shared& shared) {
  net::CreateTokenRequest request;
  request.uses = node::kTokenUsesMax;
  CO_ASSIGN_OR_RETURN(auto made, co_await at.session.ask<net::CreateToken>(request, kRequestTimeout));
  shared.token = made.token;
  co_return Status();
}

template <net::MembershipState kState>
Task<Status> try_state(remote::Remote& at, Shared& shared) {
  net::SetMembershipStateRequest request;
  request.state = kState;
  for (const FleetNode* node : shared.to_drain) request.ids.push_back(node->id);
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::SetMembershipState>(request, kRequestTimeout));
  for (FleetNode* node : shared.to_drain) node->drained = true;
  co_return Status();
}

// Until the attempt succeeds, or finds a broken guarantee (`damaged`).
Task<Status> keep_trying(ClientTask attempt, remote::Remote& at, Shared& shared) {
  while (true) {
    const Status status = co_await attempt(at, shared);
    if (status.ok() || status.is(Code::damaged)) co_return status;
    shared.waits_for = status.error().to_string();
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kPollPause));
  }
}

}  // namespace

Task<void> run_client(Env& env, Shared* shared, ClientTask task, std::optional<Status>* outcome) {
  node::ClientParts parts(env, session_options(shared->fleet.plan_for_clients(), shared->key), kRequestTimeout);
  remote::Remote remote(parts, kRequestTimeout);
  Status status = co_await parts.session.connect(kRequestTimeout);
  if (status.ok()) status = co_await task(remote, *shared);
  co_await parts.session.stop();
  outcome->emplace(std::move(status));
}

Task<Status> use_files(remote::Remote& at, Shared& shared) {
  while (shared.under_load) {
    ++shared.stores_begun;
    shared.gateway = at.session.any_member().address.host;
    CO_RETURN_IF_ERROR(co_await store_file(at, shared));
    CO_RETURN_IF_ERROR(co_await fetch_file(at, shared, at.env.random().below(shared.files.size())));
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kLoadPause));
  }
  co_return Status();
}

Task<Status> fetch_all_files(remote::Remote& at, Shared& shared) {
  for (std::size_t number = 0; number < shared.files.size(); ++number)
    CO_RETURN_IF_ERROR(co_await fetch_file(at, shared, number));
  co_return Status();
}

Task<Status> create_token(remote::Remote& at, Shared& shared) { return keep_trying(try_token, at, shared); }
Task<Status> drain_nodes(remote::Remote& at, Shared& shared) {
  return keep_trying(try_state<net::MembershipState::draining>, at, shared);
}
Task<Status> evict_nodes(remote::Remote& at, Shared& shared) {
  return keep_trying(try_state<net::MembershipState::evicted>, at, shared);
}
Task<Status> change_policy(remote::Remote& at, Shared& shared) { return keep_trying(try_policy, at, shared); }
Task<Status> await_conversion(remote::Remote& at, Shared& shared) { return keep_trying(try_converted, at, shared); }
Task<Status> check_when_healthy(remote::Remote& at, Shared& shared) { return keep_trying(try_healthy, at, shared); }
Task<Status> start_scrub(remote::Remote& at, Shared& shared) { return keep_trying(try_scrub, at, shared); }
Task<Status> check_majorities(remote::Remote& at, Shared& shared) { return keep_trying(try_majorities, at, shared); }
Task<Status> await_repair(remote::Remote& at, Shared& shared) { return keep_trying(try_repaired, at, shared); }
Task<Status> await_true_tolerance(remote::Remote& at, Shared& shared) {
  return keep_trying(try_true_tolerance, at, shared);
}

}  // namespace vnetfs::sim::failure_domains
