#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

ChangeTarget ChangeTarget::beside(std::string_view other) const {
  ChangeTarget target{caller, path, directory, std::string(other), above};
  target.path.names.back() = other;
  return target;
}

ChangeTarget ChangeTarget::inside(const Id& id, std::string_view entry) const {
  ChangeTarget target{caller, path, FoundDirectory(id, directory.id, name), std::string(entry), above};
  target.path.names.emplace_back(entry);
  if (!above.empty()) target.above.push_back(id);
  return target;
}

ChangeTarget ChangeTarget::parent() const {
  const std::size_t depth = above.size();
  CHECK_MSG(depth >= 2 && depth == path.names.size(), "each name of the path is in a known directory");
  ChangeTarget target{caller, path, above[depth - 2], path.names[depth - 2], above};
  if (depth > 2) target.directory = FoundDirectory(above[depth - 2], above[depth - 3], path.names[depth - 3]);
  target.path.names.pop_back();
  target.above.pop_back();
  return target;
}

}  // namespace vnetfs::node
