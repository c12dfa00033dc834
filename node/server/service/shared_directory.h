// The directory of several small files that one request stores. Its path is resolved once.
#pragma once

#include <optional>
#include <string>

#include "node/server/service/file_service.h"

namespace vnetfs::node {

struct FileService::SharedDirectory {
  SharedDirectory(Loop& loop, std::string its_path) : path(std::move(its_path)), turn(loop, 1) {}
  const std::string path;  // with a slash at the end
  Semaphore turn;          // the first file resolves it, and the others wait for that
  bool asked = false;
  std::optional<Resolved> first;  // none: each path is resolved by itself
};

}  // namespace vnetfs::node
