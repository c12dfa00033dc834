// The files of a backup directory, which docs/formats/backup.md specifies. No I/O. All input is untrusted.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/keys.h"
#include "net/messages/access.h"
#include "net/messages/notifications.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/trash.h"

namespace vnetfs::backup {

enum class ObjectKind : std::uint8_t {
  chunk = 0,         // the plain content of a chunk
  small_file = 1,    // the content of a file that is stored inline
  page = 2,          // a list of entries
  extents = 3,       // a list of extents
  summary = 4,       // of a backup; named by its number instead of its content
  salted_chunk = 5,  // only in the header of a file: a chunk whose id has a salt, which follows the header
};
constexpr ObjectKind max_enum_value(ObjectKind) { return ObjectKind::salted_chunk; }

inline constexpr std::size_t kObjectBytesMax = kChunkSizeMax;
// Enough for the pages of 250 million files.
inline constexpr std::size_t kSummaryBytesMax = 64 * kMiB;
// What a file has in addition to its content, at most.
inline constexpr std::size_t kFileOverheadMax = 128;

// Identifies an object by its content.
struct ObjectKey {
  ObjectKind kind = ObjectKind::chunk;
  Id hash;
  bool operator==(const ObjectKey&) const = default;
};
ObjectKey key_of_content(ObjectKind kind, ByteView content);
ObjectKey key_of_small_file(const chunker::Etag& etag);

struct Object {
  ObjectKind kind = ObjectKind::chunk;
  ByteVector content;
  std::uint64_t id_salt = 0;  // see chunker/salt.h
};

// The file `format`.
struct Settings {
  std::optional<WrappedKey> key;  // if the backups are encrypted
  VORTEX_FIELDS(key)
};
ByteVector encode_settings(const Settings& settings);
Result<Settings> decode_settings(ByteView file);

// Names, compresses and encrypts objects. Can be used by several threads.
class ObjectCodec {
 public:
  ObjectCodec() = default;
  explicit ObjectCodec(const SecretKey& key) : key_(key) {}

  Id name_of(const ObjectKey& key) const;
  // `salt` must be random. An encrypted file can only be decoded under the same name.
  ByteVector encode(const Id& name, ObjectKind kind, ByteView content, const Id& salt, std::uint64_t id_salt = 0) const;
  // Verifies that the file is the object with this name. `damaged`, `unsupported_version`.
  Result<Object> decode(const Id& name, ByteView file) const;

 private:
  std::optional<SecretKey> key_;
};

// A range of a file: a part of a chunk, or a hole.
struct Extent {
  ChunkId chunk;  // zero for a hole
  std::uint32_t offset = 0;
  std::uint64_t length = 0;
  VORTEX_FIELDS(chunk, offset, length)
};
Result<std::vector<Extent>> decode_extents(ByteView bytes);

// A name in the tree. Entries are in depth-first order, and those of one directory in the order of their names.
struct Entry {
  std::uint32_t depth = 0;  // 0: the directory that was backed up, which has no name
  std::string name;
  node::Inode inode;             // without what only has a meaning in its cluster; see portable()
  std::vector<Id> extent_lists;  // hashes of objects with the first extents
  std::vector<Extent> extents;   // the remaining ones
  ByteVector patches;            // encoded node::Patches, or empty
  ChunkId first_chunk;           // not in the format: noted while the file is saved, and zero if it has none

  // The content is a single object, whose key follows from the ETag.
  bool small() const {
    return inode.type == node::FileType::regular && inode.size > 0 && extents.empty() && extent_lists.empty();
  }
};
node::Inode portable(node::Inode inode);
// A page is a sequence of encoded entries.
void append_entry(const Entry& entry, ByteVector& page);
// Decodes the next entry of a page.
Result<Entry> take_entry(Decoder& page);

// Checks that entries form a tree in which no path occurs twice and only directories have entries.
class EntryOrder {
 public:
  // Returns the path of the entry below the top directory: "" for that one, otherwise "/a/b".
  Result<std::string> add(const Entry& entry);

 private:
  std::vector<std::string> names_;  // the path of the previous entry
  bool begun_ = false, directory_ = false;
};

// What a backup has beside the tree.
struct SavedAdministration {
  bool access_unknown = false;  // the accounts and bucket policies could not be read
  std::vector<net::SavedAccess> access;
  std::vector<Id> ledger;  // the hashes of the chunks with its entries
  std::string checkpoint;  // empty if it has no ledger
  // A cursor of the change feed: the tree has all changes before it. May be empty. It holds for the access key with
  // this id.
  std::string cursor, reader;
  std::vector<net::BucketNotifications> notifications;
  bool follows_rollback = false;  // the cluster has lost changes that the previous backup has
  VORTEX_FIELDS(access_unknown, access, ledger, checkpoint, kExtensions, cursor, reader, notifications,
                follows_rollback)
};

// The file `backups/NUMBER`.
struct Summary {
  std::uint32_t number = 0;
  node::FileTime time = 0;
  ClusterId cluster;
  std::string path;
  bool from_snapshot = false;
  std::uint64_t files = 0, directories = 0, bytes = 0;
  std::uint64_t left_out = 0;  // files and directories that could not be read
  std::vector<Id> pages;       // their hashes, in order
  VORTEX_FIELDS(number, time, cluster, path, from_snapshot, files, directories, bytes, left_out, pages)
  // The indexed settings, by the path below the top directory. A restore sets them last.
  // They follow the fields, if there are any.
  std::map<std::string, node::DirectorySettings> policies;
  SavedAdministration administration;  // follows them, unless it is empty
};
// The name under which a summary is encoded.
Id summary_name(std::uint32_t number);
ByteVector encode_summary(const Summary& summary);
Result<Summary> decode_summary(ByteView content);

}  // namespace vnetfs::backup
