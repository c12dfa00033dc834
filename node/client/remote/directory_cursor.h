// Reads a directory page by page.
#pragma once

#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

// Returns the entries in the order of their names. One that exists during the whole listing is returned exactly once.
class DirectoryCursor {
 public:
  static constexpr std::uint32_t kPageEntries = 1000;

  // `timeout` applies to each page.
  DirectoryCursor(RemoteNamespace& names, std::string path, Duration timeout)
      : names_(names), path_(std::move(path)), timeout_(timeout) {}

  bool more() const { return more_; }
  Task<Result<std::vector<ListedInode>>> next();

 private:
  RemoteNamespace& names_;
  const std::string path_;
  const Duration timeout_;
  std::string after_;
  bool more_ = true;
};

}  // namespace vnetfs::node
