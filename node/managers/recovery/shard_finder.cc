#include "node/managers/recovery/shard_finder.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "net/typed_handlers.h"
#include "node/managers/recovery/call_member.h"

namespace vnetfs::node {

namespace {

constexpr Duration kFindShardsTimeout = seconds(20);
constexpr std::size_t kSearchedAtOnce = 16;

// Tries every possible form. That takes some thousand look-ups in memory.
std::vector<Id> shard_values_in(const ChunkStore& store, const ChunkId& chunk) {
  std::vector<Id> values;
  for (chunker::CodePolicy code{1, 1}; code.data < chunker::kShardsMax; ++code.data)
    for (code.parity = 1; code.shards() <= chunker::kShardsMax; ++code.parity)
      for (int i = 0; i < 2 * code.shards(); ++i) {
        const Id value = value_id(chunk, shard_form({.code = code, .compressed = i % 2 == 1}, i / 2));
        if (store.has(value) && values.size() < kHoldersMax) values.push_back(value);
      }
  return values;
}

Task<Result<net::FoundShards>> find_own_shards(ChunkService& service, ChunkId chunk) {
  const std::vector<Id> values = shard_values_in(service.store(), chunk);
  std::vector<Receipt> staged;
  for (const Id& value : values) {
    auto touched = co_await service.touch(value);
    if (touched.is(Code::not_found) || touched.is(Code::damaged)) continue;
    if (!touched.ok()) co_return touched.error();
    if (touched->chunk == chunk) staged.push_back(std::move(*touched));
  }
  net::FoundShards found;
  CO_ASSIGN_OR_RETURN(found.receipts, co_await service.sync(std::move(staged)));
  co_return found;
}

// Negative if they do not suffice.
int spare_shards(const std::vector<Receipt>& shards, const chunker::StripeLayout& layout) {
  Stripe stripe;
  for (const Receipt& receipt : shards)
    if (receipt.layout == layout) stripe.shards.push_back({receipt.node, receipt.copy, receipt.form});
  return stripe.distinct() - layout.code.data;
}

}  // namespace

void ShardFinder::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::FindShards>(
      [this](net::RequestContext, net::FindShardsRequest request) { return find_own_shards(own_, request.chunk); });
}

Task<Result<net::FoundShards>> ShardFinder::shards_on(NodeId node, ChunkId chunk) {
  if (node == membership_.id()) return find_own_shards(own_, chunk);
  return call_member<net::FindShards>(env_, membership_, node, {chunk}, kFindShardsTimeout);
}

Task<Status> ShardFinder::ask(NodeId node, ChunkId chunk, std::vector<Receipt>& shards, Status& trouble) {
  const auto found = co_await shards_on(node, chunk);
  if (!found.ok()) {
    trouble = found.error();
    co_return Status();
  }
  for (const Receipt& receipt : found->receipts)
    if (receipt.node == node && receipt.chunk == chunk && receipt.durable && receipt.layout) shards.push_back(receipt);
  co_return Status();
}

std::vector<Receipt> best_stripe(std::vector<Receipt> shards) {
  if (shards.empty()) return shards;
  auto spare = [&shards](const Receipt& receipt) { return spare_shards(shards, *receipt.layout); };
  const chunker::StripeLayout best = *std::ranges::max_element(shards, {}, spare)->layout;
  std::erase_if(shards, [&best](const Receipt& receipt) { return receipt.layout != best; });
  return shards;
}

Task<Result<std::vector<Receipt>>> ShardFinder::find_stripe(ChunkId chunk) {
  const std::vector<dht::Member> members = current_members(membership_);
  std::vector<Receipt> shards;
  Status trouble;
  BoundedTasks tasks(env_.loop(), kSearchedAtOnce);
  for (const dht::Member& member : members)
    if (placement_.health(member.id) == HolderState::available)
      co_await tasks.start(ask(member.id, chunk, shards, trouble));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  shards = best_stripe(std::move(shards));
  if (shards.empty() || spare_shards(shards, *shards.front().layout) < 0) CO_RETURN_IF_ERROR(trouble);
  co_return shards;
}

}  // namespace vnetfs::node
