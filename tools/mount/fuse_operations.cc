// The operations of FUSE: each starts a coroutine that calls the mounted file system and replies.
#include <fcntl.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/xattr.h>

#include <cerrno>
#include <cstring>

#include "node/client/mount/mount_acls.h"
#include "node/client/mount/snapshot_inodes.h"
#include "tools/mount/fuse_requests.h"
#include "tools/mount/mounted_path.h"

namespace vnetfs::mount {

namespace {

using node::Mount;
using node::MountedInode;
using node::OpenFiles;

constexpr unsigned kBackgroundRequests = 256;
constexpr unsigned kNoReplace = 1, kExchange = 2;  // RENAME_NOREPLACE and RENAME_EXCHANGE

// A name that is too long is refused here: the cluster does not distinguish it from other invalid names.
bool too_long(fuse_req_t request, const char* name) {
  if (std::strlen(name) <= kNameMax) return false;
  fuse_reply_err(request, ENAMETOOLONG);
  return true;
}

fuse_entry_param entry_of(FuseServer& server, const Mount::Entry& entry) {
  fuse_entry_param out{};
  out.ino = server.number_of(*entry.inode);
  out.attr = stat_of(server.files().access_times().shown(*entry.inode, entry.status));
  out.attr_timeout = server.validity(entry.status.leased_until);
  // A path has several directories, so asking for their names each time would make all programs slower.
  const bool asks_again = entry.cached && !entry.inode->directory();
  out.entry_timeout = asks_again ? 0 : server.validity(Instant());
  return out;
}

void reply_entry(fuse_req_t request, const Result<Mount::Entry>& entry) {
  FuseServer& server = server_of(request);
  if (!entry.ok()) return fail(request, entry.error());
  const Instant began = server.now();
  const fuse_entry_param out = entry_of(server, *entry);
  // An interrupted caller does not learn of the inode.
  const bool told = fuse_reply_entry(request, &out) == 0;
  server.check_suspended(began, *entry->inode);
  if (!told) server.files().forget(*entry->inode, 1);
}

void reply_attributes(fuse_req_t request, MountedInode& inode, const Result<node::FileStatus>& status) {
  if (!status.ok()) return fail(request, status.error());
  FuseServer& server = server_of(request);
  const Instant began = server.now();
  const struct stat out = stat_of(server.files().access_times().shown(inode, *status));
  fuse_reply_attr(request, &out, server.validity(status->leased_until));
  server.check_suspended(began, inode);
}

node::NewInode new_inode(fuse_req_t request, node::FileType type, mode_t mode) {
  node::NewInode made;
  made.type = type;
  made.mode = mode & node::kModeMask;
  made.uid = fuse_req_ctx(request)->uid;
  made.gid = fuse_req_ctx(request)->gid;
  return made;
}

// Names.

Task<void> look_up(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name) {
  reply_entry(request, co_await server.files().look_up(parent, std::move(name)));
}
void on_lookup(fuse_req_t request, fuse_ino_t parent, const char* name) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  server.start(request, look_up(server, request, server.inode(parent), name));
}

void on_forget(fuse_req_t request, fuse_ino_t number, std::uint64_t count) {
  FuseServer& server = server_of(request);
  server.files().forget(server.inode(number), count);
  fuse_reply_none(request);
}
void on_forget_multi(fuse_req_t request, std::size_t count, fuse_forget_data* forgets) {
  FuseServer& server = server_of(request);
  for (std::size_t i = 0; i < count; ++i) server.files().forget(server.inode(forgets[i].ino), forgets[i].nlookup);
  fuse_reply_none(request);
}

Task<void> make(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, node::NewInode made) {
  Status inherited = co_await node::inherit_acls(server.files(), parent, made, fuse_req_ctx(request)->umask);
  if (!inherited.ok()) co_return fail(request, inherited.error());
  reply_entry(request, co_await server.files().make(parent, std::move(name), std::move(made)));
}
void start_make(fuse_req_t request, fuse_ino_t parent, const char* name, node::NewInode made) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  server.start(request, make(server, request, server.inode(parent), name, std::move(made)));
}
void on_mknod(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
  node::NewInode made = new_inode(request, type_of(mode), mode);
  made.device = device;
  start_make(request, parent, name, std::move(made));
}
void on_mkdir(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode) {
  start_make(request, parent, name, new_inode(request, node::FileType::directory, mode));
}
void on_symlink(fuse_req_t request, const char* target, fuse_ino_t parent, const char* name) {
  node::NewInode made = new_inode(request, node::FileType::symlink, node::kModeMask);
  made.target = target;
  start_make(request, parent, name, std::move(made));
}

Task<void> link(FuseServer& server, fuse_req_t request, MountedInode& inode, MountedInode& parent, std::string name) {
  auto linked = co_await server.files().link(inode, parent, std::move(name));
  if (linked.is(Code::too_large)) {
    fuse_reply_err(request, EMLINK);
  } else {
    reply_entry(request, linked);
  }
}
void on_link(fuse_req_t request, fuse_ino_t number, fuse_ino_t parent, const char* name) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  server.start(request, link(server, request, server.inode(number), server.inode(parent), name));
}

Task<void> remove(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name,
                  node::RemoveWhat what) {
  reply_status(request, co_await server.files().remove(parent, std::move(name), what));
}
void on_unlink(fuse_req_t request, fuse_ino_t parent, const char* name) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  server.start(request, remove(server, request, server.inode(parent), name, node::RemoveWhat::file));
}
void on_rmdir(fuse_req_t request, fuse_ino_t parent, const char* name) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  server.start(request, remove(server, request, server.inode(parent), name, node::RemoveWhat::directory));
}

Task<void> rename(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name,
                  MountedInode& to_parent, std::string to_name, node::RenameMode mode) {
  reply_status(request, co_await server.files().rename(parent, std::move(name), to_parent, std::move(to_name), mode));
}
void on_rename(fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t to_parent, const char* to_name,
               unsigned flags) {
  if (too_long(request, name) || too_long(request, to_name)) return;
  node::RenameMode mode = node::RenameMode::replace;
  if (flags == kNoReplace) mode = node::RenameMode::no_replace;
  if (flags == kExchange) mode = node::RenameMode::exchange;
  if (flags != 0 && mode == node::RenameMode::replace) {
    fuse_reply_err(request, EINVAL);
    return;
  }
  FuseServer& server = server_of(request);
  server.start(request, rename(server, request, server.inode(parent), name, server.inode(to_parent), to_name, mode));
}

Task<void> read_link(FuseServer& server, fuse_req_t request, MountedInode& inode) {
  auto target = co_await server.files().read_link(inode);
  if (!target.ok()) co_return fail(request, target.error());
  fuse_reply_readlink(request, target->c_str());
}
void on_readlink(fuse_req_t request, fuse_ino_t number) {
  FuseServer& server = server_of(request);
  server.start(request, read_link(server, request, server.inode(number)));
}

// Attributes.

Task<void> get_attributes(FuseServer& server, fuse_req_t request, MountedInode& inode) {
  reply_attributes(request, inode, co_await server.files().status(inode));
}
void on_getattr(fuse_req_t request, fuse_ino_t number, fuse_file_info*) {
  FuseServer& server = server_of(request);
  server.start(request, get_attributes(server, request, server.inode(number)));
}

Task<void> set_attributes(FuseServer& server, fuse_req_t request, MountedInode& inode, AttributeRequest wanted) {
  reply_attributes(request, inode, co_await server.files().set(inode, std::move(wanted.change), wanted.size));
}
void on_setattr(fuse_req_t request, fuse_ino_t number, struct stat* wanted, int to_set, fuse_file_info*) {
  if ((to_set & FUSE_SET_ATTR_SIZE) != 0 && too_large(request, wanted->st_size, 0)) return;
  FuseServer& server = server_of(request);
  AttributeRequest change = change_of(*wanted, to_set, server.wall_now());
  server.start(request, set_attributes(server, request, server.inode(number), std::move(change)));
}

Task<void> get_xattr(FuseServer& server, fuse_req_t request, MountedInode& inode, std::string name,
                     std::size_t size_max) {
  auto xattrs = co_await server.files().xattrs(inode);
  if (!xattrs.ok()) co_return fail(request, xattrs.error());
  for (const node::Xattr& xattr : *xattrs)
    if (xattr.name == name) co_return reply_bytes(request, xattr.value, size_max);
  fuse_reply_err(request, ENODATA);
}
void on_getxattr(fuse_req_t request, fuse_ino_t number, const char* name, std::size_t size_max) {
  if (start_get_acl(request, number, name, size_max)) return;
  FuseServer& server = server_of(request);
  if (number == FUSE_ROOT_ID && name == kLocationXattr)
    return reply_bytes(request, as_bytes(server.options().location()), size_max);
  server.start(request, get_xattr(server, request, server.inode(number), name, size_max));
}

Task<void> list_xattrs(FuseServer& server, fuse_req_t request, MountedInode& inode, std::size_t size_max) {
  auto xattrs = co_await server.files().xattrs(inode);
  if (!xattrs.ok()) co_return fail(request, xattrs.error());
  std::string names;
  for (const node::Xattr& xattr : *xattrs) names.append(xattr.name).push_back('\0');
  reply_bytes(request, as_bytes(names), size_max);
}
void on_listxattr(fuse_req_t request, fuse_ino_t number, std::size_t size_max) {
  FuseServer& server = server_of(request);
  server.start(request, list_xattrs(server, request, server.inode(number), size_max));
}

Task<void> change_xattr(FuseServer& server, fuse_req_t request, MountedInode& inode, node::AttributeChange change) {
  auto set = co_await server.files().set(inode, std::move(change), std::nullopt);
  if (set.is(Code::not_found)) {
    fuse_reply_err(request, ENODATA);
  } else if (set.is(Code::too_large)) {
    fuse_reply_err(request, ENOSPC);
  } else {
    fuse_reply_err(request, set.ok() ? 0 : errno_of(set.error()));
  }
}
void on_setxattr(fuse_req_t request, fuse_ino_t number, const char* name, const char* value, std::size_t size,
                 int flags) {
  if (start_set_acl(request, number, name, std::string_view(value, size))) return;
  FuseServer& server = server_of(request);
  node::AttributeChange change;
  node::Xattr& xattr = change.xattrs.emplace_back();
  xattr.name = name;
  xattr.value = to_vector(as_bytes(std::string_view(value, size)));
  change.xattrs_new = (flags & XATTR_CREATE) != 0;
  change.xattrs_there = (flags & XATTR_REPLACE) != 0;
  server.start(request, change_xattr(server, request, server.inode(number), std::move(change)));
}
void on_removexattr(fuse_req_t request, fuse_ino_t number, const char* name) {
  if (start_set_acl(request, number, name, std::string_view())) return;
  FuseServer& server = server_of(request);
  node::AttributeChange change;
  change.xattrs_gone.emplace_back(name);
  server.start(request, change_xattr(server, request, server.inode(number), std::move(change)));
}

// Files. The handle of an open file is its OpenFiles::Use.

void note_read(FuseServer& server, OpenFiles::Use& use, int flags) {
  if (server.options().access_times && (flags & O_NOATIME) == 0) server.files().access_times().note_read(use.inode());
}

void reply_open(fuse_req_t request, fuse_file_info info, OpenFiles::Descriptor descriptor) {
  info.fh = reinterpret_cast<std::uint64_t>(descriptor.get());
  if (fuse_reply_open(request, &info) == 0) (void)descriptor.release();  // deleted by on_release()
}

Task<void> open(FuseServer& server, fuse_req_t request, MountedInode& inode, fuse_file_info info) {
  const Status writable = node::check_writable(inode);
  if ((info.flags & O_ACCMODE) != O_RDONLY && !writable.ok()) co_return fail(request, writable.error());
  auto opened = co_await server.files().files().open(inode, (info.flags & O_TRUNC) != 0);
  if (!opened.ok()) co_return fail(request, opened.error());
  info.keep_cache = opened->keep_pages ? 1 : 0;
  choose_direct(info, *opened->descriptor);
  if ((info.flags & O_ACCMODE) != O_WRONLY) server.files().files().watched().watch(*opened->descriptor);
  // The kernel does not tell when it reads from its pages.
  if ((info.flags & O_ACCMODE) == O_RDONLY && opened->keep_pages) note_read(server, *opened->descriptor, info.flags);
  reply_open(request, info, std::move(opened->descriptor));
}
void on_open(fuse_req_t request, fuse_ino_t number, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, open(server, request, server.inode(number), *info));
}

Task<void> create(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, node::NewInode made,
                  fuse_file_info info) {
  const bool exclusive = (info.flags & O_EXCL) != 0;
  Status inherited = co_await node::inherit_acls(server.files(), parent, made, fuse_req_ctx(request)->umask);
  if (!inherited.ok()) co_return fail(request, inherited.error());
  auto created = co_await server.files().create(parent, std::move(name), std::move(made), exclusive);
  if (!created.ok()) co_return fail(request, created.error());
  info.fh = reinterpret_cast<std::uint64_t>(created->descriptor.get());
  info.keep_cache = 1;
  choose_direct(info, *created->descriptor);
  if ((info.flags & O_ACCMODE) != O_WRONLY) server.files().files().watched().watch(*created->descriptor);
  const fuse_entry_param entry = entry_of(server, created->entry);
  if (fuse_reply_create(request, &entry, &info) == 0) {
    (void)created->descriptor.release();  // deleted by on_release()
  } else {
    server.files().forget(*created->entry.inode, 1);
  }
}
void on_create(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* info) {
  if (too_long(request, name)) return;
  FuseServer& server = server_of(request);
  node::NewInode made = new_inode(request, node::FileType::regular, mode);
  server.start(request, create(server, request, server.inode(parent), name, std::move(made), *info));
}

Task<void> release(FuseServer& server, fuse_req_t request, OpenFiles::Descriptor descriptor) {
  reply_status(request, co_await server.files().files().locks().unlock_all(*descriptor));
}
void on_release(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  OpenFiles::Descriptor descriptor(&use_of(*info));
  if (descriptor->has_locks()) {
    FuseServer& server = server_of(request);
    return server.start(request, release(server, request, std::move(descriptor)));
  }
  descriptor.reset();
  fuse_reply_err(request, 0);
}

Task<void> read(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, std::uint64_t offset, std::size_t size) {
  auto bytes = co_await server.files().files().read(use, offset, size);
  if (!bytes.ok()) co_return fail(request, bytes.error());
  std::vector<iovec> parts;
  for (const Buffer& part : *bytes) parts.push_back({const_cast<std::uint8_t*>(part.data()), part.size()});
  for (const iovec& part : parts) server.counts().bytes_read += part.iov_len;
  fuse_reply_iov(request, parts.data(), static_cast<int>(parts.size()));
}
void on_read(fuse_req_t request, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  note_read(server, use_of(*info), info->flags);
  use_of(*info)->watch.uncached_from = UINT64_MAX;
  server.start(request, read(server, request, use_of(*info), static_cast<std::uint64_t>(offset), size));
}

Task<void> sync(FuseServer& server, fuse_req_t request, OpenFiles::Use& use) {
  reply_status(request, co_await server.files().files().sync(use));
}
Task<void> close(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, std::uint64_t owner) {
  Status stored = co_await server.files().files().flush(use);
  Status unlocked = co_await server.files().files().locks().unlock_closed(use, owner);
  reply_status(request, stored.ok() ? unlocked : stored);
}
void on_flush(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start_close(request, close(server, request, use_of(*info), info->lock_owner));
}
void on_fsync(fuse_req_t request, fuse_ino_t, int, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, sync(server, request, use_of(*info)));
}

Task<void> seek(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, std::uint64_t offset, bool hole) {
  auto found = co_await server.files().files().find(use, offset, hole);
  if (found.ok()) {
    fuse_reply_lseek(request, static_cast<off_t>(*found));
  } else {
    fuse_reply_err(request, found.is(Code::not_found) ? ENXIO : errno_of(found.error()));
  }
}
void on_lseek(fuse_req_t request, fuse_ino_t, off_t offset, int whence, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, seek(server, request, use_of(*info), static_cast<std::uint64_t>(offset), whence == SEEK_HOLE));
}

Task<void> copy(FuseServer& server, fuse_req_t request, OpenFiles::Use& from, std::uint64_t from_offset,
                OpenFiles::Use& to, std::uint64_t to_offset, std::size_t length) {
  auto copied = co_await server.files().files().copy(from, from_offset, to, to_offset, length);
  if (!copied.ok()) co_return fail(request, copied.error());
  fuse_reply_write(request, *copied);
}
// If that is not supported, the kernel copies the bytes.
void on_copy_file_range(fuse_req_t request, fuse_ino_t, off_t from_offset, fuse_file_info* from, fuse_ino_t,
                        off_t to_offset, fuse_file_info* to, std::size_t length, int) {
  FuseServer& server = server_of(request);
  server.start(request, copy(server, request, use_of(*from), static_cast<std::uint64_t>(from_offset), use_of(*to),
                             static_cast<std::uint64_t>(to_offset), length));
}

// Directories. The handle of an open directory is its stream. Positions 1 and 2 are behind "." and "..".

node::DirectoryStream& stream_of(const fuse_file_info& info) {
  return *reinterpret_cast<node::DirectoryStream*>(info.fh);
}

Task<void> open_directory(FuseServer& server, fuse_req_t request, MountedInode& directory, fuse_file_info info) {
  // Of syncfs(), the mount learns only that a program opens the mount point for it.
  const bool may_sync = &directory == &server.files().root() && (info.flags & O_DIRECTORY) == 0;
  Status stored;
  if (may_sync) stored = co_await server.files().entries().store_all();
  if (!stored.ok()) co_return fail(request, stored.error());
  std::unique_ptr<node::DirectoryStream> stream = server.files().open_directory(directory);
  info.fh = reinterpret_cast<std::uint64_t>(stream.get());
  if (fuse_reply_open(request, &info) == 0) (void)stream.release();  // deleted by on_releasedir()
}
void on_opendir(fuse_req_t request, fuse_ino_t number, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, open_directory(server, request, server.inode(number), *info));
}
void on_releasedir(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  delete &stream_of(*info);
  fuse_reply_err(request, 0);
}

// Entries in the form that the kernel reads.
class EntryBuffer {
 public:
  EntryBuffer(FuseServer& server, fuse_req_t request, std::size_t size_max, bool details)
      : server_(server), request_(request), details_(details), bytes_(size_max) {}

  // Returns false if there is no room for another entry with this name.
  bool fits(const std::string& name) const {
    const std::size_t size = details_ ? fuse_add_direntry_plus(request_, nullptr, 0, name.c_str(), nullptr, 0)
                                      : fuse_add_direntry(request_, nullptr, 0, name.c_str(), nullptr, 0);
    return used_ + size <= bytes_.size();
  }
  void add_dots(const char* name, const MountedInode& directory, off_t next) {
    fuse_entry_param entry{};
    entry.attr.st_mode = S_IFDIR;
    entry.attr.st_ino = node::inode_number(directory.id);
    add(name, entry, next);
  }
  void add_listed(MountedInode& directory, const node::DirectoryStream::Listed& listed, off_t next) {
    fuse_entry_param entry{};
    entry.attr = stat_of(node::status_of(listed.entry->inode));
    if (details_) {
      const Mount::Entry known = server_.files().listed(directory, listed);
      // Otherwise, the kernel only learns the name and the type.
      if (known.inode != nullptr) entry = entry_of(server_, known);
    }
    add(listed.entry->name.c_str(), entry, next);
  }
  void reply() { fuse_reply_buf(request_, bytes_.data(), used_); }
  bool empty() const { return used_ == 0; }

 private:
  void add(const char* name, const fuse_entry_param& entry, off_t next) {
    char* at = bytes_.data() + used_;
    const std::size_t size_max = bytes_.size() - used_;
    used_ += details_ ? fuse_add_direntry_plus(request_, at, size_max, name, &entry, next)
                      : fuse_add_direntry(request_, at, size_max, name, &entry.attr, next);
  }

  FuseServer& server_;
  fuse_req_t request_;
  const bool details_;
  std::vector<char> bytes_;
  std::size_t used_ = 0;
};

Task<void> read_directory(FuseServer& server, fuse_req_t request, node::DirectoryStream& stream, std::size_t size_max,
                          off_t offset, bool details) {
  EntryBuffer out(server, request, size_max, details);
  const MountedInode& directory = stream.directory();
  if (offset == 0) out.add_dots(".", directory, ++offset);
  if (offset == 1) out.add_dots("..", directory.names != nullptr ? *directory.names->directory : directory, ++offset);
  while (true) {
    auto listed = co_await stream.read(static_cast<std::uint64_t>(offset - 2));
    if (!listed.ok() && out.empty()) co_return fail(request, listed.error());
    if (!listed.ok() || listed->entry == nullptr || !out.fits(listed->entry->name)) break;
    offset = static_cast<off_t>(listed->next) + 2;
    out.add_listed(stream.directory(), *listed, offset);
  }
  out.reply();
}
void on_readdir(fuse_req_t request, fuse_ino_t, std::size_t size_max, off_t offset, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, read_directory(server, request, stream_of(*info), size_max, offset, false));
}
void on_readdirplus(fuse_req_t request, fuse_ino_t, std::size_t size_max, off_t offset, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start(request, read_directory(server, request, stream_of(*info), size_max, offset, true));
}

// The file system.

Task<void> read_space(FuseServer& server, fuse_req_t request, MountedInode& inode) {
  auto space = co_await server.options().space();
  if (!space.ok()) co_return fail(request, space.error());
  auto quotas = co_await server.files().quotas().headroom_at(inode);
  // The program must not wait a second time for nodes that cannot be reached.
  if (quotas.is(Code::cancelled) || quotas.is(Code::timed_out) || quotas.is(Code::unreachable))
    co_return fail(request, quotas.error());
  const node::QuotaHeadroom headroom = quotas.ok() ? *quotas : node::QuotaHeadroom();
  // Programs compare it with the sizes of files.
  auto known = co_await server.files().copies_of(inode);
  const std::uint64_t copies = known.ok() ? *known : node::FilePolicy().replicas;
  const std::uint64_t left = (space->capacity - std::min(space->capacity, space->used)) / copies;
  struct statvfs out {};
  out.f_bsize = out.f_frsize = 4 * kKiB;
  out.f_blocks = space->capacity / copies / out.f_frsize;
  out.f_bfree = out.f_bavail = left / out.f_frsize;
  if (headroom.limit.bytes != node::kUnlimited) {
    out.f_blocks = headroom.limit.bytes / out.f_frsize;
    out.f_bfree = headroom.left.bytes / out.f_frsize;
    out.f_bavail = std::min(out.f_bavail, out.f_bfree);
  }
  if (headroom.limit.files != node::kUnlimited) {
    out.f_files = headroom.limit.files;
    out.f_ffree = out.f_favail = headroom.left.files;
  }
  out.f_namemax = kNameMax;
  fuse_reply_statfs(request, &out);
}
void on_statfs(fuse_req_t request, fuse_ino_t number) {
  FuseServer& server = server_of(request);
  server.start(request, read_space(server, request, server.inode(number)));
}

void on_init(void* server, fuse_conn_info* connection) {
  // Splicing needs blocking pipes. The kernel removes set-user-ID bits itself, through setattr. This program says when
  // pages are outdated.
  connection->want &= ~static_cast<unsigned>(FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE |
                                             FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_AUTO_INVAL_DATA);
  connection->want |= connection->capable & (FUSE_CAP_EXPLICIT_INVAL_DATA | FUSE_CAP_CACHE_SYMLINKS);
  // The umask does not apply in a directory with a default access control list.
  connection->want |= connection->capable & (FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK);
  connection->max_background = kBackgroundRequests;
  connection->congestion_threshold = kBackgroundRequests;
  static_cast<FuseServer*>(server)->initialized();
}

}  // namespace

const fuse_lowlevel_ops& fuse_operations() {
  static const fuse_lowlevel_ops operations = [] {
    fuse_lowlevel_ops all{};
    all.init = on_init;
    all.lookup = on_lookup;
    all.forget = on_forget;
    all.forget_multi = on_forget_multi;
    all.mknod = on_mknod;
    all.mkdir = on_mkdir;
    all.symlink = on_symlink;
    all.link = on_link;
    all.unlink = on_unlink;
    all.rmdir = on_rmdir;
    all.rename = on_rename;
    all.readlink = on_readlink;
    all.getattr = on_getattr;
    all.setattr = on_setattr;
    all.getxattr = on_getxattr;
    all.listxattr = on_listxattr;
    all.setxattr = on_setxattr;
    all.removexattr = on_removexattr;
    all.open = on_open;
    all.create = on_create;
    all.release = on_release;
    all.read = on_read;
    add_write_operation(all);
    all.flush = on_flush;
    all.fsync = on_fsync;
    add_space_operations(all);
    all.lseek = on_lseek;
    all.copy_file_range = on_copy_file_range;
    add_lock_operations(all);
    all.opendir = on_opendir;
    all.releasedir = on_releasedir;
    all.readdir = on_readdir;
    all.readdirplus = on_readdirplus;
    all.statfs = on_statfs;
    add_trash_operations(all);
    return all;
  }();
  return operations;
}

}  // namespace vnetfs::mount
