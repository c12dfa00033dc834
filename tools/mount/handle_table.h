// A local file that says under which names the inode with a number was last seen. The cluster finds files by their
// names, but a file handle of the kernel, and so that of an NFS client, contains only the number.
//
// The entries are hints that the caller verifies, so the file needs neither syncs nor checksums. Its format is in
// docs/formats/handle-table.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace vnetfs::mount {

class HandleTable {
 public:
  struct Location {
    std::uint64_t directory = 0;  // its number
    std::string name;             // 1 to 255 bytes
    bool operator==(const Location&) const = default;
  };

  HandleTable() = default;
  ~HandleTable();
  HandleTable(const HandleTable&) = delete;
  HandleTable& operator=(const HandleTable&) = delete;

  // Creates the file if it is missing or empty. Refuses one with other content.
  Status open(const std::string& path);
  bool is_open() const { return file_ >= 0; }

  // A file with hard links keeps this many of its latest names.
  static constexpr std::size_t kLocationsMax = 8;
  using Locations = std::vector<Location>;  // the latest last

  // Empty if there are none.
  Result<Locations> find(std::uint64_t number) const;
  // Without locations, removes the entries. A full table drops old entries.
  Status set(std::uint64_t number, Locations locations);

 private:
  int file_ = -1;
};

}  // namespace vnetfs::mount
