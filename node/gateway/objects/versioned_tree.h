// The tree as WebDAV, REST and WebHDFS see and change it. In a bucket with versions, they keep what they replace or
// remove, as S3 does. Elsewhere each method is the plain operation. See "Versions" in README.md.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/gateway/objects/object_versions.h"

namespace vnetfs::gateway {

// Begins the name of a copy that is not complete yet. It has no versions.
inline constexpr std::string_view kTemporaryCopyPrefix = ".vortex-copy-";

// Paths are normalized, and may end with a slash.
class VersionedTree {
 public:
  using FindBucketVersioning = std::function<Task<Result<Versioning>>(std::string bucket)>;
  VersionedTree(node::ClientParts& client, FindBucketVersioning find) : client_(client), find_(std::move(find)) {}

  node::ClientParts& client() const { return client_; }
  Task<Result<Versioning>> versioning(std::string path);

  // A *deleted* directory exists only because noncurrent versions are below it.
  Task<Result<bool>> is_deleted(std::string path, const node::Inode& inode);
  // These two hide such directories, and the versions.
  Task<Result<node::Inode>> stat(std::string path, bool follow);
  Task<Result<std::vector<node::ListedInode>>> next_page(node::DirectoryCursor& cursor, std::string directory);

  // Commits a new content with `send`, which is repeated after a conflict.
  using Send = std::function<Task<Result<node::Inode>>(const std::string& path, const node::Change&)>;
  Task<Result<node::Inode>> replace(std::string path, node::Change change, node::Attributes& attributes, Send send);
  // Consecutive appends make a single version.
  Task<Result<node::Inode>> edit(std::string path, node::EditRequest request, node::Change change);

  Task<Status> make_directory(std::string path, bool parents, std::uint32_t mode);
  // `only_if`: concerns `from`.
  Task<Status> rename(std::string from, std::string to, node::RenameMode mode, node::Precondition only_if);
  // How a directory gets the name of a deleted one, whose versions must keep their paths. Can be resumed.
  Task<Status> move_entries(std::string from, std::string to);
  Task<Status> remove(std::string path, node::Precondition only_if);
  Task<Status> remove_directory(std::string path, bool recursive);
  // By these two, in buckets with versions.
  std::uint64_t objects_deleted() const { return objects_deleted_; }

 private:
  struct Kept {
    node::Precondition unchanged;      // holds while the path has what was kept
    std::optional<VersionLabel> next;  // for what follows it; nothing if no version is made
    Kept() {}
  };
  // Keeps the file at this path, if there is one and `only_if` holds, as a noncurrent version.
  Task<Result<Kept>> keep(std::string path, node::Precondition only_if, bool appends);
  // After the change: gives `file` its label, or adds a delete marker if it is null.
  Task<void> conclude(std::string path, Kept kept, const node::Inode* file);
  Task<Result<bool>> holds_only_versions(std::string directory);
  Task<Status> try_rename(std::string from, std::string to, node::RenameMode mode, node::Precondition only_if);

  node::ClientParts& client_;
  const FindBucketVersioning find_;
  std::uint64_t objects_deleted_ = 0;
};

}  // namespace vnetfs::gateway
