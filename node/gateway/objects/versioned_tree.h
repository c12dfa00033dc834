// The tree as WebDAV, REST and WebHDFS see and change it. In a bucket with versions, it hides those, and the
// directories that exist only for them. Elsewhere each method is the plain operation.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/gateway/objects/object_versions.h"

namespace vnetfs::gateway {

using node::kTemporaryCopyPrefix;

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

  // Consecutive appends make a single version.
  Task<Result<node::Inode>> edit(std::string path, node::EditRequest request, node::Change change);

  Task<Status> make_directory(std::string path, bool parents, std::uint32_t mode);
  // `only_if`: concerns `from`.
  Task<Status> rename(std::string from, std::string to, node::RenameMode mode, node::Precondition only_if);
  // How a directory gets the name of a deleted one, whose versions must keep their paths. Can be resumed.
  Task<Status> move_entries(std::string from, std::string to);
  Task<Status> remove(std::string path, node::Precondition only_if);
  Task<Status> remove_directory(std::string path, bool recursive);

 private:
  Task<Result<bool>> holds_only_versions(std::string directory);
  Task<Status> send(std::string path, node::FileOperation operation, node::Precondition only_if);

  node::ClientParts& client_;
  const FindBucketVersioning find_;
};

}  // namespace vnetfs::gateway
