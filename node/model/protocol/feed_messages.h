// The change feed (docs/design/change-feed.md).
#pragma once

#include "dht/partition/journal.h"
#include "net/messages/feed.h"
#include "node/model/schema/journal_record.h"

namespace vnetfs::node {

struct FeedChange {
  ChangeKind kind = ChangeKind::created;
  std::string path;  // at the time of the change
  std::string from;  // of `renamed`; of `created` if two names have exchanged their files
  // The values of `path` and `from` at the time of reading. They differ if a directory above was moved since, and are
  // empty if it was removed or has left the tree.
  std::string present_path, present_from;
  FileTime time = 0;
  ChangedFile file;
  bool moved = false;  // it was created or removed by a rename, as one across the border of the tree
  VORTEX_FIELDS(kind, path, from, present_path, present_from, time, file, moved, kExtensions)
};

struct FeedPage {
  std::vector<FeedChange> changes;
  std::string cursor;     // URL-safe text of a few KiB; it differs in every page, even if nothing has changed
  bool more = false;      // false: nothing is left that was acknowledged before the request
  std::string directory;  // its path without symbolic links and snapshots, with which all other paths begin
  bool partial = false;   // a bucket policy may hide changes from the caller; the cursor passes them
  VORTEX_FIELDS(changes, cursor, more, directory, partial, kExtensions)
};

}  // namespace vnetfs::node

namespace vnetfs::net {

struct ReadChangesRequest {
  std::string path;
  std::string cursor;
  VORTEX_FIELDS(path, cursor, kExtensions)
};

// Returns the hard links of a file that are below the directory, relative to it and sorted. `too_large` if the file has
// too many.
struct FindNamesRequest {
  std::string directory;
  Id file;
  VORTEX_FIELDS(directory, file, kExtensions)
};
struct FindNamesResponse {
  std::vector<std::string> paths;
  VORTEX_FIELDS(paths, kExtensions)
};

// Returns the ends of the journals that the receiver leads and can read at once.
struct GetJournalEndsRequest : Empty {};
struct JournalEnd {
  std::uint32_t partition = 0;
  dht::JournalPosition position;
  VORTEX_FIELDS(partition, position)
};
struct GetJournalEndsResponse {
  std::vector<JournalEnd> ends;
  VORTEX_FIELDS(ends, kExtensions)
};

VORTEX_FEED_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
