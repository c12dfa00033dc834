#include "node/model/schema/object_places.h"

#include <algorithm>
#include <array>

#include "node/model/schema/escaped_name.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

bool is_natural(std::string_view name) {
  constexpr std::array kReserved = {kEscapedDirectory, kVersionsDirectory, kSnapshotsName, kUploadsDirectory};
  static_assert(std::ranges::all_of(kReserved, [](std::string_view reserved) { return reserved.starts_with('.'); }));
  return !(name.starts_with('.') && std::ranges::contains(kReserved, name)) && check_name(name).ok();
}

ObjectPlaces::ObjectPlaces(const Path& object) {
  CHECK(!object.root());
  const auto last = object.names.end() - 1;
  const auto reserved = std::find_if(object.names.begin(), last, [](const std::string& name) {
    return name == kVersionsDirectory || name == kEscapedDirectory;
  });
  depth = static_cast<std::size_t>(reserved - object.names.begin());
  if (reserved == last) {
    natural = *last;
    escaped = escaped_names(natural);
    return;
  }
  escaped.assign(reserved + 1, *reserved == kVersionsDirectory ? last : object.names.end());
  std::string joined;
  for (const std::string& segment : escaped) joined += segment.substr(1, kSegmentBytes);
  natural = unescape_key(joined).value_or(std::string());
  if (!is_natural(natural) || escaped_names(natural) != escaped) natural.clear();
}

bool is_among_versions(const Path& path) { return std::ranges::count(path.names, kVersionsDirectory) > 0; }

bool names_versions_directory(const std::string& path) {
  return (path + "/").contains("/" + std::string(kVersionsDirectory) + "/");
}

static std::string place_below(std::string_view reserved, const Path& object) {
  if (object.root()) return std::string();
  const ObjectPlaces places(object);
  Path place{object.names};
  place.names.resize(places.depth);
  place.names.emplace_back(reserved);
  place.names.insert(place.names.end(), places.escaped.begin(), places.escaped.end());
  return place.to_string();
}

std::string versions_directory_of(const Path& object) { return place_below(kVersionsDirectory, object); }
std::string escaped_place_of(const Path& object) { return place_below(kEscapedDirectory, object); }

std::vector<Xattr> implied_directory() { return {Xattr{std::string(kImpliedAttribute), to_vector(as_bytes("1"))}}; }

bool is_implied(const Inode& directory) {
  return std::ranges::count(directory.attributes.xattrs, kImpliedAttribute, &Xattr::name) > 0;
}

}  // namespace vnetfs::node
