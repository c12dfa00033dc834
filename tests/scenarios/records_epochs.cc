// Clients of the records that keep epochs and check that each of them shows one state of all partitions.
#include <algorithm>

#include "base/endian.h"
#include "dht/records_client/epoch_records.h"
#include "tests/scenarios/records_workload.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kPairsChecked = 8, kEpochsOpen = 3;
constexpr Duration kEpochTimeout = seconds(10), kEpochReadTimeout = seconds(20);

dht::Write number_to(dht::Key key, std::uint64_t number) {
  dht::Write write;
  write.key = std::move(key);
  write.value.emplace(sizeof(number));
  store_le(write.value->data(), number);
  return write;
}

std::uint64_t number_in(const std::optional<dht::Record>& record) {
  return record ? load_le<std::uint64_t>(record->value.data()) : 0;
}

}  // namespace

dht::Key RecordsWorkload::pair_key(std::size_t pair, std::size_t which) const {
  dht::Key key;
  key.partition_key.bytes[0] = static_cast<std::uint8_t>(110 + which);
  store_le(key.partition_key.bytes.data() + 8, static_cast<std::uint64_t>(pair));
  key.name = to_vector(as_bytes("number"));
  return key;
}

Task<void> RecordsWorkload::pairs_client(Env& env, dht::Records& records) {
  std::optional<std::size_t> pair;
  while (true) {
    if (!pair) pair = pairs_.size();
    if (*pair == pairs_.size()) pairs_.emplace_back();
    const std::uint64_t number = ++pairs_[*pair].begun;
    Status written;
    for (std::size_t which = 0; which < 2 && written.ok(); ++which) {
      dht::Batch batch;
      batch.writes.push_back(number_to(pair_key(*pair, which), number));
      const Duration began = now();
      auto committed = co_await records.commit(std::move(batch), plan_.timeout);
      if (!committed.ok()) written = committed.error();
      if (committed.ok() && calm) longest_pair = std::max(longest_pair, now() - began);
    }
    if (written.is(Code::cancelled)) co_return;
    if (written.ok()) pairs_[*pair].done = number;
    if (!written.ok()) pair.reset();
    Status slept = co_await sleep_for(env, milliseconds(env.random().below(20)));
    if (!slept.ok()) co_return;
  }
}

Task<Status> RecordsWorkload::check_bank(dht::Records& records) {
  std::uint64_t sum = 0;
  std::size_t found = 0;
  for (std::size_t i = 0; i < plan_.accounts; ++i) {
    CO_ASSIGN_OR_RETURN(auto record, co_await records.get(account(i), kEpochReadTimeout));
    sum += number_in(record);
    found += record.has_value();
  }
  if (found != 0 && (found != plan_.accounts || sum != plan_.accounts * plan_.deposit))
    world_.violation(FailureKind::safety,
                     "at one moment, " + std::to_string(found) + " accounts hold " + std::to_string(sum) + " together");
  co_return Status();
}

Task<Status> RecordsWorkload::check_epoch(dht::Records& records, const std::vector<Pair>& before,
                                          const std::vector<Pair>& after) {
  CO_RETURN_IF_ERROR(co_await check_bank(records));
  for (std::size_t pair = after.size() - std::min(after.size(), kPairsChecked); pair < after.size(); ++pair) {
    CO_ASSIGN_OR_RETURN(auto first, co_await records.get(pair_key(pair, 0), kEpochReadTimeout));
    CO_ASSIGN_OR_RETURN(auto second, co_await records.get(pair_key(pair, 1), kEpochReadTimeout));
    const std::uint64_t least = pair < before.size() ? before[pair].done : 0;
    const std::uint64_t a = number_in(first), b = number_in(second);
    const bool in_order = b >= least && a >= b && a <= b + 1 && a <= after[pair].begun;
    if (!in_order)
      world_.violation(FailureKind::safety, "at one moment, a pair has the numbers " + std::to_string(a) + " and " +
                                                std::to_string(b) + "; " + std::to_string(least) +
                                                " was written before, and " + std::to_string(after[pair].begun) +
                                                " was begun");
  }
  co_return Status();
}

Task<void> RecordsWorkload::epochs_client(Env& env, dht::Records& records, dht::PartitionClient& partitions,
                                          dht::EpochCoordinator& keeper) {
  struct Open {
    dht::SnapshotEpoch id;
    std::vector<Pair> before, after;
  };
  std::vector<Open> open;
  Status status;
  while (!status.is(Code::cancelled)) {
    status = co_await sleep_for(env, milliseconds(500 + env.random().below(4000)));
    if (!status.ok()) co_return;
    const std::vector<Pair> before = pairs_;
    std::vector<dht::Condition> none;
    auto epoch = co_await keeper.keep(std::move(none), kEpochTimeout);
    if (epoch.ok()) {
      Open& kept = open.emplace_back();
      kept.id = *epoch;
      kept.before = before;
      kept.after = pairs_;
      dht::Batch batch;
      dht::EpochHold hold;
      hold.epoch = *epoch;
      dht::EpochCoordinator::confirm(batch, hold);
      auto confirmed = co_await records.commit(std::move(batch), kEpochTimeout);
      const bool known = confirmed.ok() && confirmed->done;
      if (confirmed.is(Code::cancelled)) co_return;
      if (!known) {
        auto given_up = co_await keeper.give_up(*epoch);
        if (!given_up.ok() || *given_up) open.pop_back();
      }
    } else {
      status = epoch.error();
      ++epochs_failed;
    }
    // Epochs stay as they were while everything changes.
    for (Open& kept : open) {
      dht::EpochRecords then(env, partitions, kept.id);
      Status checked = co_await check_epoch(then, kept.before, kept.after);
      if (checked.is(Code::cancelled)) co_return;
      if (checked.is(Code::expired))
        world_.violation(FailureKind::safety, "a confirmed epoch was forgotten: " + std::to_string(kept.id));
      epochs += checked.ok();
    }
    if (open.size() < kEpochsOpen) continue;
    const std::size_t which = env.random().below(open.size());
    const dht::SnapshotEpoch old = open[which].id;
    open.erase(open.begin() + static_cast<std::ptrdiff_t>(which));
    dht::Batch batch;
    dht::EpochCoordinator::release(batch, old, dht::Key());
    auto released = co_await records.commit(std::move(batch), kEpochTimeout);
    if (released.is(Code::cancelled)) co_return;
    if (released.ok()) co_await keeper.forget_if_released(old, seconds(1));
  }
}

}  // namespace vnetfs::sim
