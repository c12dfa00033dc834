// Encoding and decoding of the log format that docs/formats/write-ahead-log.md specifies. No I/O.
#pragma once

#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/cipher.h"
#include "base/result.h"
#include "wal/limits.h"
#include "wal/lsn.h"

namespace vnetfs::wal {

inline constexpr std::uint32_t kMagic = 0x4C415756;  // "VWAL"
inline constexpr std::uint16_t kFormatVersion = 1;
inline constexpr std::uint16_t kFormatVersionOldest = 1;
inline constexpr std::size_t kGroupHeaderBytes = 128;
inline constexpr std::size_t kRecordHeaderBytes = 40;
inline constexpr std::size_t kRecordAlignment = 8;
inline constexpr std::size_t kOwnerEntryBytes = 24;
inline constexpr std::size_t kTableHeadBytes = 8;

inline constexpr std::uint16_t kFlagOpensSegment = 1;
inline constexpr std::uint16_t kFlagsKnown = kFlagOpensSegment;

// A group is written and synced at once. Recovery accepts it as a whole or not at all.
struct GroupHeader {
  std::uint16_t flags = 0;
  std::uint64_t log_id = 0;
  SegmentId segment = 0;
  std::uint64_t offset = 0;      // of this header in its segment
  std::uint64_t sequence = 0;    // 1 for the first group of the log, increasing without gaps
  std::uint64_t previous = 0;    // checksum of the previous group, 0 in the first one
  std::uint64_t synced = 0;      // groups up to this sequence were durable when this one was written
  SegmentId oldest = 0;          // no owner needs earlier segments
  std::uint32_t body_bytes = 0;  // length of the records, without the final padding
  std::uint32_t records = 0;
  std::uint64_t digest = 0;    // over the headers of all records, see digest_step
  std::uint64_t key_id = 0;    // 0: the log is not encrypted
  std::uint64_t checksum = 0;  // set by encode and decode

  bool opens_segment() const { return (flags & kFlagOpensSegment) != 0; }
  Lsn lsn() const { return Lsn(segment, offset); }
  Lsn end() const { return Lsn(segment, offset + bytes()); }
  // Size on disk, with header and padding.
  std::size_t bytes() const { return (kGroupHeaderBytes + body_bytes + kBlock - 1) / kBlock * kBlock; }
};

enum class HeaderState { valid, absent, unsupported_version };

// Also sets header.checksum.
void encode_group_header(GroupHeader& header, MutableBytes out);
// Returns `absent` unless `in` holds a valid header with a matching checksum. The caller must check that the header
// belongs to this log and to this position.
HeaderState decode_group_header(ByteView in, GroupHeader& header);

enum class RecordType : std::uint8_t { data = 1, truncate = 2, drop = 3, owner_table = 4 };

inline constexpr std::uint8_t kFlagLastOfBatch = 1;

struct RecordHeader {
  std::uint32_t length = 0;  // of the payload
  std::uint16_t kind = 0;    // defined by the owner
  RecordType type = RecordType::data;
  std::uint8_t flags = 0;
  OwnerId owner = 0;
  std::uint64_t sequence = 0;  // counts the owner's records from 1; 0 in an owner table
  std::uint64_t payload_checksum = 0;
};

// Size of a record in a group, with header and alignment.
constexpr std::size_t record_bytes(std::size_t payload) {
  return (kRecordHeaderBytes + payload + kRecordAlignment - 1) / kRecordAlignment * kRecordAlignment;
}

// Bytes that precede the owner's in the payload of a data record.
constexpr std::size_t seal_bytes(const Cipher* cipher) { return cipher ? Cipher::kSealBytes : 0; }
// Encrypts the payload of a data record, which begins with seal_bytes() of room. Other records are not encrypted.
void seal_payload(const RecordHeader& header, MutableBytes payload, const Cipher& cipher);
// Returns what the owner of a data record has appended: `payload` itself without a cipher, otherwise bytes in
// `buffer`. Uses owner, sequence and kind of the header. Errors: `damaged`.
Result<ByteView> open_payload(const RecordHeader& header, ByteView payload, ByteVector& buffer, const Cipher* cipher);

// The checksum covers the log id and the position, so that a stale record is never accepted at another position.
void encode_record_header(const RecordHeader& header, std::uint64_t log_id, Lsn lsn, MutableBytes out);
// Returns nothing if the checksum, the type or a reserved bit is wrong.
std::optional<RecordHeader> decode_record_header(ByteView in, std::uint64_t log_id, Lsn lsn);
bool all_zero(ByteView bytes);
std::uint64_t payload_checksum(ByteView payload);
std::uint64_t digest_step(std::uint64_t digest, ByteView record_header);

// An entry of the owner table.
struct OwnerState {
  OwnerId owner = 0;
  std::uint64_t sequence = 0;  // of its last record
  Lsn truncated;               // earlier records are truncated
};

constexpr std::size_t table_payload_bytes(std::size_t owners) { return kTableHeadBytes + owners * kOwnerEntryBytes; }
void encode_owner_table(const std::vector<OwnerState>& owners, MutableBytes out);
std::optional<std::vector<OwnerState>> decode_owner_table(ByteView in);

}  // namespace vnetfs::wal
