// Walks a tree, and finds the files in chunks that may have been changed in place.
#pragma once

#include <string>
#include <vector>

#include "node/server/namespace/tree.h"

namespace vnetfs::node {

class EditedFiles {
 public:
  struct File {
    Id directory;
    std::string name;
    Id id;
  };

  EditedFiles(Tree& tree, Id top) : tree_(tree), pages_{{top}} {}

  // Nothing at the end.
  Task<Result<std::optional<File>>> next();

 private:
  struct Page {
    Id directory;
    std::string after;
  };

  Tree& tree_;
  std::vector<Page> pages_;  // that remain to be listed, the last one first
  std::vector<File> found_;
};

}  // namespace vnetfs::node
