// POSIX access control lists, in the format in which Linux passes them as extended attributes: the version 2 in four
// bytes, then for each entry its tag and its permissions in two bytes each and an id in four, all little-endian.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace vnetfs::node {

inline constexpr std::string_view kAccessAcl = "system.posix_acl_access", kDefaultAcl = "system.posix_acl_default";
inline bool is_acl_name(std::string_view name) { return name == kAccessAcl || name == kDefaultAcl; }

// Three of its entries correspond to the permission bits of a mode: the owner, the mask or else the group, and others.
class PosixAcl {
 public:
  // `invalid_argument` unless the entries are complete and in order, as the kernel requires.
  static Result<PosixAcl> parse(ByteView bytes);
  ByteVector encode() const;

  // True if the permission bits say everything.
  bool is_minimal() const { return entries_.size() == 3; }
  std::uint32_t permission_bits() const;
  // Other bits of the mode are ignored.
  void set_permission_bits(std::uint32_t mode);

 private:
  struct AclEntry {
    std::uint16_t tag = 0, permissions = 0;
    std::uint32_t id = 0;
  };
  // In a valid list, the mask, or else the group, comes directly before the last entry.
  std::size_t group_class() const { return entries_.size() - 2; }

  std::vector<AclEntry> entries_;
};

}  // namespace vnetfs::node
