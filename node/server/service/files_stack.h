// The file system on one node: names, chunk records, uploads and chunk access over the cluster's records.
#pragma once

#include <functional>

#include "node/client/remote/members_view.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/service/chunk_service.h"
#include "node/server/service/file_service.h"
#include "node/server/service/member_holders.h"
#include "node/server/service/record_locator.h"

namespace vnetfs::node {

class FilesStack {
 public:
  // The number of nodes on which a write with this partition key is durable when it is acknowledged.
  using DurableAt = std::function<Redundancy(const Id& partition_key)>;

  // The arguments must outlive it. Registers its message handlers, so the dispatcher must not be in use yet.
  FilesStack(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records,
             ChunkStore& chunks, TreeOptions tree, DurableAt durable_at, dht::PartitionClient& partitions,
             dht::EpochCoordinator& epochs);
  Task<void> stop();

  Tree& tree() { return tree_; }
  FileService& service() { return service_; }
  Snapshots& snapshots() { return snapshots_; }
  ChunkRecords& chunk_records() { return chunk_records_; }
  ChunkReader& reader() { return reader_; }
  MemberHolders& holders() { return holders_; }
  const ReceiptSealer& sealer() const { return sealer_; }
  ChunkService& chunk_service() { return chunk_service_; }

 private:
  FileServiceOptions service_options(DurableAt durable_at);
  ChunkAccess chunk_access();

  dht::Membership& membership_;
  ReceiptSealer sealer_;
  ChunkTokenSealer tokens_;
  ChunkRecords chunk_records_;
  ChunkService chunk_service_;
  MembersView view_;
  RemoteHolders others_;
  MemberHolders holders_;
  Tree tree_;
  Namespace names_;
  Snapshots snapshots_;
  RecordLocator locator_;
  ChunkReader reader_;
  FileService service_;
};

}  // namespace vnetfs::node
