#include "node/managers/replication/repair_client.h"

#include "net/messages/repair.h"

namespace vnetfs::node {

namespace {
// Copies wait at the target for memory, for the rate and for clients.
constexpr Duration kCopyTimeout = std::chrono::minutes(2);
constexpr Duration kProofTimeout = seconds(30);
constexpr Duration kEraseTimeout = seconds(10);
}  // namespace

Task<Result<net::CopyResult>> RepairClient::copy(NodeId target, ChunkId chunk, std::uint32_t size,
                                                 std::vector<NodeId> sources, bool urgent) {
  if (target == self_) co_return co_await own_.copy(chunk, size, std::move(sources), urgent);
  net::CopyChunkRequest request{chunk, size, std::move(sources), urgent};
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::CopyChunk>(view_.target(target), std::move(request),
                                                                       net::CallOptions(kCopyTimeout)));
  const net::CopyResult& made = reply.response;
  bool fits = made.receipt.node == target && made.receipt.chunk == chunk && made.receipt.durable;
  if (!fits || !sealer_.sealed(made.receipt)) co_return Error(Code::failed, "the receipt is for another chunk");
  co_return made;
}

Task<Result<bool>> RepairClient::prove(NodeId node, ChunkId chunk, CopyNumber at_least, net::Fingerprint known) {
  if (node == self_) co_return co_await own_.prove(chunk, at_least, known);
  net::VerifyChunkRequest request{chunk, at_least, known};
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::VerifyChunk>(view_.target(node), std::move(request),
                                                                         net::CallOptions(kProofTimeout)));
  co_return reply.response.intact;
}

Task<Status> RepairClient::erase(NodeId node, ChunkId chunk, CopyNumber up_to) {
  return holders_.erase(node, chunk, up_to, kEraseTimeout);
}

}  // namespace vnetfs::node
