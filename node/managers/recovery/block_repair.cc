#include "node/managers/recovery/block_repair.h"

#include "base/pool.h"
#include "node/server/scan/spare.h"

namespace vnetfs::node {

namespace {
constexpr Duration kBlockRepairTimeout = seconds(20);
// The first owners may be full or down.
constexpr std::size_t kBlockRepairTargets = 8;
}  // namespace

Task<Status> BlockRepair::repair(ChunkId chunk) {
  CO_ASSIGN_OR_RETURN(const auto record, co_await records_.get(chunk, kBlockRepairTimeout));
  if (!record || record->unreferenced_since != 0) co_return Status();
  if (placement_.in_tier(*record) || spare(*record, placement_).readable()) co_return Status();
  CO_ASSIGN_OR_RETURN(const ShardFinder::FoundRemains found, co_await finder_.find_remains(chunk));
  auto work = [chunk, values = found.values] { return combine_blocks(chunk, values); };
  const CombinedChunk combined = co_await env_.pool().run(std::move(work));
  if (!combined.complete()) co_return found.trouble;
  Status stored = Code::too_few_nodes;
  const std::vector<NodeId> targets = placement_.owners(chunk, kBlockRepairTargets);
  for (const NodeId& node : targets) {
    if (placement_.health(node) != HolderState::available) continue;
    stored = co_await store_on(node, chunk, combined.stored);
    if (stored.ok() || stored.is(Code::cancelled)) break;
  }
  if (stored.ok()) on_repaired_(chunk);
  co_return stored;
}

Task<Status> BlockRepair::store_on(NodeId node, ChunkId chunk, Buffer stored) {
  const ValueForm form = form_of(*chunker::decode_header(stored));
  CO_RETURN_IF_ERROR(co_await holders_.put(node, chunk, form, std::move(stored), kBlockRepairTimeout));
  std::vector<Receipt> receipts(1);
  CO_ASSIGN_OR_RETURN(receipts.front(), co_await prove(holders_, node, chunk, kBlockRepairTimeout));
  co_return co_await records_.add_holders(std::move(receipts), kBlockRepairTimeout);
}

}  // namespace vnetfs::node
