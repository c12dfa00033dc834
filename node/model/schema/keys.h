// Keys of the file system's records. README.md has the table.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dht/records.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// The first byte of a record's name, after the partition key. Its high four bits choose the section in which replicas
// store the record, so that background work reads only the kinds that concern it.
enum class RecordKind : std::uint8_t {
  read_hold = 0x05,  // empty; see read_hold.h
  // What belongs to client sessions:
  open_file = 0x06,  // sessions that have the file open; the partition key is the inode id, as for locks
  locks = 0x07,
  lock_hold = 0x08,        // + hold id
  session = 0x09,          // + session id
  snapshot = 0x0a,         // + name; the partition key is the directory id
  index_fence = 0x0b,      // empty; exists while the snapshot index may have records of the directory
  exclusive_lease = 0x0e,  // a copy of the write lease as it was granted, if that is exclusive
  write_lease = 0x0f,

  header = 0x10,    // a directory header, or the inode of a file with several names
  part = 0x11,      // this part of the directory accepts new entries
  fork = 0x12,      // this part of the directory was split
  modified = 0x13,  // when the part's entries last changed
  entry = 0x20,     // + name
  journal = 0x30,   // + position (dht/partition/journal.h); the partition key is a bin
  // See snapshot_index.h. The partition key is a shard:
  index_by_upload = 0x50,     // + upload prefix and directory id
  index_by_directory = 0x51,  // + directory id and upload prefix
  // See trash.h:
  trash = 0x60,          // + path and label; the partition key is a bin
  settings = 0x61,       // + directory id; the partition key is a bin
  trashed_names = 0x62,  // the partition key is the inode id

  link = 0x64,  // + directory id and name; the partition key is the inode id

  operation = 0x80,  // + operation id
  upload = 0x90,     // + upload id
  release = 0x98,    // + release id
  content = 0xa0,    // + inode id
  edit = 0xa1,       // + number; the partition key is the inode id
  chunk = 0xb0,      // the partition key is the chunk id
  reference = 0xb1,  // + upload id; the partition key is the chunk id

  receipt_fence = 0xc7,  // empty; the partition key is a bin. See docs/design/direct-uploads.md
  // See docs/formats/ledger.md. No client may read these:
  pending_events = 0xc0,     // + time, number and any Footprint; the partition key is an outbox
  backlog_full = 0xc1,       // the partition key is a bin, as for the next one
  auditing = 0xc2,           // some directory of the cluster has or had audit=on
  ledger_head = 0xd0,        // + tenant
  ledger_segment = 0xd1,     // + ledger id and last index
  appended_events = 0xd2,    // + outbox
  recorded_recovery = 0xd3,  // + epoch, rollback; the partition key is a bin
  ledger_footprint = 0xd5,   // + tenant
  // See docs/formats/change-feed.md. No client may read these either. The partition key is a bin:
  change_rules = 0xc3,
  cursor_key = 0xc4,
  mirrors = 0xc5,
  mirror_progress = 0xc6,  // + the hash of the target's path
  // See notification_table.h. No client may read these either:
  notifications = 0xd8,
  delivery_cursor = 0xd9,  // + subscription id
  // Derived from the others (summary.h):
  policy_use = 0xe0,  // + copies and required copies; the partition key is zero
  journal_end = 0xe1,
  footprint = 0xe2,  // + tenant tag; the partition key is zero
  usage = 0xf0,
  branch = 0xf1,  // + the name of another record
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
inline dht::Key chunk_key(const ChunkId& chunk) { return key_of(chunk, RecordKind::chunk); }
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
