#include "node/managers/recovery/shard_finder.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "net/messages/repair.h"
#include "net/typed_handlers.h"
#include "node/managers/recovery/call_member.h"

namespace vnetfs::node {

namespace {

constexpr Duration kFindShardsTimeout = seconds(20);
constexpr std::size_t kSearchedAtOnce = 16;
// A hard disk needs seconds for each bad sector.
constexpr Duration kReadRemainsTimeout = seconds(60);
constexpr std::size_t kRemainsMax = 2 * chunker::kShardsMax;

bool has_remains(const ChunkStore& store, const Id& value) { return store.has(value) || store.quarantined(value); }

// Tries every possible form. That takes some thousand look-ups in memory.
std::vector<ValueForm> shard_forms_in(const ChunkStore& store, const ChunkId& chunk) {
  std::vector<ValueForm> forms;
  for (chunker::CodePolicy code{1, 1}; code.data < chunker::kShardsMax; ++code.data)
    for (code.parity = 1; code.shards() <= chunker::kShardsMax; ++code.parity)
      for (int i = 0; i < 2 * code.shards(); ++i) {
        const ValueForm form = shard_form({.code = code, .compressed = i % 2 == 1}, i / 2);
        if (has_remains(store, value_id(chunk, form)) && forms.size() < kHoldersMax) forms.push_back(form);
      }
  return forms;
}

Task<Result<Remains>> read_own_remains(ChunkStore& store, ChunkId chunk, std::uint32_t skip) {
  std::vector<ValueForm> forms = shard_forms_in(store, chunk);
  if (has_remains(store, chunk)) forms.push_back(0);
  if (skip >= forms.size()) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Remains remains, co_await store.remains(value_id(chunk, forms[skip])));
  // The id tells the form of a shard whose header is lost.
  if (remains.form == 0) remains.form = forms[skip];
  co_return remains;
}

Task<Result<net::Reply<net::ReadRemains>>> send_remains(ChunkStore& store, net::ReadRemainsRequest request) {
  CO_ASSIGN_OR_RETURN(Remains remains, co_await read_own_remains(store, request.chunk, request.skip));
  net::ReadRemainsResponse response{.form = remains.form};
  for (const auto state : remains.blocks) response.blocks.push_back(static_cast<std::uint8_t>(state));
  co_return net::Reply<net::ReadRemains>(std::move(response), std::move(remains.bytes));
}

Task<Result<net::FoundShards>> find_own_shards(ChunkService& service, ChunkId chunk) {
  const std::vector<ValueForm> forms = shard_forms_in(service.store(), chunk);
  std::vector<Receipt> staged;
  for (const ValueForm form : forms) {
    if (!service.store().has(value_id(chunk, form))) continue;
    auto touched = co_await service.touch(value_id(chunk, form));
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
  dispatcher.on<net::ReadRemains>(
      [this](net::RequestContext, net::ReadRemainsRequest request) { return send_remains(own_.store(), request); });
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

Task<Result<Remains>> ShardFinder::remains_on(dht::Member member, ChunkId chunk, std::uint32_t skip) {
  if (member.id == membership_.id()) co_return co_await read_own_remains(own_.store(), chunk, skip);
  const net::Target target(member.id, member.address);
  const net::ReadRemainsRequest request{chunk, skip};
  const net::CallOptions options(kReadRemainsTimeout);
  CO_ASSIGN_OR_RETURN(auto reply, co_await membership_.peers().call<net::ReadRemains>(target, request, options));
  Remains remains{.form = reply.response.form, .bytes = std::move(reply.payload)};
  for (const auto state : reply.response.blocks) remains.blocks.push_back(static_cast<wal::values::BlockState>(state));
  co_return remains;
}

Task<Status> ShardFinder::collect_remains(dht::Member member, ChunkId chunk, FoundRemains& found) {
  for (std::uint32_t skip = 0; found.values.size() < kRemainsMax; ++skip) {
    auto remains = co_await remains_on(member, chunk, skip);
    if (!remains.ok() && !remains.is(Code::not_found)) found.trouble = remains.error();
    if (!remains.ok()) break;
    found.values.push_back(std::move(*remains));
  }
  co_return Status();
}

Task<Result<ShardFinder::FoundRemains>> ShardFinder::find_remains(ChunkId chunk) {
  const std::vector<dht::Member> members = current_members(membership_);
  FoundRemains found;
  BoundedTasks tasks(env_.loop(), kSearchedAtOnce);
  for (const dht::Member& member : members) {
    const bool available = placement_.health(member.id) == HolderState::available;
    found.all_asked = found.all_asked && available;
    if (available) co_await tasks.start(collect_remains(member, chunk, found));
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return found;
}

}  // namespace vnetfs::node
