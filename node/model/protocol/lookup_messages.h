// Requests that read names and attributes. Paths are absolute, or begin with a handle.
#pragma once

#include "net/messages/file_system.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/listing.h"
#include "node/model/schema/edit_records.h"

namespace vnetfs::net {

// Returns the inode, and what the client needs to read the file.
struct LookUpFileRequest {
  std::string path;
  bool follow = false;
  bool content = false;     // include the content of a small file, or tokens for the chunks of a larger one
  bool handle = true;       // include a handle
  std::optional<Id> lease;  // the hold of the client's own write lease on the file, which is not recalled
  std::optional<node::KnownContent> known;  // with `content` and `handle`: the changes since then suffice
  bool scattered = false;      // with `handle`: reading around the file's write log has cost as much as a compaction
  bool passes_silent = false;  // for a listing, as in TreeQuery
  VORTEX_FIELDS(path, follow, content, handle, kExtensions, lease, known, scattered, passes_silent)
};
struct LookUpFileResponse {
  node::Inode inode;
  std::optional<ByteVector> content;  // what exceeds kPatchesMax is sent as the payload instead
  // Can take the place of the path in later requests of this access key (node/model/access/file_handle.h).
  std::string handle;
  ChunkTokens tokens;        // for the chunks that the manifest in the inode names
  bool since_known = false;  // `content` has only the patches since the known content, and there are no tokens
  VORTEX_FIELDS(inode, content, handle, tokens, kExtensions, since_known)
};

// Looks for the current version of an S3 object in all its places (node/model/schema/object_places.h).
struct FindObjectRequest {
  std::string path;      // the natural one, or the escaped one if the key has no other
  bool content = false;  // as in LookUpFileRequest
  bool marker = false;   // return the delete marker if that is the latest version
  VORTEX_FIELDS(path, content, marker)
};
enum class ObjectState : std::uint8_t { at_path, escaped, deleted, no_object, no_bucket };
constexpr ObjectState max_enum_value(ObjectState) { return ObjectState::no_bucket; }
struct FindObjectResponse {
  ObjectState state = ObjectState::at_path;
  ByteVector entry;  // an encoded Entry with the inode of the file or the delete marker; empty if there is none
  std::optional<ByteVector> content;  // as in LookUpFileResponse
  ChunkTokens tokens;
  VORTEX_FIELDS(state, entry, content, tokens)
};

struct ListFilesRequest {
  std::string path;
  std::string after;  // return names after this one
  std::uint32_t max = 1000;
  std::optional<Id> lease;     // the hold of the client's own write lease on the directory, which is not recalled
  bool recalls_files = true;   // otherwise files with write leases are listed as they are stored
  bool passes_silent = false;  // as in TreeQuery
  VORTEX_FIELDS(path, after, max, lease, recalls_files, passes_silent)
};

// Returns a page of everything below a directory: entries in the order of their names, and after each directory what is
// below it. Symbolic links below the directory are not followed.
struct ListTreeRequest {
  std::string path;
  node::TreeQuery query;
  VORTEX_FIELDS(path, query)
};

// Returns the current objects of S3 below a directory, in the order of their whole keys.
struct ListObjectsRequest {
  std::string path;
  node::ObjectQuery query;
  VORTEX_FIELDS(path, query)
};

// Asks a leader for the objects in and below parts of directories. It returns a page for each.
struct WalkObjectsRequest {
  std::vector<node::PartQuery> parts;
  VORTEX_FIELDS(parts)
};
struct WalkObjectsResponse {
  std::vector<node::ObjectPage> pages;
  VORTEX_FIELDS(pages)
};

// Returns the partition key of a name's entry, or of a directory's own entries.
struct LocateFileRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
struct LocateFileResponse {
  Id partition_key;
  node::Inode inode;
  VORTEX_FIELDS(partition_key, inode)
};

// Returns those of the files that are stored inline and can be read, as far as the response has room.
inline constexpr std::size_t kSmallFilesMax = 128, kSmallFilesBytesMax = 768 * kKiB;
struct ReadSmallFilesRequest {
  std::string directory;
  std::vector<std::string> names;
  VORTEX_FIELDS(directory, names)
};
struct ReadSmallFile {
  std::string name;
  node::Inode inode;
  ByteVector content;
  VORTEX_FIELDS(name, inode, content)
};
struct ReadSmallFilesResponse {
  std::vector<ReadSmallFile> files;  // in any order
  VORTEX_FIELDS(files)
};

// Tells to which file or directory a name belongs, without recalling its write lease. Any permission suffices.
struct IdentifyFileRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
// It serves requests for the names from this hash on (hash_of()) without asking another member.
struct PartLeader {
  std::uint32_t first_hash = 0;
  NodeId leader;  // zero: not known
  std::uint16_t partition = 0;
  VORTEX_FIELDS(first_hash, leader, partition)
};
struct IdentifyFileResponse {
  Id file;
  std::vector<PartLeader> leaders;  // of a directory, in the order of the hashes
  VORTEX_FIELDS(file, leaders)
};

// Asks the leader of a directory's partition for the entries of these names, each in the directory that the one before
// refers to. Returns those that it holds, at one moment; none if it does not lead the partition.
struct ReadPathRequest {
  Id directory;
  std::vector<std::string> names;
  std::string name_in_root;  // unless empty: nothing is read if the directory does not certainly have this name
  VORTEX_FIELDS(directory, names, name_in_root)
};
struct PathStep {
  std::uint64_t version = 0;  // of the entry; 0: it does not exist
  std::optional<node::Entry> entry;
  std::uint64_t part_version = 0;  // of the part header of the directory that it refers to; 0: not known
  VORTEX_FIELDS(version, entry, part_version)
};
struct ReadPathResponse {
  std::vector<PathStep> steps;
  bool in_root = false;  // the directory had `name_in_root` at that moment
  VORTEX_FIELDS(steps, in_root)
};

VORTEX_LOOKUP_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
