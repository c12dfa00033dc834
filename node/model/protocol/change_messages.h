// The request that changes files and directories, and its operations.
#pragma once

#include <variant>

#include "dht/records.h"
#include "net/messages/file_system.h"
#include "node/model/protocol/change.h"
#include "node/model/protocol/edit_request.h"
#include "node/model/schema/new_entry.h"
#include "node/model/schema/receipt.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

enum class RenameMode : std::uint8_t {
  replace,
  no_replace,
  exchange,  // both names must exist; they may belong to files of different types
};
constexpr RenameMode max_enum_value(RenameMode) { return RenameMode::exchange; }

enum class RemoveWhat : std::uint8_t {
  file,
  directory,
  implied_directories,  // this one and those above it in its bucket, as far as they are empty; no error if none is
};
constexpr RemoveWhat max_enum_value(RemoveWhat) { return RemoveWhat::implied_directories; }

// What a direct upload (docs/design/direct-uploads.md) relies on. The client must have it before it sends the chunk.
struct DirectTerms {
  std::uint64_t policy = 0;  // a hash of the policy and the required copies
  dht::Version fence = 0;    // of the receipt fence in the chunk's partition
  bool operator==(const DirectTerms&) const = default;
  VORTEX_FIELDS(policy, fence)
};

struct DirectCopies {
  DirectTerms terms;
  std::vector<Receipt> receipts;
  VORTEX_FIELDS(terms, receipts)
};

// Gives a file the content whose chunks the upload refers to.
struct CommitRequest {
  UploadKey upload;
  chunker::Manifest manifest;
  Attributes attributes;  // used if the file is new
  // In place of the upload, for a manifest of one chunk. `forgotten` if the terms have changed, or the copies do not
  // count any more.
  std::optional<DirectCopies> direct;
  VORTEX_FIELDS(upload, manifest, attributes, kExtensions, direct)
};

namespace op {

// Stores a small file inline, in its directory entry. `too_large` if the directory's policy requires chunks.
struct Store {
  ByteVector content;
  Attributes attributes;                    // for a new file
  std::optional<AttributeChange> replaced;  // mode, owner and times for a file that exists
  VORTEX_FIELDS(content, attributes, replaced, kExtensions)
};
// Copies a file by reference, without copying its data.
struct Copy {
  std::string to;
  bool archive = false;  // a new file also gets the owner and the times
  VORTEX_FIELDS(to, kExtensions, archive)
};
// In `.snapshots`, takes a snapshot, unless it is a part of a batch.
struct MakeDirectory {
  Attributes attributes;
  bool parents = false;  // create missing parents; succeed if the directory exists
  VORTEX_FIELDS(attributes, parents, kExtensions)
};
struct MakeSymlink {
  std::string target;
  Attributes attributes;
  VORTEX_FIELDS(target, attributes, kExtensions)
};
// Creates a fifo, a socket or a device file.
struct MakeSpecial {
  FileType type = FileType::fifo;
  std::optional<std::uint64_t> device;
  Attributes attributes;
  VORTEX_FIELDS(type, device, attributes, kExtensions)
};
struct Link {
  std::string to;
  VORTEX_FIELDS(to, kExtensions)
};
struct Rename {
  std::string to;
  RenameMode mode = RenameMode::replace;
  std::optional<Attributes> whiteout;  // the old name becomes the character device 0:0, as overlayfs needs it
  VORTEX_FIELDS(to, mode, kExtensions, whiteout)
};
// For a directory in `.snapshots`, deletes that snapshot.
struct Remove {
  RemoveWhat what = RemoveWhat::file;
  VORTEX_FIELDS(what, kExtensions)
};
// Removes some thousand entries of a tree. The result says whether more are left.
struct RemoveTree {
  VORTEX_FIELDS(kExtensions)
};
struct SetAttributes {
  AttributeChange attributes;
  bool follow = true;  // follow a symbolic link at the end of the path
  VORTEX_FIELDS(attributes, follow, kExtensions)
};

// Gives a file of the trash, or a directory without its contents, a name that does not exist. Requires the right to
// write to both paths. `expired` when it is not in the trash.
struct Restore {
  TrashKey item;
  VORTEX_FIELDS(item, kExtensions)
};
// Stores what a client has buffered under its write lease on a directory (docs/design/directory-leases.md), in one
// step, except for names that do not have the expected files. While the lease is held, new directories and files that
// ask for it get leases with the same hold. Requires an operation id.
struct ChangeEntries {
  static constexpr std::size_t kMax = 128;
  Id session, hold;
  std::vector<NewEntry> entries;              // with different names
  FileTime modified = 0;                      // of the directory; 0: it stays
  std::vector<NameChange> changes;            // before the entries; no name is in two of them
  DirectTerms terms;                          // of the entries with a chunk; `forgotten` as in CommitRequest
  std::vector<DirectoryRemoval> directories;  // like the changes
  VORTEX_FIELDS(session, hold, entries, modified, changes, kExtensions, terms, directories)
};
// Makes the references of a file ask for what its directory's policy says. The inode does not change.
struct ApplyPolicy {
  std::string storage_class;  // in place of the one that the file names itself
  VORTEX_FIELDS(kExtensions, storage_class)
};

}  // namespace op

// The index is sent, so a new operation goes to the end.
using FileOperation = std::variant<op::Store, CommitRequest, EditRequest, op::Copy, op::MakeDirectory, op::MakeSymlink,
                                   op::MakeSpecial, op::Link, op::Rename, op::Remove, op::RemoveTree, op::SetAttributes,
                                   op::Restore, op::ChangeEntries, op::ApplyPolicy, ObjectDeletion>;

// Saves a request for the directory of the changed name.
enum class ReturnDirectory : std::uint8_t {
  no,
  always,  // after a change of names, a kernel asks for its attributes
};
constexpr ReturnDirectory max_enum_value(ReturnDirectory) { return ReturnDirectory::always; }

struct FileChange {
  std::string path;
  FileOperation operation;
  Change options;
  ReturnDirectory return_directory = ReturnDirectory::no;

  FileChange() {}
  FileChange(std::string at, FileOperation what, Change how)
      : path(std::move(at)), operation(std::move(what)), options(std::move(how)) {}
  VORTEX_FIELDS(path, operation, options, return_directory, kExtensions)
};

struct AddedEntry {
  Id id;  // zero: the name belongs to another file
  std::uint64_t version = 0;
  std::string handle;  // of a directory
  VORTEX_FIELDS(id, version, handle)
};

struct AddedEntries {
  std::vector<AddedEntry> entries;  // in the order of the request
  bool go_on = false;               // false: the lease has ended, or would not be granted now
  std::uint32_t lost = 0;           // changes of names that were left out
  VORTEX_FIELDS(entries, go_on, lost)
};

// How far chunks are stored as a policy says.
struct PolicyProgress {
  std::uint64_t chunks = 0;
  std::uint64_t converting = 0;  // left to the managers
  std::uint64_t shared = 0;      // other references ask for copies, or for a stronger code
  std::uint64_t lost = 0;
  bool operator==(const PolicyProgress&) const = default;
  VORTEX_FIELDS(chunks, converting, shared, lost, kExtensions)
};

struct ChangeResult {
  std::uint16_t code = 0;  // Error::number(); 0: no error
  std::string message;
  Inode inode;                     // not after renaming and removing
  std::optional<Inode> directory;  // read after the change; none if that has failed
  std::uint64_t removed = 0;       // entries of a tree
  bool more = false;               // entries are left in the tree
  AddedEntries added;
  std::optional<PolicyProgress> applied;
  VORTEX_FIELDS(code, message, inode, directory, removed, more, added, kExtensions, applied)
};

}  // namespace vnetfs::node

namespace vnetfs::net {

// A request with a single change fails with the error of that change.
//
// A batch may store small files and create directories. Each change is atomic by itself and has its own result, without
// extended attributes. They run concurrently, but one waits for an earlier one that creates its directory.
inline constexpr std::size_t kBatchChangesMax = 1024;
struct ChangeFilesRequest {
  std::vector<node::FileChange> changes;
  VORTEX_FIELDS(changes)
};
struct ChangeFilesResponse {
  std::vector<node::ChangeResult> results;  // in the order of the changes
  VORTEX_FIELDS(results)
};

VORTEX_CHANGE_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
