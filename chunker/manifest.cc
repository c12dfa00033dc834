#include "chunker/manifest.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "chunker/salt.h"

namespace vnetfs::chunker {
namespace {

constexpr std::uint32_t kNodeMagic = 0x314D5856;  // "VXM1"
constexpr std::uint8_t kNodeVersion = 1;
// A 64-bit length and a 40-bit number of extents.
constexpr std::size_t kTotalAt = 32, kTotalWidth = 8, kExtentsAt = 40, kExtentsWidth = 5;
static_assert(kExtentsAt + kExtentsWidth == kRecordSize);
static_assert(kExtentsMax >> 8 * kExtentsWidth == 0);

struct NodeHeader {
  std::uint32_t magic = kNodeMagic;
  std::uint8_t version = kNodeVersion;
  std::uint8_t level = 0;
  std::uint16_t count = 0;
  std::uint64_t length = 0;
  VORTEX_FIELDS(magic, version, level, count, length)
};

Error bad_manifest(std::string_view why) { return Error(Code::damaged, "manifest: " + std::string(why)); }

Id hash_of(const Manifest& manifest) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(manifest.version, manifest.level, manifest.size, manifest.records, manifest.holes);
  return sha256(bytes);
}

Etag etag_from(const Id& hash) {
  Etag etag;
  std::copy_n(hash.bytes.begin(), etag.size(), etag.begin());
  return etag;
}

}  // namespace

Status validate(const Manifest& manifest) {
  if (manifest.version != Manifest::kVersion)
    return Error(Code::unsupported_version, "the manifest has format version " + std::to_string(manifest.version));
  if (manifest.level > kManifestLevelMax) return bad_manifest("too many levels");
  if (manifest.records.size() > kRootRecordsMax) return bad_manifest("too many records in the root");
  if (manifest.level > 0 && manifest.records.empty()) return bad_manifest("levels without records");
  ASSIGN_OR_RETURN(RecordTotals total, sum_records(manifest.level, manifest.records));
  if (total.length != manifest.size) return bad_manifest("the extents do not add up to the size");
  if (manifest.holes > manifest.size) return bad_manifest("the holes exceed the size");
  if (manifest.etag != etag_from(hash_of(manifest))) return bad_manifest("wrong ETag");
  return {};
}

void Manifest::update_etag() { etag = etag_from(hash_of(*this)); }

Etag Manifest::file_etag() const {
  if (!only_chunk_of(*this)) return etag;
  Manifest unsalted = *this;
  std::fill_n(unsalted.records.front().begin() + kSaltOffset, sizeof(std::uint64_t), 0);
  return etag_from(hash_of(unsalted));
}

std::optional<ChunkId> only_chunk_of(const Manifest& manifest) {
  if (manifest.level > 0 || manifest.records.size() != 1) return std::nullopt;
  const Result<Extent> extent = decode_extent(manifest.records.front());
  return extent.ok() && !extent->is_hole() ? std::optional(extent->chunk) : std::nullopt;
}

Etag etag_of_inline(ByteView content) { return etag_from(sha256(content)); }

Record encode_reference(const NodeReference& reference) {
  Record record{};
  std::copy(reference.node.bytes.begin(), reference.node.bytes.end(), record.begin());
  put_record_number(record, kTotalAt, kTotalWidth, reference.length);
  put_record_number(record, kExtentsAt, kExtentsWidth, reference.extents);
  CHECK(decode_reference(record).ok());
  return record;
}

Result<NodeReference> decode_reference(const Record& record) {
  NodeReference reference{.length = record_length(1, record), .extents = record_extents(1, record)};
  std::copy_n(record.begin(), Id::kSize, reference.node.bytes.begin());
  if (reference.node.is_zero()) return bad_manifest("a reference without a node id");
  if (reference.length == 0 || reference.length > kFileSizeMax)
    return bad_manifest("a reference with an invalid length");
  if (reference.extents == 0 || reference.extents > reference.length)
    return bad_manifest("a reference with an invalid number of extents");
  return reference;
}

std::uint64_t record_length(std::uint8_t level, const Record& record) {
  if (level > 0) return record_number(record, kTotalAt, kTotalWidth);
  auto extent = decode_extent(record);
  return extent->length;
}

std::uint64_t record_extents(std::uint8_t level, const Record& record) {
  return level == 0 ? 1 : record_number(record, kExtentsAt, kExtentsWidth);
}

Result<RecordTotals> sum_records(std::uint8_t level, const std::vector<Record>& records) {
  RecordTotals total;
  for (const Record& record : records) {
    if (level == 0) RETURN_IF_ERROR(decode_extent(record));
    if (level > 0) RETURN_IF_ERROR(decode_reference(record));
    total.length += record_length(level, record);
    total.extents += record_extents(level, record);
    if (total.length > kFileSizeMax || total.extents > kExtentsMax) return bad_manifest("too many bytes or extents");
  }
  return total;
}

ManifestNode encode_node(std::uint8_t level, const std::vector<Record>& records) {
  CHECK(!records.empty() && records.size() <= kNodeRecordsMax && level < kManifestLevelMax);
  NodeHeader header{.level = level, .count = static_cast<std::uint16_t>(records.size())};
  for (const Record& record : records) header.length += record_length(level, record);
  ManifestNode node{.level = level};
  node.bytes.reserve(kNodeHeaderSize + records.size() * kRecordSize);
  Encoder encoder(node.bytes);
  encoder.put(header);
  for (const Record& record : records) encoder.put_raw(record);
  node.id = content_hash(node.bytes);
  return node;
}

Result<std::vector<Record>> decode_node(ByteView bytes, std::uint8_t level) {
  if (bytes.size() < kNodeHeaderSize) return bad_manifest("a node with an invalid size");
  auto header = decode<NodeHeader>(bytes.first(kNodeHeaderSize));
  if (!header.ok() || header->magic != kNodeMagic) return bad_manifest("a node with a wrong magic number");
  if (header->version != kNodeVersion)
    return Error(Code::unsupported_version, "the manifest node has format version " + std::to_string(header->version));
  if (bytes.size() > kNodeSizeMax) return bad_manifest("a node with an invalid size");
  if (header->level != level) return bad_manifest("a node with an unexpected level");
  if (header->count == 0 || bytes.size() != kNodeHeaderSize + header->count * kRecordSize)
    return bad_manifest("a node with an invalid size");
  std::vector<Record> records(header->count);
  std::memcpy(records.data(), bytes.data() + kNodeHeaderSize, header->count * kRecordSize);
  ASSIGN_OR_RETURN(RecordTotals total, sum_records(level, records));
  if (total.length != header->length) return bad_manifest("a node with inconsistent lengths");
  return records;
}

Result<std::vector<Record>> decode_node(ByteView bytes, std::uint8_t level, const NodeReference& reference,
                                        std::uint64_t offset, bool last) {
  if (content_hash(bytes) != reference.node) return bad_manifest("a node whose content does not match its id");
  ASSIGN_OR_RETURN(std::vector<Record> records, decode_node(bytes, level));
  ASSIGN_OR_RETURN(RecordTotals total, sum_records(level, records));
  if (total.length != reference.length) return bad_manifest("a node with an unexpected length");
  if (total.extents != reference.extents) return bad_manifest("a node with an unexpected number of extents");
  for (std::size_t count = 1; count <= records.size(); ++count) {
    const Record& record = records[count - 1];
    const bool ends = ends_node(count, record, offset);
    if (ends && count < records.size()) return bad_manifest("a node that should end earlier");
    if (!ends && count == records.size() && !last) return bad_manifest("a node that ends too early");
    offset += record_length(level, record);
  }
  return records;
}

bool ends_node(std::size_t count, const Record& last, std::uint64_t offset) {
  if (count < kNodeRecordsMin) return false;
  return count >= kNodeRecordsMax || (xxh3(last, offset) & kNodeEndMask) == 0;
}

}  // namespace vnetfs::chunker
