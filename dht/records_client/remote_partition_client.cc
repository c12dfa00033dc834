#include "dht/records_client/remote_partition_client.h"

#include "base/loop_scheduler.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {

// Nodes that are asked for the location of a partition.
constexpr std::size_t kAskedMax = 4;
// Members that one attempt may ask, and the time after which it asks the next one.
constexpr std::size_t kHopsMax = 6;
constexpr Duration kMemberTimeout = seconds(1);

Page page_of(const Id& partition_key, net::ScanRecordsResponse& response) {
  Page page{.next = std::move(response.next)};
  page.records.reserve(response.records.size());
  for (net::ScannedRecord& one : response.records)
    page.records.push_back(Record{Key{partition_key, std::move(one.name)}, one.version, std::move(one.value)});
  return page;
}

}  // namespace

std::vector<net::Target> RemotePartitionClient::some_nodes() {
  std::vector<net::Target> nodes = known_nodes_();
  for (std::size_t i = 0; i + 1 < nodes.size() && i < kAskedMax; ++i)
    std::swap(nodes[i], nodes[i + env_.random().below(nodes.size() - i)]);
  if (nodes.size() > kAskedMax) nodes.resize(kAskedMax);
  return nodes;
}

Task<Status> RemotePartitionClient::request_locations(net::Target target, std::vector<std::uint32_t> partitions,
                                                      Instant deadline) {
  net::FindPartitionsRequest request{.partitions = std::move(partitions)};
  const net::CallOptions options(std::min(kMemberTimeout, deadline - env_.now()));
  CO_ASSIGN_OR_RETURN(auto reply,
                      co_await peers_.call<net::FindPartitions>(std::move(target), std::move(request), options));
  if (!table_.set_partitions(reply.response.partitions_total))
    co_return Error(Code::wrong_cluster, "the node uses a different number of partitions");
  for (const net::PartitionLocation& location : reply.response.locations) table_.learn(location);
  co_return Status();
}

Task<Status> RemotePartitionClient::find_partitions(Instant deadline) {
  Status status = Code::unreachable;
  for (net::Target& node : some_nodes()) {
    if (table_.partitions() != 0) co_return Status();
    status = co_await request_locations(std::move(node), std::vector<std::uint32_t>(), deadline);
    if (status.is(Code::cancelled)) co_return status;
  }
  if (table_.partitions() != 0) co_return Status();
  co_return status;
}

Task<Status> RemotePartitionClient::locate(PartitionNumber partition, Instant deadline) {
  std::vector<net::Target> nodes;
  if (lookup_) {
    auto near = co_await lookup_->closest(partition_id(partition, table_.partitions()), kAskedMax, deadline);
    if (near.is(Code::cancelled)) co_return near.error();
    if (near.ok()) nodes = std::move(*near);
  }
  for (net::Target& node : some_nodes()) nodes.push_back(std::move(node));
  for (net::Target& node : nodes) {
    if (table_.find(partition)) co_return Status();
    if (env_.now() >= deadline) break;
    std::vector<std::uint32_t> wanted(1, partition);
    Status asked = co_await request_locations(std::move(node), std::move(wanted), deadline);
    if (asked.is(Code::cancelled)) co_return asked;
  }
  if (table_.find(partition)) co_return Status();
  co_return Error(Code::unreachable,
                  "no node that responded knows the location of partition " + std::to_string(partition));
}

template <class Method>
Task<Result<typename Method::Response>> RemotePartitionClient::ask_one(net::Target target,
                                                                       typename Method::Request request,
                                                                       Instant until) {
  if (local_ && target.id == self_) {
    // A local read need not wait, so a request with thousands of them would hold the loop.
    if (Method::kInfo.idempotent && LoopScheduler::payer(env_.loop()) != 0)
      CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
    co_return co_await local_->serve(std::move(request), until);
  }
  net::Channel* channel = peers_.connected(target.id, net::purpose_of(Method::kInfo));
  if (!channel) {
    auto made = co_await peers_.channel(std::move(target), net::purpose_of(Method::kInfo), until);
    if (made.is(Code::cancelled)) co_return Code::cancelled;
    // Whatever the error, no request was sent.
    if (!made.ok()) co_return Error(Code::unreachable, made.error().to_string());
    channel = *made;
  }
  const net::CallOptions options(until - env_.now());
  CO_ASSIGN_OR_RETURN(auto reply, co_await channel->template call<Method>(std::move(request), options));
  co_return std::move(reply.response);
}

template <class Method>
Task<Result<typename Method::Response>> RemotePartitionClient::ask(PartitionNumber partition,
                                                                   typename Method::Request request, Instant deadline) {
  std::vector<NodeId> asked;
  bool member_responded = false;
  Error last(Code::unreachable);
  while (asked.size() < kHopsMax) {
    if (!table_.find(partition)) {
      Status found = co_await locate(partition, deadline);
      if (found.is(Code::cancelled) || (!found.ok() && asked.empty())) co_return found.error();
    }
    std::optional<net::Target> target = table_.next_target(partition, asked, address_of_);
    if (!target && asked.empty())
      co_return Error(Code::not_leader, "no known leader for partition " + std::to_string(partition));
    if (!target || env_.now() >= deadline) break;
    const NodeId node = target->id;
    const Instant until = std::min(deadline, env_.now() + kMemberTimeout);
    auto response = co_await ask_one<Method>(std::move(*target), request, until);
    asked.push_back(node);
    if (!response.ok()) {
      last = std::move(response).error();
      if (last.is(Code::busy)) co_return last;
      if (may_retry(last.code())) table_.doubt(partition, node);
      // The caller decides what to do if the request may have been executed.
      if (!may_retry(last.code()) || !(Method::kInfo.idempotent || was_not_executed(last.code()))) co_return last;
      continue;
    }
    if (!response->redirect) {
      table_.confirm(partition, node);
      co_return std::move(*response);
    }
    last = Error(Code::not_leader);
    table_.learn(*response->redirect);
    if (std::ranges::count(response->redirect->members, node, &net::PartitionMember::id) > 0) member_responded = true;
  }
  // If no member responds, the partition may have moved to other nodes. Former members need not know where.
  if (!asked.empty() && !member_responded) table_.forget(partition);
  co_return last;
}

Task<Result<GetAnswer>> RemotePartitionClient::get(PartitionNumber partition, Key key, Instant deadline) {
  net::GetRecordRequest request{.partition = partition, .partition_key = key.partition_key, .name = key.name};
  CO_ASSIGN_OR_RETURN(auto response, co_await ask<net::GetRecord>(partition, std::move(request), deadline));
  GetAnswer answer;
  if (response.version != 0) answer.record = Record{std::move(key), response.version, std::move(response.value)};
  if (response.writer) answer.writer = from_name(*response.writer);
  co_return answer;
}

Task<Result<ScanAnswer>> RemotePartitionClient::scan(PartitionNumber partition, Id partition_key, ByteVector from,
                                                     ByteVector end, ScanLimits limits, Instant deadline) {
  net::ScanRecordsRequest request{partition,      partition_key, std::move(from), std::move(end),
                                  limits.records, limits.bytes,  std::nullopt};
  CO_ASSIGN_OR_RETURN(auto response, co_await ask<net::ScanRecords>(partition, std::move(request), deadline));
  ScanAnswer answer{.page = page_of(partition_key, response)};
  for (const net::TransactionId& name : response.writers) answer.writers.push_back(from_name(name));
  co_return answer;
}

Task<Result<Page>> RemotePartitionClient::scan_epoch(PartitionNumber partition, SnapshotEpoch epoch, Id partition_key,
                                                     ByteVector from, ByteVector end, ScanLimits limits,
                                                     Instant deadline) {
  net::ScanRecordsRequest request{partition,    partition_key, std::move(from), std::move(end), limits.records,
                                  limits.bytes, epoch};
  CO_ASSIGN_OR_RETURN(auto response, co_await ask<net::ScanRecords>(partition, std::move(request), deadline));
  co_return page_of(partition_key, response);
}

Task<Result<Outcome>> RemotePartitionClient::apply(PartitionNumber partition, const Command& command,
                                                   Instant deadline) {
  net::ApplyCommandRequest request{.partition = partition,
                                   .command = encode_command(command, LoopScheduler::payer(env_.loop())),
                                   .gives_way = command.batch.gives_way};
  CO_ASSIGN_OR_RETURN(auto response, co_await ask<net::ApplyCommand>(partition, std::move(request), deadline));
  auto outcome = decode<Outcome>(response.outcome);
  if (!outcome.ok()) co_return Error(Code::outcome_unknown, "invalid outcome in a response");
  co_return std::move(*outcome);
}

Task<Result<TransactionState>> RemotePartitionClient::state_of(TransactionId transaction, Instant deadline) {
  net::GetTransactionStateRequest request{.transaction = to_name(transaction)};
  CO_ASSIGN_OR_RETURN(auto response, co_await ask<net::GetTransactionState>(transaction.home, request, deadline));
  if (response.state > static_cast<std::uint8_t>(max_enum_value(TransactionState())))
    co_return Error(Code::bad_message, "invalid transaction state in a response");
  co_return static_cast<TransactionState>(response.state);
}

Task<void> RemotePartitionClient::reserve(PartitionNumber partition, Key key, Reserve step, Instant deadline) {
  net::ReserveRecordRequest request{partition, key.partition_key, std::move(key.name), step == Reserve::end};
  (void)(co_await ask<net::ReserveRecord>(partition, std::move(request), deadline)).ok();
}

}  // namespace vnetfs::dht
