// The time of access that reading a file leaves, by the rules of the mount option relatime.
#pragma once

#include <limits>

#include "node/model/protocol/change.h"

namespace vnetfs::node {

// True if a read at this time is recorded: the first one after a change, and then one a day.
inline bool is_access_due(FileTime read, FileTime accessed, FileTime modified, FileTime changed) {
  constexpr FileTime kDay = Duration(std::chrono::hours(24)).count();
  return read > accessed && (accessed <= modified || accessed <= changed || accessed <= read - kDay);
}

// As the time of modification in an AttributeChange, like UTIME_OMIT: the file was only read.
inline constexpr FileTime kOnlyRead = std::numeric_limits<FileTime>::min();

// Records a read, if that is due and the file has no write lease. Its version and its other times stay, so that no
// client takes it for a change.
inline AttributeChange access_by_reading(FileTime read) {
  AttributeChange change;
  change.accessed = read;
  change.modified = kOnlyRead;
  return change;
}
inline bool is_access_by_reading(const AttributeChange& change) {
  return change.accessed > 0 && change.modified == kOnlyRead;
}

}  // namespace vnetfs::node
