#include "tools/vortex-node/disk_setting.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <sstream>

#include "base/units.h"
#include "node/options.h"

namespace vnetfs {

namespace {

Status set_disk_option(DiskSetting& disk, const std::string& name, const std::string& value) {
  if (name == "class" && std::ranges::any_of(value, [](unsigned char letter) { return std::isupper(letter); }))
    return Error(Code::bad_config, "the name of a class has no capitals");
  if (name == "name" || name == "class") {
    (name == "name" ? disk.name : disk.disk_class) = value;
    return node::check_name(value, node::kDiskNameMax);
  }
  if (name == "capacity") {
    ASSIGN_OR_RETURN(disk.capacity, parse_size(value));
  } else if (name == "meta-dir") {
    disk.meta_dir = normal_path(value);
  } else if (name == "mounted" && value == "no") {
    disk.check_mount = false;
  } else if (name == "read-only" && (value == "yes" || value == "no")) {
    disk.read_only = value == "yes";
  } else {
    return Error(Code::bad_config, "expected name=, class=, capacity=, meta-dir=, read-only=yes or mounted=no");
  }
  return Status();
}

}  // namespace

Result<DiskSetting> DiskSetting::parse(const std::string& text) {
  auto wrong = [](const std::string& why) { return Error(Code::bad_config, "setting \"data\": " + why); };
  std::istringstream parts(text);
  std::string part;
  std::getline(parts, part, ',');
  DiskSetting disk{.path = normal_path(part)};
  if (disk.path.empty()) return wrong("the path is missing");
  std::set<std::string> seen;
  while (std::getline(parts, part, ',')) {
    const std::size_t equals = part.find('=');
    if (equals == std::string::npos || equals + 1 == part.size())
      return wrong("\"" + part + "\" is not OPTION=VALUE; repeat --data for each disk");
    const std::string name = part.substr(0, equals);
    if (!seen.insert(name).second) return wrong("\"" + name + "\" is given twice for " + disk.path);
    const Status set = set_disk_option(disk, name, part.substr(equals + 1));
    if (!set.ok()) return wrong("\"" + part + "\": " + std::string(set.error().message()));
  }
  return disk;
}

std::string normal_path(const std::string& given) {
  std::error_code error;
  std::string path = std::filesystem::absolute(given, error).lexically_normal().string();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

bool is_within(const std::string& path, const std::string& directory) {
  return !directory.empty() && (directory == "/" || path == directory || path.starts_with(directory + "/"));
}

}  // namespace vnetfs
