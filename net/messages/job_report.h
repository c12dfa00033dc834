// The results of one background job on one node, since that node was started.
#pragma once

#include <string>

#include "base/codec.h"
#include "base/id.h"

namespace vnetfs::net {

// Both keep a status report within one frame.
inline constexpr std::size_t kJobErrorMax = 256, kJobReportsMax = 2500;

struct JobReport {
  std::string name;
  NodeId node;
  std::int64_t success_ns = 0, error_ns = 0;  // wall times of the last ones; 0: never
  std::string error;                          // stays after a success
  std::uint64_t failures = 0;                 // failed runs since the last success
  bool failing = false;                       // for so long that an administrator should look at it
  bool stalled = false;                       // the current run has made no progress for too long
  VORTEX_FIELDS(name, node, success_ns, error_ns, error, failures, failing, stalled, kExtensions)
};

}  // namespace vnetfs::net
