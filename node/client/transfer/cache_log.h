// The directory of a disk cache: a sequence of segments of limited size. Ranges are appended to the newest segment, and
// the oldest one is removed to make room.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "node/client/transfer/cache_segment.h"

namespace vnetfs::node {

class CacheLog {
 public:
  // This bounds the memory and the time to open a log, whatever its size.
  static constexpr std::uint64_t kRangesMax = 1 << 20;

  // The directory must exist, and no other log may use it.
  CacheLog(Env& env, std::string directory, std::uint64_t bytes_max, std::uint64_t ranges_max = kRangesMax);
  // Reads the indexes, and removes the segments that exceed the limits.
  Task<Status> open();

  // Some bytes of a cached range.
  struct Piece {
    std::shared_ptr<CacheSegment> segment;  // a read may outlast its removal
    CachedRange range;
    std::uint64_t offset = 0, length = 0;
    bool aging = false;  // it is in the quarter of a full log that is removed next
  };
  // The newest pieces that make up these bytes, in order. None unless all bytes are there.
  std::vector<Piece> find(std::uint64_t name, std::uint64_t offset, std::uint64_t length) const;

  // One call of these at a time. A range that is larger than the log is left out.
  Task<Status> append(const ContentKey& key, std::uint64_t offset, ByteView bytes);
  Task<Status> remove_oldest();

  bool empty() const { return segments_.empty(); }
  std::uint64_t bytes() const;

 private:
  // The share of `bytes_max_` that it takes. Small ranges count for more than their bytes, which limits their number.
  std::uint64_t cost_of(CacheSegment::Size size) const;
  std::uint64_t cost() const;
  std::shared_ptr<CacheSegment> make_segment(std::uint64_t number, CacheSegment::Size size) const;
  std::optional<Piece> find_piece(std::uint64_t name, std::uint64_t offset, std::uint64_t end) const;

  Env& env_;
  const std::string directory_;
  const std::uint64_t bytes_max_, ranges_max_;
  std::deque<std::shared_ptr<CacheSegment>> segments_;  // the newest first
  std::uint64_t next_number_ = 1;
};

}  // namespace vnetfs::node
