#include "node/client/mount/closed_files.h"

#include "base/decrease.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kClosedBytesMax = 32 * kMiB;
constexpr Duration kClosedTtl = seconds(60);
constexpr std::size_t kClosedFileBytes = 1024;  // in addition to content and manifest
}  // namespace

void ClosedFiles::add(const Id& directory, std::string name, LookedUp known) {
  if (auto before = files_.find(known.inode.id); before != files_.end()) remove(before->second);
  std::size_t bytes = kClosedFileBytes;
  if (known.content) bytes += known.content->size();
  if (known.inode.manifest) bytes += known.inode.manifest->records.size() * sizeof(chunker::Record);
  const Id id = known.inode.id;
  order_.push_front({id, directory, std::move(name), std::move(known), bytes, env_.now()});
  bytes_ += bytes;
  files_.emplace(id, order_.begin());
  while (bytes_ > kClosedBytesMax) remove(std::prev(order_.end()));
}

std::optional<LookedUp> ClosedFiles::take(const MountedInode& inode, const Inode& now) {
  auto found = files_.find(inode.id);
  if (found == files_.end()) return std::nullopt;
  const Closed& closed = *found->second;
  const MountedName* name = inode.names;
  const bool named = name != nullptr && name->name == closed.name && name->directory->id == closed.directory;
  std::optional<LookedUp> known;
  if (named && is_same_version(closed.known.inode, now)) known = std::move(found->second->known);
  remove(found->second);
  return known;
}

void ClosedFiles::remove_old() {
  while (!order_.empty() && env_.now() >= order_.back().added + kClosedTtl) remove(std::prev(order_.end()));
}

void ClosedFiles::remove(Place place) {
  decrease(bytes_, place->bytes);
  files_.erase(place->id);
  order_.erase(place);
}

}  // namespace vnetfs::node
