// Resolves paths, so that what protects a file does not depend on how a request spells its path.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/task.h"
#include "node/model/schema/inode.h"

namespace vnetfs::gateway {

// A file or directory as the node sees it, without a check of permissions. A symbolic link at the end is not followed.
using FindFile = std::function<Task<Result<node::Inode>>(std::string path)>;

struct RealPath {
  struct Step {
    std::string path;
    node::Inode file;
  };
  std::string path;         // without symbolic links, empty components, and a slash at the end
  std::vector<Step> steps;  // what exists on it, from the root on

  bool exists() const { return steps.back().path == path; }
};

// A PathFinder serves one request, and limits the number of lookups that it causes.
class PathFinder {
 public:
  explicit PathFinder(FindFile find) : find_(std::move(find)) {}
  // The last components need not exist. `follow`: follow a symbolic link at the end, too.
  Task<Result<RealPath>> find(std::string path, bool follow);

 private:
  // Adds what exists at this path to the steps. `not_found` if nothing does.
  Task<Status> look_at(std::string path, RealPath& into);

  const FindFile find_;
  unsigned lookups_ = 0;
};

}  // namespace vnetfs::gateway
