// The operations of FUSE on access control lists.
#include <algorithm>
#include <cerrno>

#include "node/client/mount/mount_acls.h"
#include "tools/mount/fuse_requests.h"

namespace vnetfs::mount {

namespace {

constexpr int kGroupsMax = 65'536;  // NGROUPS_MAX of Linux

// The kernel tells neither the capabilities of the program nor its other groups.
bool keeps_set_group(fuse_req_t request, std::uint32_t gid) {
  const fuse_ctx& program = *fuse_req_ctx(request);
  if (program.uid == 0 || program.gid == gid) return true;
  std::vector<gid_t> groups(kGroupsMax);
  groups.resize(
      static_cast<std::size_t>(std::clamp(fuse_req_getgroups(request, kGroupsMax, groups.data()), 0, kGroupsMax)));
  return std::ranges::find(groups, gid) != groups.end();
}

Task<void> get_acl(FuseServer& server, fuse_req_t request, node::MountedInode& inode, std::string name,
                   std::size_t size_max) {
  auto acl = co_await node::read_acl(server.files(), inode, std::move(name));
  if (!acl.ok()) co_return fail(request, acl.error());
  if (*acl) co_return reply_bytes(request, **acl, size_max);
  fuse_reply_err(request, ENODATA);
}

Task<void> set_acl(FuseServer& server, fuse_req_t request, node::MountedInode& inode, node::Xattr list) {
  node::KeepsSetGroup keeps = [request](std::uint32_t gid) { return keeps_set_group(request, gid); };
  Status set = co_await node::write_acl(server.files(), inode, std::move(list), std::move(keeps));
  if (set.is(Code::too_large)) set = Code::no_space;
  reply_status(request, set);
}

}  // namespace

bool start_get_acl(fuse_req_t request, fuse_ino_t number, const char* name, std::size_t size_max) {
  if (!node::is_acl_name(name)) return false;
  FuseServer& server = server_of(request);
  server.start(request, get_acl(server, request, server.inode(number), name, size_max));
  return true;
}

bool start_set_acl(fuse_req_t request, fuse_ino_t number, const char* name, std::string_view value) {
  if (!node::is_acl_name(name)) return false;
  FuseServer& server = server_of(request);
  server.start(request, set_acl(server, request, server.inode(number), node::Xattr{name, to_vector(as_bytes(value))}));
  return true;
}

}  // namespace vnetfs::mount
