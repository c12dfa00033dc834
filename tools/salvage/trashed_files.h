// The files in the trash, as a tree with a path for each.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/model/schema/inode.h"
#include "tools/salvage/metadata.h"

namespace vnetfs::salvage {

// All paths begin with it.
inline constexpr std::string_view kTrashDirectory = "trash";

struct TrashedFiles {
  struct File {
    std::string path;  // the former one; with a number behind it if a directory or a later removal has that
    node::Entry entry;
    Id partition_key;  // of the former entry
  };
  std::vector<File> files;
  // All that lead to the files, parents first. Those that were not removed have no attributes.
  std::map<std::string, std::optional<node::Attributes>> directories;
  std::vector<Error> unreadable;
};

// Blocks.
TrashedFiles find_trashed_files(Metadata& metadata);

}  // namespace vnetfs::salvage
