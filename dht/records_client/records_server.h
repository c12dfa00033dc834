// Serves the partitions that this node leads, to other nodes and to the node itself.
#pragma once

#include <memory>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task.h"
#include "base/time.h"
#include "dht/groups/host.h"
#include "dht/partition/command.h"
#include "dht/partition/partition_machine.h"
#include "dht/records_client/partition_table.h"
#include "dht/records_client/remote_partition_client.h"
#include "dht/records_client/reservations.h"
#include "net/dispatcher.h"

namespace vnetfs::dht {

// Decides when a command that changes records may be proposed: not while clients rely on the records that it changes.
class WriteAdmission {
 public:
  virtual ~WriteAdmission() = default;
  // An admitted command. Destroy it when the outcome is known, or when waiting for it was given up.
  class Admitted {
   public:
    virtual ~Admitted() = default;
  };

  // Whether the command may be proposed immediately, without admit().
  virtual bool admits(PartitionNumber partition, const Command& command) = 0;
  // Waits until the command may be proposed; the caller must do so before its next wait. `busy`: try again. The command
  // must remain valid during the call. Null if this node does not lead the partition, so that a proposal will fail.
  virtual Task<Result<std::unique_ptr<Admitted>>> admit(PartitionNumber partition, const Command& command,
                                                        Instant deadline) = 0;
};

class RecordsServer final : public RecordsService {
 public:
  // All references must outlive this object. `table` is the node's own table; the locations known to its groups are
  // added to it.
  RecordsServer(Env& env, NodeId self, groups::Host& host, PartitionTable& table, AddressOf address_of);

  // Registers the messages; the dispatcher must not be in use yet.
  void serve_records(net::Dispatcher& dispatcher);

  Task<Result<net::GetRecordResponse>> serve(net::GetRecordRequest request, Instant deadline) override;
  Task<Result<net::ScanRecordsResponse>> serve(net::ScanRecordsRequest request, Instant deadline) override;
  Task<Result<net::ApplyCommandResponse>> serve(net::ApplyCommandRequest request, Instant deadline) override;
  Task<Result<net::GetTransactionStateResponse>> serve(net::GetTransactionStateRequest request,
                                                       Instant deadline) override;
  Task<Result<net::ReserveRecordResponse>> serve(net::ReserveRecordRequest request, Instant deadline) override;
  net::FindPartitionsResponse find(const net::FindPartitionsRequest& request);

  // Consulted before commands are proposed. It must outlive this object; null by default.
  void set_admission(WriteAdmission* admission) { admission_ = admission; }
  std::uint32_t partitions() const { return table_.partitions(); }
  // Called when another member announced a new location of a partition.
  void on_announcement(std::function<void(PartitionNumber)> observer) { on_announcement_ = std::move(observer); }
  // The location of a partition as known to its replica on this node, or else from the table.
  std::optional<net::PartitionLocation> location_of(PartitionNumber partition);
  // What a caller gets if this node's replica cannot be read: `busy`, unless it is the only one. It may have been
  // removed during the read. If it is damaged, another one is about to lead.
  Error read_failure(PartitionNumber partition, const Error& error) const;

 private:
  // Whether the partition accepts the command now, if this node leads it.
  Status check_command(PartitionNumber partition, const Command& command);
  // Returns when the partition can be read. Sets `redirect` if that is not possible on this node.
  Task<Status> await_readable(PartitionNumber partition, std::optional<net::PartitionLocation>& redirect,
                              Instant deadline);
  bool may_be_unreadable(PartitionNumber partition, const Command& command);
  Task<Status> check_readable(PartitionNumber partition, Command command);
  PartitionMachine* machine(PartitionNumber partition);
  net::PartitionLocation redirect(PartitionNumber partition);
  std::optional<net::PartitionLocation> local_location(PartitionNumber partition);

  Env& env_;
  const NodeId self_;
  groups::Host& host_;
  PartitionTable& table_;
  AddressOf address_of_;
  WriteAdmission* admission_ = nullptr;
  Reservations reservations_;
  std::function<void(PartitionNumber)> on_announcement_;
  Counter& gets_;
  Counter& scans_;
  Counter& scanned_;
  Counter& commands_;
  Counter& redirects_;
  Counter& congested_;
  Counter& gave_way_;
};

}  // namespace vnetfs::dht
