// Streams, open files and locks. A reader, writer or file may be used by one thread at a time.
#pragma once

#include "c_client.h"

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

// Reads one version of a file sequentially, with read-ahead.
typedef struct vortex_reader vortex_reader;

// `length` is truncated at the end of the file.
vortex_error* vortex_reader_open(vortex_client* client, const char* path, uint64_t offset, uint64_t length,
                                 vortex_reader** reader);
// Describes the version that is read.
vortex_error* vortex_reader_info(vortex_reader* reader, vortex_info** info);
// `count` may be less than `size`. It is 0 at the end.
vortex_error* vortex_reader_read(vortex_reader* reader, void* buffer, size_t size, size_t* count);

// Writes a file sequentially. If it is freed without a commit, the data is discarded.
typedef struct vortex_writer vortex_writer;

// Errors that concern the path or a condition are returned by a later call.
vortex_error* vortex_writer_open(vortex_client* client, const char* path, const vortex_store_options* options,
                                 vortex_writer** writer);
// After an error, all further calls fail. The error may concern earlier data.
vortex_error* vortex_writer_write(vortex_writer* writer, const void* data, size_t size);
// Gives the file its new content, atomically and durably.
vortex_error* vortex_writer_commit(vortex_writer* writer, uint64_t* version);

// Owns open files and locks, which are released if the program dies or reaches no node for 15 s. May be used by several
// threads at once.
typedef struct vortex_session vortex_session;

// `directory` contains all paths of the session, and the key must be allowed to read it. `vortex mounts` shows `name`,
// which may be NULL.
vortex_error* vortex_session_open(vortex_client* client, const char* directory, const char* name,
                                  vortex_session** session);
// Stores all changes, releases everything, and cancels calls that wait. The handle must still be freed.
vortex_error* vortex_session_close(vortex_session* session);

// An open file. It stays usable whichever client renames or removes it. Changes are buffered, but other clients see
// them at once. They are durable after a sync or close, and otherwise after about a second.
typedef struct vortex_file vortex_file;

enum vortex_open_flag {
  VORTEX_OPEN_CREATE = 1,     // create the file if it does not exist
  VORTEX_OPEN_IF_ABSENT = 2,  // create it, and fail with VORTEX_EXISTS if it does
  VORTEX_OPEN_TRUNCATE = 4,
};

// Opens a regular file. `mode` applies to a new one.
vortex_error* vortex_file_open(vortex_session* session, const char* path, uint32_t flags, uint32_t mode,
                               vortex_file** file);
// Size and time include buffered changes; the version does not.
vortex_error* vortex_file_stat(vortex_file* file, vortex_info** info);
// `count` is less than `size` only at the end of the file.
vortex_error* vortex_file_read_at(vortex_file* file, uint64_t offset, void* buffer, size_t size, size_t* count);
// Overwrites the file from `offset` on, extending it if necessary.
vortex_error* vortex_file_write_at(vortex_file* file, uint64_t offset, const void* data, size_t size);
// Up to 8 MiB stay in one piece when other clients append, too.
vortex_error* vortex_file_append(vortex_file* file, const void* data, size_t size);
// Truncates the file, or extends it with a hole.
vortex_error* vortex_file_resize(vortex_file* file, uint64_t size);
// Makes the changes durable. VORTEX_EXPIRED if they were dropped, because a lease or lock was lost.
vortex_error* vortex_file_sync(vortex_file* file);
// Syncs, and releases the locks. vortex_free() does that too, but cannot report an error. The handle must still be
// freed.
vortex_error* vortex_file_close(vortex_file* file);
// Advisory locks like those of fcntl() in a mount, which they exclude. A `length` of UINT64_MAX has no end.
// VORTEX_IN_USE if waiting would cause a deadlock.
vortex_error* vortex_file_lock(vortex_file* file, bool exclusive, uint64_t offset, uint64_t length);
vortex_error* vortex_file_try_lock(vortex_file* file, bool exclusive, uint64_t offset, uint64_t length, bool* locked);
vortex_error* vortex_file_unlock(vortex_file* file, uint64_t offset, uint64_t length);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
