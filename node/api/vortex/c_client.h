// Connecting to a cluster, and the operations by path.
//
// Every change gives a file a new version. A change with an `if_version` other than 0 fails with
// VORTEX_PRECONDITION_FAILED unless the file has that version.
#pragma once

#include "c_result.h"

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

// A connection to a cluster. May be used by several threads at once, but not by the child of a fork().
typedef struct vortex_client vortex_client;

typedef struct vortex_connect_options {
  size_t struct_size;
  const char* addresses;  // "host:port" of one or more nodes, separated by commas
  const char* key_file;   // a file that contains the access key,
  const char* key;        // or the key itself
  uint32_t timeout_ms;    // for each request (default: 30 s)
  uint32_t plain;         // 1: the cluster does not use TLS
} vortex_connect_options;

// Connects to one of the nodes. Later calls turn to other nodes of the cluster when one fails.
vortex_error* vortex_connect(const vortex_connect_options* options, vortex_client** client);

typedef struct vortex_store_options {
  size_t struct_size;
  uint64_t if_version;
  uint32_t if_absent;  // 1: fail with VORTEX_EXISTS if the file exists
  uint32_t mode;       // of a new file (default: 0644)
  uint32_t uid, gid;   // of a new file
  int64_t modified;    // default: now
} vortex_store_options;

// Creates or replaces a file durably. On error the file is unchanged, unless the error is VORTEX_OUTCOME_UNKNOWN.
vortex_error* vortex_store(vortex_client* client, const char* path, const void* data, size_t size,
                           const vortex_store_options* options, uint64_t* version);
// Reads from one version of a file. `count` is less than `size` only at the end of the file.
vortex_error* vortex_fetch(vortex_client* client, const char* path, uint64_t offset, void* buffer, size_t size,
                           size_t* count);
// Overwrites an existing file from `offset` on, extending it if necessary.
vortex_error* vortex_write_at(vortex_client* client, const char* path, uint64_t offset, const void* data, size_t size,
                              uint64_t if_version, uint64_t* version);
// Appends to a file; creates it if it does not exist.
vortex_error* vortex_append(vortex_client* client, const char* path, const void* data, size_t size, uint64_t if_version,
                            uint64_t* version);
// Truncates a file, or extends it with a hole.
vortex_error* vortex_resize(vortex_client* client, const char* path, uint64_t size, uint64_t if_version,
                            uint64_t* version);
// The range is read as zeros afterwards. The size stays the same.
vortex_error* vortex_punch_hole(vortex_client* client, const char* path, uint64_t offset, uint64_t length,
                                uint64_t if_version, uint64_t* version);
// Finds the next byte of data, or of a hole, from `offset` on. `found` is UINT64_MAX if there is none.
vortex_error* vortex_seek(vortex_client* client, const char* path, uint64_t offset, bool hole, uint64_t* found);
// Copies by reference, without transferring data.
vortex_error* vortex_copy(vortex_client* client, const char* path, const char* to, uint64_t* version);

enum vortex_file_type {
  VORTEX_TYPE_REGULAR = 0,
  VORTEX_TYPE_DIRECTORY = 1,
  VORTEX_TYPE_SYMLINK = 2,
  VORTEX_TYPE_FIFO = 3,
  VORTEX_TYPE_SOCKET = 4,
  VORTEX_TYPE_CHARACTER_DEVICE = 5,
  VORTEX_TYPE_BLOCK_DEVICE = 6,
};

typedef struct vortex_xattr {
  const char* name;
  const void* value;
  size_t size;
} vortex_xattr;

typedef struct vortex_info {
  uint32_t file_type;  // a vortex_file_type
  uint32_t mode, uid, gid, links;
  uint64_t size, version;
  int64_t modified;
  const char* etag;    // depends on the content only
  const char* target;  // of a symbolic link; otherwise empty
  uint64_t device;     // number of a device file
  const vortex_xattr* const* xattrs;
  size_t xattr_count;
} vortex_info;

// `follow`: describe the target of a symbolic link instead of the link.
vortex_error* vortex_stat(vortex_client* client, const char* path, bool follow, vortex_info** info);

enum vortex_attribute {
  VORTEX_SET_MODE = 1,
  VORTEX_SET_UID = 2,
  VORTEX_SET_GID = 4,
  VORTEX_SET_MODIFIED = 8,
};

typedef struct vortex_attributes {
  size_t struct_size;
  uint32_t set;  // the bits of vortex_attribute for the fields to change
  uint32_t mode, uid, gid;
  int64_t modified;
} vortex_attributes;

// Changes the mode, owner or time, all in one step.
vortex_error* vortex_set_attributes(vortex_client* client, const char* path, const vortex_attributes* attributes,
                                    uint64_t if_version);
// Set and remove an extended attribute.
vortex_error* vortex_set_xattr(vortex_client* client, const char* path, const char* name, const void* data, size_t size,
                               uint64_t if_version);
vortex_error* vortex_remove_xattr(vortex_client* client, const char* path, const char* name, uint64_t if_version);

typedef struct vortex_entry {
  const char* name;
  const vortex_info* info;
} vortex_entry;

typedef struct vortex_listing {
  const vortex_entry* const* entries;  // by name
  size_t count;
  bool more;  // continue with `after` set to the last name
} vortex_listing;

// Returns at most `max` entries with names greater than `after`, which may be NULL.
vortex_error* vortex_list(vortex_client* client, const char* path, const char* after, uint32_t max,
                          vortex_listing** listing);
// `parents`: create missing parents, too, and succeed when the directory exists.
vortex_error* vortex_make_directory(vortex_client* client, const char* path, bool parents);
// Creates a symbolic link at `path`.
vortex_error* vortex_make_symlink(vortex_client* client, const char* target, const char* path);
// Gives a file another name (a hard link).
vortex_error* vortex_link(vortex_client* client, const char* path, const char* to);
// Renames a file or directory atomically. `if_version` concerns `path`, which must not be a directory then.
vortex_error* vortex_rename(vortex_client* client, const char* path, const char* to, bool no_replace,
                            uint64_t if_version);
// Exchanges two existing names atomically, whatever the types of their files.
vortex_error* vortex_exchange(vortex_client* client, const char* path, const char* to);
// Removes a name of anything but a directory.
vortex_error* vortex_remove(vortex_client* client, const char* path, uint64_t if_version);
// Removes an empty directory.
vortex_error* vortex_remove_directory(vortex_client* client, const char* path);
// Removes a directory with its contents, and returns the number of entries.
vortex_error* vortex_remove_tree(vortex_client* client, const char* path, uint64_t* removed);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
