#include "tools/backup/entry_reader.h"

namespace vnetfs::backup {

// Each page is a request to an S3 store.
void EntryReader::read_ahead() {
  constexpr std::size_t kPagesAhead = 32;
  ahead_.assign(std::min(kPagesAhead, summary_.pages.size() - pages_read_), ByteVector());
  repository_.for_each(ahead_.size(), [this](std::size_t i) {
    ahead_[ahead_.size() - 1 - i] = repository_.read(ObjectKey{ObjectKind::page, summary_.pages[pages_read_ + i]});
  });
}

Result<std::optional<EntryReader::Found>> EntryReader::next() {
  while (rest_.left() == 0) {
    if (pages_read_ == summary_.pages.size()) return std::optional<Found>();
    if (ahead_.empty()) read_ahead();
    Result<ByteVector> page = std::move(ahead_.back());
    ahead_.pop_back();
    ++pages_read_;
    ASSIGN_OR_RETURN(page_, std::move(page));
    rest_ = Decoder(page_);
  }
  const ByteView before = ByteView(page_).last(rest_.left());
  Found found;
  ASSIGN_OR_RETURN(found.entry, take_entry(rest_));
  encoded_ = before.first(before.size() - rest_.left());
  ASSIGN_OR_RETURN(found.path, order_.add(found.entry));
  return std::optional(std::move(found));
}

Status visit_objects(const Repository& repository, const Entry& entry,
                     const std::function<void(const ObjectKey&)>& visit) {
  auto visit_chunks = [&visit](const std::vector<Extent>& extents) {
    for (const Extent& extent : extents)
      if (!extent.chunk.is_zero()) visit(ObjectKey{ObjectKind::chunk, extent.chunk});
  };
  if (entry.small()) visit(key_of_small_file(entry.inode.etag));
  for (const Id& hash : entry.extent_lists) {
    const ObjectKey key{ObjectKind::extents, hash};
    visit(key);
    ASSIGN_OR_RETURN(const ByteVector list, repository.read(key));
    ASSIGN_OR_RETURN(const std::vector<Extent> extents, decode_extents(list));
    visit_chunks(extents);
  }
  visit_chunks(entry.extents);
  return Status();
}

std::string path_below(const std::string& top, const std::string& path) {
  return top == "/" && !path.empty() ? path : top + path;
}

}  // namespace vnetfs::backup
