// The operations of FUSE: each starts a coroutine that calls the mounted file system and replies.
#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/xattr.h>

#include <algorithm>
#include <cerrno>

#include "node/client/mount/mount_acls.h"
#include "node/client/mount/snapshot_inodes.h"
#include "tools/mount/fuse_requests.h"
#include "tools/mount/mounted_path.h"
#include "tools/mount/privileges.h"

namespace vnetfs::mount {

namespace {

using node::Mount;
using node::MountedInode;
using node::OpenFiles;
using Reply = KernelAttributes::Reply;

constexpr unsigned kBackgroundRequests = 256;
constexpr unsigned kNoReplace = 1, kExchange = 2, kWhiteout = 4;  // the flags of renameat2()

void reply_entry(fuse_req_t request, const Result<Mount::Entry>& entry) {
  FuseServer& server = server_of(request);
  if (!entry.ok()) return fail(request, entry.error());
  const Instant began = server.now();
  const fuse_entry_param out = entry_of(server, *entry);
  const int thread = fuse_req_ctx(request)->pid;
  server.attributes().note_look_up(thread, *entry);
  const bool moved = entry->inode->directory() && server.inodes().note_name(*entry->inode);
  // An interrupted caller does not learn of the inode.
  const bool told = fuse_reply_entry(request, &out) == 0;
  server.check_suspended(began, *entry->inode);
  if (moved && !server.own_calls().is_own_thread(thread)) server.own_calls().move(*entry->inode, thread);
  if (!told) server.inodes().forget(out.ino, 1);
}

void reply_attributes(fuse_req_t request, MountedInode& inode, const Result<node::FileStatus>& status, Reply reply) {
  if (!status.ok()) return fail(request, status.error());
  FuseServer& server = server_of(request);
  const Instant began = server.now();
  const auto shown = server.attributes().show(inode, *status, reply);
  if (shown.ignored) server.outdate_request(inode);
  fuse_reply_attr(request, &shown.attributes, shown.timeout);
  server.check_suspended(began, inode);
}

// Names.

Task<void> look_up(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name) {
  if (too_long(request, name)) co_return;
  const int thread = fuse_req_ctx(request)->pid;
  if (server.own_calls().is_moving_for(thread)) co_await server.own_calls().await_moves(thread);
  reply_entry(request, co_await server.files().look_up(parent, std::move(name)));
}

Task<void> reply_found(fuse_req_t request, Task<Result<Mount::Entry>> search) {
  reply_entry(request, co_await std::move(search));
}

// The kernel asks for "." and ".." only to open a file handle, whose number may be unknown here.
void on_lookup(fuse_req_t request, fuse_ino_t number, const char* name) {
  FuseServer& server = server_of(request);
  const std::string_view text = name;
  if (text == ".") return server.start(request, reply_found(request, server.inodes().look_up(number)));
  if (text == "..") return server.start(request, reply_found(request, server.inodes().look_up_parent(number)));
  start_task<look_up>(request, number, name);
}

void on_forget(fuse_req_t request, fuse_ino_t number, std::uint64_t count) {
  server_of(request).inodes().forget(number, count);
  fuse_reply_none(request);
}
void on_forget_multi(fuse_req_t request, std::size_t count, fuse_forget_data* forgets) {
  FuseServer& server = server_of(request);
  for (std::size_t i = 0; i < count; ++i) server.inodes().forget(forgets[i].ino, forgets[i].nlookup);
  fuse_reply_none(request);
}

Task<void> make(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, node::NewInode made) {
  if (too_long(request, name)) co_return;
  Status inherited = co_await node::inherit_acls(server.files(), parent, made, fuse_req_ctx(request)->umask);
  if (!inherited.ok()) co_return fail(request, inherited.error());
  reply_entry(request, co_await server.files().make(parent, std::move(name), std::move(made)));
}
Task<void> make_node(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, mode_t mode,
                     dev_t device) {
  node::NewInode made = new_inode(request, type_of(mode), mode);
  made.device = device;
  return make(server, request, parent, std::move(name), std::move(made));
}
Task<void> make_directory(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, mode_t mode) {
  return make(server, request, parent, std::move(name), new_inode(request, node::FileType::directory, mode));
}
void on_symlink(fuse_req_t request, const char* target, fuse_ino_t parent, const char* name) {
  node::NewInode made = new_inode(request, node::FileType::symlink, node::kModeMask);
  made.target = target;
  FuseServer& server = server_of(request);
  server.start(request, make(server, request, server.inode(parent), name, std::move(made)));
}

Task<void> link(FuseServer& server, fuse_req_t request, MountedInode& inode, fuse_ino_t parent, std::string name) {
  if (too_long(request, name)) co_return;
  auto linked = co_await server.files().link(inode, server.inode(parent), std::move(name));
  if (linked.is(Code::too_large)) co_return refuse(request, EMLINK);
  reply_entry(request, linked);
}

template <node::RemoveWhat what>
Task<void> remove(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name) {
  if (too_long(request, name)) co_return;
  const fuse_ino_t number = server.inodes().number_at(parent, name);
  const Status removed = co_await server.files().remove(parent, name, what);
  if (removed.ok()) server.inodes().record_names(number, parent, name);
  reply_status(request, removed);
}

Task<void> rename(FuseServer& server, fuse_req_t request, MountedInode& parent, std::string name, fuse_ino_t to_number,
                  std::string to_name, unsigned flags) {
  if (too_long(request, name) || too_long(request, to_name)) co_return;
  node::RenameMode mode = node::RenameMode::replace;
  const node::NewInode owner = new_inode(request, node::FileType::character_device, 0);
  std::optional<node::Attributes> whiteout;
  if ((flags & kWhiteout) != 0) whiteout = node::Attributes{.uid = owner.uid, .gid = owner.gid};
  flags &= ~kWhiteout;
  if (flags == kNoReplace) mode = node::RenameMode::no_replace;
  if (flags == kExchange) mode = node::RenameMode::exchange;
  if (flags != 0 && mode == node::RenameMode::replace) co_return refuse(request, EINVAL);
  MountedInode& to_parent = server.inode(to_number);
  KernelInodes& inodes = server.inodes();
  const fuse_ino_t moved = inodes.number_at(parent, name), replaced = inodes.number_at(to_parent, to_name);
  const Status renamed = co_await server.files().rename(parent, name, to_parent, to_name, mode, whiteout);
  if (renamed.ok()) inodes.record_names(moved, parent, name);
  // The kernel moves these itself.
  for (const fuse_ino_t number : {moved, replaced})
    if (const MountedInode* inode = inodes.find(number); renamed.ok() && inode != nullptr && inode->directory())
      (void)inodes.note_name(*inode);
  if (renamed.ok()) inodes.record_names(replaced, to_parent, to_name);
  reply_status(request, renamed);
}

Task<void> read_link(FuseServer& server, fuse_req_t request, MountedInode& inode) {
  auto target = co_await server.files().read_link(inode);
  if (!target.ok()) co_return fail(request, target.error());
  fuse_reply_readlink(request, target->c_str());
}

// Attributes.

Task<void> get_attributes(FuseServer& server, fuse_req_t request, MountedInode& inode, fuse_file_info info) {
  const int thread = fuse_req_ctx(request)->pid;
  const bool own = server.own_calls().is_own_thread(thread);
  // Of the requests of programs, only reads, writes and seeks name their file.
  const Reply reply = info.fh != 0 || own ? Reply::to_kernel : Reply::to_program;
  if (Interception::has_untold_size(inode)) co_await server.interception().tell_size(inode);
  if (const auto known = server.attributes().status_in_call(thread, inode))
    co_return reply_attributes(request, inode, *known, reply);
  auto status = co_await server.files().status(inode, node::DropPages::by_reply);
  if (!own && OwnCalls::may_be_too_long(inode)) {
    co_await server.own_calls().shorten(inode);
    status = co_await server.files().status(inode, node::DropPages::by_reply);
  }
  reply_attributes(request, inode, status, reply);
}

// The user to whom the file must belong, if the kernel has checked that.
std::optional<std::uint32_t> required_owner(FuseServer& server, fuse_req_t request) {
  const fuse_ctx& program = *fuse_req_ctx(request);
  if (program.uid == 0 || server.options().attributes.uid || overrides_owner(program.pid)) return std::nullopt;
  return program.uid;
}

// A truncation does that, and chown(), which may set nothing at all. But such a request also precedes a write to a file
// with capabilities.
bool removes_set_id(fuse_req_t request, const MountedInode& inode, const AttributeRequest& wanted) {
  if (inode.directory() || wanted.change.mode) return false;
  if (wanted.size || wanted.change.empty()) return !writer_of(request).keeps_set_id();
  return wanted.change.uid || wanted.change.gid;
}

Task<void> set_attributes(FuseServer& server, fuse_req_t request, MountedInode& inode, struct stat values, int to_set,
                          fuse_file_info) {
  if ((to_set & FUSE_SET_ATTR_SIZE) != 0 && too_large(request, values.st_size, 0)) co_return;
  AttributeRequest wanted = change_of(values, to_set, server.wall_now());
  Mount& files = server.files();
  std::optional<std::uint32_t> owner;
  if (wanted.needs_owner) owner = required_owner(server, request);
  if (removes_set_id(request, inode, wanted)) {
    const auto current = co_await files.status(inode);
    if (!current.ok()) co_return fail(request, current.error());
    // For chown(-1, -1), the kernel checks no permission. It sends the same before it changes the content.
    const bool bare = wanted.change.empty() && !wanted.size;
    if (!bare || required_owner(server, request).value_or(current->uid) == current->uid)
      wanted.change.mode = without_set_id(current->mode);
  }
  auto set = co_await files.set(inode, wanted.change, wanted.size, owner);
  if (!set.ok() && node::is_not_owner(set.error())) {
    const auto current = co_await files.status(inode);
    if (current.ok() && only_drops_privileges(wanted.change, current->mode))
      set = co_await files.set(inode, wanted.change, wanted.size);
  }
  reply_attributes(request, inode, set, Reply::to_change);
}

// Extended attributes and access control lists.

Task<void> get_acl(FuseServer& server, fuse_req_t request, MountedInode& inode, std::string name,
                   std::size_t size_max) {
  if (server.attributes().is_plain_in_call(fuse_req_ctx(request)->pid, inode)) co_return refuse(request, ENODATA);
  auto acl = co_await node::read_acl(server.files(), inode, std::move(name));
  if (!acl.ok()) co_return fail(request, acl.error());
  if (*acl) co_return reply_bytes(request, **acl, size_max);
  fuse_reply_err(request, ENODATA);
}

Task<void> set_acl(FuseServer& server, fuse_req_t request, MountedInode& inode, node::Xattr list) {
  node::KeepsSetGroup keeps = [request](std::uint32_t gid) {
    return fuse_req_ctx(request)->uid == 0 || is_in_group(request, gid);
  };
  Status set = co_await node::write_acl(server.files(), inode, std::move(list), std::move(keeps),
                                        required_owner(server, request));
  if (set.is(Code::too_large)) set = Code::no_space;
  reply_status(request, set);
}

Task<void> get_xattr(FuseServer& server, fuse_req_t request, MountedInode& inode, std::string name,
                     std::size_t size_max) {
  if (node::is_acl_name(name)) co_return co_await get_acl(server, request, inode, std::move(name), size_max);
  if (&inode == &server.files().root() && name == kLocationXattr)
    co_return reply_bytes(request, as_bytes(server.options().location()), size_max);
  auto xattrs = co_await server.files().xattrs(inode);
  if (!xattrs.ok()) co_return fail(request, xattrs.error());
  for (const node::Xattr& xattr : *xattrs)
    if (xattr.name == name) co_return reply_bytes(request, xattr.value, size_max);
  fuse_reply_err(request, ENODATA);
}

Task<void> list_xattrs(FuseServer& server, fuse_req_t request, MountedInode& inode, std::size_t size_max) {
  auto xattrs = co_await server.files().xattrs(inode);
  if (!xattrs.ok()) co_return fail(request, xattrs.error());
  std::string names;
  for (const node::Xattr& xattr : *xattrs) names.append(xattr.name).push_back('\0');
  reply_bytes(request, as_bytes(names), size_max);
}

Task<void> change_xattr(FuseServer& server, fuse_req_t request, MountedInode& inode, node::AttributeChange change) {
  auto set = co_await server.files().set(inode, std::move(change), std::nullopt);
  if (set.is(Code::not_found)) co_return refuse(request, ENODATA);
  if (set.is(Code::too_large)) co_return refuse(request, ENOSPC);
  fuse_reply_err(request, set.ok() ? 0 : errno_of(set.error()));
}
void on_setxattr(fuse_req_t request, fuse_ino_t number, const char* name, const char* value, std::size_t size,
                 int flags) {
  FuseServer& server = server_of(request);
  node::Xattr xattr{name, to_vector(as_bytes(std::string_view(value, size)))};
  if (node::is_acl_name(name)) return server.start(request, set_acl(server, request, server.inode(number), xattr));
  node::AttributeChange change;
  change.xattrs.push_back(std::move(xattr));
  change.xattrs_new = (flags & XATTR_CREATE) != 0;
  change.xattrs_there = (flags & XATTR_REPLACE) != 0;
  server.start(request, change_xattr(server, request, server.inode(number), std::move(change)));
}
Task<void> remove_xattr(FuseServer& server, fuse_req_t request, MountedInode& inode, std::string name) {
  if (node::is_acl_name(name)) return set_acl(server, request, inode, {.name = std::move(name)});
  node::AttributeChange change;
  change.xattrs_gone.push_back(std::move(name));
  return change_xattr(server, request, inode, std::move(change));
}

// Files.

Task<void> release(FuseServer& server, fuse_req_t request, OpenFiles::Descriptor descriptor) {
  reply_status(request, co_await server.open_files().locks().unlock_all(*descriptor));
}
void on_release(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  OpenFiles::Descriptor descriptor = server.descriptors().take<OpenFiles::Use>(info->fh);
  if (descriptor->has_locks()) return server.start(request, release(server, request, std::move(descriptor)));
  descriptor.reset();
  fuse_reply_err(request, 0);
}

Task<void> read(FuseServer& server, fuse_req_t request, MountedInode&, std::size_t size, off_t offset,
                fuse_file_info info) {
  OpenFiles::Use& use = use_of(request, info);
  note_read(server, use, info.flags);
  use->watch.uncached_from = UINT64_MAX;
  if (use.direct) {
    // The kernel has not asked for the attributes. It may have locked pages, for mmap().
    const auto current = co_await server.open_files().status(use.inode(), node::DropPages::later);
    if (!current.ok()) co_return fail(request, current.error());
  }
  use->watch.recent_reads.add({static_cast<std::uint64_t>(offset), size}, fuse_req_ctx(request)->pid);
  auto bytes = co_await server.open_files().read(use, static_cast<std::uint64_t>(offset), size);
  if (!bytes.ok()) co_return fail(request, bytes.error());
  std::vector<iovec> parts;
  for (const Buffer& part : *bytes) parts.push_back({const_cast<std::uint8_t*>(part.data()), part.size()});
  for (const iovec& part : parts) server.counts().bytes_read += part.iov_len;
  fuse_reply_iov(request, parts.data(), static_cast<int>(parts.size()));
}

Task<void> sync(FuseServer& server, fuse_req_t request, MountedInode&, int, fuse_file_info info) {
  reply_status(request, co_await server.open_files().sync(use_of(request, info)));
}
Task<void> close(FuseServer& server, fuse_req_t request, OpenFiles::Use& use, std::uint64_t owner) {
  Status stored = co_await server.open_files().flush(use);
  Status unlocked = co_await server.open_files().locks().unlock_closed(use, owner);
  reply_status(request, stored.ok() ? unlocked : stored);
}
void on_flush(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.start_close(request, close(server, request, use_of(request, *info), info->lock_owner));
}

Task<void> seek(FuseServer& server, fuse_req_t request, MountedInode&, off_t offset, int whence, fuse_file_info info) {
  const auto current = co_await server.open_files().status(use_of(request, info).inode());
  if (!current.ok()) co_return fail(request, current.error());
  auto found =
      co_await server.open_files().find(use_of(request, info), static_cast<std::uint64_t>(offset), whence == SEEK_HOLE);
  if (!found.ok()) co_return refuse(request, found.is(Code::not_found) ? ENXIO : errno_of(found.error()));
  fuse_reply_lseek(request, static_cast<off_t>(*found));
}

Task<Status> prepare_change(FuseServer& server, fuse_req_t request, OpenFiles::Use& use) {
  CO_RETURN_IF_ERROR(co_await server.open_files().status(use.inode()));
  co_return co_await drop_privileges(server, request, use);
}

// If that is not supported, the kernel copies the bytes.
Task<void> copy(FuseServer& server, fuse_req_t request, MountedInode&, off_t from_offset, fuse_file_info from,
                fuse_ino_t, off_t to_offset, fuse_file_info to, std::size_t length, int) {
  const Status dropped = co_await prepare_change(server, request, use_of(request, to));
  if (!dropped.ok()) co_return fail(request, dropped.error());
  auto copied = co_await server.open_files().copy(use_of(request, from), static_cast<std::uint64_t>(from_offset),
                                                  use_of(request, to), static_cast<std::uint64_t>(to_offset), length);
  if (!copied.ok()) co_return fail(request, copied.error());
  fuse_reply_write(request, *copied);
}
Task<Status> change_range(FuseServer& server, node::OpenFiles::Use& use, int mode, node::Mount::Allocation range) {
  node::OpenFiles& files = server.open_files();
  if ((mode & FALLOC_FL_PUNCH_HOLE) == 0) {
    auto space = co_await server.options().space();
    if (space.is(Code::cancelled)) co_return space.error();
    if (space.ok()) range.space = std::move(*space);
    CO_RETURN_IF_ERROR(co_await server.files().allocate(use, range));
  }
  if ((mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) == 0) co_return Status();
  files.punch(use, range.offset, range.length);
  co_return co_await files.leases().publish(use.inode());
}

Task<void> allocate(FuseServer& server, fuse_req_t request, MountedInode&, int mode, off_t offset, off_t length,
                    fuse_file_info info) {
  const Mount::Allocation range{.offset = static_cast<std::uint64_t>(offset),
                                .length = static_cast<std::uint64_t>(length),
                                .keep_size = (mode & FALLOC_FL_KEEP_SIZE) != 0};
  if (too_large(request, offset, range.length)) co_return;
  if ((mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0)
    co_return refuse(request, EOPNOTSUPP);
  Status changed = co_await prepare_change(server, request, use_of(request, info));
  if (changed.ok()) changed = co_await change_range(server, use_of(request, info), mode, range);
  reply_status(request, changed);
}

// Directories. Positions 1 and 2 are behind "." and "..".

Task<void> open_directory(FuseServer& server, fuse_req_t request, MountedInode& directory, fuse_file_info info) {
  // Of syncfs(), the mount learns only that a program opens the mount point for it.
  const bool may_sync = &directory == &server.files().root() && (info.flags & O_DIRECTORY) == 0;
  Status stored;
  if (may_sync) stored = co_await server.files().entries().store_all();
  if (!stored.ok()) co_return fail(request, stored.error());
  reply_opened(request, info, std::make_unique<Listing>(server.open_listing(directory)));
}
void on_releasedir(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  FuseServer& server = server_of(request);
  server.closed_listings().add(std::move(*server.descriptors().take<Listing>(info->fh)));
  fuse_reply_err(request, 0);
}

Task<void> read_directory(FuseServer& server, fuse_req_t request, MountedInode&, std::size_t size_max, off_t offset,
                          fuse_file_info info) {
  Listing& listing = server.descriptors().at<Listing>(info.fh);
  offset = server.closed_listings().resume(listing, offset);
  node::DirectoryStream& stream = *listing.stream;
  DirectoryReply out(request, size_max);
  const MountedInode& directory = stream.directory();
  auto add_dots = [&](const char* name, const MountedInode& inode) {
    out.add(name, {.number = node::inode_number(inode.id), .type = inode.type}, ++offset);
  };
  if (offset == 0) add_dots(".", directory);
  if (offset == 1) add_dots("..", directory.names != nullptr ? *directory.names->directory : directory);
  while (true) {
    auto listed = co_await stream.read(static_cast<std::uint64_t>(offset - 2));
    if (!listed.ok() && out.empty()) co_return fail(request, listed.error());
    if (!listed.ok() || listed->entry == nullptr) break;
    offset = static_cast<off_t>(listed->next) + 2;
    if (!out.add(listed->entry->name.c_str(), node::status_of(listed->entry->inode), listing.base + offset)) break;
  }
  listing.unfinished = !out.empty();
  out.send();
}

// The kernel does not pass sync() and syncfs() on, so fsync() of the mount point takes their place.
Task<void> sync_directory(FuseServer& server, fuse_req_t request, MountedInode& directory, int, fuse_file_info) {
  reply_status(request, co_await server.files().sync(directory));
}

// The file system.

Task<void> read_space(FuseServer& server, fuse_req_t request, MountedInode& inode) {
  auto space = co_await server.options().space();
  if (!space.ok()) co_return fail(request, space.error());
  auto quotas = co_await server.files().headroom_at(inode);
  // The program must not wait a second time for nodes that cannot be reached.
  if (quotas.is(Code::cancelled) || quotas.is(Code::timed_out) || quotas.is(Code::unreachable))
    co_return fail(request, quotas.error());
  const node::QuotaHeadroom headroom = quotas.ok() ? *quotas : node::QuotaHeadroom();
  // Programs compare it with the sizes of files.
  auto known = co_await server.files().policy_of(inode);
  const node::FilePolicy policy = known.ok() ? *known : node::FilePolicy();
  struct statvfs out{};
  out.f_bsize = out.f_frsize = 4 * kKiB;
  out.f_blocks = space->capacity(policy).for_files / out.f_frsize;
  out.f_bfree = out.f_bavail = space->left(policy).for_files / out.f_frsize;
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

void on_init(void* server, fuse_conn_info* connection) {
  // Splicing needs blocking pipes. FuseServer asks for the second version of FUSE_HANDLE_KILLPRIV instead.
  connection->want &= ~static_cast<unsigned>(FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE |
                                             FUSE_CAP_HANDLE_KILLPRIV);
  // Only then does it ask for the attributes before it reads from its pages.
  connection->want |= connection->capable & FUSE_CAP_AUTO_INVAL_DATA;
  connection->want |= connection->capable & (FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_EXPORT_SUPPORT);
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
    all.mknod = start_task<make_node>;
    all.mkdir = start_task<make_directory>;
    all.symlink = on_symlink;
    all.link = start_task<link>;
    all.unlink = start_task<remove<node::RemoveWhat::file>>;
    all.rmdir = start_task<remove<node::RemoveWhat::directory>>;
    all.rename = start_task<rename>;
    all.readlink = start_task<read_link>;
    all.getattr = start_task<get_attributes>;
    all.setattr = start_task<set_attributes>;
    all.getxattr = start_task<get_xattr>;
    all.listxattr = start_task<list_xattrs>;
    all.setxattr = on_setxattr;
    all.removexattr = start_task<remove_xattr>;
    add_open_operations(all);
    all.release = on_release;
    all.read = start_task<read>;
    add_write_operation(all);
    add_interception_operation(all);
    all.flush = on_flush;
    all.fsync = start_task<sync>;
    all.fsyncdir = start_task<sync_directory>;
    all.fallocate = start_task<allocate>;
    all.lseek = start_task<seek>;
    all.copy_file_range = start_task<copy>;
    add_lock_operations(all);
    all.opendir = start_task<open_directory>;
    all.releasedir = on_releasedir;
    all.readdir = start_task<read_directory>;
    all.statfs = start_task<read_space>;
    add_trash_operations(all);
    return all;
  }();
  return operations;
}

}  // namespace vnetfs::mount
