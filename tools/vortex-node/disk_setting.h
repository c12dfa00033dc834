// One value of the setting "data": PATH[,name=,class=,capacity=,meta-dir=,mounted=no,read-only=yes].
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace vnetfs {

struct DiskSetting {
  std::string path;  // absolute and normal
  std::string name;  // empty: derived from the path
  std::string disk_class, meta_dir;
  std::uint64_t capacity = 0;
  bool check_mount = true;
  bool read_only = false;

  // Does not access the disk.
  static Result<DiskSetting> parse(const std::string& text);
};

// Absolute, and without "." and a final slash.
std::string normal_path(const std::string& given);
// Whether `path` is `directory` or lies below it, judging by the names.
bool is_within(const std::string& path, const std::string& directory);

}  // namespace vnetfs
