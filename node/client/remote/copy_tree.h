// Copies a directory tree within the cluster, by reference.
#pragma once

#include <functional>
#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

struct CopyTreeOptions {
  Duration timeout{};        // for each request
  std::size_t at_once = 64;  // files
  // Keeps owners, times, policies, hard links and special files. Otherwise a special file is an error.
  bool archive = true;
  // Rewords the error of a request. May be empty.
  std::function<Error(const std::string& paths, const Error& error)> explain;
  // Gets the error for a file or a listing. If it succeeds, the copy continues without that.
  std::function<Status(const Error& error)> omit = [](const Error& error) { return Status(error); };
  // Is told once about settings, and once about noncurrent versions, that the access key may not copy.
  std::function<void(const std::string& warning)> warn = [](const std::string&) {};
};

// Copies the file or directory `inode`, which was found at `from`, with its contents. Symbolic links in it are not
// followed: they could bring files into the copy that its readers may not read. Merges into existing directories and
// replaces other files. Returns the number of entries.
Task<Result<std::uint64_t>> copy_tree(Env& env, RemoteNamespace& names, std::string from, Inode inode, std::string to,
                                      CopyTreeOptions options);
// Whether the copy has failed because its target is in its source.
bool is_copy_into_itself(const Error& error);

}  // namespace vnetfs::node
