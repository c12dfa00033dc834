// Recovery: reads the directory of a log and determines its contents and its end.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/env.h"
#include "wal/committer.h"
#include "wal/loss_detector.h"
#include "wal/report.h"
#include "wal/segments.h"

namespace vnetfs::wal {

// Groups at the end of a segment whose headers are lost.
struct LostTail {
  std::uint64_t offset = 0;
  std::uint64_t groups = 0;
};

struct Recovered {
  // There is no log yet: no segments, or only empty ones.
  bool fresh = false;
  struct LiveSlot {
    SegmentId id = 0;
    Slot slot;
  };
  std::vector<LiveSlot> live;  // ascending, without gaps
  struct Spare {
    Slot slot;
    bool wipe = false;  // its first block could be mistaken for that of a future segment
  };
  std::vector<Spare> spares;
  std::vector<std::string> leftovers;  // files to delete: unfinished ones, unreadable spares
  std::uint64_t next_slot = 0;
  LogEnd end;
  // The last valid group. All earlier groups are known to be durable.
  GroupHeader last_group;
  bool last_group_intact = false;  // false: the damage is in the report
  std::map<OwnerId, LossDetector::State> owners;
  std::map<SegmentId, LostTail> lost_tails;
  RecoveryReport report;
};

// Only reads. Damage within the log is part of the report. Returns `damaged` if the files do not form one log,
// and `bad_config` for the wrong cipher.
Task<Result<Recovered>> recover(Env& env, std::string directory, Options options);
// The same for a log that will not be written, perhaps on a read-only disk. It accepts an unreadable end.
Task<Result<Recovered>> recover_read_only(Env& env, std::string directory, const Cipher* cipher);

}  // namespace vnetfs::wal
