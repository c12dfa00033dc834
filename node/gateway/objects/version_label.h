// What identifies a version of an object: an attribute of its file, and its name among the noncurrent versions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/model/schema/inode.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::gateway {

enum class Versioning { off, enabled, suspended };
using node::kVersionAttribute;
using node::kVersioningAttribute;
// The id of the version that was stored while versioning was not enabled.
inline constexpr std::string_view kNullVersion = "null";

struct VersionLabel {
  std::uint64_t sequence = 0;  // greater for later versions of a key
  std::uint64_t random = 0;
  bool null = false;
  bool marker = false;      // a delete marker
  std::string imported_id;  // that it had in another store; empty for the null version

  // Names of later versions are less.
  std::string name() const;
  std::string id() const { return null ? std::string(kNullVersion) : imported_id.empty() ? name() : imported_id; }
  node::Xattr attribute() const;
  bool operator==(const VersionLabel&) const = default;
};

// Reads a name, or the text of the attribute. Nothing if it is malformed.
std::optional<VersionLabel> parse_version_label(std::string_view text);
// Nothing for a file that was stored without versioning, or by other means. It is the null version.
std::optional<VersionLabel> label_of(const node::Inode& file);
std::string version_id_of(const node::Inode& file);
bool is_delete_marker(const node::Inode& file);
bool is_version_id(std::string_view text);
// Whether both files have the same label and content. The label alone does not tell: a version that was copied back
// with its attributes, as from a snapshot, keeps its label when a mount changes it.
bool is_same_version(const node::Inode& a, const node::Inode& b);

}  // namespace vnetfs::gateway
