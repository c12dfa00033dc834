// The trash, over the network. Paths are those that the names had when they were removed;
// symbolic links in them are not followed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "net/messages/status.h"
#include "node/client/remote/remote_namespace.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/schema/path.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

// Items that one call holds in memory; beyond that it fails with `too_large`.
inline constexpr std::size_t kTrashItemsMax = 4'000'000;

struct TrashFilter {
  FileTime since = 0;               // only what was removed from then on
  std::optional<std::uint64_t> id;  // only this item
  bool below = true;                // also the paths below the given one
  TrashFilter() {}
};

struct RestoredTree {
  static constexpr std::size_t kSkippedNamed = 100;
  std::uint64_t found = 0;     // paths in the trash
  std::uint64_t restored = 0;  // the others were skipped, or are directories that exist
  std::uint64_t skipped = 0;   // their place is taken, or they left the trash meanwhile
  struct Skipped {
    std::string path;
    Error why;
  };
  std::vector<Skipped> first_skipped;
};

class RemoteTrash {
 public:
  // The arguments must outlive it. `timeout` applies to each request.
  RemoteTrash(Env& env, RemoteMetadataClient& files, RemoteNamespace& names, Duration timeout)
      : env_(env), files_(files), names_(names), timeout_(timeout) {}

  // The items are sorted by path, and for each path the latest removal comes first.
  Task<Result<std::vector<net::TrashItem>>> list(std::string path, TrashFilter filter);
  // A file, or a directory without its contents. `exists` if the name does, `expired` if the item is gone.
  Task<Result<Inode>> restore_item(TrashKey item, std::string to);
  // Restores the latest removal of the path and of each path below it, at `to` if that is not empty. Never replaces
  // anything. Missing directories above the path are restored or created. Can be repeated after an interruption.
  Task<Result<RestoredTree>> restore(std::string path, TrashFilter filter, std::string to);
  // Returns the number of purged items.
  Task<Result<std::uint64_t>> empty(std::string path);
  Task<Result<net::TrashTotals>> totals();

 private:
  struct Progress;
  Task<Result<Inode>> restore_noting_owner(TrashKey item, std::string to, Progress& progress);
  Task<Status> create_directory(std::string path, Progress& progress);
  Task<Status> assign_owners(const Progress& progress);
  Task<Status> restore_parents(Path path, Progress& progress);
  Task<Status> restore_below(net::TrashItem item, std::string to, Progress& progress);
  Task<Status> restore_level(std::vector<net::TrashItem> items, Path from, Path to, Progress& progress);

  Env& env_;
  RemoteMetadataClient& files_;
  RemoteNamespace& names_;
  const Duration timeout_;
};

}  // namespace vnetfs::node
