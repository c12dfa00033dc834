// Directory parts. A large directory is split by the leading bits of its names' hashes into a binary tree of parts,
// each with its own partition key, so that they are spread over partitions. A small directory is a single part, under
// the directory's id.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "dht/records.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

struct PartOptions {
  // A part is split when it has more entries.
  std::size_t entries_max = 131'072;
  // The entries of a part are counted after one in so many new entries, at random.
  std::uint32_t count_one_in = 16'384;
  // In a busy partition, a part is split after one in so many new entries, at random.
  std::uint32_t busy_one_in = 512;
  // Directories whose splits are cached.
  std::size_t hints_max = 1024;
  // Parts for which the place of their directory is cached.
  std::size_t parents_max = 16'384;
};

// Renaming a directory changes the headers of its parts. So while a part's header has the same version, its directory
// has the same name and parent, and a change through a path requires that version. The same holds for what the
// directory passes on to new entries; only directories that pass on nothing are cached.
//
// Invariants: an entry is in exactly one part: one without a fork, or one whose fork is `moving`, or a child of that. A
// part is split only when the fork above it is not moving. Splits are never undone; all parts of a directory are
// removed at once. So an outdated cache leads to a part without a header, which is detected, and cached forks stay
// correct.
class DirectoryParts {
 public:
  DirectoryParts(Env& env, dht::Records& records, PartOptions options)
      : env_(env), records_(records), options_(options), maintenance_mutex_(env.loop(), 1) {}

  // Where the name belongs according to the cache, which may be outdated: a condition on the part header detects that.
  EntryLocation locate(const Id& directory, const std::string& name) const;
  bool is_split(const Id& directory) const { return hints_.contains(directory); }
  // Updates the cache for this part. `not_found` when the directory is gone.
  Task<Status> refresh(Id directory, Part part, Duration timeout);
  // Reads the part's state from the records.
  Task<Result<PartState>> read_part(Id directory, Part part, Duration timeout);
  // Reads all parts, parents before children, and updates the cache.
  Task<Result<std::vector<PartState>>> all(Id directory, Duration timeout);
  // From the cache: all parts that may have entries, parts whose entries are moving before their children.
  std::vector<PartState> cached(const Id& directory) const;
  // The version of the part's header with which the directory has this place, as far as known. Commits detect an
  // outdated one.
  dht::Version version_at(const Id& partition_key, const FoundDirectory& place) const;
  // Like version_at(), whichever place the directory has.
  dht::Version known_version(const Id& partition_key) const;
  void note_parent(const Id& partition_key, const FoundDirectory& place, dht::Version header);
  void forget_parent(const Id& partition_key) { places_.erase(partition_key); }
  // Fills `state` from the records that a scan from RecordKind::write_lease on has found.
  static Status read_markers(const std::vector<dht::Record>& records, PartState& state);

  // Moves the entry of this name to its new part if it is still in the old one.
  Task<Status> move_name(EntryLocation location, Duration timeout);
  // Splits the part that contains the name if it is too large or `busy`, or continues a split that was interrupted.
  // `in_use` if a write lease is in the way.
  Task<Status> maintain(Id directory, std::string name, Duration timeout, bool busy = false);
  Task<Status> split(Id directory, Part part, Duration timeout);

  void forget(const Id& directory) { hints_.erase(directory); }

 private:
  using Forks = std::map<Part, bool>;  // split parts, and whether their entries are still moving
  struct Place {
    dht::Version header = 0;
    Id parent;
    std::string name;
  };

  void cache(const Id& directory, const PartState& state);
  void collect(const Forks& forks, const Id& directory, Part part, std::vector<PartState>& out) const;
  Task<Result<bool>> too_large(Id partition_key, Duration timeout);
  Task<Status> finish_split(Id directory, Part part, Duration timeout);
  enum class Moved : std::uint8_t { all, some, none };  // all: no entries were left
  Task<Result<Moved>> move_some(Id directory, Part part, Duration timeout);
  Task<Status> move_batch(std::span<const dht::Record> records, Id directory, Part part, Duration timeout,
                          std::size_t& batches);
  Task<Result<bool>> move_entries(std::span<const dht::Record> records, Id directory, Part part, Duration timeout);

  Env& env_;
  dht::Records& records_;
  const PartOptions options_;
  LruCache<Id, Forks> hints_{options_.hints_max};
  LruCache<Id, Place> places_{options_.parents_max};  // by partition key of the part
  Semaphore maintenance_mutex_;                       // counts or splits one part at a time
};

}  // namespace vnetfs::node
