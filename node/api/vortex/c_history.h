// The history of a tree: changes, snapshots and the trash.
#pragma once

#include "c_client.h"

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

// A program should treat a kind that it does not know as VORTEX_CHANGE_RESCAN.
enum vortex_change_kind {
  VORTEX_CHANGE_CREATED = 0,     // it may replace a file; a directory that was moved into the tree has entries already
  VORTEX_CHANGE_MODIFIED = 1,    // the content was changed or replaced
  VORTEX_CHANGE_ATTRIBUTES = 2,  // also the number of links
  VORTEX_CHANGE_REMOVED = 3,     // or moved out of the tree, with everything below it
  VORTEX_CHANGE_RENAMED = 4,     // it may replace a file, or an empty directory
  VORTEX_CHANGE_RESCAN = 5,      // anything below this directory may have changed
};

typedef struct vortex_change {
  uint32_t kind;  // a vortex_change_kind
  uint32_t file_type;
  const char* path;  // at the time of the change
  const char* from;  // the former path of what was renamed or exchanged; otherwise empty
  // The values of `path` and `from` at the time of reading. They differ if a directory above was moved since, and are
  // empty if it has left the tree.
  const char* present_path;
  const char* present_from;
  uint64_t size, version;  // of a file, after the change
  int64_t time;
} vortex_change;

typedef struct vortex_changes {
  const vortex_change* const* changes;
  size_t count;
  const char* cursor;  // for the next call; store it after the changes are processed
  bool more;           // false: nothing is left that was acknowledged before the call
} vortex_changes;

// Returns the next changes below a directory; if there are none, waits up to `wait_ms`. A NULL cursor stands for the
// present. After VORTEX_EXPIRED, take a new cursor and read the tree again.
vortex_error* vortex_changes_read(vortex_client* client, const char* path, const char* cursor, uint32_t wait_ms,
                                  vortex_changes** changes);

typedef struct vortex_snapshot {
  const char* name;
  const char* path;  // where it is read like any directory: DIRECTORY/.snapshots/NAME
  int64_t created;
  bool unconfirmed;  // a client did not respond, so files that it had not synced may be missing
} vortex_snapshot;

typedef struct vortex_snapshots {
  const vortex_snapshot* const* snapshots;
  size_t count;
} vortex_snapshots;

// Keeps a directory with everything below it as it is now. Requires an administration key.
vortex_error* vortex_snapshot_create(vortex_client* client, const char* path, const char* name,
                                     vortex_snapshot** snapshot);
// Returns the snapshots of a directory by name.
vortex_error* vortex_snapshot_list(vortex_client* client, const char* path, vortex_snapshots** snapshots);
// Deletes a snapshot. Its space is released in the background.
vortex_error* vortex_snapshot_remove(vortex_client* client, const char* path, const char* name);

typedef struct vortex_trash_item {
  const char* path;  // when it was removed
  uint32_t file_type;
  uint64_t size;
  int64_t removed, expires;
  uint64_t id;  // tells removals of the same path apart
} vortex_trash_item;

typedef struct vortex_trash {
  const vortex_trash_item* const* items;
  size_t count;
} vortex_trash;

typedef struct vortex_restored {
  uint64_t restored;
  uint64_t skipped;  // their names are taken, or they have expired meanwhile
} vortex_restored;

// Returns what was removed at the path or below it, by path, and for each path the latest removal first.
vortex_error* vortex_trash_list(vortex_client* client, const char* path, vortex_trash** trash);
// Restores the item `id`, or with 0 the latest removal of each path, at `to` unless that is NULL. Replaces nothing.
vortex_error* vortex_trash_restore(vortex_client* client, const char* path, uint64_t id, const char* to,
                                   vortex_restored** restored);
// Deletes the items permanently, and returns their number.
vortex_error* vortex_trash_empty(vortex_client* client, const char* path, uint64_t* deleted);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
