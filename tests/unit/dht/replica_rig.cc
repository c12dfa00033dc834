#include "tests/unit/dht/replica_rig.h"

#include <algorithm>
#include <utility>

#include "base/endian.h"
#include "base/yield.h"

namespace vnetfs::dht::groups {

namespace {

class FrozenCount final : public FrozenState, public SnapshotSource {
 public:
  explicit FrozenCount(std::uint64_t count) : bytes_(8) { store_le(bytes_.data(), count); }
  Task<Result<ByteVector>> next_piece(Index) override { co_return std::exchange(bytes_, ByteVector()); }
  Task<Status> save(wal::CheckpointWriter& to) override { return to.write(bytes_); }

 private:
  ByteVector bytes_;
};

class CountingMachine final : public StateMachine {
 public:
  std::uint32_t format() const override { return 1; }
  Result<ByteVector> apply(Index, ByteView command) override {
    if (command.size() == unknown_size) return Code::unsupported_version;
    ++count;
    return ByteVector();
  }
  std::unique_ptr<FrozenState> freeze() override { return std::make_unique<FrozenCount>(count); }
  std::unique_ptr<SnapshotSource> snapshot() override { return std::make_unique<FrozenCount>(count); }
  void checkpointed() override {}
  Task<Status> load(wal::CheckpointReader& from) override {
    CO_ASSIGN_OR_RETURN(ByteView bytes, co_await from.next());
    count = load_le<std::uint64_t>(bytes.data());
    co_return Status();
  }
  Task<Status> add_piece(std::uint32_t, ByteVector piece) override {
    count = load_le<std::uint64_t>(piece.data());
    co_return Status();
  }
  Task<Status> pieces_end() override { co_return Status(); }
  std::size_t memory_bytes() const override { return sizeof(count); }
  Task<void> stop() override { co_return; }

  std::uint64_t count = 0;
  std::optional<std::size_t> unknown_size;
};

NodeId rig_node() {
  NodeId id;
  id.bytes.fill(100);
  return id;
}

HostOptions rig_options(const RigSurroundings& surroundings) {
  HostOptions options;
  options.self = rig_node();
  options.directory = "meta";
  options.checkpoint_bytes = 1 * kMiB;
  options.wal.segment_bytes = 1 * kMiB;
  options.wal.group_bytes = 256 * kKiB;
  options.wal.live_segments_max = 64;
  options.disk_nearly_full = [&surroundings] { return surroundings.nearly_full; };
  return options;
}

}  // namespace

std::unique_ptr<StateMachine> RigSurroundings::make(GroupId, std::string) {
  auto machine = std::make_unique<CountingMachine>();
  machine->unknown_size = unknown_size;
  return machine;
}

ReplicaRig::ReplicaRig(Env& e)
    : GroupContext(e, rig_options(*this), *this, *this),
      handshaker(options.self, Address()),
      network(e, dispatcher),
      peers(network, handshaker),
      transport(
          e, peers, [this](const NodeId&) { return address_of_others; }, starts,
          [](const NodeId&, const net::SendRaftMessagesResponse&) {}),
      scheduler(e),
      instances(e, *this, options.directory),
      snapshots(*this, transport),
      damaged(*this, instances),
      replicas(*this, scheduler, instances, snapshots, damaged),
      bases(*this),
      checkpointer(*this, bases),
      log_space(*this, replicas, damaged),
      tasks_(e.loop()) {}

Task<Status> ReplicaRig::open() {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(options.directory));
  CO_RETURN_IF_ERROR(co_await instances.open());
  CO_ASSIGN_OR_RETURN(log, co_await wal::Log::open(env, options.directory + "/wal", options.wal));
  CO_RETURN_IF_ERROR(co_await starts.begin(options.boot_epoch, log->recovery().end));
  ReplicaLoader loader(*this, instances, replicas, damaged);
  co_return co_await loader.load();
}

void ReplicaRig::start() {
  listener = this;
  scheduler.start();
  tasks_.spawn(run());
  for (const auto& [id, group] : replicas.all()) schedule(*group);
}

Task<void> ReplicaRig::run() {
  while (!tasks_.cancelled()) {
    if (scheduler.idle()) {
      const bool woken = co_await scheduler.wait();
      if (!woken) break;
    }
    scheduler.run_round(env.now());
    scheduler.end_round();
    co_await yield(env.loop());
  }
}

Task<void> ReplicaRig::stop() {
  scheduler.stop();
  co_await transport.stop();
  co_await tasks_.stop();
  co_await checkpointer.stop();
  co_await replicas.stop();
  co_await damaged.stop();
  co_await snapshots.stop();
  if (log) co_await log->stop();
  co_await replicas.close();
  co_await peers.stop();
}

Task<Status> ReplicaRig::create(GroupId id) {
  std::vector<GroupId> ids(1, id);
  CO_RETURN_IF_ERROR(co_await replicas.create(std::move(ids)));
  auto leads = [this, id] { return find(id)->raft().decides(); };
  const bool elected = co_await wait_until(leads);
  co_return elected ? Status() : Status(Code::timed_out);
}

Task<Status> ReplicaRig::propose(GroupId id, std::size_t bytes) {
  WaitingCallers::Proposal proposal(env.loop());
  proposal.begun = env.now();
  proposal.deadline = env.now() + seconds(10);
  auto index = find(id)->propose(ByteVector(bytes), proposal);
  if (!index.ok()) co_return std::move(index).error();
  if (!proposal.result) (void)co_await proposal.wait_point.wait();
  co_return proposal.result->ok() ? Status() : Status(proposal.result->error());
}

std::uint64_t ReplicaRig::commands(GroupId id) const {
  return static_cast<const CountingMachine&>(find(id)->machine()).count;
}

raft::Replica other_replica(std::uint8_t node, std::uint64_t generation) {
  raft::Replica replica;
  replica.node.bytes.fill(node);
  replica.generation = generation;
  return replica;
}

ByteVector voters(std::vector<raft::Replica> replicas) {
  raft::Configuration configuration;
  configuration.voters = std::move(replicas);
  std::sort(configuration.voters.begin(), configuration.voters.end());
  return encode(configuration);
}

}  // namespace vnetfs::dht::groups
