#include "tests/unit/node/file_rig.h"

#include <algorithm>

#include "base/mac.h"
#include "dht/ring/ring.h"
#include "tests/sim/dice.h"

namespace vnetfs::node {

ByteVector random_bytes(std::size_t size, std::uint64_t seed) {
  sim::Dice dice(seed);
  ByteVector bytes(size);
  dice.fill(bytes);
  return bytes;
}

void MemoryHolders::restart(std::size_t number) {
  Node& state = node(number);
  ++state.epoch;
  state.sequence = 0;
  std::erase_if(state.copies, [](const auto& copy) { return !copy.second.durable; });
}

std::vector<NodeId> MemoryHolders::owners(const ChunkId& chunk, std::size_t count) {
  std::vector<dht::RingNode> members;
  for (const auto& [id, state] : nodes_) members.push_back({id, 1, ""});
  return dht::Ring(std::move(members)).owners(chunk, count);
}

// As on a real node: existing bytes get a receipt if they match the id, and are discarded otherwise.
bool MemoryHolders::found(Node& node, const ChunkId& chunk) {
  auto copy = node.copies.find(chunk);
  if (copy == node.copies.end()) return false;
  if (is_chunk(chunk, copy->second.form, copy->second.stored.view())) return true;
  node.copies.erase(copy);
  return false;
}

Receipt MemoryHolders::receipt(const NodeId& node, const ChunkId& chunk, const Copy& copy, bool checked) const {
  Receipt receipt;
  receipt.checked = checked;
  receipt.node = node;
  receipt.chunk = chunk_of(chunk, copy.form);
  if (is_shard(copy.form)) receipt.layout = chunker::decode_shard_header(copy.stored)->layout;
  receipt.copy = copy.number;
  receipt.length = static_cast<std::uint32_t>(copy.stored.size());
  receipt.form = copy.form;
  sealer_.seal(receipt);
  return receipt;
}

Task<Result<MemoryHolders::Node*>> MemoryHolders::reach(NodeId id, Duration timeout) {
  Node& node = nodes_.at(id);
  Duration wait = std::min(timeout, node.delay);
  if (wait > Duration(0)) CO_RETURN_IF_ERROR(co_await sleep_for(env_, wait));
  if (node.delay > timeout) co_return Code::timed_out;
  if (node.dead) co_return Code::unreachable;
  co_return &node;
}

Task<Result<Receipt>> MemoryHolders::put(NodeId id, ChunkId chunk, std::uint16_t form, Buffer stored,
                                         Duration timeout) {
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, timeout));
  ++puts;
  chunk = value_id(chunk, form);
  const bool existed = found(*node, chunk);
  Copy& copy = node->copies[chunk];
  if (!existed) {
    copy.stored = std::move(stored);
    copy.form = form;
  }
  copy.number = CopyNumber(node->epoch, ++node->sequence);
  co_return receipt(id, chunk, copy, existed);
}

Task<Result<Receipt>> MemoryHolders::touch(NodeId id, ChunkId chunk, Duration timeout) {
  ++touches;
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, timeout));
  if (!found(*node, chunk)) co_return Code::not_found;
  Copy& copy = node->copies.at(chunk);
  copy.number = CopyNumber(node->epoch, ++node->sequence);
  co_return receipt(id, chunk, copy, true);
}

// Does not look for existing shards.
Task<Result<net::EncodedChunk>> MemoryHolders::encode(NodeId id, net::EncodeChunkRequest request, Buffer stored,
                                                      Duration timeout) {
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, timeout));
  if (stored.empty() && !found(*node, request.chunk)) co_return Code::not_found;
  if (request.existing) co_return Code::exists;
  if (stored.empty()) stored = node->copies.at(request.chunk).stored;
  const std::vector<Buffer> shards = chunker::make_shards(request.code, request.chunk, stored);
  net::EncodedChunk encoded;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    const ValueForm form = shard_form(chunker::layout_of(request.code, stored), static_cast<int>(i));
    CO_ASSIGN_OR_RETURN(Receipt staged, co_await put(request.targets.at(i), request.chunk, form, shards[i], timeout));
    net::Fingerprint made{.length = staged.length, .form = form};
    made.mac = gmac(made.key, shards[i]);
    encoded.fingerprints.push_back(made);
    encoded.receipts.push_back(std::move(staged));
  }
  co_return encoded;
}

Task<Result<std::vector<Receipt>>> MemoryHolders::sync(NodeId id, std::vector<Receipt> staged, Duration timeout) {
  if (before_sync) std::exchange(before_sync, {})();
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, timeout));
  for (Receipt& receipt : staged) {
    if (receipt.copy.epoch != node->epoch) co_return Code::forgotten;
    auto copy = node->copies.find(value_id(receipt.chunk, receipt.form));
    if (copy != node->copies.end()) copy->second.durable = true;
    receipt.durable = true;
    sealer_.seal(receipt);
  }
  co_return staged;
}

Task<Result<HeldBytes>> MemoryHolders::get(NodeId id, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                           Duration timeout) {
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, timeout));
  ++gets;
  auto copy = node->copies.find(chunk);
  if (copy == node->copies.end()) co_return Code::not_found;
  const Buffer& stored = copy->second.stored;
  HeldBytes held;
  held.length = static_cast<std::uint32_t>(stored.size());
  held.form = copy->second.form;
  held.number = copy->second.number;
  if (offset > stored.size()) co_return Code::invalid_argument;
  held.bytes = stored.slice(offset, std::min<std::uint64_t>(length, stored.size() - offset));
  co_return held;
}

Task<Result<HeldBytes>> MemoryHolders::get_to_copy(NodeId id, ChunkId chunk, Duration timeout) {
  Node& node = nodes_.at(id);
  if (node.busy > 0) {
    --node.busy;
    co_return Code::busy;
  }
  co_return co_await get(id, chunk, 0, kChunkStoredMax, timeout);
}

Task<Status> MemoryHolders::erase(NodeId id, ChunkId chunk, CopyNumber up_to) {
  CO_ASSIGN_OR_RETURN(Node * node, co_await reach(id, seconds(1)));
  auto copy = node->copies.find(chunk);
  if (copy != node->copies.end() && copy->second.number <= up_to) node->copies.erase(copy);
  co_return Status();
}

Task<Result<std::vector<dht::Record>>> AllRecords::more() {
  std::vector<dht::Record> records;
  while (records.empty() && next_ < partitions_.count()) {
    auto take = [&records](const dht::PackedRecord& packed) {
      dht::Record record;
      record.key = packed.key().copy();
      record.version = packed.version();
      record.value = to_vector(packed.value());
      records.push_back(std::move(record));
      return true;
    };
    dht::Key first;
    partitions_.partition(next_++).records().visit(first, take);
  }
  co_return records;
}

std::vector<dht::PartitionNumber> AllLed::led() const {
  std::vector<dht::PartitionNumber> all(partitions_.count());
  for (dht::PartitionNumber partition = 0; partition < all.size(); ++partition) all[partition] = partition;
  return all;
}

std::vector<LedRecords::Newest> AllLed::held() const {
  std::vector<Newest> held;
  for (dht::PartitionNumber partition : led()) held.emplace_back(partition, partitions_.newest(partition));
  return held;
}

HolderState MemoryPlacement::health(const NodeId& node) const {
  auto said = other_health.find(node);
  if (said != other_health.end()) return said->second;
  auto known = holders_.all().find(node);
  if (known == holders_.all().end()) return HolderState::gone;
  return known->second.dead ? HolderState::unavailable : HolderState::available;
}

std::vector<NodeId> MemoryPlacement::owners(const ChunkId& chunk, std::size_t count) {
  std::vector<NodeId> owners;
  for (const NodeId& node : holders_.owners(chunk, holders_.all().size())) {
    bool places = !takes_none.contains(node) && health(node) < HolderState::lost;
    if (places && owners.size() < count) owners.push_back(node);
  }
  return owners;
}

std::size_t MemoryPlacement::size() { return owners(ChunkId(), holders_.all().size()).size(); }
std::size_t MemoryPlacement::silent() const {
  std::size_t silent = 0;
  for (const auto& [id, node] : holders_.all()) silent += node.dead ? 1 : 0;
  return silent;
}

sim::WorldOptions FileRig::quiet() {
  sim::WorldOptions options;
  options.log_level = LogLevel::error;
  return options;
}

FilePolicy FileRig::small_chunks() {
  FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(4096);
  policy.chunks.compression = chunker::Compression::none;
  policy.inline_max = 100;
  return policy;
}

FileServiceOptions FileRig::service_options(std::size_t nodes) {
  FileServiceOptions options;
  options.active = [nodes] { return Redundancy::of(nodes, nodes); };
  options.durable_at = [this](const Id&) { return Redundancy::of(durable, durable); };
  options.holders = &holders;
  options.snapshots = &snapshots;
  options.prove = [this](NodeId node, ChunkId chunk, Duration timeout) { return prove(holders, node, chunk, timeout); };
  return options;
}

namespace {
dht::LocalPartitionClientOptions immediate() {
  dht::LocalPartitionClientOptions options;
  options.delay_max = Duration(0);
  return options;
}
}  // namespace

FileRig::FileRig(std::size_t nodes, FilePolicy policy, std::uint64_t seed)
    : world(seed, quiet()),
      machine(world.add_machine()),
      records(machine.env(), partitions),
      seal_keys(1, ReceiptSealer::key_of(as_bytes("secret"))),
      sealer([this] { return seal_keys; }),
      holders(machine.env(), sealer, nodes),
      tree(machine.env(), records),
      names(tree, FileHandles(machine.env().clock())),
      // Without delays, epochs are kept at once: nothing else happens during a pause.
      network(partitions, [](Duration, std::move_only_function<void()> action) { action(); }),
      partition_client(machine.env(), network, immediate()),
      operations(machine.env(), partition_client, dht::RecordsClientOptions()),
      epochs(machine.env(), partition_client, records, operations),
      snapshots(machine.env(), names, partition_client, epochs),
      chunk_records(machine.env(), records),
      files(service, Caller::root()),
      reader(machine.env(), files, holders),
      service(machine.env(), names, chunk_records, reader, sealer, service_options(nodes)),
      storer(machine.env(), files, holders),
      fetcher(machine.env(), files, holders),
      led(partitions),
      placement(machine.env(), holders),
      keeper(machine.env(), records, chunk_records, reader, placement,
             [this](NodeId node, ChunkId chunk, CopyNumber up_to) { return holders.erase(node, chunk, up_to); }) {
  keeper.use_snapshot_index(snapshot_chunks);
  REQUIRE(run([&](Env&) { return tree.create_root(Attributes(), policy, seconds(1)); }).ok());
}

FileRig::~FileRig() {
  auto stop = [](Env&, FileRig* rig) -> Task<Status> {
    co_await rig->keeper.stop();
    co_await rig->snapshot_chunks.stop();
    co_await rig->service.stop();
    co_await rig->snapshots.stop();
    co_await rig->tree.stop();
    co_return Status();
  };
  EXPECT(world.run(machine, stop, this).ok());
  machine.kill();
}

Result<Inode> FileRig::store(const std::string& path, ByteView content, StoreOptions options) {
  MemorySource source(content);
  options.send.probe_from = 0;
  return run([&](Env&) { return storer.store(path, source, options); });
}

Result<Inode> FileRig::write(const std::string& path, std::uint64_t offset, ByteView content) {
  MemorySource source(content);
  StoreOptions options;
  options.send.probe_from = 0;
  return run([&](Env&) { return storer.write(path, offset, source, options); });
}

Result<ByteVector> FileRig::fetch(const std::string& path, std::uint64_t offset, std::uint64_t length) {
  MemorySink sink;
  FetchOptions options;
  options.offset = offset;
  options.length = length;
  auto fetched = run([&](Env&) { return fetcher.fetch(path, sink, options); });
  if (!fetched.ok()) return fetched.error();
  return sink.take();
}

Result<Inode> FileRig::copy(const std::string& from, const std::string& to) {
  return run([&](Env&) { return service.copy(root, from, to, Change()); });
}
Status FileRig::unlink(const std::string& path) {
  return run([&](Env&) { return names.unlink(root, path, Change()); });
}
Status FileRig::rename(const std::string& from, const std::string& to) {
  return run([&](Env&) { return names.rename(root, from, to, RenameOptions(), Change()); });
}

void FileRig::collect_garbage() {
  for (int round = 0; round < 4; ++round) look(std::chrono::hours(48), true);
}

ReplicationCounts FileRig::look(Duration later, bool collect, PartitionScanOptions scan_options) {
  needs.clear();
  ReplicationCounts sum;
  const Instant now = machine.env().now();
  for (const auto& [partition, version] : led.held()) ages[partition].record(now, version);
  scan_options.now = now + later;
  scan_options.snapshots = keeper.sealed_snapshots();
  auto body = [](Env& env, FileRig* rig, PartitionScanOptions with, bool and_collect,
                 ReplicationCounts* into) -> Task<Status> {
    for (dht::PartitionNumber partition : rig->led.led()) {
      with.history = &rig->ages[partition];
      ScanCursor& cursor = rig->looked[partition];
      CO_ASSIGN_OR_RETURN(ScanResult found,
                          co_await scan_partition(env, rig->led, partition, rig->placement, with, cursor));
      into->add(found.counts);
      rig->needs.insert(rig->needs.end(), found.needs.begin(), found.needs.end());
      if (and_collect) CO_RETURN_IF_ERROR(co_await rig->keeper.collect(std::move(found.garbage)));
    }
    co_return Status();
  };
  REQUIRE(world.run(machine, body, this, scan_options, collect, &sum).ok());
  std::sort(needs.begin(), needs.end());
  return sum;
}

ConsistencyReport FileRig::deep_check() {
  ConsistencyCheck checker(machine.env(), reader);
  AllRecords all(partitions);
  auto report = run([&](Env&) { return checker.run(all); });
  REQUIRE(report.ok());
  for (const std::string& finding : report->findings) INFO(finding);
  std::string text;
  for (const std::string& finding : report->findings) text += finding + "\n";
  EXPECT_EQ(text, "");
  return *report;
}

std::set<ChunkId> FileRig::chunks_of(const std::string& path) {
  std::set<ChunkId> chunks;
  auto inode = run([&](Env&) { return names.stat(root, path, FollowSymlinks::yes, seconds(1)); });
  REQUIRE(inode.ok());
  REQUIRE(inode->manifest.has_value());
  auto note = [](std::set<ChunkId>* into, ChunkId chunk) -> Task<Status> {
    into->insert(chunk);
    co_return Status();
  };
  std::set<ChunkId>* noted = &chunks;
  ManifestWalk walk(machine.env(), reader, [noted, note](ChunkId chunk) { return note(noted, chunk); });
  REQUIRE(run([&](Env&) { return walk.run(*inode->manifest); }).ok());
  return chunks;
}

ChunkRecord FileRig::record(const ChunkId& chunk) {
  auto found = run([&](Env&) { return chunk_records.get(chunk, seconds(1)); });
  REQUIRE(found.ok());
  REQUIRE(found->has_value());
  return **found;
}

}  // namespace vnetfs::node
