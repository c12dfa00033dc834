#include "node/model/protocol/directory_address.h"

#include "base/limits.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {
// The limit applies to the part below a snapshot.
std::size_t limited_length(const std::string& address) {
  const std::optional<SnapshotPath> snapshot = snapshot_path_in(address, 0);
  return snapshot ? snapshot->rest.size() : address.size();
}
}  // namespace

std::string address_by_id(const std::string& directory, const Id& id) {
  const std::string snapshot = directory.substr(0, directory.size() - limited_length(directory));
  return snapshot + std::string(kDirectoryIdPrefix) + id.hex() + "/";
}

std::string address_below(const std::string& directory, const Id& id, const std::string& name) {
  std::string joined = directory + (directory.ends_with('/') ? "" : "/") + name;
  if (joined.size() <= kPathMax || limited_length(joined) <= kPathMax) return joined;
  return address_by_id(directory, id) + name;
}

}  // namespace vnetfs::node
