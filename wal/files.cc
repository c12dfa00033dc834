#include "wal/files.h"

#include <algorithm>

namespace vnetfs::wal {

Task<Result<std::unique_ptr<File>>> open_read_only(Disk& disk, std::string path) {
  OpenOptions options;
  options.read_only = true;
  return disk.open(std::move(path), options);
}

Task<Status> sync_parents(Disk& disk, std::string directory) {
  while (true) {
    while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
    std::size_t slash = directory.rfind('/');
    if (directory == "/" || directory == ".") co_return Status();
    directory = slash == std::string::npos ? "." : directory.substr(0, std::max<std::size_t>(slash, 1));
    auto synced = co_await disk.sync_directory(directory);
    // A directory that we may not open was not created by us.
    if (!synced.ok() && !synced.is(Code::permission_denied)) co_return synced;
  }
}

}  // namespace vnetfs::wal
