// Inspects a disk and prepares it for its nodes. All functions block, for ever if the disk hangs.
#pragma once

#include <string>
#include <vector>

#include "base/data_key.h"
#include "tools/vortex-node/disk_list.h"

namespace vnetfs {

// Written once to a disk, when a supervisor first uses it.
struct DiskLabel {
  std::uint64_t id = 0;  // random; 0: the disk has no label
  std::size_t nodes = 1;
  bool adopted = false;  // its node ran without a supervisor before, and has "meta-dir" itself as its directory
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(DiskLabel, id, nodes, adopted)
};

struct DiskFacts {
  std::string directory;    // the path, or for a raw device a directory below the state directory
  std::string device;       // empty unless it is a raw device
  std::string inode;        // equal for two names of one directory or device
  std::string mount_point;  // empty for a raw device
  std::uint64_t bytes = 0;  // of the file system; 0 for a raw device
  DiskLabel label;
  std::vector<bool> members;  // for each node, whether it has joined a cluster
  std::string cluster;
  DiskList list;

  bool is_new() const { return label.id == 0 && (members.empty() || !members.front()); }
  std::string node_directory(std::size_t part) const;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(DiskFacts, directory, device, inode, mount_point, bytes, label, members, cluster, list)
};

bool is_raw_device(const std::string& path);
// Changes nothing. Fails for a new disk whose file system is in /etc/fstab but is not mounted, and for an
// encrypted one that none of the keys opens.
Result<DiskFacts> inspect_disk(const DiskSetting& disk, const std::string& state_dir, const UserKeys& keys = {});
// Creates the directories. Takes ownership of empty ones and of a raw device, if necessary and permitted.
Status claim_disk(const DiskSetting& disk, const DiskFacts& facts);
// Claims the disk, and writes its label and its copy of the list.
Status prepare_disk(const DiskSetting& disk, const DiskFacts& facts, const DiskList& list);

// Changes when a file system is mounted or unmounted at or above the path. Does not access any disk.
std::string mounts_above(const std::string& path);
Result<DiskLabel> read_disk_label(const std::string& directory);
// Empty if there is no readable copy.
DiskList read_disk_list(const std::string& directory);
Error not_mounted(const std::string& path, const std::string& evidence);
// Replaces the file atomically and durably.
Status save_text_file(const std::string& path, const std::string& text, unsigned mode = 0600);

}  // namespace vnetfs
