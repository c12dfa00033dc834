// Reads a directory page by page.
#pragma once

#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

// Returns the entries in the order of their names. One that exists during the whole listing is returned exactly once.
class DirectoryCursor {
 public:
  static constexpr std::uint32_t kPageEntries = 1000;

  // `timeout` applies to each page. The listing begins behind the name `after`.
  DirectoryCursor(RemoteNamespace& names, std::string path, Duration timeout, std::string after = std::string())
      : names_(names), path_(std::move(path)), timeout_(timeout), after_(std::move(after)) {}

  // It does not wait for a mount that seems dead, as in TreeQuery.
  bool passes_silent = false;

  bool more() const { return more_; }
  Task<Result<std::vector<ListedInode>>> next(std::uint32_t entries_max = kPageEntries);

 private:
  RemoteNamespace& names_;
  const std::string path_;
  const Duration timeout_;
  std::string after_;
  bool more_ = true;
};

}  // namespace vnetfs::node
