// Keeps the directory of a value store and its device together: either one alone would look like lost or unused data.
#pragma once

#include "wal/device/device_disk.h"

namespace vnetfs::wal::device {

inline constexpr const char* kBindingFile = "/DEVICE";

// Nothing if the store in this directory has no device, or does not exist.
Task<Result<std::optional<Binding>>> read_binding(Disk& disk, std::string directory);

// Attaches the device at `path` to the store in `directory`; returns null if `path` is empty. Fails with `bad_config`
// unless they belong together or are both unused. For writing, it records this start in both.
Task<Result<std::unique_ptr<DeviceDisk>>> attach_to_store(Env& env, std::string path, std::string directory,
                                                          DeviceDisk::Access access);

}  // namespace vnetfs::wal::device
