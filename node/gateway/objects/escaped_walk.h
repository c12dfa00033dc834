// Lists a directory with escaped names in the order of the texts that they stand for.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/gateway/objects/bucket_directories.h"

namespace vnetfs::gateway {

class EscapedWalk {
 public:
  struct Entry {
    std::string text;
    node::Inode inode;
  };
  // `directory` ends with a slash, and need not exist. Begins with the first text that is not less than `from`.
  EscapedWalk(BucketDirectories& directories, std::string directory, std::string from, std::uint32_t page);

  // Reads the next entry, unless the last one has not been taken.
  Task<Status> fill();
  // After fill(): nothing at the end.
  const std::optional<Entry>& head() const { return head_; }
  Entry take();

 private:
  struct Frame {
    std::string path;     // of a directory, with a slash
    std::string escaped;  // the segments that lead to it
    std::vector<node::ListedInode> page;
    std::size_t at = 0;  // in the page
    std::string after;   // where the next page begins
    bool more = true;
  };
  void enter(std::string path, std::string escaped, std::string after);
  void visit(node::ListedInode named);

  BucketDirectories& directories_;
  const std::string from_;
  const std::uint32_t page_;
  std::vector<Frame> frames_;
  std::optional<Entry> head_;
};

}  // namespace vnetfs::gateway
