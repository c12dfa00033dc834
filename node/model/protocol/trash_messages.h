// The trash, and the settings of directories.
#pragma once

#include "net/messages/file_system.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/trash.h"

namespace vnetfs::net {

struct TrashItem {
  node::TrashKey key;
  std::string path;
  std::uint8_t type = 0;                  // FileType
  std::uint64_t size = 0;                 // 0 if the file had other names
  std::int64_t removed = 0, expires = 0;  // nanoseconds since 1970
  std::uint64_t id = 0;                   // tells removals of the same path apart
  VORTEX_FIELDS(key, path, type, size, removed, expires, id)
};

// Lists what was removed at the path, partition by partition. Requires the right to read the path.
struct ListTrashRequest {
  std::string path;
  bool below = true;  // also at the paths below it
  node::TrashKey after;
  VORTEX_FIELDS(path, below, after)
};
struct ListTrashResponse {
  std::vector<TrashItem> items;
  std::optional<node::TrashKey> next;  // continue after it
  VORTEX_FIELDS(items, next)
};

// Purges what ListTrash would return. Requires the rights to read and write the path.
struct EmptyTrashRequest {
  std::string path;
  node::TrashKey after;
  VORTEX_FIELDS(path, after)
};
struct EmptyTrashResponse {
  std::uint64_t purged = 0;
  std::optional<node::TrashKey> next;
  VORTEX_FIELDS(purged, next)
};

struct GetSettingsRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
struct GetSettingsResponse {
  node::DirectorySettings own;
  node::DirectorySettings applied;  // with what is inherited; `trash_s` is always set
  bool default_trash = false;       // no directory has set that time
  VORTEX_FIELDS(own, applied, default_trash)
};

struct ListedPolicy {
  Id directory;
  node::DirectorySettings settings;
  std::string path;  // empty if it is unknown or too long
  VORTEX_FIELDS(directory, settings, path)
};

// Lists the indexed settings of all directories that the caller may read.
struct ListPoliciesRequest {
  std::optional<Id> after;  // from the previous response
  VORTEX_FIELDS(after)
};
struct ListPoliciesResponse {
  std::vector<ListedPolicy> policies;
  std::optional<Id> next;
  VORTEX_FIELDS(policies, next)
};

VORTEX_TRASH_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
