#include "node/model/protocol/directory_address.h"

#include "base/limits.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

std::string address_below(const std::string& directory, const Id& id, const std::string& name) {
  std::string joined = directory + (directory.ends_with('/') ? "" : "/") + name;
  if (joined.size() <= kPathMax) return joined;
  // The limit applies to the part below a snapshot.
  const std::optional<SnapshotPath> snapshot = snapshot_path_in(joined, 0);
  const std::size_t limited = snapshot ? snapshot->rest.size() : joined.size();
  if (limited <= kPathMax) return joined;
  joined.resize(joined.size() - limited);
  return joined.append(kDirectoryIdPrefix).append(id.hex()).append("/").append(name);
}

}  // namespace vnetfs::node
