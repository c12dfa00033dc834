// Encoding and decoding of the value store's files that docs/formats/value-store.md specifies. No I/O.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/cipher.h"
#include "base/id.h"
#include "base/limits.h"
#include "base/result.h"

namespace vnetfs::wal::values {

// Increased when older programs could not read newer files. All versions from the oldest to the current one can be
// opened. New data is written in the current version; reclaiming converts old segments.
inline constexpr std::uint32_t kStoreVersion = 1;
inline constexpr std::uint32_t kStoreVersionOldest = 1;

inline constexpr std::size_t kRecordAlignment = 8;
inline constexpr std::size_t kSegmentHeaderBytes = 64;
inline constexpr std::size_t kRecordHeaderBytes = 72;
inline constexpr std::size_t kChecksumBytes = 8;
inline constexpr std::uint32_t kValueBytesMax = kChunkStoredMax;
inline constexpr std::uint64_t kSegmentBytesMax = std::uint64_t(4) << 30;

using StoreId = std::array<std::uint8_t, 16>;

constexpr std::uint32_t check_blocks(std::uint32_t length) {
  return static_cast<std::uint32_t>((std::uint64_t(length) + kChunkCheckBlock - 1) / kChunkCheckBlock);
}
constexpr std::uint64_t align_record(std::uint64_t bytes) {
  return (bytes + kRecordAlignment - 1) / kRecordAlignment * kRecordAlignment;
}
// Size of the header and the checksums of a value of `length` bytes. Those of an encrypted value are followed by a
// nonce and a tag for each block.
constexpr std::size_t value_prefix_bytes(std::uint32_t length, bool encrypted = false) {
  const std::size_t blocks = check_blocks(length);
  return kRecordHeaderBytes + kChecksumBytes * blocks + (encrypted ? sizeof(SaltedNonce) + kTagSize * blocks : 0);
}
inline constexpr std::size_t kRecordPrefixBytesMax = value_prefix_bytes(kValueBytesMax, true);
// Size of the whole record: header, checksums, value, padding.
constexpr std::uint64_t value_record_bytes(std::uint32_t length, bool encrypted = false) {
  return align_record(value_prefix_bytes(length, encrypted) + length);
}
static_assert(value_record_bytes(300) <= 400, "small values have little overhead");

// --- the STORE file: a static sector and two epoch slots, which are written alternately and in place ---

inline constexpr std::size_t kStoreSectorBytes = 512;
inline constexpr std::size_t kStoreFileBytes = 3 * kStoreSectorBytes;

struct StoreFile {
  std::uint32_t version = kStoreVersion;
  StoreId store{};
  std::uint64_t epoch = 0;
  std::uint32_t next_segment = 1;  // smaller numbers were used in earlier epochs
  int slot = 0;                    // the slot with the current epoch
  bool slot_damaged = false;       // the damaged slot may have held a higher epoch
  std::uint64_t key_id = 0;        // 0: the store is not encrypted
};
ByteVector encode_store_file(const StoreFile& file);
// The sector of one slot, at offset kStoreSectorBytes × (1 + slot).
ByteVector encode_epoch_slot(std::uint64_t epoch, std::uint32_t next_segment);
// Returns `unsupported_version`, or `damaged` if the static sector is damaged.
Result<StoreFile> decode_store_file(ByteView bytes);

// --- segments ---

struct SegmentHeader {
  std::uint32_t version = kStoreVersion;
  std::uint32_t number = 0;
  StoreId store{};
  std::uint64_t epoch = 0;
  std::uint64_t key_id = 0;
};
ByteVector encode_segment_header(const SegmentHeader& header);
Result<SegmentHeader> decode_segment_header(ByteView bytes);

// "segment-0000000042" and "index.0000000042".
std::string segment_name(std::uint32_t number);
std::string index_name(std::uint32_t number);
std::optional<std::uint32_t> parse_segment_name(std::string_view name);
std::optional<std::uint32_t> parse_index_name(std::string_view name);

// --- records ---

enum class RecordKind : std::uint8_t {
  value = 1,       // a value
  touch = 2,       // a new copy number for an existing value, whose record stays where it is
  tombstone = 3,   // all copies up to `number` are erased
  quarantine = 4,  // the same, because a quarantined copy was replaced
};

struct RecordHeader {
  RecordKind kind = RecordKind::value;
  std::uint16_t form = 0;    // for a value, defined by the caller
  std::uint64_t number = 0;  // CopyNumber::packed()
  Id id;
  // For a value, its length. For a tombstone, another segment that may hold the erased record (0: none).
  std::uint32_t length = 0;
  // End of the synced part of the segment when this record was written, in units of kRecordAlignment.
  std::uint32_t durable_to = 0;
  // The record that this one replaces, touches or erases. Segment 0: none.
  std::uint32_t old_segment = 0;
  std::uint32_t old_offset = 0;  // in units of kRecordAlignment
  bool encrypted = false;        // only values

  std::size_t prefix_bytes() const {
    return kind == RecordKind::value ? value_prefix_bytes(length, encrypted) : kRecordHeaderBytes;
  }
  std::uint64_t record_bytes() const {
    return kind == RecordKind::value ? value_record_bytes(length, encrypted) : kRecordHeaderBytes;
  }
  void refer_to(std::uint32_t segment, std::uint64_t offset) {
    old_segment = segment;
    old_offset = static_cast<std::uint32_t>(offset / kRecordAlignment);
  }
  bool erases() const { return kind == RecordKind::tombstone || kind == RecordKind::quarantine; }
};

// Encrypts each block of `value` to `out`, which has the same size. Uses id, length and form of the header. Returns the
// `checksums` for encode_record(): those of `out`, the nonce and the tags. They stay valid when the record is moved.
std::vector<std::uint64_t> seal_value(const RecordHeader& header, ByteView value, MutableBytes out,
                                      const Cipher& cipher);
// Verifies whole blocks of a value, the first of which has the number `block`, and decrypts them in place if the
// header says so. Then the tags are verified instead of the checksums. `prefix` has at least header.prefix_bytes().
[[nodiscard]] bool open_blocks(const RecordHeader& header, ByteView prefix, std::uint32_t block, MutableBytes bytes,
                               const Cipher* cipher);
// The id as it appears in records, file names and log messages.
inline Id stored_id(const Id& id, const Cipher* cipher) { return cipher ? cipher->encipher(id) : id; }
// The seed of all record checksums in a segment. Clients do not know it, so they cannot store a value that contains a
// valid record, which a scan of a damaged segment would find.
std::uint64_t segment_checksum_seed(const StoreId& store, std::uint32_t segment);
// Writes header and checksums to `out`, which has prefix_bytes().
void encode_record(const RecordHeader& header, std::span<const std::uint64_t> checksums, std::uint64_t checksum_seed,
                   MutableBytes out, const Cipher* cipher = nullptr);

// Size of header and checksums, computed from the first kRecordHeaderBytes. Nothing if they are not a record header.
std::optional<std::size_t> record_prefix_bytes(ByteView header);
// Decodes the header at the beginning of `prefix`. Returns nothing unless header and checksums are valid for this
// segment.
std::optional<RecordHeader> decode_record(ByteView prefix, std::uint64_t checksum_seed, const Cipher* cipher = nullptr);
std::uint64_t record_checksum(ByteView prefix, std::uint32_t block);
// Checks one block of the value, as it is stored, against its checksum in the valid `prefix`.
bool block_intact(ByteView prefix, std::uint32_t block, ByteView bytes);
// Checks the whole value against the checksums in the valid `prefix`.
bool value_intact(ByteView prefix, ByteView value);

// The same for the bytes of a whole record, which may be truncated.
bool record_intact(const RecordHeader& header, ByteView record);

// Tries to correct a single-bit error in the header or the checksums, the most frequent damage on disks. Returns the
// corrected bytes, or nothing.
std::optional<ByteVector> repair_record(ByteView bytes, std::uint64_t checksum_seed);

}  // namespace vnetfs::wal::values
