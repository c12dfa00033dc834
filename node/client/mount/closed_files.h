// What is known of files that were closed lately, or read ahead. As long as a lease shows that such a file has not
// changed, opening it costs no request.
#pragma once

#include <list>
#include <optional>
#include <string>
#include <unordered_map>

#include "node/client/mount/inode_table.h"
#include "node/client/mount/mount_client.h"

namespace vnetfs::node {

class ClosedFiles {
 public:
  explicit ClosedFiles(Env& env) : env_(env) {}

  void add(const Id& directory, std::string name, LookedUp known);
  bool contains(const Id& file) const { return files_.contains(file); }
  // Removes and returns it, if it has this version and still the same name, which its handle contains.
  std::optional<LookedUp> take(const MountedInode& inode, std::uint64_t version);
  // Frees the memory of those that were added long ago.
  void remove_old();

 private:
  struct Closed {
    Id id, directory;
    std::string name;
    LookedUp known;
    std::size_t bytes = 0;
    Instant added;
  };
  using Place = std::list<Closed>::iterator;
  void remove(Place place);

  Env& env_;
  std::list<Closed> order_;  // the last one that was closed first
  std::unordered_map<Id, Place> files_;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::node
