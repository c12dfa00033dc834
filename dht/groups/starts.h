// Records the end of this node's log at each start, and the latest known positions in the logs of other nodes. This
// distinguishes a disk that was restored to an earlier state from one that only lost power.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/cipher.h"
#include "base/env.h"
#include "net/messages/members.h"
#include "wal/lsn.h"

namespace vnetfs::dht::groups {

struct Start {
  std::uint64_t id = 0;  // random
  std::uint64_t boot_epoch = 0;
  std::uint64_t log_end = 0;  // end of the log at this start; earlier starts wrote before it
  bool operator==(const Start&) const = default;
  VORTEX_FIELDS(id, boot_epoch, log_end)
};

// One of the two blocks of the file `starts`.
struct StartsBlock {
  std::uint64_t turn = 0;     // the block with the higher value is valid
  std::vector<Start> starts;  // oldest first
  // Replicas with their latest base record before this position are given up, and so is everything that other nodes saw
  // before this boot epoch.
  std::uint64_t given_up = 0;
  std::uint64_t given_up_epoch = 0;
  bool announced = false;  // other nodes may have seen the last start
  bool operator==(const StartsBlock&) const = default;
  VORTEX_FIELDS(turn, starts, given_up, given_up_epoch, announced)
};
inline constexpr std::size_t kStartsBlockBytes = 4096;
inline constexpr std::size_t kStartsKept = 64;

ByteVector encode_starts(const StartsBlock& block, const Cipher* cipher = nullptr);
Result<StartsBlock> decode_starts(ByteView bytes, const Cipher* cipher = nullptr);
// The file `marks`.
using Marks = std::map<NodeId, net::LogMark>;
ByteVector encode_marks(const Marks& marks, const Cipher* cipher = nullptr);
Result<Marks> decode_marks(ByteView file, const Cipher* cipher = nullptr);

class Starts {
 public:
  Starts(Env& env, std::string directory, const Cipher* cipher = nullptr)
      : env_(env), cipher_(cipher), directory_(std::move(directory)) {}

  // Records this start and the current end of the log, in place of a previous start that was not announced. Durable on
  // return.
  Task<Status> begin(std::uint64_t boot_epoch, wal::Lsn log_end);
  // To be called before other nodes can see this start or its boot epoch. Durable on return.
  Task<Status> announce();

  // --- this node ---
  std::uint64_t id() const { return block_.starts.empty() ? 0 : block_.starts.back().id; }
  std::uint64_t position() const { return position_.value; }
  void wrote(wal::Lsn at) { position_ = std::max(position_, at); }
  // Does the disk still contain everything up to this mark? If only its boot epoch is known: does it know that start?
  bool holds(const net::LogMark& mark) const;
  // To be called if it does not: gives up all replicas in the log up to this position. Durable on return.
  Task<Status> give_up(wal::Lsn log_end);
  // Saves a mark for which holds() is false as the one of this node, for later starts. Durable on return.
  Task<Status> note_lacking(NodeId self, net::LogMark mark);
  // From now on holds() is true for everything that other nodes saw before this start. Durable on return.
  Task<Status> forget_earlier();
  bool given_up(wal::Lsn base) const { return base.value < block_.given_up; }

  // --- other nodes ---
  void heard(const NodeId& node, const net::LogMark& mark);
  net::LogMark mark_of(const NodeId& node) const;
  // Saves the marks if they have changed.
  Task<Status> save_marks();

 private:
  Task<Status> read_blocks();
  Task<Status> write_block();

  Env& env_;
  const Cipher* const cipher_;
  const std::string directory_;
  StartsBlock block_;
  wal::Lsn position_;
  Marks marks_;
  bool marks_changed_ = false;  // since they were saved
};

}  // namespace vnetfs::dht::groups
