// Status reports of a node about itself and its cluster, and the requests of administrators.
#pragma once

#include <memory>
#include <string>

#include "dht/cluster/decision_store.h"
#include "net/dispatcher.h"
#include "net/messages/admin.h"
#include "net/messages/old_disks.h"
#include "net/messages/read_records.h"
#include "node/model/access/access_registry_adapter.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class AdminService {
 public:
  // The arguments must outlive it.
  AdminService(Env& env, dht::Membership& membership, Metadata& metadata, ChunkStore& chunks,
               const DiskMonitor& data_disk, std::string version);
  // Registers the message handlers, so the dispatcher must not be in use yet.
  void serve(net::Dispatcher& dispatcher);

  net::ListMembersResponse members() const;
  net::NodeReport report() const;
  net::ReportPartitionsResponse partitions() const;
  net::ReportOldDisksResponse old_disks() const;

 private:
  // The reports of all members that are not dead. Members that do not respond in time are left out.
  Task<Result<net::ReportNodesResponse>> nodes_everywhere(Instant deadline);
  Task<Result<net::ReportPartitionsResponse>> partitions_everywhere(Instant deadline);

  Task<Result<net::ReportOldDisksResponse>> old_disks_everywhere(Instant deadline);
  void serve_old_disks(net::Dispatcher& dispatcher);
  void serve_views(net::Dispatcher& dispatcher);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  ChunkStore& chunks_;
  const DiskMonitor& data_disk_;
  const std::string version_;
  const Instant started_;
};

}  // namespace vnetfs::node
