// Write leases on directories; docs/directory-leases.md describes them. They are recalled and returned like those on
// files (net/messages/write_leases.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "net/messages/files.h"

namespace vnetfs::net {

// What a client needs to make entries as a member would.
struct NewEntryTerms {
  std::uint32_t inline_max = 0;    // bytes of a file
  std::uint32_t uid = 0, gid = 0;  // of the access key; they take the place of 0
  std::uint64_t salt = 0;          // for the ids (node/model/schema/new_entry.h)
  VORTEX_FIELDS(inline_max, uid, gid, salt)
};

// Requires permission to read and write the directory. `in_use` if there is another lease, `too_large` if the directory
// has too many names, `unsupported` if new entries might be refused: under a quota, or when space is scarce.
inline constexpr std::size_t kLeasedNamesMax = 20'000;
struct LeaseDirectoryRequest {
  Id session;
  std::string directory;  // a path
  Id hold;
  VORTEX_FIELDS(session, directory, hold)
};
struct LeaseDirectoryResponse {
  ByteVector inode;                  // record
  std::vector<std::uint32_t> names;  // their hashes
  NewEntryTerms terms;
  VORTEX_FIELDS(inode, names, terms)
};

// Creates the entries in one step, except for those whose names exist. While the lease is held, new directories get
// leases with the same hold.
inline constexpr std::size_t kAddedEntriesMax = 128;
struct AddEntriesRequest {
  Id session;
  std::string directory;
  Id hold;
  std::vector<ByteVector> entries;  // fields of NewEntry, with different names
  std::int64_t modified = 0;        // of the directory; 0: it stays
  ChangeConditions conditions;      // only `operation`, which is required, and `is_retry`
  VORTEX_FIELDS(session, directory, hold, entries, modified, conditions)
};
struct AddedEntry {
  Id id;  // zero: the name belongs to another file
  std::uint64_t version = 0;
  std::string handle;  // of a directory
  VORTEX_FIELDS(id, version, handle)
};
struct AddEntriesResponse {
  std::vector<AddedEntry> entries;  // in the order of the request
  bool go_on = false;               // false: the lease has ended, or would not be granted now
  VORTEX_FIELDS(entries, go_on)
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

// clang-format off
#define VORTEX_DIRECTORY_LEASES_MESSAGES(X) \
  X(290, LeaseDirectory,    LeaseDirectoryRequest,    LeaseDirectoryResponse,    256 * kKiB,    0, 0, frame, true,  client, normal) \
  X(291, AddEntries,        AddEntriesRequest,        AddEntriesResponse,        kFrameBodyMax, 0, 0, frame, false, client, normal) \
  X(292, RecallDirectories, RecallDirectoriesRequest, RecallDirectoriesResponse, 1 * kKiB,      0, 0, frame, true,  member, normal)
// clang-format on
VORTEX_DIRECTORY_LEASES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
