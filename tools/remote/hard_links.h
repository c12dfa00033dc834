// Finds files with several names in a tree, so that they keep them when the tree is fetched.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/id.h"

namespace vnetfs::remote {

class HardLinks {
 public:
  struct Link {
    std::string existing, path;
  };

  // True if the file was seen under another name. Then it is not transferred again, but linked after all transfers.
  bool add(const Id& file, const std::string& path) {
    auto [first, fresh] = first_.emplace(file, path);
    if (!fresh) links_.push_back(Link{first->second, path});
    return !fresh;
  }
  std::vector<Link> take() { return std::exchange(links_, {}); }

 private:
  std::map<Id, std::string> first_;
  std::vector<Link> links_;
};

}  // namespace vnetfs::remote
