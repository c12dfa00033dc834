#include "node/server/scan/led_records.h"

#include "dht/partition/partition_machine.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

Task<Result<ByteVector>> LedRecords::value(dht::PartitionNumber, dht::PackedRecordPtr) const {
  co_return Code::unsupported;
}

const dht::Partition* HostRecords::state(dht::PartitionNumber partition) const {
  auto view = host_.view(partition);
  if (!view || view->role != dht::raft::Role::leader) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

const dht::Partition* HostRecords::followed(dht::PartitionNumber partition) const {
  auto view = host_.view(partition);
  if (!view || view->role != dht::raft::Role::follower || !view->leader) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

Task<Result<ByteVector>> HostRecords::value(dht::PartitionNumber partition, dht::PackedRecordPtr record) const {
  auto* machine = static_cast<dht::PartitionMachine*>(host_.machine(partition));
  if (!machine) co_return Code::not_leader;
  co_return co_await machine->value(std::move(record));
}

std::vector<LedRecords::Newest> HostRecords::held() const {
  std::vector<Newest> held;
  for (dht::groups::GroupId group : host_.groups()) {
    auto view = host_.view(group);
    if (view && !view->damaged) held.emplace_back(group, view->applied);
  }
  return held;
}

Task<Status> walk_records(Env& env, const LedRecords& records, dht::PartitionNumber partition, dht::Key from,
                          VisitRecord visit) {
  // Records are immutable: `loaded` stands for `large` as long as the partition contains that very record.
  dht::PackedRecordPtr large, loaded;
  std::size_t seen = 0;
  while (true) {
    const dht::Partition* state = records.state(partition);
    if (!state) co_return Code::not_leader;
    bool more = false;
    auto take = [&](const dht::PackedRecord& record) {
      if (&record == large.get()) return visit(*loaded);
      const bool has_time = seen++ < kWalkSlice;
      const bool must_load = has_time && record.in_file() && name_in(record.key().name, RecordKind::header);
      if (has_time && !must_load) return visit(record);
      large = must_load ? dht::PackedRecordPtr(&record) : dht::PackedRecordPtr();
      from = record.key().copy();
      more = true;
      return false;
    };
    state->records().visit(from, take);
    if (!more) co_return Status();
    if (!large) {
      seen = 0;
      CO_RETURN_IF_ERROR(co_await sleep_for(env, kWalkPause));
      continue;
    }
    auto value = co_await records.value(partition, large);
    if (value.is(Code::cancelled)) co_return Code::cancelled;
    loaded = value.ok() ? dht::PackedRecord::make(large->key(), large->version(), *value, false) : large;
  }
}

}  // namespace vnetfs::node
