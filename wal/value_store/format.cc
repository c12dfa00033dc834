#include "wal/value_store/format.h"

#include <charconv>
#include <cstdio>

#include "base/endian.h"
#include "base/hash.h"
#include "wal/files.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::uint64_t kStoreMagic = 0x45524F5453585600;    // "\0VXSTORE" read as bytes
constexpr std::uint64_t kSlotMagic = 0x48434F5045585600;     // "\0VXEPOCH"
constexpr std::uint64_t kSegmentMagic = 0x4D47455358560000;  // "\0\0VXSEGM"
constexpr std::uint32_t kRecordMagic = 0x43525856;           // "VXRC"

std::uint64_t block_checksum(ByteView block) { return xxh3(block.subspan(8)); }
void set_checksum(MutableBytes block) { store_le(block.data(), block_checksum(block)); }
bool checksum_matches(ByteView block) { return load_le<std::uint64_t>(block.data()) == block_checksum(block); }

Status check_version(std::uint32_t version) {
  if (version >= kStoreVersionOldest && version <= kStoreVersion) return {};
  return Error(Code::unsupported_version, "the value store has format version " + std::to_string(version) +
                                              "; this program reads " + std::to_string(kStoreVersionOldest) + " to " +
                                              std::to_string(kStoreVersion));
}

std::string numbered(const char* prefix, std::uint32_t number) {
  char text[32];
  std::snprintf(text, sizeof text, "%s%010u", prefix, number);
  return text;
}
std::optional<std::uint32_t> parse_numbered(std::string_view name, std::string_view prefix) {
  if (name.size() != prefix.size() + 10 || name.substr(0, prefix.size()) != prefix) return std::nullopt;
  std::uint32_t number = 0;
  auto [end, error] = std::from_chars(name.data() + prefix.size(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size() || number == 0) return std::nullopt;
  return number;
}

auto block_context(const RecordHeader& header, std::uint32_t block) {
  return packed_fields(kRecordMagic, header.id.bytes, header.length, header.form, block);
}

bool prefix_intact(ByteView prefix, std::uint64_t checksum_seed) {
  const std::optional<std::size_t> bytes = record_prefix_bytes(prefix);
  return bytes && *bytes <= prefix.size() &&
         load_le<std::uint64_t>(prefix.data()) == xxh3(prefix.first(*bytes).subspan(8), checksum_seed);
}
}  // namespace

// --- store file ---

ByteVector encode_epoch_slot(std::uint64_t epoch, std::uint32_t next_segment) {
  ByteVector sector(kStoreSectorBytes);
  store_fields(sector.data() + 8, kSlotMagic, epoch, next_segment);
  set_checksum(sector);
  return sector;
}

ByteVector encode_store_file(const StoreFile& file) {
  ByteVector bytes(kStoreFileBytes);
  MutableBytes sector(bytes.data(), kStoreSectorBytes);
  store_fields(sector.data() + 8, kStoreMagic, file.version, std::uint32_t(0), file.store, file.key_id);
  set_checksum(sector);
  for (int slot = 0; slot < 2; ++slot) {
    ByteVector epoch = slot == file.slot ? encode_epoch_slot(file.epoch, file.next_segment) : encode_epoch_slot(0, 1);
    std::memcpy(bytes.data() + kStoreSectorBytes * static_cast<std::size_t>(1 + slot), epoch.data(), epoch.size());
  }
  return bytes;
}

Result<StoreFile> decode_store_file(ByteView bytes) {
  if (bytes.size() < kStoreFileBytes) return Error(Code::damaged, "the STORE file is truncated");
  ByteView sector = bytes.first(kStoreSectorBytes);
  if (load_le<std::uint64_t>(sector.data() + 8) != kStoreMagic || !checksum_matches(sector))
    return Error(Code::damaged, "the STORE file is damaged");
  StoreFile file{.version = load_le<std::uint32_t>(sector.data() + 16)};
  RETURN_IF_ERROR(check_version(file.version));
  load_fields(sector.data() + 24, file.store, file.key_id);
  for (int slot = 0; slot < 2; ++slot) {
    ByteView at = bytes.subspan(kStoreSectorBytes * static_cast<std::size_t>(1 + slot), kStoreSectorBytes);
    if (load_le<std::uint64_t>(at.data() + 8) != kSlotMagic || !checksum_matches(at)) {
      file.slot_damaged = true;
    } else if (std::uint64_t epoch = load_le<std::uint64_t>(at.data() + 16); epoch >= file.epoch) {
      file.epoch = epoch;
      file.next_segment = load_le<std::uint32_t>(at.data() + 24);
      file.slot = slot;
    }
  }
  return file;
}

// --- segments ---

ByteVector encode_segment_header(const SegmentHeader& header) {
  ByteVector bytes(kSegmentHeaderBytes);
  store_fields(bytes.data() + 8, kSegmentMagic, header.version, header.number, header.store, header.epoch,
               header.key_id);
  set_checksum(bytes);
  return bytes;
}

Result<SegmentHeader> decode_segment_header(ByteView bytes) {
  if (bytes.size() < kSegmentHeaderBytes) return Error(Code::damaged, "the segment header is truncated");
  bytes = bytes.first(kSegmentHeaderBytes);
  if (load_le<std::uint64_t>(bytes.data() + 8) != kSegmentMagic || !checksum_matches(bytes))
    return Error(Code::damaged, "the segment header is damaged");
  SegmentHeader header;
  load_fields(bytes.data() + 16, header.version, header.number, header.store, header.epoch, header.key_id);
  RETURN_IF_ERROR(check_version(header.version));
  return header;
}

std::string segment_name(std::uint32_t number) { return numbered("segment-", number); }
std::string index_name(std::uint32_t number) { return numbered("index.", number); }
std::optional<std::uint32_t> parse_segment_name(std::string_view name) { return parse_numbered(name, "segment-"); }
std::optional<std::uint32_t> parse_index_name(std::string_view name) { return parse_numbered(name, "index."); }

// --- records ---

std::vector<std::uint64_t> seal_value(const RecordHeader& header, ByteView value, MutableBytes out,
                                      const Cipher& cipher) {
  CHECK(header.encrypted && value.size() == header.length && out.size() == header.length);
  const std::uint32_t blocks = check_blocks(header.length);
  std::vector<std::uint64_t> checksums((header.prefix_bytes() - kRecordHeaderBytes) / kChecksumBytes);
  auto* seal = reinterpret_cast<std::uint8_t*>(checksums.data() + blocks);
  const SaltedNonce nonce = cipher.reserve_nonces(blocks);
  store_fields(seal, nonce);
  for (std::uint32_t block = 0; block < blocks; ++block) {
    const std::size_t at = block * kChunkCheckBlock, size = std::min(kChunkCheckBlock, value.size() - at);
    const MutableBytes to = out.subspan(at, size), tag(seal + sizeof nonce + block * kTagSize, kTagSize);
    cipher.encrypt(nonce.plus(block), block_context(header, block), value.subspan(at, size), to, tag);
    checksums[block] = xxh3(to);
  }
  return checksums;
}

bool open_blocks(const RecordHeader& header, ByteView prefix, std::uint32_t block, MutableBytes bytes,
                 const Cipher* cipher) {
  CHECK(header.encrypted == (cipher != nullptr) && prefix.size() >= header.prefix_bytes());
  CHECK(block * kChunkCheckBlock + bytes.size() <= header.length);
  const ByteView seal = prefix.subspan(value_prefix_bytes(header.length));
  SaltedNonce nonce;
  if (cipher) load_fields(seal.data(), nonce);
  for (; !bytes.empty(); ++block) {
    const MutableBytes one = bytes.first(std::min(bytes.size(), kChunkCheckBlock));
    const bool intact = cipher ? cipher->decrypt(nonce.plus(block), block_context(header, block), one,
                                                 seal.subspan(sizeof nonce + block * kTagSize, kTagSize))
                               : block_intact(prefix, block, one);
    if (!intact) return false;
    bytes = bytes.subspan(one.size());
  }
  return true;
}

std::uint64_t segment_checksum_seed(const StoreId& store, std::uint32_t segment) { return xxh3(store, segment); }

// checksum 8 | magic 4 | kind 1 | encrypted 1 | form 2 | number 8 | id 32 | length 4 | durable_to 4 | old_segment 4 |
// old_offset 4 | checksums of the value's blocks, 8 each | if encrypted: nonce 24, tags 16 each
void encode_record(const RecordHeader& header, std::span<const std::uint64_t> checksums, std::uint64_t checksum_seed,
                   MutableBytes out, const Cipher* cipher) {
  CHECK(header.encrypted == (cipher && header.kind == RecordKind::value));
  CHECK(out.size() == header.prefix_bytes() && out.size() == kRecordHeaderBytes + kChecksumBytes * checksums.size());
  std::uint8_t* at = out.data();
  store_fields(at + 8, kRecordMagic, header.kind, header.encrypted, header.form, header.number,
               stored_id(header.id, cipher).bytes, header.length, header.durable_to, header.old_segment,
               header.old_offset);
  if (!checksums.empty()) std::memcpy(at + kRecordHeaderBytes, checksums.data(), checksums.size_bytes());
  store_le(at, xxh3(ByteView(out).subspan(8), checksum_seed));
}

std::optional<std::size_t> record_prefix_bytes(ByteView header) {
  if (header.size() < kRecordHeaderBytes || load_le<std::uint32_t>(header.data() + 8) != kRecordMagic)
    return std::nullopt;
  auto kind = header[12];
  if (kind < 1 || kind > 4 || header[13] > 1) return std::nullopt;
  if (kind != static_cast<std::uint8_t>(RecordKind::value)) return kRecordHeaderBytes;
  auto length = load_le<std::uint32_t>(header.data() + 56);
  if (length > kValueBytesMax) return std::nullopt;
  return value_prefix_bytes(length, header[13] != 0);
}

std::optional<RecordHeader> decode_record(ByteView prefix, std::uint64_t checksum_seed, const Cipher* cipher) {
  if (!prefix_intact(prefix, checksum_seed)) return std::nullopt;
  const std::uint8_t* at = prefix.data();
  RecordHeader header{.kind = static_cast<RecordKind>(at[12]), .encrypted = at[13] != 0};
  if (header.encrypted != (cipher && header.kind == RecordKind::value)) return std::nullopt;
  load_fields(at + 14, header.form, header.number, header.id.bytes, header.length, header.durable_to,
              header.old_segment, header.old_offset);
  if (cipher) header.id = cipher->decipher(header.id);
  return header;
}

std::uint64_t record_checksum(ByteView prefix, std::uint32_t block) {
  return load_le<std::uint64_t>(prefix.data() + kRecordHeaderBytes + kChecksumBytes * block);
}
bool block_intact(ByteView prefix, std::uint32_t block, ByteView bytes) {
  return record_checksum(prefix, block) == xxh3(bytes);
}
bool value_intact(ByteView prefix, ByteView value) {
  for (std::uint32_t block = 0; !value.empty(); ++block) {
    std::size_t size = std::min(value.size(), kChunkCheckBlock);
    if (!block_intact(prefix, block, value.first(size))) return false;
    value = value.subspan(size);
  }
  return true;
}

bool record_intact(const RecordHeader& header, ByteView record) {
  const std::size_t prefix = header.prefix_bytes();
  return record.size() >= prefix + header.length && value_intact(record, record.subspan(prefix, header.length));
}

std::optional<ByteVector> repair_record(ByteView bytes, std::uint64_t checksum_seed) {
  if (bytes.size() < kRecordHeaderBytes) return std::nullopt;
  ByteVector trial = to_vector(bytes.first(std::min(bytes.size(), kRecordPrefixBytesMax)));
  auto valid_with = [&](std::size_t bit) {
    trial[bit / 8] = static_cast<std::uint8_t>(trial[bit / 8] ^ (1u << bit % 8));
    std::optional<std::size_t> size = record_prefix_bytes(trial);
    bool valid = size && bit / 8 < *size && prefix_intact(trial, checksum_seed);
    if (valid) {
      trial.resize(*size);
    } else {
      trial[bit / 8] = static_cast<std::uint8_t>(trial[bit / 8] ^ (1u << bit % 8));
    }
    return valid;
  };
  for (std::size_t bit = 0; bit < 8 * kRecordHeaderBytes; ++bit)
    if (valid_with(bit)) return trial;
  // If a checksum of the value is wrong, the header still tells how many there are.
  std::optional<std::size_t> size = record_prefix_bytes(trial);
  if (!size || *size > trial.size()) return std::nullopt;
  for (std::size_t bit = 8 * kRecordHeaderBytes; bit < 8 * *size; ++bit)
    if (valid_with(bit)) return trial;
  return std::nullopt;
}

}  // namespace vnetfs::wal::values
