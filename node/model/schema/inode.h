// The records of directories: entries, inodes, directory headers and directory parts.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "chunker/manifest.h"
#include "node/model/schema/directory_settings.h"
#include "node/model/schema/object_info.h"
#include "node/model/schema/object_lock.h"
#include "node/model/schema/record_codec.h"
#include "node/model/schema/tenant_tag.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

enum class FileType : std::uint8_t {
  regular = 0,
  directory = 1,
  symlink = 2,
  // Without content; they have a meaning only in mounts.
  fifo = 3,
  socket = 4,
  character_device = 5,
  block_device = 6,
};
constexpr FileType max_enum_value(FileType) { return FileType::block_device; }
constexpr bool is_special(FileType type) { return type >= FileType::fifo; }

struct Xattr {
  std::string name;
  ByteVector value;
  bool operator==(const Xattr&) const = default;
  VORTEX_FIELDS(name, value)
};

inline constexpr std::uint32_t kModeMask = 07777;
inline constexpr std::uint32_t kLinksMax = 65'000;

struct Attributes {
  std::uint32_t mode = 0644;  // permission bits; enforced by mounts only
  std::uint32_t uid = 0, gid = 0;
  // A request for a new file that sets `born` has all attributes of the file, which then inherits none. The node sets
  // that time and `changed` itself.
  FileTime accessed = 0, modified = 0, changed = 0, born = 0;
  std::vector<Xattr> xattrs;  // sorted by name
  // Only regular files have these two. A request may name a label, which the file gets if that keeps the versions of
  // its key in order.
  std::optional<ObjectInfo> object;
  std::optional<VersionLabel> label;
  bool operator==(const Attributes&) const = default;
  VORTEX_FIELDS(mode, uid, gid, accessed, modified, changed, born, xattrs, kExtensions, object, label)
};

// When an inode would refer to more uploads than this, all its chunks are referenced anew under a single one.
inline constexpr std::size_t kUploadsMax = 64;

// The edit records of a file (edit_records.h), which has an inode record of its own. There is at least one.
struct EditRecords {
  std::uint64_t first = 0, end = 0;  // their numbers, without `end`
  std::uint64_t bytes = 0, ranges = 0;
  chunker::Etag base{};  // the ETag in the content record
  VORTEX_FIELDS(first, end, bytes, ranges, base)
};

struct Inode {
  static constexpr std::uint8_t kFormat = 4;
  Id id;  // random, never reused
  FileType type = FileType::regular;
  std::uint64_t version = 0;  // the version that users see: grows with every change, and differs between inodes
  std::uint32_t links = 1;
  Attributes attributes;
  std::uint64_t size = 0;
  chunker::Etag etag{};
  std::string target;                         // of a symbolic link
  std::optional<chunker::Manifest> manifest;  // none: the content, if any, is in a record of its own
  std::vector<Id> uploads;              // whose references hold the manifest's chunks; each chunk has at least one
  std::optional<FilePolicy> policy;     // what applies in a directory, without the salt; only in the result of a lookup
  std::optional<std::uint64_t> device;  // number of a device file
  bool patched = false;  // the content record has small changes (node/model/schema/patches.h) on top of the manifest
  std::optional<WriteLease> lease;  // of a regular file; taking and ending it changes no version
  std::uint64_t holes = 0;          // at least so many of its bytes take no space
  std::optional<ObjectLock> lock;
  std::optional<DirectoryLock> locking;
  bool stored_whole = false;  // its content has come in one piece, and was not changed in place since
  // The settings in the header of a directory, if it has any.
  std::optional<DirectorySettings> settings;
  std::optional<std::uint64_t> salt;
  TenantTag tenant;                  // that has written it last
  bool borrowed = false;             // the references of its upload are not its own, since that is a shared one
  std::optional<EditRecords> edits;  // only if it is `patched`

  bool small() const { return type == FileType::regular && !manifest; }
  // The file's content record is needed to read it. (An empty file has none.)
  bool uses_content_record() const { return small() || patched; }
  bool has_content_record() const { return patched || (small() && size > 0); }
  const chunker::Etag& content_record_etag() const { return edits ? edits->base : etag; }
  VORTEX_FIELDS(id, type, version, links, attributes, size, etag, target, manifest, uploads, policy, device, patched,
                kExtensions, lease, holes, lock, locking, stored_whole, settings, salt, tenant, borrowed, edits)
};

// Empty ones if the inode has none.
const DirectorySettings& own_settings(const Inode& directory);

// About the size of its encoding, and not less.
std::size_t estimated_size(const Inode& inode);

enum class EntryKind : std::uint8_t {
  inode = 0,      // a file with a single name; the entry contains the inode
  linked = 1,     // a file that has or had several names; the inode is a record of its own
  directory = 2,  // a directory; its header is a record of its own
};
constexpr EntryKind max_enum_value(EntryKind) { return EntryKind::directory; }

// Key: (directory, name).
struct Entry {
  static constexpr std::uint8_t kFormat = 4;  // changes with the format of Inode
  EntryKind kind = EntryKind::inode;
  Id id;
  FileType type = FileType::regular;
  std::optional<Inode> inode;
  TenantTag tenant;  // only for the kind `linked`
  VORTEX_FIELDS(kind, id, type, inode, kExtensions, tenant)
};
// Makes an entry that contains the inode, and one that refers to an inode or a directory.
Entry entry_with(Inode inode);
Entry entry_of(EntryKind kind, const Id& id, FileType type);
// Decodes an entry and checks that its fields are consistent.
Result<Entry> decode_entry(ByteView bytes);
// The same into an empty entry, which saves moving it.
Status decode_entry_into(ByteView bytes, Entry& entry);

// Exists as long as the directory. Its id is the directory's inode id.
struct DirectoryHeader {
  static constexpr std::uint8_t kFormat = 3;
  Id id;
  Id parent;                  // the root is its own parent
  std::uint64_t version = 0;  // of its attributes
  Attributes attributes;
  // The salt for the ids of new chunks; a secret of each tenant. New directories copy it, so that it depends on no
  // cache.
  std::uint64_t salt = 0;
  std::string name;  // in the parent
  std::optional<DirectoryLock> locking;
  DirectorySettings settings;  // its own
  TenantTag tenant;
  VORTEX_FIELDS(id, parent, version, attributes, salt, settings, name, kExtensions, locking, tenant)
};

// The inode that clients see. Its modification time may have to be taken from the directory's parts.
Inode to_inode(DirectoryHeader header);

// A part of a directory: the entries whose name hash begins with `depth` bits equal to `prefix`.
struct Part {
  std::uint8_t depth = 0;  // 0: all entries
  std::uint32_t prefix = 0;
  auto operator<=>(const Part&) const = default;
  VORTEX_FIELDS(depth, prefix)

  Part child(std::uint32_t hash) const {
    Part part;
    part.depth = static_cast<std::uint8_t>(depth + 1);
    part.prefix = hash >> (32 - part.depth);
    return part;
  }
  Part child_of(int side) const {
    return Part{.depth = static_cast<std::uint8_t>(depth + 1),
                .prefix = prefix << 1 | static_cast<std::uint32_t>(side)};
  }
  Part parent() const { return Part{.depth = static_cast<std::uint8_t>(depth - 1), .prefix = prefix >> 1}; }
};
// All parts of a directory are removed in one batch, which limits their number. Parts of the greatest depth are not
// split.
inline constexpr std::uint8_t kPartDepthMax = 9;

// Exists while entries can be created in this part.
struct PartHeader {
  static constexpr std::uint8_t kFormat = 1;
  Id directory;
  Part part;
  bool plain = false;  // true only if new entries of the directory inherit nothing (inheritance.h)
  VORTEX_FIELDS(directory, part, kExtensions, plain)
};
// Replaces the header when the part is split in two.
struct PartFork {
  static constexpr std::uint8_t kFormat = 1;
  Id directory;
  Part part;
  bool moving = false;  // entries may still be here
  VORTEX_FIELDS(directory, part, moving)
};

// When the entries of a part last changed.
struct PartModified {
  static constexpr std::uint8_t kFormat = 1;
  FileTime at = 0;
  VORTEX_FIELDS(at)
};

// The content of a small file, or the patches of a file in chunks, stored next to its inode.
struct SmallContent {
  static constexpr std::uint8_t kFormat = 1;
  chunker::Etag etag{};
  ByteVector bytes;
  VORTEX_FIELDS(etag, bytes)
};

// Records that a client's operation was executed, so that a retry does not execute it again.
using OperationId = std::array<std::uint8_t, 16>;
struct OperationRecord {
  static constexpr std::uint8_t kFormat = 2;
  FileTime at = 0;
  Id id;  // the inode that it created or changed, and its version then
  std::uint64_t version = 0;
  // The content of a file that it created or changed.
  std::uint64_t size = 0;
  chunker::Etag etag{};
  std::optional<VersionLabel> label;  // also of a version that it deleted
  TenantTag tenant;
  VORTEX_FIELDS(at, id, version, size, etag, kExtensions, label, tenant)
};

// The root's id is the same in every cluster.
extern const Id kRootDirectory;

}  // namespace vnetfs::node
