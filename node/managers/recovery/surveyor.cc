#include "node/managers/recovery/surveyor.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/deadline.h"
#include "base/join_or_cancel.h"
#include "base/yield.h"
#include "dht/partition/readers.h"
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
// The timeout for members that are dead as far as this node knows, or that it knows nothing about since its start.
constexpr Duration kConnectWithin = seconds(2);

// A machine that has lost its disk may wait at its old address, with a new identity, until it can join.
Task<bool> leads_to_other_node(Env& env, std::unique_ptr<Connection> connection, NodeId member) {
  const net::TlsContext context = net::TlsContext::anonymous();
  net::TlsStream stream(context, std::move(connection), net::TlsSide::client);
  const Status proven = co_await with_timeout<void>(env, kConnectWithin, stream.handshake());
  stream.close();
  co_return proven.ok() && stream.peer_id().value_or(member) != member;
}

// Only the entries of files with many attributes or chunks are in value files.
void count_record(const dht::PackedRecord& record, net::ReplicaContent& content) {
  const dht::KeyView key = record.key();
  if (name_in(key.name, RecordKind::entry)) {
    Result<Entry> entry = Code::not_found;
    if (!record.in_file()) entry = decode_entry(record.value());
    if (!entry.ok() || entry->kind != EntryKind::directory) ++content.files;
  } else if (name_in(key.name, RecordKind::header) && !record.in_file()) {
    auto header = decode_record<DirectoryHeader>(record.value());
    if (header.ok() && header->id == key.partition_key) ++content.directories;
  } else if (name_in(key.name, RecordKind::chunk)) {
    ++content.chunks;
  }
}

}  // namespace

Task<Result<net::ReplicaContent>> count_partition(Env& env, dht::Partition state,
                                                  std::vector<dht::raft::Entry> unapplied) {
  for (const dht::raft::Entry& entry : unapplied) {
    auto command = dht::decode_command(entry.data);
    if (!command.ok()) continue;
    CO_ASSIGN_OR_RETURN(const dht::Prior prior, co_await dht::read_prior(env, state, *command));
    state.apply(entry.index, std::move(*command), prior);
  }
  net::ReplicaContent content{.records = state.records().size(), .transactions = state.intents().size()};
  const VisitRecord count = [&content](const dht::PackedRecord& record) {
    count_record(record, content);
    return true;
  };
  static constexpr RecordKind kCounted[] = {RecordKind::header, RecordKind::entry, RecordKind::chunk};
  for (const RecordKind kind : kCounted)
    CO_RETURN_IF_ERROR(co_await walk_records(env, state, section_with(kind), count));
  co_return content;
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
    if (machine && !led) {
      const auto content = co_await count_partition(env_, machine->state().copy(), groups.unapplied(partition));
      if (content.is(Code::cancelled)) co_return content.error();
      if (content.ok()) replica->content = *content;
      replica->unreadable = replica->unreadable || !content.ok();
    }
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
