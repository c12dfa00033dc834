#include "node/managers/recovery/surveyor.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/deadline.h"
#include "base/join_or_cancel.h"
#include "base/yield.h"
#include "dht/partition/partition.h"
#include "dht/raft/types.h"
#include "net/messages/recovery.h"
#include "net/tls_stream.h"
#include "node/managers/recovery/call_member.h"
#include "node/managers/recovery/recovery_watch.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {
namespace {

// Nodes count the records of their replicas before they respond.
constexpr Duration kSurveyWithin = seconds(20);
// For members that are dead as far as this node knows, or that it knows nothing about since its start.
constexpr Duration kConnectWithin = seconds(2);

// A machine that has lost its disk may wait at its old address, with a new identity, until it can join.
Task<bool> leads_to_other_node(Env& env, std::unique_ptr<Connection> connection, NodeId member) {
  const net::TlsContext context = net::TlsContext::anonymous();
  net::TlsStream stream(context, std::move(connection), net::TlsSide::client);
  const Status proven = co_await with_timeout<void>(env, kConnectWithin, stream.handshake());
  stream.close();
  co_return proven.ok() && stream.peer_id().value_or(member) != member;
}

// Values in files are not copied, since no command reads them.
void copy_partition(const dht::Partition& from, dht::Partition& to) {
  ByteVector tables;
  Encoder encoder(tables);
  from.encode_tables(encoder);
  if (from.epochs().used()) from.epochs().encode(encoder);
  Decoder decoder(tables);
  CHECK(to.decode_tables(decoder) && (!from.epochs().used() || to.decode_epochs(decoder)));
  const std::vector<const dht::RecordMap*> maps = from.all_records();
  for (std::size_t map = 0; map < maps.size(); ++map) {
    auto copy = [&to, map](const dht::PackedRecord& record) {
      return to.restore_record(record.key(), record.version(), record.value(), record.in_file(), map);
    };
    maps[map]->visit(dht::Key(), copy);
  }
}

// Only the entries of files with many attributes or chunks are too large for the memory.
void count_record(const dht::PackedRecord& record, net::ReplicaContent& content) {
  const dht::KeyView key = record.key();
  if (name_in(key.name, RecordKind::entry)) {
    Result<Entry> entry = Code::not_found;
    if (!record.in_file()) entry = decode_entry(record.value());
    if (!entry.ok() || entry->kind != EntryKind::directory) ++content.files;
  } else if (name_in(key.name, RecordKind::header) && !record.in_file()) {
    auto header = decode_record<DirectoryHeader>(record.value());
    if (header.ok() && header->id == key.partition_key) ++content.directories;
    if (const auto chunk = chunk_record_in(record); chunk.ok() && *chunk) ++content.chunks;
  }
}

// Counts what a partition would contain if it were rebuilt from a replica.
// `unapplied`: the commands in the replica's log that `state` does not include yet. They are applied to a copy.
net::ReplicaContent content_of(const dht::Partition& state, const std::vector<dht::raft::Entry>& unapplied) {
  if (unapplied.empty()) return count_partition(state);
  dht::Partition copy(state.number());
  copy_partition(state, copy);
  for (const dht::raft::Entry& entry : unapplied)
    if (auto command = dht::decode_command(entry.data); command.ok()) copy.apply(entry.index, std::move(*command));
  return count_partition(copy);
}

}  // namespace

net::ReplicaContent count_partition(const dht::Partition& state) {
  net::ReplicaContent content{.records = state.records().size(), .transactions = state.intents().size()};
  // A header in a file is not read. It is a chunk record if a reference follows.
  std::optional<Id> large_header;
  auto count = [&](const dht::PackedRecord& record) {
    count_record(record, content);
    const dht::KeyView key = record.key();
    if (name_in(key.name, RecordKind::header) && record.in_file()) large_header = key.partition_key;
    if (name_in(key.name, RecordKind::reference) && std::exchange(large_header, std::nullopt) == key.partition_key)
      ++content.chunks;
    return true;
  };
  state.records().visit(dht::Key(), count);
  return content;
}

std::vector<NodeId> Surveyor::running_members() const {
  std::vector<NodeId> running;
  if (!membership_.takes_part()) return running;
  for (const dht::Member& member : current_members(membership_)) {
    const Instant heard = membership_.failure_detector().liveness().heard(member.id);
    const Instant latest = std::max(heard, membership_.absent_since(member.id).value_or(Instant()));
    if (member.health != dht::Health::dead || env_.now() < latest + kDeadBeforeRecovery) running.push_back(member.id);
  }
  return running;
}

Task<Result<net::SurveyReplicasResponse>> Surveyor::answer(net::SurveyReplicasRequest request) {
  if (request.partitions.size() > net::kRecoveryPartitionsMax) co_return Code::invalid_argument;
  const dht::groups::GroupRecovery& groups = host_.recovery();
  net::SurveyReplicasResponse response;
  for (std::uint32_t partition : request.partitions) {
    if (auto known = groups.known().all().find(partition); known != groups.known().all().end())
      response.recoveries.push_back(known->second);
    std::optional<net::SurveyedReplica> replica = groups.describe(partition);
    if (!replica) continue;
    const bool led = host_.view(partition)->leader.has_value();
    const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
    if (machine && !led) replica->content = content_of(machine->state(), groups.unapplied(partition));
    response.replicas.push_back(std::move(*replica));
    if (!led) co_await yield(env_.loop());
  }
  if (!membership_.takes_part()) response.waits_for = membership_.start_check().reason();
  if (!membership_.takes_part() && response.waits_for.empty()) response.waits_for = "it is starting";
  response.recovering = recovering;
  response.running = running_members();
  co_return response;
}

Task<void> Surveyor::ask(dht::Member member, net::SurveyReplicasRequest request, Survey& survey) {
  Result<net::SurveyReplicasResponse> response = Code::unreachable;
  if (member.id == membership_.id()) {
    response = co_await answer(std::move(request));
  } else {
    // An empty request shows quickly whether the member is there.
    net::SurveyReplicasRequest empty;
    const bool alive = membership_.takes_part() && member.health != dht::Health::dead;
    if (!alive)
      response = co_await call_member<net::SurveyReplicas>(env_, membership_, member.id, empty, kConnectWithin);
    if (alive || response.ok())
      response = co_await call_member<net::SurveyReplicas>(env_, membership_, member.id, request, kSurveyWithin);
  }
  if (!response.ok() || !response->waits_for.empty())
    survey.absent.push_back({member.id, member.address, response.ok(), response.ok() ? response->waits_for : ""});
  if (response.ok()) survey.responses[member.id] = std::move(*response);
}

Task<void> Surveyor::examine(net::AbsentNode& absent, const Survey& survey) {
  bool replaced = false;
  for (const auto& [node, response] : survey.responses) {
    if (std::ranges::count(response.running, absent.node) > 0) {
      absent.why = "node " + membership_.directory().name(node) + " has not considered it dead for " +
                   std::to_string(to_ms(kDeadBeforeRecovery) / 1000) + " s yet";
      co_return;
    }
    const std::optional<dht::Member> member = membership_.directory().find(node);
    replaced = replaced || (member && member->address == absent.address);
  }
  if (replaced) co_return;
  auto connecting = env_.network().connect(absent.address);
  auto connection = co_await with_timeout<std::unique_ptr<Connection>>(env_, kConnectWithin, std::move(connecting));
  if (!connection.ok()) co_return;
  replaced = co_await leads_to_other_node(env_, std::move(*connection), absent.node);
  if (!replaced) absent.why = "a process at its address accepts connections, but does not respond";
}

Task<Result<Survey>> Surveyor::survey(std::vector<std::uint32_t> partitions) {
  Survey survey;
  net::SurveyReplicasRequest request{.partitions = std::move(partitions)};
  TaskGroup asking(env_.loop());
  for (const dht::Member& member : current_members(membership_)) asking.spawn(ask(member, request, survey));
  co_await join_or_cancel(asking);
  std::ranges::sort(survey.absent, {}, &net::AbsentNode::node);
  for (net::AbsentNode& absent : survey.absent)
    if (!absent.responds) asking.spawn(examine(absent, survey));
  co_await join_or_cancel(asking);
  if (asking.cancelled()) co_return Code::cancelled;
  if (!survey.responses.contains(membership_.id()))
    co_return Error(Code::busy, "this node is not a member at the moment");
  co_return survey;
}

}  // namespace vnetfs::node
