// The history of a tree: snapshots and the trash.
#pragma once

#include "c_client.h"

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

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
