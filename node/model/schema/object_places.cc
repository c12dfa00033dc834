#include "node/model/schema/object_places.h"

#include <algorithm>

#include "node/model/schema/content_attributes.h"
#include "node/model/schema/escaped_name.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kVersionDigits = 32;
}  // namespace

std::string_view version_name_of(const Inode& file) {
  const auto label = std::ranges::find(file.attributes.xattrs, kVersionAttribute, &Xattr::name);
  if (label == file.attributes.xattrs.end()) return std::string_view();
  const std::string_view text = as_text(label->value);
  return text.substr(0, text.find(' '));
}

bool is_imported_version_id(std::string_view text) {
  constexpr std::size_t kLengthMin = 16, kLengthMax = 128;
  constexpr std::string_view kAllowed = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._=";
  // A name begins with the complement of a time or of a small number.
  const bool is_name =
      text.size() == kVersionDigits && text.find_first_not_of("0123456789abcdef") == text.npos && text[0] >= '8';
  return text.size() >= kLengthMin && text.size() <= kLengthMax && text.find_first_not_of(kAllowed) == text.npos &&
         !is_name && !text.ends_with("-null");
}

bool is_labelled_as_version(const Inode& file) {
  const auto label = std::ranges::find(file.attributes.xattrs, kVersionAttribute, &Xattr::name);
  if (label == file.attributes.xattrs.end() || label->value.size() < kVersionDigits) return false;
  const std::string_view text = as_text(label->value), ending = text.substr(kVersionDigits);
  const bool imported =
      ending.starts_with(kImportedIdMark) && is_imported_version_id(ending.substr(kImportedIdMark.size()));
  return text.find_first_not_of("0123456789abcdef") >= kVersionDigits &&
         (ending.empty() || ending == "-null" || imported);
}

bool have_same_description(const Inode& file, const Inode& copy) {
  auto description = [](const Inode& inode) {
    std::vector<Xattr> xattrs = xattrs_for_copy(inode);
    std::erase_if(xattrs, [](const Xattr& each) { return !describes_content(each) && each.name != kVersionAttribute; });
    return xattrs;
  };
  return description(file) == description(copy);
}

bool is_among_versions(const Path& path) { return std::ranges::count(path.names, kVersionsDirectory) > 0; }

std::string versions_directory_of(const Path& object) {
  std::string directory;
  if (object.root()) return directory;
  auto name = object.names.begin();
  const auto last = object.names.end() - 1;
  for (; name != last && *name != kVersionsDirectory && *name != kEscapedDirectory; ++name) directory += "/" + *name;
  directory.append("/").append(kVersionsDirectory);
  if (name == last) return directory + "/" + escaped_path(*last);
  for (const auto end = *name++ == kVersionsDirectory ? last : object.names.end(); name != end; ++name)
    directory += "/" + *name;
  return directory;
}

}  // namespace vnetfs::node
