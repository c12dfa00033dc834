#include "base/real/disk_hardware.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <set>

#include "base/hash.h"
#include "base/real/system_error.h"

namespace vnetfs {

namespace {

constexpr int kDeviceLayersMax = 8;
constexpr std::size_t kDevicesBelowMax = 16;

void add_whole_devices(const std::filesystem::path& link, int layer, std::set<std::string>& names) {
  std::error_code failed;
  std::filesystem::path device = std::filesystem::canonical(link, failed);
  if (failed || layer > kDeviceLayersMax || names.size() >= kDevicesBelowMax) return;
  if (std::filesystem::exists(device / "partition", failed)) device = device.parent_path();
  std::filesystem::directory_iterator lower(device / "slaves", failed), end;
  if (lower == end) names.insert(device.filename());
  for (; lower != end; lower.increment(failed)) add_whole_devices(lower->path(), layer + 1, names);
}

}  // namespace

Result<DiskHardware> hardware_below(const std::string& path, const std::string& by_number) {
  struct stat status;
  if (::stat(path.c_str(), &status) != 0) return file_error(errno, "find the device of", path);
  const dev_t device = S_ISBLK(status.st_mode) ? status.st_rdev : status.st_dev;
  const std::string number = std::to_string(major(device)) + ":" + std::to_string(minor(device));
  std::set<std::string> names;
  add_whole_devices(by_number + "/" + number, 0, names);
  if (names.empty()) names.insert(number);
  // Unlike the machine id, it differs between clones of one image, and is equal in containers.
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  return DiskHardware{boot.empty() ? 0 : xxh3(as_bytes(boot)), {names.begin(), names.end()}};
}

std::string detect_disk_class(const std::string& path, const std::string& sys) {
  std::error_code failed;
  std::filesystem::path existing = std::filesystem::absolute(path, failed);
  while (existing.has_relative_path() && !std::filesystem::exists(existing, failed)) existing = existing.parent_path();
  const Result<DiskHardware> hardware = hardware_below(existing, sys + "/dev/block");
  if (!hardware.ok()) return "";
  for (const std::string& device : hardware->devices) {
    bool rotates = false;
    if (!(std::ifstream(sys + "/block/" + device + "/queue/rotational") >> rotates)) return "";
    if (rotates) return "hdd";
  }
  return "ssd";
}

}  // namespace vnetfs
