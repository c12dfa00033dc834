// The leases of clients; docs/design/leases.md and docs/design/directory-leases.md describe them. `session` is the
// client's secret.
#pragma once

#include "dht/records.h"
#include "net/messages/file_system.h"
#include "node/model/protocol/change.h"
#include "node/model/protocol/listing.h"
#include "node/model/schema/new_entry.h"

namespace vnetfs::net {

// Clients hold no leases. A node holds them, and its clients keep directories under them.

// Returns when directories were recalled, or after some hundred milliseconds. Extends the time for which the client may
// use the others.
struct WatchLeasesRequest {
  std::uint64_t client = 0;     // from the last response; 0 at first
  std::uint64_t confirmed = 0;  // `last` of the last response: the client does not use what was recalled until then
  VORTEX_FIELDS(client, confirmed)
};
struct WatchLeasesResponse {
  std::uint64_t client = 0;  // another one than in the request: the node knows of no directories that the client keeps
  std::uint64_t last = 0;    // number of the last recall
  std::vector<Id> recalled;  // directory ids; all that are not confirmed
  std::uint32_t valid_ms = 0;  // how long the client may use the others, since the request has arrived
  VORTEX_FIELDS(client, last, recalled, valid_ms)
};

// Returns entries of a directory that the client may keep until it is recalled. A regular file whose inode has a record
// of its own is kept like a directory without entries; for other files the result is `unsupported`.
struct CacheDirectoryRequest {
  std::uint64_t client = 0;
  std::string path;
  std::string after;  // return names after this one
  VORTEX_FIELDS(client, path, after)
};
struct CacheDirectoryResponse {
  bool granted = false;        // if not, the rest is empty: the directory is changed too often, or there are too many
  node::Inode directory;       // with the first page
  node::DetailedListing page;  // the inodes lack manifest, uploads and policy
  std::string handle;          // with the first page
  VORTEX_FIELDS(granted, directory, page, handle)
};

// Write leases. Those on files are taken and ended by changes (LeaseUse).

struct LeasedFile {
  Id file;  // inode id
  Id hold;  // identifies the lease; a random id that the client chooses
  // In the recall of a file's lease: where it is, so that a client can return one that it does not know.
  std::optional<dht::Key> record;
  bool operator==(const LeasedFile&) const = default;
  VORTEX_FIELDS(file, hold, record)
};

struct ReturnWriteLeaseRequest {
  Id session;
  LeasedFile lease;
  VORTEX_FIELDS(session, lease)
};

// Returns when leases that name this member were recalled, or after a second.
struct WatchWriteLeasesRequest {
  Id session;
  VORTEX_FIELDS(session)
};
struct WatchWriteLeasesResponse {
  std::vector<LeasedFile> recalled;
  VORTEX_FIELDS(recalled)
};

// Sent to the member that the lease names, again and again until the lease has ended.
struct RecallWriteLeaseRequest {
  Id session_id;
  LeasedFile lease;
  VORTEX_FIELDS(session_id, lease)
};

// Write leases on directories, which are recalled like those on files.

// What a client needs to make entries as a member would.
struct NewEntryDefaults {
  std::uint32_t inline_max = 0;    // bytes of a file
  std::uint32_t uid = 0, gid = 0;  // of the access key; they take the place of 0
  std::uint64_t salt = 0;          // for the ids (node/model/schema/new_entry.h)
  std::uint32_t chunk_max = 0;     // bytes of a file that is stored with its entry as one chunk
  VORTEX_FIELDS(inline_max, uid, gid, salt, chunk_max)
};

// Grants the lease, and returns a page of the names. Requires permission to read and write the directory. `in_use` if
// there is another lease, `too_large` if the directory is split, `unsupported` if new entries might be refused: under a
// quota, or when space is scarce.
struct LeaseDirectoryRequest {
  Id session;
  std::string directory;  // a path
  Id hold;
  bool exclusive = false;
  std::string after;  // for the next page; `busy` if the lease was recalled
  VORTEX_FIELDS(session, directory, hold, exclusive, after)
};
struct LeasedName {
  std::string name;
  std::optional<node::Inode> inode;  // if the lease covers it; of a directory only id and type
  VORTEX_FIELDS(name, inode)
};
struct LeaseDirectoryResponse {
  node::Inode inode;
  std::vector<LeasedName> names;
  bool more = false;
  NewEntryDefaults defaults;
  std::string handle;      // of the directory; requests through it do not recall this lease
  bool removable = false;  // with the first page: the holder may buffer the removal of the directory, once it is empty
  VORTEX_FIELDS(inode, names, more, defaults, handle, removable)
};

// Returns when the clients of this member have stored the entries that they had buffered, or have not done so in time.
struct RecallDirectoriesRequest {
  bool pause = false;  // it grants no leases on directories for some seconds
  VORTEX_FIELDS(pause)
};
struct RecallDirectoriesResponse {
  bool storing = false;  // a client is still storing entries; the caller may ask again
  VORTEX_FIELDS(storing)
};

VORTEX_CLIENT_LEASE_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
