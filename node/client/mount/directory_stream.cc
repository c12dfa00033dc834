#include "node/client/mount/directory_stream.h"

#include <algorithm>

#include "node/client/mount/snapshot_inodes.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {
constexpr std::uint32_t kPage = 1000;

// `rm -r` and `rsync --delete` would delete the versions, and other programs take them for their own files.
bool is_unlisted(const ListedInode& entry) {
  return entry.name == kVersionsDirectory && entry.inode.type == FileType::directory;
}
}  // namespace

std::string DirectoryStream::name_before(std::uint64_t position) const {
  if (position == 0) return {};
  const std::uint64_t begin = position > 1 ? ends_[position - 2] : 0;
  return names_.substr(begin, ends_[position - 1] - begin);
}

void DirectoryStream::remember(const std::string& name) {
  names_ += name;
  ends_.push_back(names_.size());
}

Task<Status> DirectoryStream::fetch(std::uint64_t position) {
  const std::string after = name_before(position);
  if (directory_.lease) CO_RETURN_IF_ERROR(co_await entries_.store_in(directory_));
  CO_ASSIGN_OR_RETURN(page_, co_await client_.list(directory_, after, kPage));
  std::vector<ListedInode>& entries = page_.entries;
  if (std::erase_if(entries, is_unlisted) > 0 && entries.empty() && page_.more) {
    CO_ASSIGN_OR_RETURN(page_, co_await client_.list(directory_, std::string(kVersionsDirectory), kPage));
  }
  std::size_t same = 0;
  while (same < entries.size() && position + same < ends_.size() &&
         entries[same].name == name_before(position + same + 1))
    ++same;
  page_at_ = position;
  if (same < entries.size() && position + same < ends_.size()) {
    // The program went back, and the directory has changed. It gets new positions, and the old ones stay valid.
    remember(after);
    page_at_ = ends_.size();
    same = 0;
  }
  for (std::size_t i = same; i < entries.size(); ++i) remember(entries[i].name);
  const auto seen = static_cast<unsigned>(ends_.size());
  directory_.names_seen = page_.more ? std::max(directory_.names_seen, seen) : seen;
  for (ListedInode& entry : entries) entry.inode.id = mounted_id(directory_, entry.name, entry.inode.id);
  co_return Status();
}

Task<Result<DirectoryStream::Listed>> DirectoryStream::read(std::uint64_t position) {
  if (position == 0) {
    cached_ = entries_.leases().listing(directory_);
    entries_.leases().acquire_ahead(directory_);
    if (!cached_) {
      co_await directories_.prepare_listing(directory_);
      cached_ = directories_.find(directory_.id);
    }
    names_.clear();
    ends_.clear();
    page_ = DetailedListing();
    page_.more = true;
    page_at_ = 0;
  }
  if (cached_) {
    if (position >= cached_->size()) co_return Listed();
    cached_entry_ = cached_->at(position);
    if (is_unlisted(cached_entry_)) co_return co_await read(position + 1);
    co_return Listed{.entry = &cached_entry_, .next = position + 1};
  }
  while (position < page_at_ || position >= page_at_ + page_.entries.size()) {
    // A position from before the program began anew, or of another stream, is found by counting.
    const std::uint64_t from = std::min<std::uint64_t>(position, ends_.size());
    if (from == page_at_ + page_.entries.size() && !page_.more) co_return Listed();
    CO_RETURN_IF_ERROR(co_await fetch(from));
    if (page_.entries.empty()) co_return Listed();
    if (from == position) position = page_at_;
  }
  co_return Listed{.entry = &page_.entries[position - page_at_], .next = position + 1};
}

}  // namespace vnetfs::node
