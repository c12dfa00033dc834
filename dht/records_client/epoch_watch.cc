#include "dht/records_client/epoch_watch.h"

#include <algorithm>

#include "dht/groups/group_recovery.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kProposeTimeout = seconds(2), kPausePollPeriod = milliseconds(50);
}  // namespace

void EpochWatch::start() {
  machines_.on_pause(
      [this](PartitionNumber partition, SnapshotEpoch epoch) { tasks_.spawn(end_pause(partition, epoch)); });
  end_pauses(host_.groups());
  tasks_.spawn(run());
}

Task<void> EpochWatch::stop() {
  machines_.on_pause(nullptr);
  co_await tasks_.stop();
}

const SnapshotEpochs* EpochWatch::epochs(PartitionNumber partition) const {
  const auto* machine = static_cast<const PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state().epochs() : nullptr;
}

Task<Status> EpochWatch::propose(PartitionNumber partition, CommandKind kind, SnapshotEpoch epoch) {
  Command command{.kind = kind, .epoch = epoch};
  CO_RETURN_IF_ERROR(co_await host_.propose(partition, encode_command(command), env_.now() + kProposeTimeout));
  co_return Status();
}

// Every replica waits, since any of them may lead the partition by then.
Task<void> EpochWatch::end_pause(PartitionNumber partition, SnapshotEpoch epoch) {
  Status slept = co_await sleep_for(env_, kPauseMax);
  while (slept.ok()) {
    const SnapshotEpochs* here = epochs(partition);
    if (!here || here->paused_for() != epoch) co_return;
    if (host_.leading(partition)) {
      Status resumed = co_await propose(partition, CommandKind::resume, epoch);
      if (resumed.is(Code::cancelled)) co_return;
    }
    slept = co_await sleep_for(env_, kPausePollPeriod);
  }
}

void EpochWatch::end_pauses(const std::vector<PartitionNumber>& partitions) {
  for (PartitionNumber partition : partitions) {
    const SnapshotEpochs* here = epochs(partition);
    if (here && here->paused_for() != 0) tasks_.spawn(end_pause(partition, here->paused_for()));
  }
}

std::vector<std::pair<PartitionNumber, SnapshotEpoch>> EpochWatch::kept_here() const {
  std::vector<std::pair<PartitionNumber, SnapshotEpoch>> kept_here;
  for (PartitionNumber partition : host_.led()) {
    const SnapshotEpochs* here = epochs(partition);
    if (!here) continue;
    for (const SnapshotEpochs::RetainedEpoch& kept : here->retained()) kept_here.emplace_back(partition, kept.id);
  }
  return kept_here;
}

Task<bool> EpochWatch::leads_pending() const {
  const Key key = EpochCoordinator::pending_key();
  if (coordinator_.partitions() == 0) co_return false;
  const PartitionNumber partition = partition_of(key.partition_key, coordinator_.partitions());
  if (!host_.leading(partition)) co_return false;
  const auto* machine = static_cast<const PartitionMachine*>(host_.machine(partition));
  const auto record = co_await read_record(machine->state().records().view(), key);
  co_return record.ok() && *record;
}

Task<void> EpochWatch::run() {
  while (true) {
    Status slept = co_await routine_pause(env_, kEpochsPeriod);
    if (!slept.ok()) co_return;
    // A pause that began in a snapshot from another replica was reported before that state was in use.
    end_pauses(host_.led());
    // Before the records are read: each epoch has a record before any partition keeps it.
    const auto kept = kept_here();
    const bool pending = co_await leads_pending();
    if (kept.empty() && !pending) continue;
    // A recovery may have lost holds, which its check restores.
    const groups::Recoveries& recoveries = host_.recovery().known();
    const std::uint64_t before = recoveries.digest();
    auto needed = co_await coordinator_.needed(kEpochsPeriod);
    if (needed.is(Code::cancelled)) co_return;
    if (!needed.ok() || recoveries.unchecked() || recoveries.digest() != before) continue;
    for (const auto& [partition, epoch] : kept) {
      if (needed->contains(epoch) || !host_.leading(partition)) continue;
      Status forgotten = co_await propose(partition, CommandKind::forget, epoch);
      if (forgotten.is(Code::cancelled)) co_return;
    }
  }
}

}  // namespace vnetfs::dht
