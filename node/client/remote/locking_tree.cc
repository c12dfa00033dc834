#include "node/client/remote/locking_tree.h"

#include "node/client/remote/directory_cursor.h"
#include "node/model/protocol/directory_address.h"

namespace vnetfs::node {

namespace {

// From the top down: once a directory is locking, its new subdirectories are, too, and no other one is moved into it.
Task<Status> make_locking(RemoteNamespace& names, std::string path, Duration timeout) {
  AttributeChange change;
  change.locking.emplace();
  CO_ASSIGN_OR_RETURN(const Inode directory, co_await names.set(path, true, std::move(change), timeout));
  DirectoryCursor cursor(names, path, timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const std::vector<ListedInode> page, co_await cursor.next());
    for (const ListedInode& entry : page) {
      if (entry.inode.type != FileType::directory || (entry.inode.locking && entry.inode.locking->own)) continue;
      const Status below = co_await make_locking(names, address_below(path, directory.id, entry.name), timeout);
      if (!below.ok() && !below.is(Code::not_found) && !below.is(Code::not_directory)) co_return below;
    }
  }
  co_return Status();
}

}  // namespace

Task<Status> set_default_retention(RemoteNamespace& names, std::string path, DirectoryLock lock, Duration timeout) {
  lock.own = true;
  CO_RETURN_IF_ERROR(validate(lock));
  CO_ASSIGN_OR_RETURN(const Inode directory, co_await names.stat(path, true, timeout));
  if (!directory.locking || !directory.locking->own) CO_RETURN_IF_ERROR(co_await make_locking(names, path, timeout));
  AttributeChange change;
  change.locking = lock;
  CO_RETURN_IF_ERROR(co_await names.set(std::move(path), true, std::move(change), timeout));
  co_return Status();
}

}  // namespace vnetfs::node
