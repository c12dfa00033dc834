#include "node/model/schema/path.h"

#include <algorithm>

#include "base/limits.h"

namespace vnetfs::node {

namespace {

Status check_whole(std::string_view text) {
  if (text.empty()) return Error(Code::invalid_path, "a path must not be empty");
  if (text.size() > kPathMax)
    return Error(Code::invalid_path, "a path can have at most " + std::to_string(kPathMax) + " bytes, this one has " +
                                         std::to_string(text.size()));
  if (text.contains('\0')) return Error(Code::invalid_path, "a path must not contain a NUL byte");
  return Status();
}

// Splits into components, leaving out "." and empty ones.
Result<std::vector<std::string>> split(std::string_view text) {
  constexpr std::size_t kUsualDepth = 4;
  std::vector<std::string> names;
  names.reserve(kUsualDepth);
  while (!text.empty()) {
    std::size_t end = std::min(text.find('/'), text.size());
    std::string_view name = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (name.empty() || name == ".") continue;
    if (name != "..") RETURN_IF_ERROR(check_name(name));
    names.emplace_back(name);
  }
  return names;
}

// True for paths that can only name directories, such as "a/" and "a/.".
bool ends_as_directory(std::string_view text) {
  return text.ends_with('/') || text == "." || text.ends_with("/.") || text == ".." || text.ends_with("/..");
}

}  // namespace

Status check_name(std::string_view name) {
  if (name.empty()) return Error(Code::invalid_path, "a name must not be empty");
  if (name == "." || name == "..") return Error(Code::invalid_path, "\".\" and \"..\" are not valid names");
  if (name.size() > kNameMax)
    return Error(Code::invalid_path, "a name can have at most " + std::to_string(kNameMax) + " bytes, \"" +
                                         std::string(name.substr(0, 20)) + "...\" has " + std::to_string(name.size()));
  if (name.contains('\0')) return Error(Code::invalid_path, "a name must not contain a NUL byte");
  if (name.contains('/')) return Error(Code::invalid_path, "a name must not contain a slash");
  return Status();
}

Result<Path> Path::parse(std::string_view text) {
  RETURN_IF_ERROR(check_whole(text));
  ASSIGN_OR_RETURN(std::vector<std::string> names, split(text));
  if (std::ranges::contains(names, "..")) return Error(Code::invalid_path, "a path must not contain \"..\"");
  return Path{.names = std::move(names), .directory = ends_as_directory(text)};
}

std::string Path::to_string() const {
  if (names.empty()) return "/";
  std::size_t size = names.size();
  for (const std::string& name : names) size += name.size();
  std::string text;
  text.reserve(size);
  for (const std::string& name : names) text.append(1, '/').append(name);
  return text;
}

bool Path::covers(const Path& other) const {
  return names.size() <= other.names.size() && std::equal(names.begin(), names.end(), other.names.begin());
}

Result<LinkTarget> LinkTarget::parse(std::string_view text) {
  RETURN_IF_ERROR(check_whole(text));
  ASSIGN_OR_RETURN(std::vector<std::string> names, split(text));
  return LinkTarget{.names = std::move(names), .absolute = text.starts_with('/'), .directory = ends_as_directory(text)};
}

}  // namespace vnetfs::node
