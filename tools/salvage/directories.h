// The directories that the salvaged records describe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/model/schema/keys.h"
#include "tools/salvage/metadata.h"

namespace vnetfs::salvage {

struct Directory {
  std::optional<node::DirectoryHeader> header;
  std::map<Id, std::uint8_t> parts;  // the partition keys with its entries, and their depths
  std::vector<Id> children;          // the directories whose headers name it as their parent
  node::FileTime modified = 0;       // according to its parts
  bool has_entry = false;
};

// All directories of which a header, an entry or a child has survived, and the root. Blocks.
std::map<Id, Directory> find_directories(Metadata& metadata);

// The entries of all its parts, by name.
std::map<std::string, const dht::PackedRecord*> entries_of(const Directory& directory, const dht::RecordMap& records);

// Blocks. `damaged` if there is no such record.
template <class T>
Result<T> read_record(Metadata& metadata, const dht::PackedRecord* record) {
  if (record == nullptr) return Error(Code::damaged, "its record is missing");
  ASSIGN_OR_RETURN(const ByteVector value, metadata.value(*record));
  return node::decode_record<T>(value);
}

}  // namespace vnetfs::salvage
