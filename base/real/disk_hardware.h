// Finds the devices below a path, through partitions, LVM, encryption and software RAID.
#pragma once

#include <string>

#include "base/disk.h"

namespace vnetfs {

// Blocks. A file system without an entry in `by_number`, such as tmpfs or ZFS, counts as a device.
Result<DiskHardware> hardware_below(const std::string& path, const std::string& by_number = "/sys/dev/block");
// Blocks. "hdd" if a device below the path rotates, "ssd" if none does, and empty if that is unknown. The path need not
// exist yet.
std::string detect_disk_class(const std::string& path, const std::string& sys = "/sys");

}  // namespace vnetfs
