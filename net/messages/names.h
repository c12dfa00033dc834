// Special kinds of renaming, and reading the steps of a path.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "net/messages/files.h"

namespace vnetfs::net {

// Exchanges two names atomically. Both must exist; they may belong to files of different types.
struct ExchangeNamesRequest {
  std::string path;
  std::string to;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, to, conditions)
};
struct ExchangeNamesResponse {
  VORTEX_FIELDS()
};

// Renames a file that has two possible names (node/model/protocol/other_name.h). `exists` unless both are free.
struct RenameToFreeNameRequest {
  std::string path;
  std::string to;
  std::string other_name;  // a path from the directory of `to`
  ChangeConditions conditions;
  VORTEX_FIELDS(path, to, other_name, conditions)
};
struct RenameToFreeNameResponse {
  VORTEX_FIELDS()
};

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
  X(168, ExchangeNames,    ExchangeNamesRequest,    ExchangeNamesResponse,    64 * kKiB,  0, 0, frame, false, client, normal) \
  X(169, ReadPath,         ReadPathRequest,         ReadPathResponse,         512 * kKiB, 0, 0, frame, true,  member, normal) \
  X(170, RenameToFreeName, RenameToFreeNameRequest, RenameToFreeNameResponse, 64 * kKiB,  0, 0, frame, false, client, normal)
// clang-format on
VORTEX_NAMES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
