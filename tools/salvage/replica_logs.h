// Finds the entries of all Raft groups in the write-ahead logs of several nodes, and merges those of one group.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dht/groups/records.h"
#include "tools/salvage/sources.h"

namespace vnetfs::salvage {

using dht::raft::Index;

// An entry whose checksum is right. Its command stays on disk.
struct LoggedEntry {
  Index index = 0;
  dht::raft::Term term = 0;
  std::uint32_t file = 0;      // in Logs::files
  std::uint32_t offset = 0;    // of the payload of its record
  std::uint32_t length = 0;    // 0: the entry has no command
  std::uint32_t checksum = 0;  // of the payload, since a failing disk may return other bytes the next time
  wal::OwnerId owner = 0;      // with the sequence number, needed to decrypt the payload
  std::uint64_t sequence = 0;
};

// What the log of one node has of a group.
struct ReplicaLog {
  std::string directory;  // the node's metadata directory
  std::optional<dht::groups::Base> base;
  std::vector<LoggedEntry> entries;  // by index; damage leaves gaps
  bool end_uncertain = false;        // later entries may have been in a damaged range
};

struct Logs {
  std::vector<std::string> files;
  std::map<dht::raft::GroupId, std::vector<ReplicaLog>> replicas;
};

// Adds what can be read of the log in this metadata directory. Fails if cancelled, or for a newer format.
Task<Status> read_log(Env& env, std::string directory, Logs& logs, DamageList& damage, const Cipher* cipher = nullptr);
// Blocks. Returns the encoded command of an entry in the log file `path`, or `damaged`.
Result<ByteVector> read_command(const std::string& path, const LoggedEntry& entry, const Cipher* cipher);

// Removes the replicas of earlier group epochs.
void keep_latest_epoch(std::vector<ReplicaLog>& replicas);

struct MergedLog {
  std::vector<LoggedEntry> entries;  // by index; gaps remain where no replica has an entry
  Index last = 0;                    // may be in a checkpoint only
  bool end_uncertain = false;
};
// The log of the most up-to-date replica, completed from the others. It may end with entries that were not committed.
MergedLog merge_logs(const std::vector<ReplicaLog>& replicas);

const LoggedEntry* find_entry(const std::vector<LoggedEntry>& entries, Index index);

}  // namespace vnetfs::salvage
