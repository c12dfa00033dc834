// The S3 gateway keeps the parts of an upload in a directory ".vortex-uploads/ID" until it joins them, with the rights
// of the client. For keys that may only write, see private_uploads.h.
#pragma once

#include "node/model/schema/object_names.h"

#include <string_view>

namespace vnetfs::node {

inline constexpr std::size_t kUploadIdDigits = 48;

inline bool is_upload_id(std::string_view name) {
  return name.size() == kUploadIdDigits && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

inline bool is_uploads_directory(std::string_view path) {
  return path.substr(path.rfind('/') + 1) == kUploadsDirectory;
}

// For the path of an upload or of something in it: the path of the directory ".vortex-uploads". Otherwise empty.
inline std::string_view uploads_directory_above(std::string_view path) {
  for (std::size_t at = path.find(kUploadsDirectory); at != path.npos; at = path.find(kUploadsDirectory, at + 1)) {
    const std::string_view directory = path.substr(0, at + kUploadsDirectory.size());
    const std::string_view rest = path.substr(directory.size());
    if (is_uploads_directory(directory) && rest.starts_with('/') && is_upload_id(rest.substr(1, rest.find('/', 1) - 1)))
      return directory;
  }
  return std::string_view();
}

}  // namespace vnetfs::node
