#include "node/managers/replication/repair_client.h"

#include "net/messages/repair.h"

namespace vnetfs::node {

namespace {
// Copies wait at the target for memory, for the rate and for clients.
constexpr Duration kCopyTimeout = std::chrono::minutes(2);
constexpr Duration kProofTimeout = seconds(30);
constexpr Duration kEraseTimeout = seconds(10);
}  // namespace

Task<Result<RepairPort::Made>> RepairClient::copy(NodeId target, ChunkId chunk, std::uint32_t size,
                                                  std::vector<NodeId> sources, bool urgent) {
  Made made;
  if (target == self_) {
    CO_ASSIGN_OR_RETURN(CopyResult copied, co_await own_.copy(chunk, size, std::move(sources), urgent));
    made.receipt = std::move(copied.receipt);
    made.moved = copied.moved;
    made.lacks = std::move(copied.lacks);
    made.source = copied.source;
    made.fingerprint = copied.fingerprint;
    co_return made;
  }
  net::CopyChunkRequest request;
  request.chunk = chunk;
  request.size = size;
  request.sources = std::move(sources);
  request.urgent = urgent;
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::CopyChunk>(view_.target(target), std::move(request),
                                                                       net::CallOptions(kCopyTimeout)));
  CO_ASSIGN_OR_RETURN(made.receipt, decode<Receipt>(reply.response.receipt));
  bool fits = made.receipt.node == target && made.receipt.chunk == chunk && made.receipt.durable;
  if (!fits || !sealer_.sealed(made.receipt)) co_return Error(Code::failed, "the receipt is for another chunk");
  made.moved = reply.response.moved;
  made.lacks = std::move(reply.response.lacks);
  made.fingerprint = reply.response.fingerprint;
  if (reply.response.moved > 0) {
    made.source.emplace();
    made.source->node = reply.response.source;
    made.source->copy = CopyNumber(reply.response.source_epoch, reply.response.source_sequence);
  }
  co_return made;
}

Task<Result<bool>> RepairClient::prove(NodeId node, ChunkId chunk, CopyNumber at_least, net::Fingerprint known) {
  if (node == self_) co_return co_await own_.prove(chunk, at_least, known);
  net::VerifyChunksRequest request;
  net::CopyToVerify& copy = request.copies.emplace_back();
  copy.chunk = chunk;
  copy.epoch = at_least.epoch;
  copy.sequence = at_least.sequence;
  copy.fingerprint = known;
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::VerifyChunks>(view_.target(node), std::move(request),
                                                                          net::CallOptions(kProofTimeout)));
  if (reply.response.sound.size() != 1) co_return Error(Code::failed, "the response does not match the request");
  co_return reply.response.sound[0] == 1;
}

Task<Status> RepairClient::erase(NodeId node, ChunkId chunk, CopyNumber up_to) {
  return holders_.erase(node, chunk, up_to, kEraseTimeout);
}

}  // namespace vnetfs::node
