#include "wal/format.h"

#include <cstring>

#include "base/hash.h"
#include "wal/files.h"

namespace vnetfs::wal {

namespace {
constexpr std::size_t kGroupChecksumAt = 120;
constexpr std::size_t kRecordChecksumAt = 36;

std::uint32_t record_checksum(ByteView header, std::uint64_t log_id, Lsn lsn) {
  std::uint8_t bound[kRecordChecksumAt + 16];
  std::memcpy(bound, header.data(), kRecordChecksumAt);
  store_fields(bound + kRecordChecksumAt, log_id, lsn.value);
  return static_cast<std::uint32_t>(xxh3(ByteView(bound)));
}

auto payload_context(const RecordHeader& header) {
  return packed_fields(kMagic, header.owner, header.sequence, header.kind);
}
}  // namespace

void encode_group_header(GroupHeader& header, MutableBytes out) {
  CHECK(out.size() >= kGroupHeaderBytes);
  std::uint8_t* to = out.data();
  std::memset(to, 0, kGroupHeaderBytes);
  store_fields(to, kMagic, kFormatVersion, header.flags, header.log_id, header.sequence, header.previous, header.synced,
               header.digest, header.offset, header.segment, header.oldest, header.body_bytes, header.records,
               header.key_id);
  header.checksum = xxh3(ByteView(to, kGroupChecksumAt));
  store_le(to + kGroupChecksumAt, header.checksum);
}

HeaderState decode_group_header(ByteView in, GroupHeader& header) {
  if (in.size() < kGroupHeaderBytes) return HeaderState::absent;
  const std::uint8_t* from = in.data();
  if (load_le<std::uint32_t>(from) != kMagic) return HeaderState::absent;
  header.checksum = load_le<std::uint64_t>(from + kGroupChecksumAt);
  if (header.checksum != xxh3(in.first(kGroupChecksumAt))) return HeaderState::absent;
  auto version = load_le<std::uint16_t>(from + 4);
  if (version < kFormatVersionOldest || version > kFormatVersion) return HeaderState::unsupported_version;
  load_fields(from + 6, header.flags, header.log_id, header.sequence, header.previous, header.synced, header.digest,
              header.offset, header.segment, header.oldest, header.body_bytes, header.records, header.key_id);
  bool possible = header.body_bytes <= kGroupBytesMax && (header.flags & ~kFlagsKnown) == 0 && header.segment > 0 &&
                  header.segment <= kSegmentNumberMax && header.oldest > 0 && header.oldest <= header.segment &&
                  header.offset % kBlock == 0 && header.offset < kSegmentBytesMax && header.synced < header.sequence &&
                  all_zero(in.subspan(80, kGroupChecksumAt - 80));
  return possible ? HeaderState::valid : HeaderState::absent;
}

void encode_record_header(const RecordHeader& header, std::uint64_t log_id, Lsn lsn, MutableBytes out) {
  std::uint8_t* to = out.data();
  store_fields(to, header.length, header.kind, header.type, header.flags, header.owner, header.sequence,
               header.payload_checksum, std::uint32_t(0));
  store_le(to + kRecordChecksumAt, record_checksum(out.first(kRecordChecksumAt), log_id, lsn));
}

std::optional<RecordHeader> decode_record_header(ByteView in, std::uint64_t log_id, Lsn lsn) {
  if (in.size() < kRecordHeaderBytes) return std::nullopt;
  const std::uint8_t* from = in.data();
  std::uint8_t type = from[6];
  if (type < std::uint8_t(RecordType::data) || type > std::uint8_t(RecordType::owner_table)) return std::nullopt;
  if (load_le<std::uint32_t>(from + kRecordChecksumAt) != record_checksum(in.first(kRecordChecksumAt), log_id, lsn))
    return std::nullopt;
  if ((from[7] & ~kFlagLastOfBatch) != 0 || load_le<std::uint32_t>(from + 32) != 0) return std::nullopt;
  RecordHeader header;
  load_fields(from, header.length, header.kind, header.type, header.flags, header.owner, header.sequence,
              header.payload_checksum);
  return header;
}

void seal_payload(const RecordHeader& header, MutableBytes payload, const Cipher& cipher) {
  cipher.seal_in_place(payload_context(header), payload);
}

Result<ByteView> open_payload(const RecordHeader& header, ByteView payload, ByteVector& buffer, const Cipher* cipher) {
  if (!cipher) return payload;
  buffer.assign(payload.begin(), payload.end());
  if (cipher->open_in_place(payload_context(header), buffer)) return ByteView(buffer).subspan(Cipher::kSealBytes);
  return Error(Code::damaged, "wal: record " + std::to_string(header.sequence) + " of owner " +
                                  std::to_string(header.owner) + " was modified: it does not match its tag");
}

bool all_zero(ByteView bytes) {
  // If the first byte is zero and each byte equals the next, all are. memcmp() compares many bytes at a time.
  return bytes.empty() || (bytes[0] == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

std::uint64_t payload_checksum(ByteView payload) { return xxh3(payload); }

std::uint64_t digest_step(std::uint64_t digest, ByteView record_header) {
  std::uint8_t step[8 + kRecordHeaderBytes];
  store_le(step, digest);
  std::memcpy(step + 8, record_header.data(), kRecordHeaderBytes);
  return xxh3(ByteView(step));
}

void encode_owner_table(const std::vector<OwnerState>& owners, MutableBytes out) {
  CHECK(out.size() == table_payload_bytes(owners.size()));
  std::uint8_t* to = out.data();
  store_le(to, static_cast<std::uint64_t>(owners.size()));
  to += kTableHeadBytes;
  for (const OwnerState& state : owners) {
    store_fields(to, state.owner, state.sequence, state.truncated.value);
    to += kOwnerEntryBytes;
  }
}

std::optional<std::vector<OwnerState>> decode_owner_table(ByteView in) {
  if (in.size() < kTableHeadBytes) return std::nullopt;
  auto count = load_le<std::uint64_t>(in.data());
  if (count > kOwnersMax || in.size() != table_payload_bytes(count)) return std::nullopt;
  std::vector<OwnerState> owners(count);
  const std::uint8_t* from = in.data() + kTableHeadBytes;
  for (OwnerState& state : owners) {
    load_fields(from, state.owner, state.sequence, state.truncated.value);
    from += kOwnerEntryBytes;
  }
  return owners;
}

}  // namespace vnetfs::wal
