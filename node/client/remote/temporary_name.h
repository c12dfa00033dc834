// Temporary names for files that are completed before they get their own name.
#pragma once

#include <string>

#include "base/random.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

// Returns a temporary path in the same directory. It is not derived from the file name, which may already have the
// maximum length.
inline std::string temporary_beside(Random& random, const std::string& path) {
  return path.substr(0, path.rfind('/') + 1) + std::string(kTemporaryCopyPrefix) + random.id().hex().substr(0, 12);
}

}  // namespace vnetfs::node
