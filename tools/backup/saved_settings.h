// What the entries of a backup say about the settings of their directories.
#pragma once

#include <algorithm>
#include <array>

#include "node/model/schema/inode.h"

namespace vnetfs::backup {

// What a saved directory passes on to those below it.
inline node::DirectorySettings passed_on(const node::Inode& directory, node::DirectorySettings indexed,
                                         const node::DirectorySettings& above) {
  if (directory.settings) indexed.inherit(*directory.settings);
  if (directory.policy) indexed.inherit(node::DirectorySettings::of(*directory.policy));
  indexed.inherit(above);
  return indexed;
}

// Until version 0.9, these extended attributes configured a bucket.
inline bool is_former_bucket_setting(const node::Xattr& xattr) {
  constexpr std::array kNames = {"user.s3.versioning", "user.s3.lifecycle", "user.s3.cors", "user.s3.website",
                                 "user.s3.encryption"};
  return std::ranges::count(kNames, xattr.name) > 0;
}

}  // namespace vnetfs::backup
