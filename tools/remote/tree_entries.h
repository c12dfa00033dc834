// Reads everything below a directory of the cluster, page by page. A page covers many directories, and trees of any
// size take little memory.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "node/model/protocol/listing.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

// Entries come in the order of their names, and after each directory what is below it. What cannot be listed is
// passed to Remote::omit().
class TreeEntries {
 public:
  using Entry = node::TreeListed;
  enum class Content : std::uint8_t { no, yes };

  TreeEntries(Remote& at, std::string path, Content content = Content::no)
      : at_(at), path_(std::move(path)), content_(content) {}

  // The next entry of the directory whose entries have this depth, or null after its last one. Skips deeper ones. A
  // missing directory has no entries.
  Task<Result<const Entry*>> peek(std::size_t depth);
  // Returns the entry that peek() has found, and goes on to the next one.
  Entry take();
  // Whether the directory was found to be missing.
  bool missing() const { return missing_; }

 private:
  Task<Status> read_page();
  // Reads on in the innermost directory alone, up to its next subdirectory, to find what has failed.
  Task<Status> read_one_directory();
  Status add(Entry listed);

  Remote& at_;
  const std::string path_;
  const Content content_;
  std::deque<Entry> page_;
  std::vector<std::string> after_;  // where the next page begins
  bool more_ = true, missing_ = false;
  bool omits_content_ = false;  // of the next page
};

}  // namespace vnetfs::remote
