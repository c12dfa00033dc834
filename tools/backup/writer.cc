#include "tools/backup/writer.h"

#include "base/hash.h"

namespace vnetfs::backup {

namespace {
// A page ends after one in so many names. So a change leaves the other pages as they are.
constexpr std::uint64_t kPageEntriesMean = 128;
constexpr std::size_t kPageBytesMax = 512 * kKiB;
}  // namespace

Task<Status> ObjectWriter::add_extent(Extent extent, Entry& entry) {
  entry.extents.push_back(extent);
  if (entry.first_chunk.is_zero()) entry.first_chunk = extent.chunk;
  if (entry.extents.size() < kExtentsInList) co_return Status();
  const ByteVector list = encode(entry.extents);
  const ObjectKey key = key_of_content(ObjectKind::extents, list);
  entry.extents.clear();
  entry.extent_lists.push_back(key.hash);
  co_return co_await add(key, list);
}

EncodedEntry EncodedEntry::of(const std::string& path, const Entry& entry, ByteVector bytes) {
  return {std::move(bytes), entry.depth,      entry.name,
          entry.inode.type, entry.inode.size, xxh3(as_bytes(path)) % kPageEntriesMean == 0};
}

bool PageWriter::append(const std::string& path, const Entry& entry) {
  ByteVector bytes;
  append_entry(entry, bytes);
  return append(EncodedEntry::of(path, entry, std::move(bytes)));
}

bool PageWriter::append(const EncodedEntry& entry) {
  ++(entry.type == node::FileType::directory ? summary_.directories : summary_.files);
  if (entry.type == node::FileType::regular) summary_.bytes += entry.size;
  page_.insert(page_.end(), entry.bytes.begin(), entry.bytes.end());
  return entry.ends_page || page_.size() >= kPageBytesMax;
}

Task<Status> PageWriter::end_page() {
  if (page_.empty()) co_return Status();
  const ObjectKey key = key_of_content(ObjectKind::page, page_);
  summary_.pages.push_back(key.hash);
  CO_RETURN_IF_ERROR(co_await objects_.add(key, page_));
  page_.clear();
  co_return Status();
}

}  // namespace vnetfs::backup
