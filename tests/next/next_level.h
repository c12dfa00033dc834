// A later version of the node, for tests of upgrades. Its level adds a message, a command and a field, which the
// ordinary program does not know.
#pragma once

#include "node/server/admin/program_formats.h"

namespace vnetfs::next_level {

inline constexpr net::FormatLevel kLevel = net::kProgramLevels.newest + 1;
// A gauge that becomes 1 when this process has used all three.
inline constexpr const char* kUsedGauge = "vortex_next_level_used";

node::ProgramFormats formats();

}  // namespace vnetfs::next_level
