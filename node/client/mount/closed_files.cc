#include "node/client/mount/closed_files.h"

#include "base/decrease.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kClosedBytesMax = 32 * kMiB;
constexpr Duration kClosedKept = seconds(60);
constexpr std::size_t kClosedFileBytes = 1024;  // in addition to content and manifest
}  // namespace

void ClosedFiles::add(const Id& directory, std::string name, LookedUp known) {
  if (auto before = files_.find(known.inode.id); before != files_.end()) remove(before->second);
  Closed& closed = order_.emplace_front();
  closed.id = known.inode.id;
  closed.directory = directory;
  closed.name = std::move(name);
  closed.added = env_.now();
  closed.bytes = kClosedFileBytes;
  if (known.content) closed.bytes += known.content->size();
  if (known.inode.manifest) closed.bytes += known.inode.manifest->records.size() * sizeof(chunker::Record);
  closed.known = std::move(known);
  bytes_ += closed.bytes;
  files_.emplace(closed.id, order_.begin());
  while (bytes_ > kClosedBytesMax) remove(std::prev(order_.end()));
}

std::optional<LookedUp> ClosedFiles::take(const MountedInode& inode, std::uint64_t version) {
  auto found = files_.find(inode.id);
  if (found == files_.end()) return std::nullopt;
  const Closed& closed = *found->second;
  const MountedName* name = inode.names;
  const bool named = name != nullptr && name->name == closed.name && name->directory->id == closed.directory;
  std::optional<LookedUp> known;
  if (named && closed.known.inode.version == version) known = std::move(found->second->known);
  remove(found->second);
  return known;
}

void ClosedFiles::remove_old() {
  while (!order_.empty() && env_.now() >= order_.back().added + kClosedKept) remove(std::prev(order_.end()));
}

void ClosedFiles::remove(Place place) {
  decrease(bytes_, place->bytes);
  files_.erase(place->id);
  order_.erase(place);
}

}  // namespace vnetfs::node
