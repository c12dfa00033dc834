// The end of a round: sends its large files, and meanwhile copies later changes of small ones. That moves no cursor, so
// the next round compares these names again, and corrects whatever has raced.
#pragma once

#include "node/client/mirror/tree_sync.h"

namespace vnetfs::node {

class LargeFiles {
 public:
  // Takes the files from `result.large`. `cursor`: where the round ends. The references must outlive it.
  LargeFiles(MirrorLink& link, SyncOptions options, std::string cursor, SyncResult& result);
  // Fails only if the round must be repeated.
  Task<Status> run();

 private:
  Task<void> send();
  Task<Status> copy_later_changes();
  ChangedPaths select(const std::vector<FeedChange>& changes);

  MirrorLink& link_;
  const SyncOptions options_;
  std::string cursor_;
  SyncResult& result_;
  ChangedPaths large_;
  ChangedPaths held_;  // directories that were moved or removed since; they wait for the next round
  std::size_t held_count_ = 0;
  std::optional<Status> sent_;
};

}  // namespace vnetfs::node
