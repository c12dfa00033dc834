// The operations of FUSE that open files.
#include <algorithm>
#include <fstream>

#include "node/client/mount/mount_acls.h"
#include "node/client/mount/snapshot_inodes.h"
#include "tools/mount/fuse_requests.h"

namespace vnetfs::mount {

namespace {

using node::Mount;
using node::MountedInode;
using node::OpenFiles;

constexpr int kGroupsMax = 65'536;  // NGROUPS_MAX of Linux
// How often others may create and remove a name while it is being opened with O_CREAT.
constexpr unsigned kCreateRacesMax = 100;

Task<Result<OpenFiles::Descriptor>> open_file(FuseServer& server, fuse_req_t request, MountedInode& inode,
                                              fuse_file_info& info) {
  const int access = info.flags & O_ACCMODE;
  CO_ASSIGN_OR_RETURN(auto opened, co_await server.open_files().open(inode, (info.flags & O_TRUNC) != 0));
  if (access != O_RDONLY) {
    CO_RETURN_IF_ERROR(node::check_writable(inode));
    CO_RETURN_IF_ERROR(server.open_files().check_unlocked(**opened.descriptor));
  }
  if ((info.flags & O_TRUNC) != 0) CO_RETURN_IF_ERROR(co_await drop_privileges(server, request, *opened.descriptor));
  info.keep_cache = opened.keep_pages ? 1 : 0;
  // Closing any other file may have to release locks that its program has acquired through another descriptor.
  info.noflush = inode.snapshot ? 1 : 0;
  if (Interception::has_untold_size(inode)) co_await server.interception().tell_size(inode);
  // The kernel does not tell when it reads from its pages.
  if (access == O_RDONLY && opened.keep_pages) note_read(server, *opened.descriptor, info.flags);
  co_return std::move(opened.descriptor);
}

void attach(FuseServer& server, fuse_req_t request, fuse_file_info& info, OpenFiles::Use& use) {
  note_opened(request, info, use);
  if ((info.flags & O_ACCMODE) != O_WRONLY) server.open_files().watched().watch(use);
}

Task<void> open(FuseServer& server, fuse_req_t request, MountedInode& inode, fuse_file_info info) {
  auto opened = co_await open_file(server, request, inode, info);
  if (!opened.ok()) co_return fail(request, opened.error());
  attach(server, request, info, **opened);
  reply_opened(request, info, std::move(*opened));
}

// Whether Linux refuses O_CREAT for the files of others in directories such as /tmp.
bool protects_regular_files() {
  std::ifstream setting("/proc/sys/fs/protected_regular");
  return setting.get() != '0';
}

// Whether the mode alone shows that the program may open the file so.
Task<bool> surely_may_open(FuseServer& server, fuse_req_t request, const Mount::Entry& entry, int flags) {
  const node::FileStatus& file = entry.status;
  const uid_t user = fuse_req_ctx(request)->uid;
  if (file.type != node::FileType::regular) co_return false;
  if (user == 0) co_return true;
  const auto& forced = server.options().attributes;
  const bool owns = forced.uid.value_or(file.uid) == user;
  if ((file.mode & (S_ISUID | S_ISGID)) != 0) co_return false;
  const int access = flags & O_ACCMODE;
  const unsigned wanted = (access != O_WRONLY ? 4u : 0u) | (access != O_RDONLY || (flags & O_TRUNC) != 0 ? 2u : 0u);
  if (owns) co_return (file.mode >> 6 & wanted) == wanted;
  if (entry.inode->names == nullptr) co_return false;
  const auto directory = co_await server.files().status(*entry.inode->names->directory);
  if (!directory.ok() || ((directory->mode & S_ISVTX) != 0 && protects_regular_files())) co_return false;
  const auto acl = co_await node::read_acl(server.files(), *entry.inode, std::string(node::kAccessAcl));
  if (!acl.ok() || *acl) co_return false;
  co_return (file.mode >> (is_in_group(request, forced.gid.value_or(file.gid)) ? 3 : 0) & wanted) == wanted;
}

// Another machine has created the file since the kernel looked for it. The kernel checks no permissions after a
// creation. After `stale` it looks the file up and does check them, but it does that only once for each call.
Task<Result<Mount::Created>> open_existing(FuseServer& server, fuse_req_t request, MountedInode& parent,
                                           std::string name, fuse_file_info& info) {
  CO_ASSIGN_OR_RETURN(Mount::Entry entry, co_await server.files().look_up(parent, std::move(name)));
  Result<OpenFiles::Descriptor> opened = Code::stale;
  if (co_await surely_may_open(server, request, entry, info.flags)) {
    opened = co_await open_file(server, request, *entry.inode, info);
    if (opened.is(Code::stale)) opened = Code::not_found;
  }
  Result<node::FileStatus> status = entry.status;
  if (opened.ok()) status = co_await server.files().status(*entry.inode, node::DropPages::later);
  if (opened.ok() && status.ok()) {
    entry.status = *status;
    Mount::Created existing{.entry = entry, .descriptor = std::move(*opened)};
    co_return existing;
  }
  server.files().forget(*entry.inode, 1);
  co_return opened.ok() ? status.error() : opened.error();
}

Task<Result<Mount::Created>> create_or_open(FuseServer& server, fuse_req_t request, MountedInode& parent,
                                            std::string name, node::NewInode made, fuse_file_info& info) {
  if (name == "/") co_return co_await server.files().create_unnamed(parent, std::move(made));
  for (unsigned races = 0; races < kCreateRacesMax; ++races) {
    info.keep_cache = 1;
    auto created = co_await server.files().create(parent, name, made);
    if (!created.is(Code::exists) || (info.flags & O_EXCL) != 0) co_return created;
    auto existing = co_await open_existing(server, request, parent, name, info);
    if (!existing.is(Code::not_found)) co_return existing;
  }
  co_return Code::stale;
}

Task<void> create(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, mode_t mode,
                  fuse_file_info info) {
  if (too_long(request, name)) co_return;
  node::NewInode made = new_inode(request, node::FileType::regular, mode);
  Status inherited = co_await node::inherit_acls(server.files(), parent, made, fuse_req_ctx(request)->umask);
  if (!inherited.ok()) co_return fail(request, inherited.error());
  auto created = co_await create_or_open(server, request, parent, std::move(name), std::move(made), info);
  if (!created.ok()) co_return fail(request, created.error());
  attach(server, request, info, *created->descriptor);
  const fuse_entry_param entry = entry_of(server, created->entry);
  info.fh = server.descriptors().add(std::move(created->descriptor));
  if (fuse_reply_create(request, &entry, &info) == 0) co_return;
  server.inodes().forget(entry.ino, 1);
  server.descriptors().erase(info.fh);
}

}  // namespace

bool is_in_group(fuse_req_t request, std::uint32_t gid) {
  if (fuse_req_ctx(request)->gid == gid) return true;
  std::vector<gid_t> groups(kGroupsMax);
  groups.resize(
      static_cast<std::size_t>(std::clamp(fuse_req_getgroups(request, kGroupsMax, groups.data()), 0, kGroupsMax)));
  return std::ranges::contains(groups, gid);
}

void add_open_operations(fuse_lowlevel_ops& operations) {
  operations.open = start_task<open>;
  operations.create = start_task<create>;
}

}  // namespace vnetfs::mount
