// Blocking calls for the files of a backup directory. They follow no symbolic links at the end of a path.
#pragma once

#include <functional>
#include <string>

#include "tools/remote/local_io.h"

namespace vnetfs::backup {

Result<remote::Descriptor> open_local(const std::string& path, int flags);
// `damaged` unless it is a regular file of at most this size.
Result<ByteVector> read_local(const std::string& path, std::size_t bytes_max);
// Replaces the file. It is not durable yet.
Status write_local(const std::string& path, ByteView bytes);
Status rename_local(const std::string& from, const std::string& to);
// Succeeds if the file does not exist.
Status remove_local(const std::string& path);
// Succeeds if the directory exists.
Status make_local_directory(const std::string& path);
// Calls `visit` with each name in the directory, in any order, until it fails. A missing directory is empty.
Status visit_local_names(const std::string& directory, const std::function<Status(const std::string&)>& visit);
// Makes everything durable that was written to the file system of this open file.
Status sync_file_system(const remote::Descriptor& descriptor);

}  // namespace vnetfs::backup
