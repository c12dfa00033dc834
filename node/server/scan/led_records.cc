#include "node/server/scan/led_records.h"

#include <algorithm>

#include "dht/partition/partition_machine.h"

namespace vnetfs::node {

const dht::Partition* HostRecords::state(dht::PartitionNumber partition) const {
  auto view = host_.view(partition, dht::groups::WithMembers::no);
  if (!view || view->role != dht::raft::Role::leader) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

const dht::Partition* HostRecords::followed(dht::PartitionNumber partition) const {
  auto view = host_.view(partition, dht::groups::WithMembers::no);
  if (!view || view->role != dht::raft::Role::follower || !view->leader) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

std::vector<LedRecords::Newest> HostRecords::held() const {
  std::vector<Newest> held;
  for (dht::groups::GroupId group : host_.groups()) {
    auto view = host_.view(group, dht::groups::WithMembers::no);
    if (view && !view->damaged) held.emplace_back(group, view->applied);
  }
  return held;
}

dht::RecordRange section_with(RecordKind kind, const Id& from) {
  dht::Key first = dht::first_key_of(section_of(kind));
  first.partition_key = from;
  return dht::RecordRange::between(first, dht::first_key_of(section_of(kind) + 1));
}

dht::RecordRange all_of_kind(const Id& partition_key, RecordKind kind) {
  return dht::RecordRange::of(partition_key, begin_of(kind), end_of(kind));
}

Result<std::optional<ChunkRecord>> chunk_record_in(const dht::PackedRecord& record) {
  if (!name_in(record.key().name, RecordKind::chunk)) return std::optional<ChunkRecord>();
  if (record.in_file()) return Error(Code::damaged, "a large chunk record was not read");
  ASSIGN_OR_RETURN(ChunkRecord chunk, decode_record<ChunkRecord>(record.value()));
  return std::optional<ChunkRecord>(std::move(chunk));
}

Task<Status> walk_records(Env& env, const dht::Partition& state, dht::RecordRange range, VisitRecord visit,
                          VisitRetained retained) {
  dht::CursorOptions options{.history = true, .caching = dht::Caching::bypass};
  if (retained) options.positions = state.epochs().positions();
  using Epoch = dht::SnapshotEpochs::RetainedEpoch;
  const std::vector<Epoch> epochs = retained ? state.epochs().retained() : std::vector<Epoch>();
  const auto cursor = std::make_unique<dht::RecordCursor>(state.records().view(), std::move(range), std::move(options));
  for (std::size_t seen = 1;; ++seen, cursor->next()) {
    while (!cursor->ready()) CO_RETURN_IF_ERROR(co_await cursor->fetch(env));
    if (cursor->done()) co_return Status();
    if (seen % kWalkSlice == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env, kWalkPause));
    if (cursor->get().deleted()) continue;
    if (!cursor->is_newest()) {
      const auto first = std::ranges::lower_bound(epochs, cursor->get().version, {}, &Epoch::position);
      const auto end = std::ranges::lower_bound(epochs, cursor->successor(), {}, &Epoch::position);
      CHECK_MSG(first < end, "the cursor has returned a version that no epoch has");
      retained(dht::key_in(cursor->get().key), first->id, std::prev(end)->id);
      continue;
    }
    dht::PackedRecordPtr record = cursor->record();
    const ByteView name = record->key().name;
    if (record->in_file() && (name_in(name, RecordKind::chunk) || name_in(name, RecordKind::header))) {
      auto loaded = co_await dht::with_value(cursor->tables(), record);
      if (loaded.is(Code::cancelled)) co_return Code::cancelled;
      if (loaded.ok()) record = std::move(*loaded);
    }
    if (!visit(*record)) co_return Status();
  }
}

Task<Status> walk_records(Env& env, const LedRecords& records, dht::PartitionNumber partition, dht::RecordRange range,
                          VisitRecord visit, VisitRetained retained) {
  const dht::Partition* state = records.state(partition);
  if (!state) co_return Code::not_leader;
  const Status walked = co_await walk_records(env, *state, std::move(range), std::move(visit), std::move(retained));
  if (!walked.is(Code::cancelled) && !records.state(partition)) co_return Code::not_leader;
  co_return walked;
}

}  // namespace vnetfs::node
