// What reports tell clients that may not read everything. A total that depends on what is stored, even a rounded one or
// a state such as "full", would tell such a client whether content that it stores existed before: it could first store
// other files until the next step is near. Chunk ids in events would tell which content exists.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "net/dispatcher.h"
#include "net/messages/admin.h"
#include "net/messages/repair.h"
#include "net/messages/replication.h"
#include "net/messages/space.h"
#include "node/model/access/chunk_tokens.h"

namespace vnetfs::node {

// Leave out everything that is derived from the numbers of chunks, records and bytes, or from free space.
void limit(net::ReportNodesResponse& response);
void limit(net::ReportPartitionsResponse& response);
void limit(net::ReportMaintenanceResponse& response);
void limit(net::ReportDisksResponse& response);
void limit(net::ReportReplicationResponse& response);
// Returns only the metrics about the health of the node, from all of them in Prometheus' format.
std::string limited_metrics(std::string_view text);
// Only events about nodes are left.
void limit(net::ListEventsResponse& response);

// The response for this client.
template <class Response>
Task<Result<Response>> limited(const net::PeerInfo* client, Task<Result<Response>> answer) {
  auto response = co_await std::move(answer);
  if (response.ok() && !reads_everything(*client)) limit(*response);
  co_return response;
}

}  // namespace vnetfs::node
