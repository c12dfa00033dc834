// Errors and memory.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

// New codes may be added.
enum vortex_code {
  VORTEX_INTERNAL = 1,
  VORTEX_CANCELLED = 2,
  VORTEX_TIMED_OUT = 3,
  VORTEX_BUSY = 4,
  VORTEX_UNREACHABLE = 5,
  VORTEX_CLOSED = 6,
  VORTEX_END_OF_STREAM = 7,
  VORTEX_INVALID_ARGUMENT = 8,
  VORTEX_BAD_CONFIG = 9,
  VORTEX_BAD_MESSAGE = 10,
  VORTEX_UNSUPPORTED_VERSION = 11,
  VORTEX_UNKNOWN_METHOD = 12,
  VORTEX_TOO_LARGE = 13,
  VORTEX_WRONG_CLUSTER = 14,
  VORTEX_UNAUTHENTICATED = 15,
  VORTEX_PERMISSION_DENIED = 16,
  VORTEX_EXPIRED = 17,
  VORTEX_NOT_FOUND = 18,
  VORTEX_EXISTS = 19,
  VORTEX_PRECONDITION_FAILED = 20,
  VORTEX_NOT_EMPTY = 21,
  VORTEX_IS_DIRECTORY = 22,
  VORTEX_NOT_DIRECTORY = 23,
  VORTEX_INVALID_PATH = 24,
  VORTEX_TOO_FEW_NODES = 25,
  VORTEX_DAMAGED = 26,
  VORTEX_OUTCOME_UNKNOWN = 27,
  VORTEX_NO_SPACE = 28,
  VORTEX_METADATA_FULL = 29,
  VORTEX_IO_ERROR = 30,
  VORTEX_IN_USE = 31,
  VORTEX_NOT_LEADER = 32,
  VORTEX_STALE = 33,
  VORTEX_UNSUPPORTED = 34,
  VORTEX_FAILED = 35,
  VORTEX_SUPERSEDED = 36,
  VORTEX_SECRET_REPLACED = 37,
  VORTEX_FORGOTTEN = 38,
};

typedef struct vortex_error {
  uint32_t code;        // a vortex_code
  bool retry_may_help;  // the same call may succeed later
  bool quota_exceeded;  // VORTEX_NO_SPACE because of a quota, not because the cluster is full
  const char* name;     // of the code, such as "not_found"
  const char* message;  // a description for users
} vortex_error;

// Frees an error, a handle, or a result with everything that it points to. Ignores NULL. Handles may be freed in any
// order, since each keeps alive what it was made from, but not during a call that uses them.
void vortex_free(void* object);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
