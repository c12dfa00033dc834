#include "node/client/mount/small_file_reader.h"

#include "node/client/mount/open_file.h"
#include "node/model/protocol/lookup_messages.h"

namespace vnetfs::node {

namespace {

// Reading ahead begins with this file of a directory, or with the first one if all of them are as small as a single one
// may be.
constexpr unsigned kReadAheadFrom = 3;
// These limits apply to one request that reads ahead.
constexpr std::size_t kAheadFiles = 64, kAheadBytes = 512 * kKiB, kAheadSearched = 32'768;
static_assert(kAheadFiles <= net::kSmallFilesMax && kAheadBytes + kInlineMax < net::kSmallFilesBytesMax);

bool may_be_inline(const CachedDirectory::Entry& entry) {
  return entry.covered && entry.inode.type == FileType::regular && entry.inode.size <= kInlineMax;
}

bool is_tiny(const CachedDirectory& directory) {
  if (directory.size() > kAheadFiles) return false;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < directory.size(); ++i)
    if (const CachedDirectory::Entry entry = directory.at(i); may_be_inline(entry)) bytes += entry.inode.size;
  return bytes <= kInlineMax;
}

}  // namespace

std::vector<std::string> SmallFileReader::choose(const DirectoryCache::DirectoryPtr& directory,
                                                 const std::string& name) {
  const std::optional<std::size_t> index = directory->index_of(name);
  if (!index) return {};
  const std::size_t begin = *index, count = directory->size();
  const CachedDirectory::Entry first = directory->at(begin);
  if (!may_be_inline(first)) return {};
  Progress& progress = progress_[directory->id];
  if (progress.directory.lock() != directory) progress = {directory, std::vector<bool>(count), 0};
  if (progress.requested[begin]) return {};
  progress.requested[begin] = true;
  if (++progress.opened < kReadAheadFrom && !is_tiny(*directory)) return {};
  std::vector<std::string> names(1, name);
  std::uint64_t bytes = first.inode.size;
  for (std::size_t i = 1; i < std::min(count, kAheadSearched) && names.size() < kAheadFiles && bytes < kAheadBytes;
       ++i) {
    const std::size_t at = (begin + i) % count;
    if (progress.requested[at]) continue;
    CachedDirectory::Entry entry = directory->at(at);
    progress.requested[at] = true;
    if (!may_be_inline(entry) || closed_.contains(entry.inode.id)) continue;
    names.push_back(std::move(entry.name));
    bytes += entry.inode.size;
  }
  if (names.size() == 1) names.clear();
  return names;
}

Task<Status> SmallFileReader::read_ahead(MountedInode& file) {
  if (file.names == nullptr) co_return Status();
  MountedInode& directory = *file.names->directory;
  const InodePin pin(table_, directory);
  std::vector<std::string> names;
  if (const DirectoryCache::DirectoryPtr cached = directories_.find(directory.id)) {
    names = choose(cached, file.names->name);
  } else {
    directories_.missed(directory, DirectoryCache::Miss::look_up);
  }
  if (names.empty()) co_return Status();
  auto files = co_await client_.read_small_files(directory, std::move(names));
  // The program must not wait a second time for nodes that cannot be reached.
  if (!files.ok() && (files.is(Code::cancelled) || may_succeed(files.error()))) co_return files.error();
  if (!files.ok()) co_return Status();
  for (auto& [name, found] : *files) closed_.add(directory.id, std::move(name), std::move(found));
  co_return Status();
}

}  // namespace vnetfs::node
