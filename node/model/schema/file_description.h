// Describes a file in the words that commands, the console and HTTP share.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "node/model/schema/inode.h"

namespace vnetfs::node {

// "2026-11-20 10:26:37", in UTC.
std::string time_text(FileTime time);
// "drwxr-xr-x".
std::string mode_text(const Inode& inode);
std::string_view type_text(FileType type);

// The fields of `stat --json`.
nlohmann::json file_json(const std::string& path, const Inode& inode);

}  // namespace vnetfs::node
