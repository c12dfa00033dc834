// What a machine remembers about its disks. Every disk and the state directory have a copy.
#pragma once

#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tools/vortex-node/disk_setting.h"

namespace vnetfs {

inline constexpr const char* kDiskListFile = "/machine.json";
// Including those of removed disks.
inline constexpr std::size_t kMachinePortsMax = 256;
inline constexpr std::size_t kNodesPerDiskMax = 8;

struct ListedDisk {
  std::string path, name;
  std::string mount_point;         // of its file system, when it was last used
  std::vector<std::size_t> ports;  // of its nodes, as offsets from the port of "listen"

  std::uint64_t id = 0;  // of the disk that was last used here
  bool operator==(const ListedDisk&) const = default;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(ListedDisk, path, name, mount_point, ports, id)
};

// Entries are never removed: a node that joins at the address of a dead member retires that member, so a port belongs
// to its disk, and then to the replacement of that.
struct DiskList {
  std::uint64_t generation = 0;  // the highest is the current copy
  std::string machine, cluster;
  std::vector<ListedDisk> disks;

  // Finds or adds the entry, and gives it a unique name and at least this many ports. Valid until the next call.
  Result<ListedDisk*> reserve(const DiskSetting& disk, std::size_t ports);
  // If the disk with this id was at another path before, the two paths exchange their ports. Otherwise the nodes would
  // not find each other after disks have changed places. `is_there` tells whether it is still there: then this is a
  // copy.
  Status follow(const DiskSetting& disk, std::uint64_t id, const std::function<bool(const std::string&)>& is_there);
  // Takes over the copy if it is newer. Those of `own_machine` go before those that came with a disk from another one.
  void adopt(const DiskList& copy, const std::string& own_machine);

  bool operator==(const DiskList&) const = default;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(DiskList, generation, machine, cluster, disks)
};

// The number of nodes for a new disk of this size, with --nodes-per-disk auto.
std::size_t automatic_nodes(std::size_t cores, std::size_t disks, std::uint64_t bytes);

inline std::string to_json_text(const nlohmann::json& value) {
  return value.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

template <class T>
std::optional<T> from_json_text(const std::string& text) {
  try {
    return nlohmann::json::parse(text).get<T>();
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

}  // namespace vnetfs
