// Paths and symbolic link targets. There is no working directory: every path begins at the root.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace vnetfs::node {

struct Path {
  std::vector<std::string> names;  // components from the root; none is empty, "." or ".."
  bool directory = false;          // the text ended in a slash: the path must name a directory

  // Fails with `invalid_path`, naming the rule that is violated.
  static Result<Path> parse(std::string_view text);

  bool root() const { return names.empty(); }
  std::string to_string() const;
  // True when `other` is this path or below it.
  bool covers(const Path& other) const;
};

// Checks one component: not empty, "." or "..", no slash and no NUL, at most kNameMax bytes. All other bytes are
// allowed.
Status check_name(std::string_view name);

// The components of a symbolic link's target, which, unlike a path, may contain "..". A relative target begins at the
// directory of the link.
struct LinkTarget {
  std::vector<std::string> names;
  bool absolute = false;
  bool directory = false;

  static Result<LinkTarget> parse(std::string_view text);
};

}  // namespace vnetfs::node
