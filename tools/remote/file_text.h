// Formats paths and names for output.
#pragma once

#include <string>

#include "base/readable_text.h"
#include "base/result.h"

namespace vnetfs::remote {

// The error with its subject in front: "SUBJECT: MESSAGE".
Error about(const std::string& what, const Error& error);

// "/a/b" and "c" are "/a/b/c"; the last name of "/a/b/" is "b".
std::string below(const std::string& directory, const std::string& name);
std::string last_name(const std::string& path);

using vnetfs::printable;

}  // namespace vnetfs::remote
