// What a new file or directory gets from its directory, through every interface.
#pragma once

#include "node/model/schema/inode.h"

namespace vnetfs::node {

inline constexpr std::uint32_t kSetGroupBit = 02000;

struct Inheritance {
  std::optional<std::uint32_t> gid;  // of a directory with the set-group-ID bit
  ByteVector default_acl;            // empty: none
  std::optional<DirectoryLock> locking;

  static Inheritance of(const Attributes& directory, const std::optional<DirectoryLock>& lock);
  static Inheritance of(const DirectoryHeader& header) { return of(header.attributes, header.locking); }
  bool empty() const { return !gid && default_acl.empty() && !locking; }
  bool operator==(const Inheritance&) const = default;

  // Limits the mode by the default access control list, and adds the lists that follow from it. False if there is none.
  bool pass_acl(FileType type, std::uint32_t& mode, std::vector<Xattr>& xattrs) const;
  // For attributes that a client has chosen without regard to the directory. Their group stays unless it is `own_gid`.
  void pass_on(FileType type, std::uint32_t own_gid, Attributes& attributes) const;
};

}  // namespace vnetfs::node
