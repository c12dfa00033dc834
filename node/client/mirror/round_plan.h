// Decides what one round of a mirror compares. It repeats the renames of directories at the target, so that their files
// need not be sent again.
#pragma once

#include <set>

#include "node/client/mirror/mirror_link.h"
#include "node/client/remote/changed_paths.h"

namespace vnetfs::node {

// All paths are relative.
class RoundPlan {
 public:
  // The changes of one round; a backlog takes several.
  static constexpr std::size_t kChangesMax = 20'000;

  void add(const FeedChange& change, const std::string& top);
  // Compares the path with everything below it.
  void add_pending(const std::string& path);
  // `previous`: the round before, if both have read the feed to its end; otherwise null.
  Task<Status> replay_renames(MirrorLink& link, const RoundPlan* previous);

  bool empty() const { return size_ == 0; }
  bool full() const { return size_ >= kChangesMax; }
  bool has_renames() const { return !renames_.empty(); }
  const ChangedPaths& changed() const { return changed_; }
  const ChangedPaths& pending() const { return pending_; }

 private:
  struct Rename {
    std::string from, to;
    RenameMode mode = RenameMode::replace;
  };
  // False if the target is not in the state that the rename requires.
  Task<Result<bool>> replay(MirrorLink& link, Rename rename);
  Task<Result<bool>> provide_parents(MirrorLink& link, std::string path, bool create);
  // Counts the created, removed or renamed directories that are at this path, above it or below it.
  std::size_t overlaps(std::string path) const;

  ChangedPaths changed_, pending_;
  std::vector<Rename> renames_;
  std::multiset<std::string> directories_;
  std::size_t size_ = 0;
};

}  // namespace vnetfs::node
