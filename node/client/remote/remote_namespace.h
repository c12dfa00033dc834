// Namespace operations over the network. Every change has an operation id, so that it is executed once even if it is
// sent several times.
#pragma once

#include <string>

#include "node/client/remote/remote_metadata_client.h"

namespace vnetfs::node {

class RemoteNamespace {
 public:
  // `operation`: for a single change on behalf of a caller that has chosen its id, and may have used it before.
  RemoteNamespace(Env& env, RemoteMetadataClient& files, std::optional<OperationId> operation = std::nullopt)
      : env_(env), files_(files), operation_(operation) {}

  Task<Result<Inode>> stat(std::string path, bool follow, Duration timeout);
  // One page; see DirectoryCursor.
  Task<Result<DetailedListing>> list(std::string path, std::string after, std::uint32_t max, Duration timeout,
                                     bool passes_silent = false);
  // `above`: create missing parents, too, and succeed when the directory exists. Refuses the paths of snapshots, so
  // that none is created by a mistaken path.
  Task<Result<Inode>> make_directory(std::string path, bool above, Attributes attributes, Duration timeout);
  Task<Result<Inode>> make_symlink(std::string target, std::string path, Attributes attributes, Duration timeout);
  Task<Result<Inode>> make_special(std::string path, FileType type, std::optional<std::uint64_t> device,
                                   Attributes attributes, Duration timeout);
  Task<Result<Inode>> link(std::string path, std::string to, Duration timeout);
  Task<Result<Inode>> copy(std::string path, std::string to, Duration timeout);
  Task<Result<Inode>> copy(std::string path, op::Copy how, Change options);
  // Makes a hard link in a tree that is being copied, or else a copy. A locked file can get no other name, nor can one
  // of a key that may only create.
  Task<Result<Inode>> link_or_copy(std::string path, std::string to, Duration timeout);
  Task<Status> rename(std::string path, std::string to, bool no_replace, Duration timeout);
  // Replaces `to` with a new file, so that the path is never missing. If that fails, removes the new file.
  Task<Status> rename_temporary(std::string temporary, std::string to, Duration timeout);
  // Exchanges two existing names atomically, whatever the types of their files.
  Task<Status> exchange(std::string path, std::string to, Duration timeout);
  // `follow`: follow a symbolic link in the last component.
  Task<Result<Inode>> set(std::string path, bool follow, AttributeChange attributes, Duration timeout);
  // Returns when all nodes apply the settings, which may take some seconds more than `timeout`.
  Task<Result<Inode>> change_settings(std::string directory, SettingsChange settings, Duration timeout,
                                      std::uint64_t mirror_token = 0);
  // Refuses the paths of snapshots, too.
  Task<Status> remove(std::string path, RemoveWhat what, Duration timeout);
  // Removes a directory with its contents, in steps; `timeout` applies to each step. Returns the number of removed
  // entries.
  Task<Result<std::uint64_t>> remove_tree(std::string path, Duration timeout, Interface interface = Interface::files);

  // Take and delete a snapshot of a directory.
  Task<Result<Inode>> create_snapshot(std::string directory, std::string name, Duration timeout);
  Task<Status> delete_snapshot(std::string directory, std::string name, Duration timeout);

  // Options for a change, with a new operation id, or that of the caller.
  Change change(Duration timeout);

 private:
  Env& env_;
  RemoteMetadataClient& files_;
  const std::optional<OperationId> operation_;
};

}  // namespace vnetfs::node
