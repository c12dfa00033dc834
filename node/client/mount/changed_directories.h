// The attributes of directories as the cluster has returned them with a change of their names. The kernel asks for them
// before it uses such a directory again, which then costs no request. They are not under a lease, so only a mount with
// relaxed consistency has them.
#pragma once

#include <optional>

#include "base/env.h"
#include "base/lru_cache.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Relies on the kernel, which makes the changes of one directory one after the other.
class ChangedDirectories {
 public:
  explicit ChangedDirectories(Env& env) : env_(env) {}

  void add(std::optional<Inode> directory) {
    if (!directory) return;
    const Id id = directory->id;
    changed_.put(id, Changed{std::move(*directory), env_.now() + kUsable});
  }
  // Call it before any other change of the directory.
  void forget(const Id& directory) { changed_.erase(directory); }
  // Returns them once, and only if they were added a moment ago.
  std::optional<Inode> take(const Id& directory) {
    auto found = changed_.take(directory);
    if (!found || env_.now() >= found->until) return std::nullopt;
    return std::move(found->inode);
  }

 private:
  static constexpr std::size_t kDirectoriesMax = 256;
  // Short, since the kernel keeps the attributes for a second from when it gets them.
  static constexpr Duration kUsable = milliseconds(50);
  struct Changed {
    Inode inode;
    Instant until;
  };

  Env& env_;
  LruCache<Id, Changed> changed_{kDirectoriesMax};
};

}  // namespace vnetfs::node
