#include "node/managers/replication/repair_client.h"

#include "net/messages/repair.h"

namespace vnetfs::node {

namespace {
// Copies wait at the target for memory, for the rate and for clients.
constexpr Duration kCopyTimeout = std::chrono::minutes(2);
constexpr Duration kProofTimeout = seconds(30), kShardSyncTimeout = seconds(30);
constexpr Duration kEraseTimeout = seconds(10);
}  // namespace

bool RepairClient::is_for(const Receipt& receipt, const NodeId& node, const Id& value) const {
  return receipt.node == node && value_id(receipt.chunk, receipt.form) == value && sealer_.sealed(receipt);
}

Task<Result<net::CopyResult>> RepairClient::make(NodeId target, net::CopyChunkRequest request) {
  if (target == self_) co_return co_await own_.copy(std::move(request));
  const Id value = value_id(request.chunk, request.shard);
  CO_ASSIGN_OR_RETURN(auto reply, co_await peers_.call<net::CopyChunk>(view_.target(target), std::move(request),
                                                                       net::CallOptions(kCopyTimeout)));
  const net::CopyResult& made = reply.response;
  if (!made.receipt.durable || !is_for(made.receipt, target, value))
    co_return Error(Code::failed, "the receipt is for another chunk");
  co_return made;
}

Task<Result<net::EncodedChunk>> RepairClient::encode(NodeId holder, net::EncodeChunkRequest request) {
  CO_ASSIGN_OR_RETURN(net::EncodedChunk made, co_await holders_.encode(holder, request, Buffer(), kCopyTimeout));
  bool fits = made.receipts.size() == request.targets.size() && made.fingerprints.size() == request.targets.size();
  for (std::size_t i = 0; fits && i < request.targets.size(); ++i) {
    const auto& layout = made.receipts[i].layout;
    fits =
        layout && layout->code == request.code && made.fingerprints[i].length > 0 &&
        is_for(made.receipts[i], request.targets[i], value_id(request.chunk, shard_form(*layout, static_cast<int>(i))));
  }
  if (!fits) co_return Error(Code::failed, "the receipts are for other shards");
  co_return made;
}

Task<Result<Receipt>> RepairClient::sync(Receipt staged) {
  if (staged.durable) co_return staged;
  std::vector<Receipt> one(1, staged);
  CO_ASSIGN_OR_RETURN(const auto synced, co_await holders_.sync(staged.node, std::move(one), kShardSyncTimeout));
  if (synced.size() != 1 || !synced[0].durable || !is_for(synced[0], staged.node, value_id(staged.chunk, staged.form)))
    co_return Error(Code::failed, "the receipt is for another shard");
  co_return synced[0];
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
