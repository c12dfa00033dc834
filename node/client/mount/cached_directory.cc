#include "node/client/mount/cached_directory.h"

#include <algorithm>

namespace vnetfs::node {

void CachedDirectory::append(const std::vector<ListedInode>& page) {
  const std::size_t first = entries_.size();
  ByteVector bytes;
  for (const ListedInode& listed : page) {
    const ByteView name = as_bytes(std::string_view(listed.name).substr(0, kNameMax));
    bytes.insert(bytes.end(), name.begin(), name.end());
    const std::size_t begin = bytes.size();
    Encoder(bytes).put(listed.inode);
    entries_.push_back({nullptr, static_cast<std::uint32_t>(bytes.size() - begin),
                        static_cast<std::uint16_t>(name.size()), listed.in_entry});
  }
  const std::uint8_t* at = pages_.emplace_back(bytes.begin(), bytes.end()).data();
  for (std::size_t i = first; i < entries_.size(); ++i) {
    entries_[i].at = at;
    at += entries_[i].name_bytes + entries_[i].inode_bytes;
  }
  bytes_ += bytes.size() + page.size() * sizeof(Packed);
}

CachedDirectory::Entry CachedDirectory::at(std::size_t index) const {
  const Packed& packed = entries_[index];
  Result<Inode> decoded = decode<Inode>(ByteView(packed.at + packed.name_bytes, packed.inode_bytes));
  CHECK(decoded.ok());
  const bool covered = packed.in_entry && !decoded->lease;
  return Entry{{std::string(name_of(packed)), std::move(*decoded), packed.in_entry}, covered};
}

std::optional<std::size_t> CachedDirectory::index_of(std::string_view name) const {
  const auto found = std::ranges::lower_bound(entries_, name, std::less<>(), name_of);
  if (found == entries_.end() || name_of(*found) != name) return std::nullopt;
  return static_cast<std::size_t>(found - entries_.begin());
}

std::optional<CachedDirectory::Entry> CachedDirectory::find(std::string_view name) const {
  const std::optional<std::size_t> index = index_of(name);
  if (!index) return std::nullopt;
  return at(*index);
}

}  // namespace vnetfs::node
