// Accesses partitions over the network: finds the leader, follows redirects, and updates the partition table.
#pragma once

#include <functional>
#include <vector>

#include "base/env.h"
#include "dht/partition/command.h"
#include "dht/records_client/partition_client.h"
#include "dht/records_client/partition_table.h"
#include "net/messages/records.h"

namespace vnetfs::dht {

// Transaction ids in messages.
inline net::TransactionId to_name(const TransactionId& transaction) {
  return {transaction.home, transaction.operation.session, transaction.operation.sequence};
}

inline TransactionId from_name(const net::TransactionId& name) { return {name.home, {name.session, name.sequence}}; }

// The partitions of this node, accessed without the network.
class RecordsService {
 public:
  virtual ~RecordsService() = default;
  virtual Task<Result<net::GetRecordResponse>> serve(net::GetRecordRequest request, Instant deadline) = 0;
  virtual Task<Result<net::ScanRecordsResponse>> serve(net::ScanRecordsRequest request, Instant deadline) = 0;
  virtual Task<Result<net::ApplyCommandResponse>> serve(net::ApplyCommandRequest request, Instant deadline) = 0;
  virtual Task<Result<net::GetTransactionStateResponse>> serve(net::GetTransactionStateRequest request,
                                                               Instant deadline) = 0;
  virtual Task<Result<net::ReserveRecordResponse>> serve(net::ReserveRecordRequest request, Instant deadline) = 0;
};

// Finds the nodes closest to an id, for topologies in which not all nodes are known.
class NodeLookup {
 public:
  virtual ~NodeLookup() = default;
  virtual Task<Result<std::vector<net::Target>>> closest(Id id, std::size_t count, Instant deadline) = 0;
};

class RemotePartitionClient final : public PartitionClient {
 public:
  // Returns nodes to ask for locations: all known ones, at least one.
  using KnownNodes = std::function<std::vector<net::Target>()>;

  RemotePartitionClient(Env& env, net::Peers& peers, PartitionTable& table, AddressOf address_of,
                        KnownNodes known_nodes)
      : env_(env),
        peers_(peers),
        table_(table),
        address_of_(std::move(address_of)),
        known_nodes_(std::move(known_nodes)) {}

  // Requests to this node are served directly.
  void set_local(NodeId self, RecordsService* local) {
    self_ = self;
    local_ = local;
  }
  void set_lookup(NodeLookup* lookup) { lookup_ = lookup; }

  std::uint32_t partitions() const override { return table_.partitions(); }
  Task<Status> find_partitions(Instant deadline) override;
  Task<Result<GetAnswer>> get(PartitionNumber partition, Key key, Instant deadline) override;
  Task<Result<ScanAnswer>> scan(PartitionNumber partition, Id partition_key, ByteVector from, ByteVector end,
                                ScanLimits limits, Instant deadline) override;
  Task<Result<Page>> scan_epoch(PartitionNumber partition, SnapshotEpoch epoch, Id partition_key, ByteVector from,
                                ByteVector end, ScanLimits limits, Instant deadline) override;
  Task<Result<Outcome>> apply(PartitionNumber partition, const Command& command, Instant deadline) override;
  Task<Result<TransactionState>> state_of(TransactionId transaction, Instant deadline) override;
  Task<void> reserve(PartitionNumber partition, Key key, Reserve step, Instant deadline) override;
  // Asks other nodes where the partition is, until the table contains its location.
  Task<Status> locate(PartitionNumber partition, Instant deadline);

 private:
  // Searches for the leader: asks each member at most once, without pauses, until one may have executed the request.
  template <class Method>
  Task<Result<typename Method::Response>> ask(PartitionNumber partition, typename Method::Request request,
                                              Instant deadline);
  template <class Method>
  Task<Result<typename Method::Response>> ask_one(net::Target target, typename Method::Request request, Instant until);
  Task<Status> request_locations(net::Target target, std::vector<std::uint32_t> partitions, Instant deadline);
  std::vector<net::Target> some_nodes();

  Env& env_;
  net::Peers& peers_;
  PartitionTable& table_;
  AddressOf address_of_;
  KnownNodes known_nodes_;
  NodeId self_;
  RecordsService* local_ = nullptr;
  NodeLookup* lookup_ = nullptr;
};

}  // namespace vnetfs::dht
