// Finds the present paths of the directories that handles name. A directory may have been moved since its handle was
// issued, and what is stored in it afterwards must not be accessible with the permissions of its former path.
#pragma once

#include <string>

#include "node/model/access/file_handle.h"
#include "node/server/namespace/caller.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// A move takes effect on handles after Ancestors::kKnownFor at the latest.
class DirectoryPaths {
 public:
  explicit DirectoryPaths(Tree& tree) : tree_(tree) {}

  // The path for which the permissions of a handle are checked: `issued`, which is the path in the handle, or the
  // present one if a directory was moved. `expired` if the caller may not read that. `right`: what the caller needs.
  Task<Result<Path>> present_path(const Caller& caller, const FileHandle& handle, const Path& issued, Permission right,
                                  Duration timeout);
  // Whether the caller may read the name now, and with `right` also write it.
  Task<Result<bool>> in_reach(Caller caller, Permission right, Duration timeout, Id directory, std::string name);

 private:
  Tree& tree_;
};

}  // namespace vnetfs::node
