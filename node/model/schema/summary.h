// The totals and notes that partitions derive from the records of the file system (dht/partition/summaries.h). With
// them, the usage of a tree takes one read for each directory, however many files it has.
#pragma once

#include <optional>
#include <vector>

#include "dht/partition/summaries.h"
#include "node/model/schema/footprint.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

extern const dht::Summarizer kSummarizer;

// The names and the bytes with one partition key, from its record of the kind `usage`.
TreeUsage usage_in(ByteView value);

// Each partition has this total for a tenant that has records in it.
dht::Key footprint_key(std::uint64_t tenant);
std::uint64_t footprint_in(ByteView value);

// What the usage of a partition key does not contain.
enum class BranchKind : std::uint8_t {
  directory,
  parts,       // of a directory part that was split
  file,        // with an inode record of its own
  leased,      // a client may have changes that it has not stored
  unreadable,  // a record that cannot be decoded
};
constexpr BranchKind max_enum_value(BranchKind) { return BranchKind::unreadable; }
struct Branch {
  BranchKind kind = BranchKind::unreadable;
  std::vector<Id> partition_keys;
  VORTEX_FIELDS(kind, partition_keys)
};

// There is a record of the kind `policy_use` for each of these that directories in the partition have.
struct PolicyUse {
  std::uint8_t copies = 0, replicas_min = 0;
};
std::optional<PolicyUse> policy_use_in(ByteView name);

}  // namespace vnetfs::node
