#include "node/model/schema/snapshot.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::node {

namespace {
constexpr std::uint32_t kSnapshotsMode = 0555;
constexpr std::string_view kUnconfirmedAttribute = "system.vortex.unconfirmed";
constexpr std::string_view kContentsAttribute = "system.vortex.contents";
}  // namespace

Inode snapshot_inode(const Id& directory, std::string_view name, const SnapshotRecord& snapshot) {
  Inode inode;
  ByteVector text = to_vector(directory.bytes);
  text.insert(text.end(), name.begin(), name.end());
  inode.id = sha256(text);
  inode.type = FileType::directory;
  inode.attributes.mode = kSnapshotsMode;
  inode.attributes.modified = inode.attributes.changed = inode.attributes.accessed = snapshot.created;
  if (snapshot.contents)
    inode.attributes.xattrs.push_back({std::string(kContentsAttribute), encode(*snapshot.contents)});
  if (snapshot.unconfirmed) inode.attributes.xattrs.emplace_back().name = kUnconfirmedAttribute;
  return inode;
}

bool is_unconfirmed(const Inode& snapshot) {
  return std::ranges::count(snapshot.attributes.xattrs, kUnconfirmedAttribute, &Xattr::name) > 0;
}

std::optional<SnapshotContents> contents_of_snapshot(const Inode& snapshot) {
  const auto found = std::ranges::find(snapshot.attributes.xattrs, kContentsAttribute, &Xattr::name);
  if (found == snapshot.attributes.xattrs.end()) return std::nullopt;
  const Result<SnapshotContents> contents = decode<SnapshotContents>(found->value);
  return contents.ok() ? std::optional(*contents) : std::nullopt;
}

std::optional<SnapshotPath> snapshot_path_in(std::string_view path, std::size_t ignored) {
  for (std::size_t slash = path.find('/', ignored); slash != std::string_view::npos;
       slash = path.find('/', slash + 1)) {
    std::string_view behind = path.substr(slash + 1);
    if (!behind.starts_with(kSnapshotsName)) continue;
    behind.remove_prefix(kSnapshotsName.size());
    if (!behind.empty() && behind.front() != '/') continue;
    SnapshotPath found{.directory = std::string(slash == 0 ? "/" : path.substr(0, slash))};
    behind.remove_prefix(std::min(behind.find_first_not_of('/'), behind.size()));
    const std::size_t end = std::min(behind.find('/'), behind.size());
    found.name = behind.substr(0, end);
    found.rest = end == behind.size() ? "/" : behind.substr(end);
    return found;
  }
  return std::nullopt;
}

Error snapshots_are_read_only() {
  return Error(Code::unsupported, Reason::read_only,
               "snapshots are read-only; 'vortex snapshot create' and 'vortex snapshot delete' create and delete them");
}

}  // namespace vnetfs::node
