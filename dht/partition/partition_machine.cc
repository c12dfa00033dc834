#include "dht/partition/partition_machine.h"

#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "dht/partition/partition_salvage.h"
#include "dht/partition/readers.h"
#include "dht/partition/snapshot_stream.h"
#include "dht/partition/table_repair.h"

namespace vnetfs::dht {

namespace {

// The share of the memory for buffers. Checkpoints begin at three quarters of it, and writers wait at one and a half
// times as much, but not below the least size.
constexpr std::size_t kBuffersOneIn = 4;
constexpr std::size_t kCongestedBytesMin = 8 * kMiB;
// Each epoch seals a buffer, which every lookup then has to search.
constexpr std::size_t kBuffersMax = 4;
// On a busy node, a merge is followed by a checkpoint if that frees so much.
constexpr std::uint64_t kObsoleteBytesMax = 8 * kMiB;
// With a budget below this, blocks are small too, so that a few records fill several tables with several levels.
constexpr std::size_t kTinyMemory = 64 * kKiB, kTinyBlockBytes = 96, kTinyBlocksPerIndex = 3, kTinyOpenFiles = 4;

PartitionMachineFactory::Options with_faults(Env& env, PartitionMachineFactory::Options options) {
  if (env.buggify("setting: hardly any memory for metadata")) options.memory = kTinyMemory / 4;
  if (options.memory < kTinyMemory) options.open_files_max = kTinyOpenFiles;
  return options;
}

}  // namespace

class PartitionMachine::Frozen final : public groups::FrozenState {
 public:
  explicit Frozen(PartitionMachine& machine)
      : machine_(machine), head_(machine.state_.encode_head()), flush_(machine.compactor_.begin_flush()) {}
  ~Frozen() override {
    if (flush_) machine_.compactor_.cancel_flush(*flush_);
  }

  Task<Status> save(wal::CheckpointWriter& to) override {
    Compactor::Flush flush = *std::exchange(flush_, std::nullopt);
    CO_ASSIGN_OR_RETURN(machine_.saved_, co_await machine_.compactor_.flush(std::move(flush)));
    machine_.account_files();
    const ByteVector manifest = encode(PartitionManifest{machine_.saved_->manifest, std::move(head_)});
    co_return co_await to.write(manifest);
  }

 private:
  PartitionMachine& machine_;
  ByteVector head_;
  std::optional<Compactor::Flush> flush_;  // until it is saved
};

PartitionMachine::PartitionMachine(PartitionMachineFactory& machines, Partition state,
                                   std::shared_ptr<ReplicaFiles> files)
    : machines_(machines),
      state_(std::move(state)),
      files_(std::move(files)),
      compactor_(*files_, state_.records(), [this] { return state_.epochs().positions(); }),
      repair_(std::make_unique<TableRepair>(*files_, state_, compactor_)) {
  account();
}

PartitionMachine::~PartitionMachine() { machines_.replace_share(share_, MachineTotals()); }

void PartitionMachine::account() {
  const RecordTree& records = state_.records();
  machines_.replace_share(share_, {1, records.view().tables->size(), state_.footprint(), records.buffer_bytes(),
                                   share_.retained_bytes, share_.disk_bytes});
}

void PartitionMachine::account_files() {
  account();
  MachineTotals now = share_;
  now.retained_bytes = compactor_.retained_bytes();
  now.disk_bytes = files_->bytes();
  machines_.replace_share(share_, now);
}

void PartitionMachine::report_pause() {
  const SnapshotEpoch epoch = state_.epochs().paused_for();
  if (std::exchange(pause_reported_, epoch) != epoch && epoch != 0 && machines_.on_pause_)
    machines_.on_pause_(state_.number(), epoch);
}

void PartitionMachine::report_changes(groups::Index index) {
  SectionSet sections;
  for (Section section = 0; section < kSections; ++section) sections[section] = state_.changed(section) >= index;
  if (sections.any() && machines_.on_change_) machines_.on_change_(state_.number(), sections);
}

Result<ByteVector> PartitionMachine::apply(groups::Index index, ByteView command) {
  Loop& loop = machines_.store_.env.loop();
  const LoopCharge shared(loop);
  RemoteStep step(loop, payer_of_command(command));
  ASSIGN_OR_RETURN(Command decoded, machines_.options_.decoder(command));
  Prior prior;
  if (prepared_ && prepared_->first == index) {
    prior = std::move(prepared_->second);
    prepared_.reset();
  } else {
    PriorReader reader(state_, decoded);
    if (!reader.ready()) return Code::busy;
    prior = reader.take();
  }
  const bool requested = has_batch(decoded.kind);
  const Outcome outcome = state_.apply(index, std::move(decoded), prior);
  if (requested) step.end_commit();
  account();
  report_pause();
  report_changes(index);
  return encode(outcome);
}

Task<Status> PartitionMachine::prefetch(raft::Content command) {
  const Result<Command> decoded = machines_.options_.decoder(command);
  if (decoded.ok()) (void)(co_await read_prior(machines_.store_.env, state_, *decoded)).ok();
  co_return Status();
}

// What the later commands need is only brought into the cache, since the first one may change it.
Task<Status> PartitionMachine::prepare(groups::Index index, std::vector<raft::Content> commands) {
  CO_ASSIGN_OR_RETURN(const Command first, machines_.options_.decoder(commands.front()));
  Env& env = machines_.store_.env;
  BoundedTasks later(env.loop(), commands.size());
  for (std::size_t i = 1; i < commands.size(); ++i) co_await later.start(prefetch(commands[i]));
  Result<Prior> prior = co_await read_prior(env, state_, first);
  CO_RETURN_IF_ERROR(co_await later.join());
  if (!prior.ok()) co_return prior.error();
  prepared_.emplace(index, std::move(*prior));
  co_return Status();
}

std::unique_ptr<groups::FrozenState> PartitionMachine::freeze() { return std::make_unique<Frozen>(*this); }

void PartitionMachine::checkpointed() {
  CHECK(saved_);
  compactor_.checkpointed(*std::exchange(saved_, std::nullopt));
  repaired_ = repaired_ && compactor_.obsolete_bytes() > 0;
}

bool PartitionMachine::wants_checkpoint() const {
  const MachineTotals& all = machines_.totals_;
  const bool crowded = all.buffer_bytes > machines_.options_.memory / kBuffersOneIn / 4 * 3;
  return (crowded && share_.buffer_bytes * all.machines >= all.buffer_bytes) ||
         state_.records().view().buffers.size() > kBuffersMax ||
         compactor_.obsolete_bytes() > (eager_ || repaired_ ? 0 : kObsoleteBytesMax);
}

bool PartitionMachine::congested() const {
  const std::size_t limit = std::max(kCongestedBytesMin, machines_.options_.memory / kBuffersOneIn / 2 * 3);
  return machines_.totals_.buffer_bytes > limit || state_.records().view().tables->size() > kTablesMax;
}

Task<Result<PartitionManifest>> read_manifest(wal::CheckpointReader& from) {
  if (from.label() != kStateFormat) co_return Code::unsupported_version;
  CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await from.read_rest());
  auto manifest = decode<PartitionManifest>(bytes);
  if (!manifest.ok()) co_return Error(Code::damaged, "invalid checkpoint");
  co_return manifest;
}

Task<Status> PartitionMachine::load(wal::CheckpointReader& from) {
  CO_ASSIGN_OR_RETURN(const PartitionManifest manifest, co_await read_manifest(from));
  CO_RETURN_IF_ERROR(co_await files_->load());
  if (!state_.decode_head(manifest.head)) co_return Error(Code::damaged, "invalid checkpoint");
  CO_RETURN_IF_ERROR(compactor_.restore(manifest.records));
  account_files();
  report_pause();
  co_return Status();
}

std::unique_ptr<groups::SnapshotSource> PartitionMachine::snapshot() {
  return std::make_unique<SnapshotEncoder>(machines_.store_.env, state_);
}

std::unique_ptr<groups::StateMachine> PartitionMachine::successor() const {
  return std::make_unique<PartitionMachine>(machines_, state_.copy(), files_);
}

Task<Status> PartitionMachine::add_piece(std::uint32_t format, ByteVector piece) {
  if (format != kStateFormat) co_return Code::unsupported_version;
  if (!decoder_) decoder_ = std::make_unique<SnapshotDecoder>(*files_);
  co_return co_await decoder_->add_piece(std::move(piece));
}

Task<Status> PartitionMachine::pieces_end() {
  if (!decoder_) co_return Error(Code::damaged, "empty snapshot");
  CO_ASSIGN_OR_RETURN(const SnapshotDecoder::Received received, co_await decoder_->finish());
  decoder_.reset();
  if (received.head.after > settled()) co_return Error(Code::damaged, "the snapshot lacks changes");
  // If the snapshot has only the changes, its table lies on top of the records that this replica has.
  Compactor::Flushed below;
  below.manifest.complete_after = received.head.complete_after;
  if (received.head.after != 0) {
    CO_ASSIGN_OR_RETURN(below, co_await compactor_.flush(compactor_.begin_flush()));
  }
  TreeManifest& manifest = below.manifest;
  manifest.totals = received.head.totals;
  manifest.retained_bytes = 0;
  if (received.table) manifest.tables.insert(manifest.tables.begin(), received.table->info());
  if (!state_.decode_head(received.head.state)) co_return Error(Code::damaged, "invalid snapshot");
  CO_RETURN_IF_ERROR(compactor_.restore(manifest));
  account();
  report_pause();
  co_return Status();
}

void PartitionMachine::maintain(groups::Index members_have, bool eager) {
  eager_ = eager;
  compactor_.maintain(members_have, eager);
  account_files();
  machines_.update_gauges();
}

Task<Status> PartitionMachine::repair(groups::OtherReplicas& others) {
  CO_RETURN_IF_ERROR(co_await repair_->run(others));
  repaired_ = true;
  co_return Status();
}

Task<Result<ByteVector>> PartitionMachine::answer_repair(ByteVector question) {
  return repair_->answer(std::move(question));
}

Task<Status> PartitionMachine::salvage(const groups::ReplicaRemains& remains, groups::OtherReplicas& others) {
  PartitionSalvage salvaging(*files_, state_, compactor_, machines_.options_.decoder);
  CO_RETURN_IF_ERROR(co_await salvaging.run(remains, others));
  account_files();
  report_pause();
  co_return Status();
}

std::uint64_t PartitionMachine::rewrite_bytes() const {
  const TableUsage& usage = compactor_.usage();
  return usage.file_bytes + std::min(usage.value_bytes, usage.moved_bytes_max());
}

PartitionMachineFactory::PartitionMachineFactory(Env& env, Options options)
    : options_(with_faults(env, options)),
      store_(env, options_.cipher, options_.memory - options_.memory / kBuffersOneIn, options_.open_files_max),
      memory_gauge_(env.metrics().gauge("vortex_metadata_memory_bytes", "Memory used by metadata buffers and cache")),
      tables_gauge_(env.metrics().gauge("vortex_metadata_tables", "Metadata tables of all replicas")),
      retained_gauge_(env.metrics().gauge("vortex_metadata_retained_bytes",
                                          "Changed metadata records that merges have kept for snapshots")) {
  env.metrics().gauge("vortex_metadata_memory_limit_bytes", "Memory budget for metadata").set(options_.memory);
  if (options_.memory >= kTinyMemory) return;
  store_.data_block_bytes = kTinyBlockBytes;
  store_.blocks_per_index = kTinyBlocksPerIndex;
}

std::unique_ptr<groups::StateMachine> PartitionMachineFactory::make(groups::GroupId group, std::string directory) {
  return std::make_unique<PartitionMachine>(*this, Partition(group, options_.summarizer),
                                            std::make_shared<ReplicaFiles>(store_, std::move(directory)));
}

void PartitionMachineFactory::replace_share(MachineTotals& share, const MachineTotals& now) {
  for (auto field : {&MachineTotals::machines, &MachineTotals::tables, &MachineTotals::memory,
                     &MachineTotals::buffer_bytes, &MachineTotals::retained_bytes, &MachineTotals::disk_bytes})
    totals_.*field += now.*field - share.*field;
  share = now;
}

void PartitionMachineFactory::update_gauges() {
  memory_gauge_.set(memory());
  tables_gauge_.set(totals_.tables);
  retained_gauge_.set(totals_.retained_bytes);
}

}  // namespace vnetfs::dht
