// Format levels, which let programs of different versions form one cluster (docs/design/format-levels.md).
#pragma once

#include <cstdint>
#include <string>

#include "net/messages/message_row.h"

namespace vnetfs::net {

using FormatLevel = std::uint16_t;
inline constexpr FormatLevel kFirstLevel = 1;

// The levels that a program can read and write.
struct LevelRange {
  constexpr LevelRange() = default;
  constexpr LevelRange(FormatLevel from, FormatLevel to) : oldest(from), newest(to) {}
  FormatLevel oldest = kFirstLevel, newest = kFirstLevel;

  // "1", "1 to 2".
  std::string to_string() const;
  // `unsupported_version`, with advice, unless the level is in the range.
  Status check(FormatLevel level) const;
  VORTEX_FIELDS(oldest, newest)
};
inline constexpr LevelRange kProgramLevels(kFirstLevel, kFirstLevel);

struct NodeLevels {
  LevelRange supported;
  FormatLevel current = kFirstLevel;  // of the cluster, as far as the node knows
  FormatLevel stored = kFirstLevel;   // its data directory refuses programs that end below this level
  VORTEX_FIELDS(supported, current, stored, kExtensions)
};

struct StoreLevelRequest {
  std::optional<FormatLevel> level;  // durable before the response; none: only report
  VORTEX_FIELDS(level)
};

// Raises the cluster to the newest level of its members. `precondition_failed` if one is dead or does not support it.
// `busy` and `stale` ask for a repetition. Succeeds when all members that respond use the level.
struct FinishUpgradeRequest : Empty {};
struct FinishUpgradeResponse {
  FormatLevel level = kFirstLevel;
  VORTEX_FIELDS(level)
};

// clang-format off
#define VORTEX_LEVELS_MESSAGES(X) \
  X(90, StoreLevel,    StoreLevelRequest,    NodeLevels,            1 * kKiB, 0, 0, frame, true, member, normal) \
  X(91, FinishUpgrade, FinishUpgradeRequest, FinishUpgradeResponse, 1 * kKiB, 0, 0, frame, true, admin, normal)
// clang-format on
VORTEX_LEVELS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
