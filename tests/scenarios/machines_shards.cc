#include "tests/scenarios/machines_shards.h"

#include "base/hash.h"
#include "chunker/pack.h"
#include "node/server/disks/chunk_store.h"
#include "tools/remote/apply_policy.h"

namespace vnetfs::sim::failure_domains {

namespace {

Task<Status> compare_shards(remote::Remote& at, const Shared& shared, std::size_t file, ChunkId id,
                            node::Stripe stripe) {
  auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(shared.files[file]), {chunker::Compression::lz4});
  chunk.id = id;  // with its salt
  const std::vector<Buffer> shards = chunker::make_shards(stripe.layout.code, chunk.id, chunk.stored);
  std::set<int> indexes;
  for (const node::Holder& holder : stripe.shards) {
    const auto held =
        co_await at.holders.get_shard(holder.node, chunk.id, holder.shard, 0, kChunkStoredMax, kRequestTimeout);
    if (!held.ok()) co_return Error(Code::busy, "cannot read a shard: " + held.error().to_string());
    const int index = node::shard_index(holder.shard);
    const bool falsified = file == 0 && index == shared.falsified_shard;
    if ((!falsified || shared.scrub_started) && !equal(held->bytes, shards[static_cast<std::size_t>(index)]))
      co_return Error(falsified ? Code::busy : Code::damaged,
                      "shard " + std::to_string(index) + " of " + chunk.id.short_hex() + " is wrong");
    indexes.insert(index);
  }
  if (indexes.size() < shards.size()) co_return Error(Code::busy, "a shard of " + chunk.id.short_hex() + " is missing");
  // Two overlapping repairs may both rebuild a shard. Later steps rely on its holder, so one must be dropped first.
  if (stripe.shards.size() > shards.size())
    co_return Error(Code::busy, "a shard of " + chunk.id.short_hex() + " is there twice");
  co_return Status();
}

Task<Status> replace_shard(node::ChunkStore& store, Id id) {
  CO_ASSIGN_OR_RETURN(const node::Chunk value, co_await store.get(id));
  CO_ASSIGN_OR_RETURN(chunker::ShardHeader header, chunker::check_shard(value.bytes));
  Buffer wrong = Buffer::copy_of(value.bytes);
  wrong.writable()[wrong.size() / 2] ^= 1;
  header.checksum = chunker::shard_checksum(wrong);
  chunker::encode_shard_header(header, wrong.writable().first(chunker::kHeaderSize));
  CO_RETURN_IF_ERROR(co_await store.erase(id, value.number));
  CO_RETURN_IF_ERROR(co_await store.put(id, std::move(wrong), value.form));
  co_return Status();
}

Task<Status> replace_shard_offline(Env& env, Id id) {
  node::ChunkStoreOptions options;
  CO_ASSIGN_OR_RETURN(const auto store, co_await node::ChunkStore::open(env, "data/chunks", options));
  const Status replaced = co_await replace_shard(*store, id);
  CO_RETURN_IF_ERROR(co_await store->stop());
  co_return replaced;
}

}  // namespace

ByteVector codable_content(Random& random, bool compressible) {
  ByteVector content(node::kCodedBytesMin + random.below(4 * kKiB));
  random.fill(content);
  if (compressible) content.resize(2 * content.size());
  return content;
}

bool can_hold(Fleet& fleet, chunker::CodePolicy code) {
  std::map<std::size_t, std::set<std::size_t>> disks;
  for (const FleetNode* node : fleet.active()) disks[node->machine].insert(node->disk);
  int room = 0;
  for (const auto& [machine, its_disks] : disks) room += std::min<int>(static_cast<int>(its_disks.size()), code.parity);
  return room >= code.shards();
}

Task<Status> try_policy(remote::Remote& at, Shared& shared) {
  node::AttributeChange change;
  change.policy.emplace().inline_max = kSmallFileMax;
  change.policy->chunks.code = shared.code;
  CO_RETURN_IF_ERROR(co_await at.names.set(shared.policy_path, false, change, kRequestTimeout));
  CO_RETURN_IF_ERROR(co_await remote::apply_policy(at, shared.policy_path));
  co_return Status();
}

Task<Status> try_converted(remote::Remote& at, Shared& shared) {
  for (std::size_t number = 0; number < shared.files.size(); ++number) {
    const std::string directory = "/" + std::to_string(number);
    if (shared.files[number].size() < node::kCodedBytesMin ||
        (shared.policy_path != "/" && shared.policy_path != directory))
      continue;
    std::vector<ChunkId> chunk(1);
    CO_ASSIGN_OR_RETURN(chunk.front(), co_await chunk_of_file(at.files, directory + "/file", kRequestTimeout));
    CO_ASSIGN_OR_RETURN(const auto records, co_await at.files.find_chunks(chunk, kRequestTimeout));
    const std::optional<node::ChunkRecord>& record = records.at(0);
    if (!record || !record->readable()) co_return Error(Code::damaged, "the chunk of " + directory + " is lost");
    if (number == 0) shared.first_stripe = record->stripe;
    if (!can_hold(shared.fleet, shared.code)) continue;
    const chunker::CodePolicy code = record->stripe ? record->stripe->layout.code : chunker::CodePolicy();
    if (code != shared.code || record->holders.empty() != code.coded())
      co_return Error(Code::busy, directory + " has the code " + to_string(code) + " and " +
                                      std::to_string(record->holders.size()) + " copies, not " +
                                      to_string(shared.code));
    if (record->stripe) CO_RETURN_IF_ERROR(co_await compare_shards(at, shared, number, chunk.front(), *record->stripe));
  }
  co_return Status();
}

std::size_t damage_shards(FleetNode& node, const ChunkId& chunk) {
  constexpr std::size_t kIdAt = 16;  // in the header
  std::size_t damaged = 0;
  ByteVector page(Content::kPage + chunker::kHeaderSize - 1);
  for (const InodePtr& file : node.host->drive().files().files())
    for (std::uint64_t number : file->content.written_pages()) {
      const std::uint64_t offset = number * Content::kPage;
      const std::string_view text = as_text(page).substr(0, file->content.read(offset, page)),
                             id = as_text(chunk.bytes);
      for (std::size_t at = text.find(id, kIdAt); at != text.npos; at = text.find(id, at + 1)) {
        if (!chunker::decode_shard_header(as_bytes(text.substr(at - kIdAt))).ok()) continue;
        file->content.flip_bit(offset + at + 2 * chunker::kHeaderSize, 0);
        ++damaged;
      }
    }
  return damaged;
}

Status falsify_shard(FleetNode& node, const ChunkId& chunk, node::ValueForm form) {
  Machine& host = *node.host;
  host.stop();
  host.world().run_until([&host] { return !host.running(); });
  const Status replaced = host.world().run(host, replace_shard_offline, node::value_id(chunk, form));
  host.restart();
  return replaced;
}

}  // namespace vnetfs::sim::failure_domains
