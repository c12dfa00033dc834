// The places that one object of S3 can have: its natural path, its escaped path, and its noncurrent versions.
#pragma once

#include "node/model/schema/inode.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

// Whether a part of a key between slashes is its own name.
bool is_natural(std::string_view name);

struct ObjectPlaces {
  std::size_t depth = 0;             // the number of names in the path of the directory from which the others begin
  std::string natural;               // its name there; empty if it cannot have one
  std::vector<std::string> escaped;  // below kEscapedDirectory; below kVersionsDirectory, these lead to its versions

  // `object`: any of its places, which is not the root.
  explicit ObjectPlaces(const Path& object);
};

// Whether the path is that of a directory with noncurrent versions, or of something in it.
bool is_among_versions(const Path& path);
// The same for the text of a path, or a part of it that begins with a slash.
bool names_versions_directory(const std::string& path);
// The directory with the noncurrent versions of the object that has this path in any of its places.
std::string versions_directory_of(const Path& object);
// Its escaped path.
std::string escaped_place_of(const Path& object);

// Whether the file, which has this name, is a noncurrent version or a delete marker.
inline bool is_noncurrent(const Inode& file, std::string_view name) {
  return file.attributes.label && file.attributes.label->name() == name;
}
inline bool is_delete_marker(const Inode& file) { return file.attributes.label && file.attributes.label->marker; }
inline std::string version_id_of(const Inode& file) {
  return file.attributes.label ? file.attributes.label->id() : std::string(kNullVersion);
}
inline bool has_version_id(const Inode& file, std::string_view id) {
  return file.attributes.label ? file.attributes.label->has_id(id) : id == kNullVersion;
}

// A directory that was created only because an object's key contains its name disappears with its last object.
std::vector<Xattr> implied_directory();
bool is_implied(const Inode& directory);

}  // namespace vnetfs::node
