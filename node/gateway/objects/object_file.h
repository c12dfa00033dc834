// Finds the file that is the current version of an object: it has the natural path of its key, or the escaped one.
#pragma once

#include <optional>
#include <string>

#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_path.h"

namespace vnetfs::gateway {

enum class SymbolicLinks { follow, refuse };

struct ObjectLocation {
  std::optional<ObjectFile> file;
  std::string path;  // of the file, or where a new one belongs
};
// `invalid_path` if the natural path is a symbolic link that is refused, or a special file.
Task<Result<ObjectLocation>> locate_object(node::ClientParts& client, const KeyPaths& paths, SymbolicLinks links);

// What a request demands of the current version, or of the one that it names.
struct ObjectConditions {
  std::string match, none_match;  // lists of ETags
  std::optional<std::uint64_t> size;
  std::optional<std::int64_t> modified_s;
  std::optional<std::uint64_t> file_version;

  ObjectConditions() {}
  bool need_object() const { return !match.empty() || size || modified_s || file_version; }
  bool any() const { return need_object() || !none_match.empty(); }
  // Fails with `precondition_failed`.
  Status check(const node::Inode& file) const;
};

}  // namespace vnetfs::gateway
