// The operations of FUSE in views of the trash. The kernel caches nothing of them: after a restore, it has the inode of
// the view under the new name, and must look that up again.
#include <cerrno>

#include "tools/mount/fuse_requests.h"
#include "tools/mount/trash_view.h"

namespace vnetfs::mount {

namespace {

constexpr unsigned kRenameNoReplace = 1;

fuse_lowlevel_ops ordinary;  // for all other inodes; set once

TrashView& trash_of(fuse_req_t request) { return *server_of(request).options().trash; }

const TrashView::Item* trash_item(fuse_req_t request, fuse_ino_t number) {
  return trash_of(request).find(server_of(request).inodes().find(number));
}

void reply_item(fuse_req_t request, const Result<TrashView::Item>& item) {
  if (!item.ok()) return fail(request, item.error());
  FuseServer& server = server_of(request);
  fuse_entry_param entry = tell_kernel(server, trash_of(request).tell(*item));
  entry.attr = stat_of(item->status);
  if (fuse_reply_entry(request, &entry) != 0) server.inodes().forget(entry.ino, 1);
}

Task<void> look_up_item(fuse_req_t request, TrashView::Item directory, std::string name) {
  reply_item(request, co_await trash_of(request).look_up(std::move(directory), std::move(name)));
}

// A file that has this name hides the view.
Task<void> look_up_view(fuse_req_t request, fuse_ino_t parent) {
  FuseServer& server = server_of(request);
  const std::string name(kTrashViewName);
  // It shows removals in all directories below.
  const Status flushed = co_await server.files().entries().store_all();
  if (!flushed.ok()) co_return fail(request, flushed.error());
  auto stored = co_await server.files().look_up(server.inode(parent), name);
  if (stored.is(Code::not_found))
    co_return reply_item(request, co_await trash_of(request).top_of(server.inode(parent)));
  if (!stored.ok()) co_return fail(request, stored.error());
  server.files().forget(*stored->inode, 1);
  ordinary.lookup(request, parent, name.c_str());
}

void on_trash_lookup(fuse_req_t request, fuse_ino_t parent, const char* name) {
  FuseServer& server = server_of(request);
  if (const TrashView::Item* directory = trash_item(request, parent))
    return server.start(request, look_up_item(request, *directory, name));
  if (name != kTrashViewName || server.inode(parent).snapshot) return ordinary.lookup(request, parent, name);
  server.start(request, look_up_view(request, parent));
}

void on_trash_getattr(fuse_req_t request, fuse_ino_t number, fuse_file_info* info) {
  const TrashView::Item* item = trash_item(request, number);
  if (item == nullptr) return ordinary.getattr(request, number, info);
  const struct stat status = stat_of(item->status);
  fuse_reply_attr(request, &status, 0);
}

Task<void> restore_item(fuse_req_t request, TrashView::Item directory, std::string name, fuse_ino_t to_parent,
                        std::string to_name) {
  TrashView& trash = trash_of(request);
  auto item = co_await trash.look_up(std::move(directory), std::move(name));
  if (!item.ok()) co_return fail(request, item.error());
  node::MountedInode& to = server_of(request).inode(to_parent);
  const Status flushed = co_await server_of(request).files().entries().leases().flush(to);
  if (!flushed.ok()) co_return fail(request, flushed.error());
  reply_status(request, co_await trash.restore(std::move(*item), to, std::move(to_name)));
}

void on_trash_rename(fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t to_parent, const char* to_name,
                     unsigned flags) {
  FuseServer& server = server_of(request);
  const TrashView::Item* directory = trash_item(request, parent);
  // That refuses all changes in views and in snapshots.
  if (directory == nullptr || server.inode(to_parent).snapshot || (flags & ~kRenameNoReplace) != 0)
    return ordinary.rename(request, parent, name, to_parent, to_name, flags);
  server.start(request, restore_item(request, *directory, name, to_parent, to_name));
}

Task<void> open_view(fuse_req_t request, TrashView::Item directory, fuse_file_info info) {
  auto listed = co_await trash_of(request).list(std::move(directory));
  if (!listed.ok()) co_return fail(request, listed.error());
  reply_opened(request, info, std::make_unique<TrashItems>(std::move(*listed)));
}

// Null for other directories. The inode does not tell, since the kernel may forget it before it releases it.
const TrashItems* items_of(fuse_req_t request, const fuse_file_info& info) {
  return server_of(request).descriptors().find<TrashItems>(info.fh);
}

void on_trash_opendir(fuse_req_t request, fuse_ino_t number, fuse_file_info* info) {
  const TrashView::Item* directory = trash_item(request, number);
  if (directory == nullptr) return ordinary.opendir(request, number, info);
  server_of(request).start(request, open_view(request, *directory, *info));
}

void on_trash_releasedir(fuse_req_t request, fuse_ino_t number, fuse_file_info* info) {
  if (items_of(request, *info) == nullptr) return ordinary.releasedir(request, number, info);
  server_of(request).descriptors().erase(info->fh);
  fuse_reply_err(request, 0);
}

void on_trash_readdir(fuse_req_t request, fuse_ino_t number, std::size_t size_max, off_t offset, fuse_file_info* info) {
  const TrashItems* items = items_of(request, *info);
  if (items == nullptr) return ordinary.readdir(request, number, size_max, offset, info);
  DirectoryReply out(request, size_max);
  for (auto at = static_cast<std::size_t>(offset); at < items->size(); ++at) {
    const TrashView::Item& item = (*items)[at];
    if (!out.add(item.path.c_str() + item.path.rfind('/') + 1, item.status, static_cast<off_t>(at + 1))) break;
  }
  out.send();
}

// Replies with this error number for items of a view.
template <auto operation, int error, class... Rest>
void refuse_in_trash(fuse_req_t request, fuse_ino_t number, Rest... rest) {
  if (trash_item(request, number) == nullptr) return (ordinary.*operation)(request, number, rest...);
  fuse_reply_err(request, error);
}

void on_trash_listxattr(fuse_req_t request, fuse_ino_t number, std::size_t size_max) {
  if (trash_item(request, number) == nullptr) return ordinary.listxattr(request, number, size_max);
  reply_bytes(request, ByteView(), size_max);
}

void on_trash_statfs(fuse_req_t request, fuse_ino_t number) {
  ordinary.statfs(request, trash_item(request, number) == nullptr ? number : FUSE_ROOT_ID);
}

}  // namespace

void add_trash_operations(fuse_lowlevel_ops& operations) {
  using Operations = fuse_lowlevel_ops;
  ordinary = operations;
  operations.lookup = on_trash_lookup;
  operations.getattr = on_trash_getattr;
  operations.rename = on_trash_rename;
  operations.opendir = on_trash_opendir;
  operations.releasedir = on_trash_releasedir;
  operations.readdir = on_trash_readdir;
  operations.listxattr = on_trash_listxattr;
  operations.statfs = on_trash_statfs;
  operations.getxattr = refuse_in_trash<&Operations::getxattr, ENODATA>;
  operations.open = refuse_in_trash<&Operations::open, EACCES>;
  // These would ask the cluster before they refuse.
  operations.mknod = refuse_in_trash<&Operations::mknod, EROFS>;
  operations.mkdir = refuse_in_trash<&Operations::mkdir, EROFS>;
  operations.create = refuse_in_trash<&Operations::create, EROFS>;
  operations.setxattr = refuse_in_trash<&Operations::setxattr, EROFS>;
  operations.removexattr = refuse_in_trash<&Operations::removexattr, EROFS>;
}

}  // namespace vnetfs::mount
