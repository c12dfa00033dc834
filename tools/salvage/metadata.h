// The records of the file system, rebuilt from the newest state of each partition that the disks have together.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/lru_cache.h"
#include "node/model/schema/record_codec.h"
#include "tools/salvage/partition_replay.h"

namespace vnetfs::salvage {

// Whether it is the record of an account, a bucket policy, directory settings, or of notification rules.
bool is_setting(const dht::KeyView& key);

// Keeps the records in a temporary file. Values of more than 1 KiB stay where they are.
class Metadata {
 public:
  Metadata(ScratchSpace& scratch, DamageList& damage) : scratch_(scratch), damage_(damage), records_(scratch) {}

  // Fails if cancelled, or for a newer format.
  Task<Status> load(Env& env, const Sources& sources);

  // Only those that describe directories and files, and settings.
  const ScratchRecords& records() const { return records_; }
  // Blocks. Takes a damaged value from another disk; `damaged` if none has it.
  Result<ByteVector> value(const dht::KeyView& key);
  template <class T>
  Result<T> decoded(const dht::KeyView& key) {
    ASSIGN_OR_RETURN(const ByteVector bytes, value(key));
    return node::decode_record<T>(bytes);
  }

  std::uint32_t partitions() const { return partition_count_; }
  // The partitions of which no disk has a replica, and those of which records or changes may be missing.
  const std::vector<dht::PartitionNumber>& missing() const { return missing_; }
  const std::vector<dht::PartitionNumber>& incomplete() const { return incomplete_; }
  // The latest epochs of the partitions that `vortex recover` has rebuilt.
  const std::map<dht::PartitionNumber, std::uint32_t>& recovered() const { return recovered_; }

 private:
  struct Checkpoint {
    std::string directory, name;
    std::optional<Index> index;  // unknown without its base record
    std::string path() const { return directory + "/" + name; }
  };
  struct Origin {
    std::vector<Checkpoint> checkpoints;
    std::vector<LoggedEntry> log;
    Index last = 0;
  };
  // Takes the place of a value that is on disk.
  struct ValueOnDisk {
    static constexpr std::uint32_t kInLog = UINT32_MAX;
    dht::ValueLocation location;
    dht::PartitionNumber partition = 0;
    std::uint32_t checkpoint = kInLog;
    VORTEX_FIELDS(location, partition, checkpoint)
  };
  // Other checkpoints that were read because of damaged values.
  static constexpr std::size_t kSparesKept = 8;

  void read_recoveries(const std::string& path);
  void find_checkpoints(const std::string& directory, const Logs& logs);
  Status rebuild(dht::PartitionNumber number, std::vector<ReplicaLog> replicas);
  Result<PartitionReplay> replay(dht::PartitionNumber number, bool with_unknown_indices);
  Result<CheckpointRemains> read(dht::PartitionNumber number, std::uint32_t checkpoint);
  Result<dht::Command> command_of(const LoggedEntry& entry) const;
  void keep(const PartitionReplay& replayed);
  void resolve_transactions();
  std::optional<ByteVector> value_in(const Checkpoint& checkpoint, const dht::ValueLocation& location);
  const ScratchRecords& spare(dht::PartitionNumber number, std::uint32_t checkpoint);

  ScratchSpace& scratch_;
  DamageList& damage_;
  Ciphers ciphers_;
  std::vector<std::string> log_files_;
  std::map<dht::PartitionNumber, Origin> origins_;
  ScratchRecords records_;
  std::vector<std::pair<dht::TransactionId, dht::Intents::Prepared>> intents_;
  std::map<dht::TransactionId, dht::TransactionState> decisions_;
  LruCache<std::string, ScratchRecords> spares_{kSparesKept};  // by path
  std::uint32_t partition_count_ = 0;
  std::vector<dht::PartitionNumber> missing_, incomplete_;
  std::map<dht::PartitionNumber, std::uint32_t> recovered_;
};

}  // namespace vnetfs::salvage
