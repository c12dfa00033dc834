// The latest recovery of each group, as far as this node knows. Every node keeps all of them, in the file `recoveries`
// (docs/design/recovery.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/cipher.h"
#include "base/env.h"
#include "base/semaphore.h"
#include "dht/raft/types.h"
#include "net/messages/recovery.h"

namespace vnetfs::dht::groups {

// The upper half of an epoch counts the recoveries of a group. The lower half is random, so that recoveries on both
// sides of a network fault differ.
constexpr std::uint32_t round_of(std::uint32_t epoch) { return epoch >> 16; }
constexpr std::uint32_t next_epoch(std::uint32_t epoch, std::uint16_t random) {
  return (round_of(epoch) + 1) << 16 | random;
}
// The log of an epoch begins at this index and term, beyond all that earlier epochs can have used. So versions of
// records and ids of sessions, transactions and epochs are never used twice.
constexpr std::uint64_t start_of(std::uint32_t epoch) { return std::uint64_t(epoch) << 32; }

ByteVector encode_recoveries(const std::vector<net::Recovery>& recoveries, const Cipher* cipher = nullptr);
Result<std::vector<net::Recovery>> decode_recoveries(ByteView file, const Cipher* cipher = nullptr);

class Recoveries {
 public:
  Recoveries(Env& env, const std::string& directory, const Cipher* cipher = nullptr)
      : env_(env), cipher_(cipher), path_(directory + "/recoveries"), saving_(env.loop(), 1) {}

  // A damaged file is ignored, since the other nodes have the same.
  Task<Status> load();
  // Returns whether it is newer than the one that was known.
  bool merge(const net::Recovery& recovery);
  // Everything that was merged before the call is durable on return.
  Task<Status> save();
  bool saved() const { return saved_digest_ == digest_; }

  const std::map<raft::GroupId, net::Recovery>& all() const { return known_; }
  // Replicas of earlier epochs are fenced. 0 if the group was never recovered.
  std::uint32_t epoch_of(raft::GroupId group) const;
  // Equal on nodes that know recoveries of the same ranks.
  std::uint64_t digest() const { return digest_; }
  // Has a recovery not reached the stage `checked`?
  bool unchecked() const { return unchecked_ > 0; }
  std::optional<std::uint64_t> checked_digest() const { return unchecked() ? std::nullopt : std::optional(digest_); }

 private:
  Env& env_;
  const Cipher* const cipher_;
  const std::string path_;
  std::map<raft::GroupId, net::Recovery> known_;
  std::uint64_t digest_ = 0, saved_digest_ = 0;
  std::size_t unchecked_ = 0;
  Semaphore saving_;
};

}  // namespace vnetfs::dht::groups
