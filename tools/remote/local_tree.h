// Transfers of directory trees between the local machine and a cluster, many files at a time.
#pragma once

#include "tools/remote/transfer.h"

namespace vnetfs::remote {

// A directory that is yet to be created, or to get its attributes.
struct TreeDirectory {
  std::string path;
  node::Attributes attributes;
};

// Both transfer files, directories, links and special files with their modes, owners and times, and merge into existing
// directories. Files with several names in the tree keep them.
Task<Status> store_tree(Remote& to, std::string source, std::string path, StoreParameters parameters, Transfer& done);
Task<Status> fetch_tree(Remote& from, std::string path, std::string target, bool resume, Transfer& done);

struct Verified {
  std::uint64_t checked = 0;
  std::vector<std::string> damaged;     // some data is wrong or lost
  std::vector<std::string> unreadable;  // some data is only on nodes that do not respond
  Progress* progress = nullptr;
};
// Reads the file, or all files below the directory, and discards the data.
Task<Status> verify_tree(Remote& from, std::string path, Verified& seen);

}  // namespace vnetfs::remote
