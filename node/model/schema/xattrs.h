// The limit for extended attributes, which are stored with the inode.
#pragma once

#include <algorithm>

#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Names, values and `kXattrOverhead` for each, as they are encoded. Linux allows values of 64 KiB. An inode must fit a
// message of 128 KiB, and with its patches one of 256 KiB.
inline constexpr std::size_t kXattrsBytesMax = 68 * kKiB, kXattrOverhead = 8;

// `bytes`: what else counts towards the limit.
inline Status check_xattrs(const std::vector<Xattr>& xattrs, std::size_t bytes = 0) {
  for (const Xattr& xattr : xattrs) bytes += xattr.name.size() + xattr.value.size() + kXattrOverhead;
  if (bytes <= kXattrsBytesMax) return {};
  return Error(Code::too_large, "the extended attributes exceed " + std::to_string(kXattrsBytesMax) + " bytes");
}

inline Status check_attributes(const Attributes& attributes) {
  if (attributes.label && !attributes.label->is_valid())
    return Error(Code::invalid_argument, "not the id of a version");
  return check_xattrs(attributes.xattrs, attributes.object ? attributes.object->bytes() : 0);
}

inline bool has_same_xattr(const Attributes& before, const Attributes& after, std::string_view name) {
  const auto one = std::ranges::find(before.xattrs, name, &Xattr::name);
  return one == before.xattrs.end() ? std::ranges::count(after.xattrs, name, &Xattr::name) == 0
                                    : std::ranges::count(after.xattrs, *one) > 0;
}

}  // namespace vnetfs::node
