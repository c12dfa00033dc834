// The change feed tells what has changed below a directory, at a cost that follows the changes and not the tree. Take a
// cursor, read the tree once, and then read the changes after the cursor. They are kept for up to eight days.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "client.h"

#pragma GCC visibility push(default)
namespace vortex {

enum class ChangeKind {
  created,     // it may replace a file; a directory that was moved into the tree has entries already
  modified,    // the content was changed or replaced
  attributes,  // also the number of links
  removed,     // or moved out of the tree, with everything below it
  renamed,     // it may replace a file, or an empty directory
  rescan,      // anything below this directory may have changed
};

struct ChangeEvent {
  ChangeKind kind = ChangeKind::created;
  std::string path;  // at the time of the change
  std::string from;  // the former path of what was renamed or exchanged
  // The values of `path` and `from` at the time of reading. They differ if a directory above was moved since, and are
  // empty if it has left the tree.
  std::string present_path, present_from;
  FileType type = FileType::regular;
  std::uint64_t size = 0, version = 0;  // of a file, after the change
  Time time;
};

struct ChangePage {
  std::vector<ChangeEvent> changes;
  std::string cursor;  // for the next call; store it after the changes are processed
  bool more = false;   // false: nothing is left that was acknowledged before the call
};

// Reads the feed through a client.
class Changes {
 public:
  explicit Changes(const Client& client) : core_(client.core_) {}

  // The next changes that the access key may read; if there are none, waits for some, up to `wait`. An empty cursor
  // stands for the present. `expired`: the changes are not known any more, so take a new cursor and read the tree
  // again.
  Result<ChangePage> read(std::string path, std::string cursor = {}, std::chrono::milliseconds wait = {});

 private:
  std::shared_ptr<Client::Core> core_;
};

}  // namespace vortex
#pragma GCC visibility pop
