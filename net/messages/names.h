// Reading the steps of a path.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/codec.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Asks the leader of a directory's partition for the entries of these names, each in the directory that the one before
// refers to. Returns those that it holds, at one moment; none if it does not lead the partition.
struct ReadPathRequest {
  Id directory;
  std::vector<std::string> names;
  VORTEX_FIELDS(directory, names)
};
struct PathStep {
  std::uint64_t version = 0;       // of the entry; 0: it does not exist
  ByteVector entry;                // record
  std::uint64_t part_version = 0;  // of the part header of the directory that it refers to; 0: not known
  VORTEX_FIELDS(version, entry, part_version)
};
struct ReadPathResponse {
  std::vector<PathStep> steps;
  VORTEX_FIELDS(steps)
};

// clang-format off
#define VORTEX_NAMES_MESSAGES(X) \
  X(169, ReadPath,         ReadPathRequest,         ReadPathResponse,         512 * kKiB, 0, 0, frame, true,  member, normal)
// clang-format on
VORTEX_NAMES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
