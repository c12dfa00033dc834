// The names and inodes of a directory. They are kept encoded, so that a million take about 150 MiB.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "node/model/protocol/listing.h"

namespace vnetfs::node {

// Its inodes have no manifest, uploads and policy.
class CachedDirectory {
 public:
  struct Entry : ListedInode {
    bool covered = false;  // the inode is current, too; otherwise only its id and type
  };
  // Their names must follow those that it has.
  void append(const std::vector<ListedInode>& page);

  std::size_t size() const { return entries_.size(); }
  std::size_t bytes() const { return bytes_; }
  // Entries are indexed in the order of their names.
  std::string_view name(std::size_t index) const { return name_of(entries_[index]); }
  Entry at(std::size_t index) const;
  std::optional<std::size_t> index_of(std::string_view name) const;
  std::optional<Entry> find(std::string_view name) const;

  Id id;
  Inode inode;
  Instant read;  // when reading it began

 private:
  struct Packed {
    const std::uint8_t* at = nullptr;  // in a page: the name, and then the inode
    std::uint32_t inode_bytes = 0;
    std::uint16_t name_bytes = 0;
    bool in_entry = false;
  };
  static std::string_view name_of(const Packed& entry) { return as_text(ByteView(entry.at, entry.name_bytes)); }

  std::vector<ByteVector> pages_;
  std::vector<Packed> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::node
