// Administration. Each function needs the same rights as the command of that name.
#pragma once

#include "c_client.h"

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

typedef struct vortex_quota {
  const char* path;
  uint64_t bytes_max, files_max;  // UINT64_MAX: no limit
  bool has_usage;                 // the key may read the directory
  uint64_t bytes, files;
} vortex_quota;

typedef struct vortex_quotas {
  const vortex_quota* const* quotas;
  size_t count;
} vortex_quotas;

// Replaces the quota of a directory. UINT64_MAX is no limit.
vortex_error* vortex_quota_set(vortex_client* client, const char* path, uint64_t bytes_max, uint64_t files_max);
// Returns the quotas that apply to a path, the nearest first. With NULL, returns all that the key may read.
vortex_error* vortex_quota_list(vortex_client* client, const char* path, vortex_quotas** quotas);

// In bytes, as `df` shows it: that of the tightest quota, or else that of the disks, where each copy counts.
typedef struct vortex_space {
  uint64_t total, available;
  uint64_t available_for_files;  // what fits with the copies or the erasure code of the directory
  uint64_t files_available;      // UINT64_MAX unless a quota limits them
} vortex_space;

// Returns the space for files in a directory.
vortex_error* vortex_get_space(vortex_client* client, const char* path, vortex_space** space);

typedef struct vortex_node {
  const char* id;
  const char* name;
  const char* address;
  const char* machine;
  const char* zone;
  const char* health;  // "alive", "suspect" or "dead"
  const char* state;   // "joining", "active", "draining", "left" or "evicted"
  bool maintenance;
  uint64_t capacity, used;  // for chunks, in bytes
} vortex_node;

// The numbers of chunks and used bytes are 0 for a key that may not read everything.
typedef struct vortex_status {
  const char* cluster_id;
  bool healthy;  // what `vortex wait healthy` waits for
  const char* const* problems;
  size_t problem_count;
  const vortex_node* const* nodes;
  size_t node_count;
  uint32_t tolerates_disks, tolerates_machines, tolerates_zones;  // how many may fail now
  uint64_t partitions, partitions_without_leader;
  uint64_t chunks, chunks_underreplicated, chunks_misplaced;
  uint64_t bytes_stored, bytes_capacity;
} vortex_status;

// Asks all nodes that can be reached.
vortex_error* vortex_get_status(vortex_client* client, vortex_status** status);
// Start and cancel moving all data off the nodes with these ids. Without `force`, the others must be able to hold all
// copies.
vortex_error* vortex_drain(vortex_client* client, const char* const* nodes, size_t count, bool force);
vortex_error* vortex_undrain(vortex_client* client, const char* const* nodes, size_t count);
// Nodes in maintenance hand over their partitions, and their data is not copied elsewhere while they are off.
vortex_error* vortex_set_maintenance(vortex_client* client, const char* const* nodes, size_t count, bool maintenance,
                                     bool force);

typedef struct vortex_token {
  const char* text;  // for `vortex-node --join`
} vortex_token;

// Creates a token that lets nodes join.
vortex_error* vortex_token_create(vortex_client* client, uint32_t uses, int64_t expires_after_s, vortex_token** token);

typedef struct vortex_key_options {
  size_t struct_size;
  const char* const* rules;  // such as "rw:/photos"; none: all rights of the user
  size_t rule_count;
  const char* label;
  const char* user;
  int64_t expires_after_s;  // default: never
} vortex_key_options;

typedef struct vortex_new_key {
  const char* id;   // also the access key id for S3
  const char* key;  // it cannot be shown again
  const char* s3_secret;
} vortex_new_key;

typedef struct vortex_key {
  const char* id;
  const char* label;
  const char* user;
  const char* const* rules;
  size_t rule_count;
  int64_t created;
  int64_t expires;  // 0: never
} vortex_key;

typedef struct vortex_keys {
  const vortex_key* const* keys;
  size_t count;
} vortex_keys;

// Create, list and revoke access keys. The last key that can administer the cluster is not revoked.
vortex_error* vortex_key_create(vortex_client* client, const vortex_key_options* options, vortex_new_key** key);
vortex_error* vortex_key_list(vortex_client* client, vortex_keys** keys);
vortex_error* vortex_key_revoke(vortex_client* client, const char* id);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
