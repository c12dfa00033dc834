#include "node/server/metadata/partition_sizes.h"

#include "dht/partition/partition_machine.h"
#include "net/messages/status.h"

namespace vnetfs::node {

namespace {
constexpr Duration kAskedEvery = std::chrono::minutes(1);
constexpr Duration kAskTimeout = seconds(5);
constexpr Duration kMeanValid = seconds(1);
}  // namespace

std::optional<std::uint64_t> PartitionSizes::counted(dht::PartitionNumber partition) const {
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  if (!machine) return std::nullopt;
  return machine->state().records().size();
}

bool PartitionSizes::crowded(dht::PartitionNumber partition) {
  std::optional<std::uint64_t> size = counted(partition);
  if (!size) {
    request(partition);
    auto known = reported_.find(partition);
    size = known == reported_.end() ? 0 : known->second;
  }
  return crowded(*size, mean());
}

double PartitionSizes::mean() {
  if (env_.now() < mean_until_) return mean_;
  std::uint64_t records = 0, partitions = 0;
  for (dht::groups::GroupId group : host_.groups()) {
    records += counted(group).value_or(0);
    ++partitions;
  }
  for (const auto& [partition, size] : reported_) {
    if (counted(partition)) continue;
    records += size;
    ++partitions;
  }
  mean_ = partitions == 0 ? 0 : static_cast<double>(records) / static_cast<double>(partitions);
  mean_until_ = env_.now() + kMeanValid;
  return mean_;
}

void PartitionSizes::request(dht::PartitionNumber partition) {
  auto leader = table_.next_target(partition, std::vector<NodeId>(), nullptr);
  if (!leader || group_.cancelled()) return;
  Instant& until = asked_[leader->id];
  if (env_.now() < until) return;
  until = env_.now() + kAskedEvery;
  group_.spawn(ask(std::move(*leader)));
}

Task<void> PartitionSizes::ask(net::Target leader) {
  const net::CallOptions options(kAskTimeout);
  const net::ReportStatusRequest request(net::status::kPartitions, false);
  auto reply = co_await peers_.call<net::ReportStatus>(std::move(leader), request, options);
  if (!reply.ok()) co_return;
  for (const net::PartitionReport& report : reply->response.partitions) reported_[report.id] = report.records;
}

}  // namespace vnetfs::node
