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

// A rename changes only the time.
inline bool is_same_version(const Inode& one, const Inode& other) {
  return one.version == other.version && one.attributes.changed == other.attributes.changed;
}

class ClosedFiles {
 public:
  explicit ClosedFiles(Env& env) : env_(env) {}

  void add(const Id& directory, std::string name, LookedUp known);
  bool contains(const Id& file) const { return files_.contains(file); }
  // Removes and returns it, if it is as `now` and still has the same name, which its handle contains.
  std::optional<LookedUp> take(const MountedInode& inode, const Inode& now);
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
