#include "node/client/mount/mount_acls.h"

#include <algorithm>

#include "node/model/schema/inheritance.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kPermissionBits = 0777;

std::optional<PosixAcl> acl_among(const std::vector<Xattr>& xattrs, std::string_view name) {
  auto found = std::ranges::find(xattrs, name, &Xattr::name);
  if (found == xattrs.end()) return std::nullopt;
  auto acl = PosixAcl::parse(found->value);
  if (!acl.ok()) return std::nullopt;
  return std::move(*acl);
}

Task<Status> change_acl(Mount& mount, MountedInode& inode, AttributeChange change, std::optional<std::uint32_t> owner) {
  const bool xattrs = !change.xattrs.empty() || !change.xattrs_gone.empty();
  if (!xattrs && !change.mode) co_return Status();
  // An earlier chmod() may wait to be stored with the content, and must not undo this change.
  if (xattrs) CO_RETURN_IF_ERROR(co_await mount.files().write_back().store(inode));
  CO_RETURN_IF_ERROR(co_await mount.set(inode, std::move(change), std::nullopt, owner));
  co_return Status();
}

}  // namespace

Task<Result<std::optional<ByteVector>>> read_acl(Mount& mount, MountedInode& inode, std::string name) {
  CO_ASSIGN_OR_RETURN(const std::vector<Xattr> xattrs, co_await mount.xattrs(inode));
  std::optional<PosixAcl> acl = acl_among(xattrs, name);
  if (!acl) co_return std::optional<ByteVector>();
  if (name == kAccessAcl) {
    CO_ASSIGN_OR_RETURN(const FileStatus status, co_await mount.status(inode));
    acl->set_permission_bits(status.mode);
  }
  co_return std::optional<ByteVector>(acl->encode());
}

Task<Status> write_acl(Mount& mount, MountedInode& inode, Xattr list, KeepsSetGroup keeps_set_group,
                       std::optional<std::uint32_t> owner) {
  AttributeChange change;
  if (!list.value.empty()) {
    CO_ASSIGN_OR_RETURN(const PosixAcl acl, PosixAcl::parse(list.value));
    if (list.name == kAccessAcl) {
      CO_ASSIGN_OR_RETURN(const FileStatus status, co_await mount.status(inode));
      change.mode = (status.mode & ~kPermissionBits) | acl.permission_bits();
      if ((status.mode & kSetGroupBit) != 0 && !keeps_set_group(status.gid)) *change.mode &= ~kSetGroupBit;
    }
    if (list.name == kDefaultAcl || !acl.is_minimal()) change.xattrs.push_back(list);
  }
  if (change.xattrs.empty()) {
    // `cp -p` sets a minimal list for every file, which then costs no more than chmod().
    CO_ASSIGN_OR_RETURN(const std::vector<Xattr> xattrs, co_await mount.xattrs(inode));
    if (std::ranges::contains(xattrs, list.name, &Xattr::name)) change.xattrs_gone.push_back(list.name);
  }
  Status changed = co_await change_acl(mount, inode, change, owner);
  if (!changed.is(Code::not_found) || change.xattrs_gone.empty()) co_return changed;
  // Another client has removed the list.
  change.xattrs_gone.clear();
  co_return co_await change_acl(mount, inode, std::move(change), owner);
}

Task<Status> inherit_acls(Mount& mount, MountedInode& directory, NewInode& made, std::uint32_t umask) {
  if (made.type == FileType::symlink) co_return Status();
  Attributes parent;
  CO_ASSIGN_OR_RETURN(parent.xattrs, co_await mount.xattrs(directory));
  if (!Inheritance::of(parent, std::nullopt).pass_acl(made.type, made.mode, made.xattrs))
    made.mode &= ~(umask & kPermissionBits);
  co_return Status();
}

}  // namespace vnetfs::node
