// The times and limits of OpenFiles.
#pragma once

#include <cstddef>

#include "base/limits.h"
#include "base/time.h"

namespace vnetfs::node {

struct OpenFilesOptions {
  Duration valid = seconds(1);
  // What was found out about a watched file is not used for longer, even if the cluster cannot be reached.
  Duration stale_after = seconds(2);
  Duration store_after = seconds(1);
  // Memory for changes that are not stored yet. Programs that write wait when it is used up.
  std::size_t write_bytes = 96 * kMiB;
  // A file with more changes is stored although it is still being written.
  std::size_t store_from = 32 * kMiB;
  // A file that is open for this long stays accessible when another client removes or renames it.
  Duration keep_after = seconds(2);
  // Other clients see at once the changes of a file that is open for this long.
  Duration lease_after = seconds(1);

  OpenFilesOptions() {}
};

}  // namespace vnetfs::node
