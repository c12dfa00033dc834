// Reports on this node, its replicas, and the members that it knows.
#pragma once

#include <string>

#include "net/dispatcher.h"
#include "net/messages/admin.h"
#include "node/server/admin/status_service.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class NodeReporter {
 public:
  // The arguments must outlive it.
  NodeReporter(Env& env, dht::Membership& membership, Metadata& metadata, ChunkStore& chunks,
               const DiskMonitor& data_disk, const net::NodeLocation& location, std::string version);
  // Registers the message handlers, so the dispatcher must not be in use yet.
  void serve(net::Dispatcher& dispatcher, StatusService& status);
  net::NodeReport report() const;

 private:
  net::ListMembersResponse members() const;
  void report_partitions(net::StatusReport& response) const;
  void report_old_disks(net::StatusReport& response) const;

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  ChunkStore& chunks_;
  const DiskMonitor& data_disk_;
  const std::string version_;
  const Instant started_;
};

}  // namespace vnetfs::node
