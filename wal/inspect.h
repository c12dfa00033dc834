// Read-only inspection of a log, for `vortex wal inspect DIR`.
#pragma once

#include <string>

#include "base/cipher.h"
#include "base/env.h"
#include "wal/report.h"

namespace vnetfs::wal {

// Reads and verifies the whole log, which should not be in use. Damage is part of the report, as recovery would find
// it. Returns `damaged` if the directory holds no recognisable log, and `bad_config` for the wrong cipher.
Task<Result<RecoveryReport>> inspect(Env& env, std::string directory, const Cipher* cipher = nullptr);

// Appends a line in the format of printf.
[[gnu::format(printf, 2, 3)]] void add_line(std::string& text, const char* format, ...);

// Human-readable text: a summary, a line for each segment, and all damage with its position and the owners affected.
std::string to_text(const RecoveryReport& report);

}  // namespace vnetfs::wal
