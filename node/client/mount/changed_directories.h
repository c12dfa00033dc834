// The attributes of directories as the cluster has returned them with a change of their names. The kernel asks for them
// before it uses such a directory again, which then costs no request.
#pragma once

#include <optional>
#include <unordered_map>

#include "base/env.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Relies on the kernel, which makes the changes of one directory one after the other.
class ChangedDirectories {
 public:
  explicit ChangedDirectories(Env& env) : env_(env) {}

  void add(std::optional<Inode> directory) {
    if (!directory) return;
    if (changed_.size() >= kDirectoriesMax) changed_.clear();
    const Id id = directory->id;
    changed_.insert_or_assign(id, Changed{std::move(*directory), env_.now() + kUsable});
  }
  // Call it before any other change of the directory.
  void forget(const Id& directory) { changed_.erase(directory); }
  // Returns them once, and only if they were added a moment ago.
  std::optional<Inode> take(const Id& directory) {
    auto found = changed_.extract(directory);
    if (found.empty() || env_.now() >= found.mapped().until) return std::nullopt;
    return std::move(found.mapped().inode);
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
  std::unordered_map<Id, Changed> changed_;
};

}  // namespace vnetfs::node
