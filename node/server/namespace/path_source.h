// Reading several directories at once: the steps of a path, or the objects of a tree.
#pragma once

#include <string>
#include <vector>

#include "base/task.h"
#include "base/time.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

class DirectoryParts;
using net::PathStep;

struct CachedFile {
  ByteVector entry;                                      // as it is stored
  std::optional<ByteVector> content;                     // of a small file, if it was asked for
  std::optional<Task<Result<ByteVector>>> read_content;  // in place of that, if it is on the disk
  bool has_chunks = false;
};

class PathSource {
 public:
  virtual ~PathSource() = default;
  // The entries of the names, each in the directory that the one before refers to, all at one moment. Returns as many
  // as one node has, which may be none: then they are read one by one. The version of a directory's entry in the root
  // may be an earlier one, unless it is the last name.
  virtual Task<std::vector<PathStep>> read_path(Id directory, std::vector<std::string> names,
                                                const DirectoryParts& parts, Duration timeout) = 0;
  // A regular file at this moment. Nothing unless this node leads the partitions of the path and has its entries in
  // memory, the path is a normalized one without links, and the file has a single name and no lease or patches. Of
  // a split directory in the root, it only has to lead the part with the name.
  virtual std::optional<CachedFile> read_cached(std::string_view path, bool content, const DirectoryParts& parts) = 0;
  // Has the leaders of these parts list their objects, with one request to each leader. Returns a page for each part,
  // which is empty and `irregular` if its leader has not answered.
  virtual Task<std::vector<ObjectPage>> walk_objects(std::vector<PartQuery> parts, Duration timeout) = 0;
  // A guess from what a replica on this node has in memory.
  virtual bool seems_to_exist(const dht::Key& key) = 0;
};

}  // namespace vnetfs::node
