// The state of a mirror, at its source or at its target.
#pragma once

#include <optional>
#include <string>

#include "base/codec.h"

namespace vnetfs::net {

enum class MirrorState : std::uint8_t {
  starting,
  copying,  // it compares the whole tree
  following,
  paused,
  failing,
  promoted,  // the target accepts no more changes from it
  // At the target:
  receiving,
  promoting,
};
constexpr MirrorState max_enum_value(MirrorState) { return MirrorState::promoting; }

struct MirrorReport {
  std::string name;
  std::string source, target;  // paths; that in the other cluster follows its address or id, and a colon
  MirrorState state = MirrorState::starting;
  // The target has all changes that are older than this. Nothing until the first copy is complete.
  std::optional<std::uint64_t> lag_ms;
  std::uint64_t files_sent = 0, bytes_sent = 0;
  std::uint64_t rate = 0;  // the limit in bytes per second; 0: none
  std::string point;       // the name of the latest consistent snapshot of the target
  std::string failure;

  bool is_incoming() const { return state >= MirrorState::receiving; }
  VORTEX_FIELDS(name, source, target, state, lag_ms, files_sent, bytes_sent, rate, point, failure, kExtensions)
};

}  // namespace vnetfs::net
