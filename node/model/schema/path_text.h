// Normalized paths as text. One that is relative to a directory is empty for that directory, and otherwise like "/a/b".
#pragma once

#include <string>
#include <string_view>

namespace vnetfs::node {

// Whether the path is that of the directory, or below it.
inline bool is_within(std::string_view directory, std::string_view path) {
  return path.starts_with(directory) &&
         (directory == "/" || path.size() == directory.size() || path[directory.size()] == '/');
}
inline bool paths_overlap(std::string_view a, std::string_view b) { return is_within(a, b) || is_within(b, a); }

// The path must be within the directory.
inline std::string relative_path(std::string_view directory, std::string_view path) {
  return std::string(directory == "/" && path != "/" ? path : path.substr(directory.size()));
}
inline std::string absolute_path(const std::string& directory, const std::string& relative) {
  return directory == "/" && !relative.empty() ? relative : directory + relative;
}
// An empty name stands for the directory.
inline std::string path_with_name(const std::string& directory, const std::string& name) {
  return name.empty() ? directory : absolute_path(directory, "/" + name);
}

}  // namespace vnetfs::node
