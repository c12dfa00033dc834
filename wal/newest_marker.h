// The newest-segment marker: a small file that records the number of the newest segment, so that recovery notices when
// that segment is missing.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "wal/format.h"

namespace vnetfs::wal {

class NewestSegmentMarker {
 public:
  // Opens or creates the marker and rewrites both of its blocks. Returns null if the disk has no space for a new one.
  static Task<Result<std::unique_ptr<NewestSegmentMarker>>> open(Env& env, std::string directory, std::uint64_t log_id,
                                                                 SegmentId newest, bool direct);

  // Call when the first group of a segment is durable, before any append in it is acknowledged. Durable on return.
  Task<Status> set(SegmentId newest) { return set(newest, newest); }

 private:
  NewestSegmentMarker(std::unique_ptr<File> file, std::uint64_t log_id) : file_(std::move(file)), log_id_(log_id) {}
  Task<Status> set(std::uint64_t block_number, SegmentId newest);
  std::unique_ptr<File> file_;
  std::uint64_t log_id_;
};

struct NewestSegment {
  std::uint64_t log_id = 0;
  SegmentId segment = 0;  // 0: unknown
  bool certain = false;   // both blocks are valid
};
// Reads the marker in the directory. A missing or damaged marker gives segment 0.
Task<Result<NewestSegment>> read_newest_marker(Env& env, std::string directory);

}  // namespace vnetfs::wal
