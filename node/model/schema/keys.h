// Keys of the file system's records. README.md has the table.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dht/records.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// The first byte of a record's name, after the partition key.
enum class RecordKind : std::uint8_t {
  header = 0x01,     // a directory header, the inode of a file with several names, or a chunk record
  part = 0x02,       // this part of the directory accepts new entries
  fork = 0x03,       // this part of the directory was split
  modified = 0x04,   // when the part's entries last changed
  open_file = 0x06,  // sessions that have the file open; the partition key is the inode id, as for locks
  locks = 0x07,
  lock_hold = 0x08,  // + hold id
  session = 0x09,    // + session id
  snapshot = 0x0a,   // + name; the partition key is the directory id
  entry = 0x10,      // + name
  operation = 0x20,  // + operation id
  upload = 0x30,     // + upload id
  release = 0x38,    // + release id
  content = 0x40,    // + inode id
  reference = 0x50,  // + upload id; the partition key is the chunk id
  // See trash.h:
  trash = 0x60,          // + path and label; the partition key is a bin
  retention = 0x61,      // + directory id; the partition key is a bin
  trashed_names = 0x62,  // the partition key is the inode id
};

// The partition key of a directory part.
Id partition_key_of(const Id& directory, Part part);
// The hash that assigns a name to a part.
std::uint32_t hash_of(std::string_view name);

// The key of a record that exists once per partition key, or many times with a name behind the kind.
dht::Key key_of(const Id& partition_key, RecordKind kind);
dht::Key key_of(const Id& partition_key, RecordKind kind, ByteView name);
inline dht::Key entry_key(const Id& partition_key, std::string_view name) {
  return key_of(partition_key, RecordKind::entry, as_bytes(name));
}
inline dht::Key chunk_key(const ChunkId& chunk) { return key_of(chunk, RecordKind::header); }
inline dht::Key reference_key(const ChunkId& chunk, const Id& upload) {
  return key_of(chunk, RecordKind::reference, upload.bytes);
}
// The range of all records of a kind: names in [kind, kind + 1).
ByteVector begin_of(RecordKind kind);
ByteVector end_of(RecordKind kind);
// The name behind the kind; nothing when the record is of another kind.
std::optional<ByteView> name_in(ByteView key_name, RecordKind kind);
inline std::optional<ByteView> name_in(const dht::Key& key, RecordKind kind) { return name_in(key.name, kind); }

}  // namespace vnetfs::node
