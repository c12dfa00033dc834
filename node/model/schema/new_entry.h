// What a client has done under a write lease on a directory (docs/design/directory-leases.md).
#pragma once

#include <string>

#include "node/model/schema/inode.h"
#include "node/model/schema/policy.h"
#include "node/model/schema/receipt.h"

namespace vnetfs::node {

// The content of a file that is too large for its entry: one chunk, sent like that of a direct upload.
struct EntryChunk {
  chunker::Manifest manifest;
  std::vector<Receipt> receipts;
  VORTEX_FIELDS(manifest, receipts)
};
// The size up to which a client should buffer such files. 0 if the policy cuts by content.
std::uint32_t entry_chunk_max(const FilePolicy& policy);

struct NewEntry {
  std::string name;
  std::uint64_t seed = 0;  // of its id
  FileType type = FileType::regular;
  Attributes attributes;
  ByteVector content;          // of a small file, or the target of a symbolic link
  std::uint64_t device = 0;    // of a device file
  bool leased = false;         // a file that is still being written gets a write lease like that of its directory
  std::uint64_t replaces = 0;  // the version of the file that has the name; 0: it is free
  // In place of `content`.
  std::optional<EntryChunk> chunk;
  std::string link;  // a second name of a regular file, which is free; or empty
  VORTEX_FIELDS(name, seed, type, attributes, content, device, leased, replaces, chunk, link)
};

// Removes a stored file or symbolic link whose inode is in its entry, or renames such a file within its directory.
struct NameChange {
  std::string name;
  std::uint64_t version = 0;
  std::string to;              // empty: it is removed
  std::uint64_t replaces = 0;  // as above
  FileTime at = 0;
  VORTEX_FIELDS(name, version, to, replaces, at)
};
// Removes a subdirectory with all its files, or nothing. Ends the client's exclusive lease on it in both cases.
struct DirectoryRemoval {
  // In a batch, the directory itself counts like so many files.
  static constexpr std::size_t kOwnWeight = 4, kFilesMax = 124;
  std::string name;
  Id directory, hold;
  std::vector<NameChange> files;  // removals, in the order of their names
  VORTEX_FIELDS(name, directory, hold, files)
};
// Fails if no member would store it.
Status validate(const NewEntry& entry);

// Programs see the second 8 bytes of an id as the inode number, before the entry is stored. So these follow from the
// seed and from a salt of the access key: a client cannot imitate the files of another key. The member draws the rest,
// so that ids are unique and spread over hash tables whatever clients send.
inline constexpr std::size_t kInodeNumberAt = 8;
Id id_of(const NewEntry& entry, std::uint64_t salt, Id drawn);

// Without id, version and uploads.
Inode inode_of(const NewEntry& entry);
// Makes the chunk the content of the file.
void set_content(Inode& file, const EntryChunk& chunk);

}  // namespace vnetfs::node
