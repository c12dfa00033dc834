#include "node/client/mount/name_request.h"

#include "base/decrease.h"

namespace vnetfs::node {

NameRequest::~NameRequest() {
  if (!begun_) return;
  decrease(directory_.name_requests);
  if (directory_.lease) entries_.leases().distrust(directory_);
  entries_.leases().changed().notify_all();
}

Task<Status> NameRequest::begin() {
  DirectoryLeases& leases = entries_.leases();
  Status stored = co_await leases.await_ready(directory_);
  while (stored.ok() && has_buffered_changes(directory_)) stored = co_await entries_.store_in(directory_);
  if (directory_.lease && (!stored.ok() || !leases.is_held(directory_))) leases.distrust(directory_);
  leases.note_used(directory_);
  ++directory_.name_requests;
  begun_ = true;
  co_return stored;
}

void NameRequest::note_name(const std::string& name, bool exists) {
  if (!keeps_lease()) return;
  if (exists) return entries_.leases().note_stored(directory_, name, std::nullopt);
  directory_.lease->stored.erase(name);
}

Task<void> NameRequest::look_up(std::string name) {
  if (!keeps_lease()) co_return;
  const auto found = co_await client_.look_up(directory_, name, false);
  note_name(name, !found.is(Code::not_found));
}

Task<void> NameRequest::end(std::optional<Inode> directory) {
  if (keeps_lease() && !directory) {
    auto found = co_await client_.find(directory_, false);
    if (found.ok()) directory = std::move(found->inode);
  }
  DirectoryLeases& leases = entries_.leases();
  if (keeps_lease() && directory) {
    DirectoryLease& lease = *directory_.lease;
    lease.inode = std::move(*directory);
    lease.stored_modified = lease.inode.attributes.modified;
    lease.requested = env_.now();
  } else if (directory_.lease) {
    leases.distrust(directory_);
  }
  begun_ = false;
  decrease(directory_.name_requests);
  leases.changed().notify_all();
}

}  // namespace vnetfs::node
