#include "tools/salvage/metadata.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <filesystem>

#include "dht/groups/recoveries.h"
#include "node/managers/notifications/notification_table.h"
#include "node/model/access/access_records.h"
#include "node/model/schema/keys.h"

namespace vnetfs::salvage {

namespace {

constexpr std::uint64_t kRecoveriesBytesMax = 64 * kMiB;

// Nothing for a directory that cannot be read.
std::vector<std::string> local_names(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
    names.push_back(each->path().filename().string());
  return names;
}

bool is_salvaged(const dht::KeyView& key) {
  using node::RecordKind;
  if (key.name.empty()) return false;
  const auto kind = static_cast<RecordKind>(key.name.front());
  return kind == RecordKind::header || kind == RecordKind::part || kind == RecordKind::fork ||
         kind == RecordKind::modified || kind == RecordKind::entry || kind == RecordKind::content ||
         kind == RecordKind::edit || kind == RecordKind::trash || is_setting(key);
}

// Such as a replica that is waiting for its first copy, or of which only the record of its loss is left.
bool has_no_data(const ReplicaLog& replica) {
  return replica.entries.empty() && (!replica.base || replica.base->index == 0);
}

std::uint32_t latest_group_epoch(const std::vector<ReplicaLog>& replicas) {
  std::uint32_t epoch = 0;
  for (const ReplicaLog& replica : replicas)
    if (replica.base) epoch = std::max(epoch, replica.base->group_epoch);
  return epoch;
}

// The checkpoint includes at least the entries up to this one.
Index highest_version(const ScratchRecords& records) {
  Index highest = 0;
  records.visit(dht::Key(), [&highest](const dht::PackedRecord& record) {
    highest = std::max(highest, record.version());
    return true;
  });
  return highest;
}

}  // namespace

bool is_setting(const dht::KeyView& key) {
  static const dht::Key kAccounts = node::AccessRecords::key_of_counter(), kRules = node::NotificationTable::key();
  if (key.partition_key == kAccounts.partition_key) {
    const auto stored = node::TenantRecordName::parse(key.name);
    return stored ? !node::is_credential_id(stored->name) : key == kAccounts;
  }
  return key == kRules || (key.name.size() == 1 + Id::kSize && node::name_in(key.name, node::RecordKind::settings));
}

Task<Status> Metadata::load(Env& env, const Sources& sources) {
  ciphers_ = sources.ciphers;
  Logs logs;
  for (const std::string& directory : sources.metadata)
    CO_RETURN_IF_ERROR(co_await read_log(env, directory, logs, damage_, ciphers_.of(directory)));
  for (const std::string& directory : sources.metadata) find_checkpoints(directory, logs);
  for (const std::string& directory : sources.metadata) read_recoveries(directory + "/recoveries");
  log_files_ = std::move(logs.files);
  for (const auto& [number, replicas] : logs.replicas) origins_[number];
  const std::uint32_t seen = origins_.empty() ? dht::kPartitionsDefault : std::bit_ceil(origins_.rbegin()->first + 1);
  partition_count_ = sources.partitions.value_or(seen);
  for (dht::PartitionNumber number = 0; number < partition_count_; ++number) {
    if (!origins_.contains(number)) {
      missing_.push_back(number);
      continue;
    }
    CO_RETURN_IF_ERROR(rebuild(number, std::move(logs.replicas[number])));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, Duration(0)));
  }
  resolve_transactions();
  co_return Status();
}

void Metadata::read_recoveries(const std::string& path) {
  std::error_code unknown;
  const std::uint64_t size = std::filesystem::file_size(path, unknown);
  if (unknown) return;
  auto listed =
      dht::groups::decode_recoveries(read_range(path, 0, std::min(size, kRecoveriesBytesMax)), ciphers_.of(path));
  if (!listed.ok()) return damage_.add(path, listed.error());
  for (const net::Recovery& recovery : *listed) {
    if (recovery.stage == net::RecoveryStage::fenced) continue;
    std::uint32_t& epoch = recovered_[recovery.partition];
    epoch = std::max(epoch, recovery.epoch);
  }
}

void Metadata::find_checkpoints(const std::string& directory, const Logs& logs) {
  for (const std::string& instance : local_names(directory + "/ck")) {
    dht::PartitionNumber number = 0;
    const auto parsed = std::from_chars(instance.data(), instance.data() + instance.size(), number);
    if (parsed.ec != std::errc() || number >= dht::kPartitionsMax) continue;
    const dht::groups::Base* base = nullptr;
    std::uint32_t epoch = 0;
    if (const auto replicas = logs.replicas.find(number); replicas != logs.replicas.end()) {
      for (const ReplicaLog& replica : replicas->second) {
        if (replica.base && !has_no_data(replica)) epoch = std::max(epoch, replica.base->group_epoch);
        if (replica.base && replica.directory == directory) base = &*replica.base;
      }
    }
    if (base != nullptr && base->group_epoch < epoch) continue;
    const bool current = base != nullptr && instance == std::to_string(number) + "-" + std::to_string(base->instance);
    for (const std::string& name : local_names(directory + "/ck/" + instance)) {
      if (!name.starts_with("state-") || name.ends_with(".new")) continue;
      Checkpoint checkpoint{directory + "/ck/" + instance, name, std::nullopt};
      if (current && name == "state-" + std::to_string(base->checkpoint)) checkpoint.index = base->index;
      origins_[number].checkpoints.push_back(std::move(checkpoint));
    }
  }
}

Status Metadata::rebuild(dht::PartitionNumber number, std::vector<ReplicaLog> replicas) {
  Origin& origin = origins_[number];
  // An empty replica does not show that the partition is empty, and must not displace those from before a recovery.
  std::uint32_t epoch = latest_group_epoch(replicas);
  // A node may have learned of a recovery before its own replica was replaced.
  if (const auto recovered = recovered_.find(number); recovered != recovered_.end())
    epoch = std::max(epoch, recovered->second);
  std::erase_if(replicas, has_no_data);
  const bool outdated = latest_group_epoch(replicas) < epoch;
  keep_latest_epoch(replicas);
  MergedLog log = merge_logs(replicas);
  origin.log = std::move(log.entries);
  origin.last = log.last;
  std::ranges::sort(origin.checkpoints, std::greater<>(), &Checkpoint::index);
  ASSIGN_OR_RETURN(PartitionReplay replayed, replay(number, false));
  const bool complete = replayed.complete() && !log.end_uncertain;
  if (!complete && !origin.checkpoints.empty() && !origin.checkpoints.back().index) {
    ASSIGN_OR_RETURN(replayed, replay(number, true));
  }
  if (!complete || outdated) incomplete_.push_back(number);
  keep(replayed);
  return scratch_.status;
}

// Begins with the newest intact checkpoint, and takes the remains of newer ones when the log reaches them.
Result<PartitionReplay> Metadata::replay(dht::PartitionNumber number, bool with_unknown_indices) {
  const Origin& origin = origins_.at(number);
  std::multimap<Index, CheckpointRemains> checkpoints;
  bool found_intact = false;
  for (std::uint32_t i = 0; i < origin.checkpoints.size(); ++i) {
    const std::optional<Index> known = origin.checkpoints[i].index;
    if (known ? found_intact : !with_unknown_indices) continue;
    ASSIGN_OR_RETURN(CheckpointRemains remains, read(number, i));
    found_intact = found_intact || remains.intact();
    const Index index = known ? *known : highest_version(remains.records);
    checkpoints.emplace(index, std::move(remains));
  }
  PartitionReplay replayed(number, scratch_);
  Index start = 0;
  for (const auto& [index, remains] : checkpoints)
    if (remains.intact()) start = index;
  auto entry = std::ranges::upper_bound(origin.log, start, std::less<>(), &LoggedEntry::index);
  auto replay_to = [&](Index last) -> Status {
    for (; entry != origin.log.end() && entry->index <= last; ++entry) {
      if (entry->length == 0) {
        replayed.take(entry->index, std::nullopt);
        continue;
      }
      auto command = command_of(*entry);
      if (command.is(Code::unsupported_version)) return command.error();
      if (command.ok()) replayed.take(entry->index, std::move(*command));
    }
    return Status();
  };
  for (auto& [index, remains] : checkpoints) {
    if (index < start) continue;
    RETURN_IF_ERROR(replay_to(index));
    replayed.take(std::move(remains), index);
  }
  RETURN_IF_ERROR(replay_to(origin.last));
  if (replayed.index() < origin.last) replayed.doubt();
  return replayed;
}

// The locations of large values get the number of the checkpoint, since they differ between replicas.
Result<CheckpointRemains> Metadata::read(dht::PartitionNumber number, std::uint32_t checkpoint) {
  const std::string path = origins_.at(number).checkpoints[checkpoint].path();
  ASSIGN_OR_RETURN(CheckpointRemains remains, read_checkpoint(path, number, scratch_, damage_, ciphers_.of(path)));
  remains.records.visit(dht::Key(), [&](const dht::PackedRecord& record) {
    if (!record.in_file()) return true;
    const ValueOnDisk on_disk{decode<dht::ValueLocation>(record.value()).value(), number, checkpoint};
    remains.records.put({record.sort_key(), record.version(), dht::ValueKind::location, encode(on_disk)});
    return true;
  });
  return remains;
}

Result<dht::Command> Metadata::command_of(const LoggedEntry& entry) const {
  const std::string& path = log_files_[entry.file];
  ASSIGN_OR_RETURN(const ByteVector bytes, read_command(path, entry, ciphers_.of(path)));
  ASSIGN_OR_RETURN(dht::Command command, dht::decode_command(bytes));
  RETURN_IF_ERROR(dht::validate(command));
  return command;
}

void Metadata::keep(const PartitionReplay& replayed) {
  const dht::Partition& state = replayed.state();
  const Origin& origin = origins_.at(state.number());
  replayed.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    if (!is_salvaged(record.key())) return true;
    // The version of a record is the index of the entry with its value.
    if (record.value().size() > dht::kTableValueMax && find_entry(origin.log, record.version()) != nullptr) {
      ValueOnDisk on_disk{.partition = state.number()};
      on_disk.location.size = static_cast<std::uint32_t>(record.size());
      records_.put({record.sort_key(), record.version(), dht::ValueKind::location, encode(on_disk)});
    } else {
      records_.put(record.view());
    }
    return true;
  });
  intents_.insert(intents_.end(), state.intents().prepared().begin(), state.intents().prepared().end());
  for (const auto& [operation, record] : state.transaction_records().all())
    decisions_[dht::TransactionId{state.number(), operation}] = record.state;
}

// Does what the resolver would. If the decision is lost, records are added, but none is replaced or removed: a renamed
// file may get two names rather than none.
void Metadata::resolve_transactions() {
  for (const auto& [transaction, prepared] : intents_) {
    const auto decision = decisions_.find(transaction);
    const bool committed = decision != decisions_.end() && decision->second == dht::TransactionState::committed;
    const bool home_known = !std::ranges::binary_search(missing_, transaction.home) &&
                            !std::ranges::binary_search(incomplete_, transaction.home);
    if (!committed && home_known) continue;
    for (const dht::Write& write : prepared.batch.writes) {
      if (!committed && records_.find(write.key)) continue;
      if (!write.value) records_.erase(write.key);
      if (write.value && is_salvaged(write.key))
        records_.put(dht::PackedRecord::make(write.key, prepared.version, *write.value, false)->view());
    }
  }
  intents_.clear();
  decisions_.clear();
}

std::optional<ByteVector> Metadata::value_in(const Checkpoint& checkpoint, const dht::ValueLocation& location) {
  const std::string path = checkpoint.directory + "/" + dht::file_name(dht::FileKind::values, location.file);
  const Cipher* cipher = ciphers_.of(path);
  const Buffer bytes = read_range(path, location.offset, dht::stored_value_size(location.size, cipher));
  if (auto value = dht::decode_value(to_vector(bytes), location, cipher); value.ok()) return std::move(*value);
  damage_.add(Damage{path, location.offset, "a value is damaged or missing"});
  return std::nullopt;
}

const ScratchRecords& Metadata::spare(dht::PartitionNumber number, std::uint32_t checkpoint) {
  const std::string path = origins_.at(number).checkpoints[checkpoint].path();
  if (const ScratchRecords* known = spares_.find(path)) return *known;
  auto remains = read(number, checkpoint);
  return spares_.put(path, remains.ok() ? std::move(remains->records) : ScratchRecords(scratch_));
}

Result<ByteVector> Metadata::value(const dht::KeyView& key) {
  const dht::PackedRecordPtr found = records_.find(key);
  if (!found) return Error(Code::damaged, "its record is missing");
  const dht::PackedRecord& record = *found;
  if (!record.in_file()) return to_vector(record.value());
  const ValueOnDisk on_disk = decode<ValueOnDisk>(record.value()).value();
  const Origin& origin = origins_.at(on_disk.partition);
  if (on_disk.checkpoint != ValueOnDisk::kInLog)
    if (auto value = value_in(origin.checkpoints[on_disk.checkpoint], on_disk.location)) return std::move(*value);
  if (const LoggedEntry* entry = find_entry(origin.log, record.version())) {
    auto command = command_of(*entry);
    for (std::size_t i = 0; command.ok() && i < command->batch.writes.size(); ++i) {
      dht::Write& write = command->batch.writes[i];
      if (write.value && dht::KeyView(write.key) == record.key()) return std::move(*write.value);
    }
  }
  for (std::uint32_t i = 0; i < origin.checkpoints.size(); ++i) {
    if (i == on_disk.checkpoint) continue;
    const dht::PackedRecordPtr other = spare(on_disk.partition, i).find(key);
    if (!other || other->version() != record.version()) continue;
    if (!other->in_file()) return to_vector(other->value());
    if (auto value = value_in(origin.checkpoints[i], decode<ValueOnDisk>(other->value())->location))
      return std::move(*value);
  }
  return Error(Code::damaged, "its record is damaged on all disks");
}

}  // namespace vnetfs::salvage
