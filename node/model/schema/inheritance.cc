#include "node/model/schema/inheritance.h"

#include <algorithm>

#include "node/model/schema/posix_acl.h"

namespace vnetfs::node {

namespace {

void add_acl(std::vector<Xattr>& xattrs, std::string_view name, const PosixAcl& acl) {
  auto later = [name](const Xattr& xattr) { return xattr.name > name; };
  xattrs.insert(std::ranges::find_if(xattrs, later), Xattr{std::string(name), acl.encode()});
}

}  // namespace

Inheritance Inheritance::of(const Attributes& directory, const std::optional<DirectoryLock>& lock) {
  Inheritance from{.locking = lock};
  if ((directory.mode & kSetGroupBit) != 0) from.gid = directory.gid;
  const auto list = std::ranges::find(directory.xattrs, kDefaultAcl, &Xattr::name);
  if (list != directory.xattrs.end()) from.default_acl = list->value;
  return from;
}

bool Inheritance::pass_acl(FileType type, std::uint32_t& mode, std::vector<Xattr>& xattrs) const {
  if (default_acl.empty() || type == FileType::symlink) return false;
  const Result<PosixAcl> inherited = PosixAcl::parse(default_acl);
  if (!inherited.ok()) return false;
  mode &= ~std::uint32_t(0777) | inherited->permission_bits();
  PosixAcl access = *inherited;
  access.set_permission_bits(mode);
  std::erase_if(xattrs, [](const Xattr& xattr) { return is_acl_name(xattr.name); });
  if (!access.is_minimal()) add_acl(xattrs, kAccessAcl, access);
  if (type == FileType::directory) add_acl(xattrs, kDefaultAcl, *inherited);
  return true;
}

void Inheritance::pass_on(FileType type, std::uint32_t own_gid, Attributes& attributes) const {
  // A default list takes the place of the usual umask, as it does for a program in a mount.
  constexpr std::uint32_t kUmask = 022;
  const bool usual = attributes.mode == 0644 || attributes.mode == 0755;
  std::uint32_t mode = attributes.mode | (usual ? kUmask : 0);
  if (pass_acl(type, mode, attributes.xattrs)) attributes.mode = mode;
  if (gid && attributes.gid == own_gid) attributes.gid = *gid;
  if (gid && type == FileType::directory) attributes.mode |= kSetGroupBit;
}

}  // namespace vnetfs::node
