// A file system in one process: names and chunks over records in memory, on nodes that lose unsynced data when they
// restart.
#pragma once

#include <map>
#include <set>
#include <string>

#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"
#include "node/managers/maintenance/garbage_collector.h"
#include "node/managers/maintenance/snapshot_chunks.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/namespace/consistency_check.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/service/file_service.h"
#include "node/server/service/local_metadata_client.h"
#include "tests/sim/world.h"
#include "tests/support/local_partition_client.h"
#include "tests/support/local_records.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

// The chunks of all nodes, in memory.
class MemoryHolders final : public ChunkHolders {
 public:
  struct Copy {
    Buffer stored;
    std::uint16_t form = 0;
    CopyNumber number;
    bool durable = false;
  };
  struct Node {
    std::uint64_t epoch = 1, sequence = 0;
    bool dead = false;
    bool seems_dead = false;
    Duration delay{0};
    std::size_t busy = 0;            // refuses this many copy requests as busy
    std::map<ChunkId, Copy> copies;  // by value id
  };

  MemoryHolders(Env& env, const ReceiptSealer& sealer, std::size_t nodes) : env_(env), sealer_(sealer) {
    for (std::size_t i = 1; i <= nodes; ++i) add(i);
  }
  static NodeId id(std::size_t number) {
    NodeId node;
    node.bytes[0] = static_cast<std::uint8_t>(number);
    return node;
  }
  void add(std::size_t number) { nodes_[id(number)]; }
  Node& node(std::size_t number) { return nodes_.at(id(number)); }
  std::size_t copies_of(const ChunkId& chunk) const {
    std::size_t count = 0;
    for (const auto& [node, state] : nodes_) count += state.copies.contains(chunk) ? 1 : 0;
    return count;
  }
  // Loses what was staged and keeps what was durable.
  void restart(std::size_t number);

  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override;
  bool dead(const NodeId& node) override { return nodes_.at(node).seems_dead; }
  Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored, Duration timeout) override;
  Task<Result<Receipt>> touch(NodeId node, ChunkId chunk, Duration timeout) override;
  Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                         Duration timeout) override;
  Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration timeout) override;
  Task<Result<HeldBytes>> get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                              Duration timeout) override;
  Task<Result<HeldBytes>> get_to_copy(NodeId node, ChunkId chunk, Duration timeout) override;
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to);

  const std::map<NodeId, Node>& all() const { return nodes_; }
  std::uint64_t puts = 0, gets = 0, touches = 0;
  std::function<void()> before_sync;  // called once

 private:
  Task<Result<Node*>> reach(NodeId node, Duration timeout);
  static bool found(Node& node, const ChunkId& chunk);
  Receipt receipt(const NodeId& node, const ChunkId& chunk, const Copy& copy, bool checked) const;
  Env& env_;
  const ReceiptSealer& sealer_;
  std::map<NodeId, Node> nodes_;
};

// All records of the partitions.
class AllRecords final : public RecordSource {
 public:
  explicit AllRecords(dht::LocalPartitions& partitions) : partitions_(partitions) {}
  Task<Result<std::vector<dht::Record>>> more() override;

 private:
  dht::LocalPartitions& partitions_;
  dht::PartitionNumber next_ = 0;
};

// For files whose manifests have no nodes.
class NoNodes final : public chunker::NodeSource {
 public:
  Task<Result<ByteVector>> load(ChunkId) override { co_return Code::not_found; }
};

// A single node leads all partitions.
class AllLed final : public LedRecords {
 public:
  explicit AllLed(dht::LocalPartitions& partitions) : partitions_(partitions) {}
  std::vector<dht::PartitionNumber> led() const override;
  const dht::Partition* state(dht::PartitionNumber partition) const override {
    return &partitions_.partition(partition);
  }
  std::vector<Newest> held() const override;

 private:
  dht::LocalPartitions& partitions_;
};

// The nodes of MemoryHolders as the managers see them.
class MemoryPlacement final : public Placement {
 public:
  MemoryPlacement(Env& env, MemoryHolders& holders) : full_nodes(env.clock()), holders_(holders) {}
  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override;
  HolderState health(const NodeId& node) const override;
  bool full(const NodeId& node) const override { return full_nodes.full(node); }
  void note_full(const NodeId& node) override { full_nodes.note(node); }
  std::vector<NodeId> all_full() const override { return full_nodes.all(); }
  std::size_t size() override;
  std::size_t members() const override { return holders_.all().size(); }
  std::size_t silent() const override;
  std::uint64_t changes() const override { return changed; }

  std::map<NodeId, HolderState> other_health;  // for states other than a dead node being away
  std::set<NodeId> takes_none;                 // draining nodes
  std::uint64_t changed = 0;
  FullNodes full_nodes;

 private:
  MemoryHolders& holders_;
};

struct FileRig {
  template <class Make>
  auto run(Make make) {
    return world.run(machine, make);
  }
  explicit FileRig(std::size_t nodes = 4, FilePolicy policy = small_chunks(), std::uint64_t seed = 1);
  ~FileRig();
  static sim::WorldOptions quiet();
  static FilePolicy small_chunks();
  FileServiceOptions service_options(std::size_t nodes);

  // Small chunks are treated like large ones: holders are asked before chunks are sent.
  Result<Inode> store(const std::string& path, ByteView content, StoreOptions options = StoreOptions());
  Result<Inode> write(const std::string& path, std::uint64_t offset, ByteView content);
  Result<ByteVector> fetch(const std::string& path, std::uint64_t offset = 0, std::uint64_t length = UINT64_MAX);
  Result<Inode> copy(const std::string& from, const std::string& to);
  Status unlink(const std::string& path);
  Status rename(const std::string& from, const std::string& to);
  // Runs the garbage collector over all records, as if everything had been silent for long.
  void collect_garbage();
  // One maintenance scan, as if this much time had passed; with `collect` the garbage collector then processes its
  // findings.
  ReplicationCounts look(Duration later, bool collect) { return look(later, collect, PartitionScanOptions()); }
  ReplicationCounts look(Duration later, bool collect, PartitionScanOptions scan_options);
  // Waits for the work that the service does after a commit.
  void run_background_jobs() { world.run_for(seconds(5)); }
  ConsistencyReport deep_check();
  std::set<ChunkId> chunks_of(const std::string& path);
  ChunkRecord record(const ChunkId& chunk);

  sim::World world;
  sim::Machine& machine;
  dht::LocalPartitions partitions;
  dht::LocalRecords records;
  std::vector<Id> seal_keys;  // newest first
  ReceiptSealer sealer;
  MemoryHolders holders;
  Tree tree;
  Namespace names;
  dht::LocalNetwork network;
  dht::LocalPartitionClient partition_client;
  dht::Operations operations;
  dht::EpochCoordinator epochs;
  Snapshots snapshots;
  ChunkRecords chunk_records;
  LocalMetadataClient files;
  ChunkReader reader;
  FileService service;
  Storer storer;
  Fetcher fetcher;
  AllLed led;
  MemoryPlacement placement;
  SnapshotChunks snapshot_chunks{machine.env(), records, chunk_records, snapshots, epochs, seconds(1)};
  GarbageCollector keeper;
  std::map<dht::PartitionNumber, VersionHistory> ages;
  std::map<dht::PartitionNumber, ScanCursor> looked;
  std::vector<RepairTask> needs;  // of the last scan
  Caller root = Caller::root();
  std::size_t durable = 2;  // number of nodes that hold an acknowledged name
};

ByteVector random_bytes(std::size_t size, std::uint64_t seed);

}  // namespace vnetfs::node
