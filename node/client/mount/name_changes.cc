#include "node/client/mount/name_changes.h"

#include "node/client/mount/snapshot_inodes.h"

namespace vnetfs::node {

namespace {

// Keeps a file's changes from being stored while its name changes.
class PausedWriteBack {
 public:
  explicit PausedWriteBack(OpenFiles& files) : files_(files) {}
  ~PausedWriteBack() {
    if (use_) files_.write_back().release(use_->inode());
  }
  PausedWriteBack(const PausedWriteBack&) = delete;
  PausedWriteBack& operator=(const PausedWriteBack&) = delete;
  // Does nothing if the file has no state.
  Task<Status> hold(MountedInode* inode) {
    if (inode == nullptr || !inode->file) co_return Status();
    auto use = std::make_unique<OpenFiles::Use>(files_, *inode);
    CO_RETURN_IF_ERROR(co_await files_.leases().hold_unleased(*inode));
    use_ = std::move(use);
    co_return Status();
  }

 private:
  OpenFiles& files_;
  OpenFiles::Descriptor use_;
};

}  // namespace

Task<Result<std::unique_ptr<FileStatus>>> NameChanges::status_after_removal(MountedInode* inode) {
  std::unique_ptr<FileStatus> status;
  if (inode == nullptr || !(inode->directory() || is_special(inode->type))) co_return status;
  if (const Inode* leased = entries_.inode(*inode)) {
    status = std::make_unique<FileStatus>(status_of(*leased));
  } else {
    auto found = co_await client_.find(*inode, false);
    if (found.is(Code::stale)) co_return status;
    if (!found.ok()) co_return found.error();
    status = std::make_unique<FileStatus>(status_of(found->inode));
  }
  --status->links;
  co_return status;
}

Task<Result<Inode>> NameChanges::link(MountedInode& inode, MountedInode& directory, std::string name) {
  CO_RETURN_IF_ERROR(check_writable(inode));
  CO_RETURN_IF_ERROR(check_writable(directory));
  CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  DirectoryCache::changes(directory);
  if (entries_.link(inode, directory, name)) co_return *entries_.inode(inode);
  PausedWriteBack held(files_);
  CO_RETURN_IF_ERROR(co_await held.hold(&inode));
  NameRequest names(env_, client_, entries_, directory);
  CO_RETURN_IF_ERROR(co_await names.begin());
  MountClient::Request<Inode> request = [this, &directory, &name](std::string from) {
    return client_.in<Inode>(directory, name, [this, from](std::string to) {
      return client_.names().link(from, std::move(to), client_.timeout());
    });
  };
  auto answer = co_await files_.send_for(inode, request);
  // An access key that may not read everything must name a file that has been moved.
  if (answer.is(Code::not_found) && inode.file && inode.file->pinned && inode.names != nullptr) {
    CO_ASSIGN_OR_RETURN(std::string from, co_await client_.name_of(inode));
    answer = co_await request(std::move(from));
  }
  CO_ASSIGN_OR_RETURN(Inode linked, std::move(answer));
  names.note_name(name, true);
  co_await names.end(std::nullopt);
  if (!has_attributes(linked)) {
    CO_ASSIGN_OR_RETURN(LookedUp found, co_await client_.find(inode, false));
    linked = std::move(found.inode);
  }
  if (inode.file && linked.id == inode.id) {
    inode.file->inode.links = linked.links;
    inode.file->inode.version = linked.version;
    inode.file->inode.attributes.changed = linked.attributes.changed;
  }
  co_return linked;
}

void NameChanges::name_changed(MountedInode& inode, MountedInode& directory, const std::string& name) {
  table_.presume(directory, name, inode);
  // The handle named the file by the old name.
  if (inode.file && !inode.file->pinned) {
    inode.file->handle.clear();
    inode.file->reader.reset();  // it has the old handle
  }
}

Task<Result<std::optional<Inode>>> NameChanges::request(MountedInode& directory, FileChange change) {
  if (directory.lease) change.return_directory = ReturnDirectory::always;
  CO_ASSIGN_OR_RETURN(ChangeResult after, co_await client_.change_in(directory, std::move(change)));
  co_return std::move(after.directory);
}

Task<Result<std::optional<Inode>>> NameChanges::request_rmdir(MountedInode& directory, std::string name,
                                                              MountedInode& removed) {
  NameRequest inside(env_, client_, entries_, removed);
  CO_RETURN_IF_ERROR(co_await inside.begin());
  FileChange change(std::move(name), op::Remove{RemoveWhat::directory}, client_.names().change(client_.timeout()));
  change.options.lease = entries_.leases().final_use(removed);
  const bool ends_lease = change.options.lease.has_value();
  auto after = co_await request(directory, std::move(change));
  if (after.ok() && ends_lease && removed.lease) entries_.leases().forget(removed);
  co_return after;
}

Task<Status> NameChanges::request_remove(MountedInode& directory, std::string name, RemoveWhat what) {
  MountedInode* inode = table_.find(directory, name);
  // While the request is answered, others may notice that the name is gone.
  const InodePin stays(table_, inode != nullptr ? *inode : table_.root());
  PausedWriteBack held(files_);
  CO_RETURN_IF_ERROR(co_await held.hold(inode));
  CO_ASSIGN_OR_RETURN(std::unique_ptr<FileStatus> last, co_await status_after_removal(inode));
  NameRequest names(env_, client_, entries_, directory);
  const Status stored = co_await names.begin();
  // Removing a stored file makes space for the buffered ones.
  const bool frees_space =
      !stored.ok() && lacks_space(stored.error()) && inode != nullptr && !inode->buffered && !inode->directory();
  if (!frees_space) CO_RETURN_IF_ERROR(stored);
  DirectoryCache::changes(directory);
  const bool is_directory = inode != nullptr && inode->directory() && what == RemoveWhat::directory;
  Task<Result<std::optional<Inode>>> removing =
      is_directory ? request_rmdir(directory, name, *inode)
                   : request(directory, FileChange(name, op::Remove{what}, client_.names().change(client_.timeout())));
  CO_ASSIGN_OR_RETURN(std::optional<Inode> after, co_await std::move(removing));
  if (table_.find(directory, name) == inode) table_.remove(directory, name);
  if (last) inode->removed = std::move(last);
  names.note_name(name, false);
  co_await names.end(std::move(after));
  if (inode != nullptr) co_await files_.pins().name_gone(*inode);
  co_return Status();
}

Task<Status> NameChanges::remove(MountedInode& directory, std::string name, RemoveWhat what) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  if (what == RemoveWhat::file && entries_.unlink(directory, name)) co_return Status();
  CO_RETURN_IF_ERROR(co_await entries_.store_others(directory));
  Task<Result<bool>> buffering = what == RemoveWhat::file ? change_buffered(directory, name, std::string(), false)
                                                          : rmdir_buffered(directory, name);
  const Result<bool> buffered = co_await std::move(buffering);
  if (!buffered.ok() && !lacks_space(buffered.error())) co_return buffered.error();
  if (!buffered.ok() || !*buffered) CO_RETURN_IF_ERROR(co_await request_remove(directory, name, what));
  if (what == RemoveWhat::directory) entries_.leases().note_rmdir(directory, name);
  co_return Status();
}

Task<Result<bool>> NameChanges::rmdir_buffered(MountedInode& directory, std::string name) {
  MountedInode* inode = table_.find(directory, name);
  if (inode == nullptr || entries_.is_stuck()) co_return false;
  const InodePin stays(table_, *inode);
  DirectoryCache::changes(directory);
  CO_RETURN_IF_ERROR(co_await entries_.leases().prepare(directory, inode));
  CO_ASSIGN_OR_RETURN(const bool removed, co_await entries_.remove_directory(directory, std::move(name), *inode));
  if (!removed) co_return false;
  CO_ASSIGN_OR_RETURN(inode->removed, co_await status_after_removal(inode));
  co_return true;
}

Task<Result<std::optional<Inode>>> NameChanges::request_rename(MountedInode& directory, std::string name,
                                                               MountedInode& to_directory, op::Rename rename) {
  CO_ASSIGN_OR_RETURN(rename.to, co_await client_.path_in(to_directory, rename.to));
  FileChange change(std::move(name), std::move(rename), client_.names().change(client_.timeout()));
  co_return co_await request(directory, std::move(change));
}

Task<Result<bool>> NameChanges::change_buffered(MountedInode& directory, std::string name, std::string to,
                                                bool may_replace) {
  MountedInode* inode = table_.find(directory, name);
  if (inode == nullptr || inode->directory()) co_return false;
  const InodePin stays(table_, *inode);
  DirectoryCache::changes(directory);
  const MountedInode* losing = table_.find(directory, to);
  if (losing == nullptr && (to.empty() || !inode->buffered)) losing = inode;
  if (!entries_.is_stuck()) CO_RETURN_IF_ERROR(co_await entries_.leases().prepare(directory, losing));
  if (!directory.lease) co_return false;
  if (inode->buffered && !to.empty()) CO_RETURN_IF_ERROR(co_await files_.write_back().store(*inode));
  co_return co_await entries_.change_name(directory, std::move(name), std::move(to), may_replace);
}

Task<Status> NameChanges::end_lease_of(MountedInode& directory, std::string name) {
  MountedInode* inode = table_.find(directory, name);
  if (inode == nullptr) co_return Status();
  if (inode->directory()) co_return co_await entries_.leases().flush(*inode);
  co_return co_await files_.leases().await_no_lease(inode);
}

Task<Status> NameChanges::flush_before_rename(MountedInode& directory, std::string name, MountedInode& to_directory,
                                              std::string to_name) {
  // Like a file, a tree is durable before it gets its final name. In another directory, a quota may apply to it.
  const MountedInode* moved = table_.find(directory, name);
  if (moved != nullptr && moved->directory()) {
    Task<Status> stored = &directory == &to_directory ? entries_.store_all() : entries_.end_leases();
    CO_RETURN_IF_ERROR(co_await std::move(stored));
  }
  CO_RETURN_IF_ERROR(co_await end_lease_of(directory, std::move(name)));
  co_return co_await end_lease_of(to_directory, std::move(to_name));
}

Task<Status> NameChanges::rename(MountedInode& directory, std::string name, MountedInode& to_directory,
                                 std::string to_name, RenameMode mode, std::optional<Attributes> whiteout) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  CO_RETURN_IF_ERROR(check_writable(to_directory));
  if (table_.find(to_directory, to_name) != nullptr) CO_RETURN_IF_ERROR(co_await entries_.store_others(to_directory));
  if (&directory == &to_directory && mode != RenameMode::exchange && !whiteout && !to_name.empty()) {
    CO_ASSIGN_OR_RETURN(const bool done,
                        co_await change_buffered(directory, name, to_name, mode == RenameMode::replace));
    if (done) co_return Status();
  }
  CO_RETURN_IF_ERROR(co_await flush_before_rename(directory, name, to_directory, to_name));
  MountedInode* from = table_.find(directory, name);
  MountedInode* other = table_.find(to_directory, to_name);
  const bool same = from != nullptr && other == from;  // two names of one file: both stay
  DirectoryCache::changes(directory);
  DirectoryCache::changes(to_directory);
  if (same) other = nullptr;
  // While the request is answered, others may notice that the names have changed.
  const InodePin from_stays(table_, from != nullptr ? *from : table_.root());
  const InodePin other_stays(table_, other != nullptr ? *other : table_.root());
  const bool exchange = mode == RenameMode::exchange;
  // The content is durable before it replaces another file.
  if (from != nullptr) CO_RETURN_IF_ERROR(co_await files_.write_back().store(*from));
  if (exchange && other != nullptr) CO_RETURN_IF_ERROR(co_await files_.write_back().store(*other));
  PausedWriteBack moving(files_), losing(files_);
  CO_RETURN_IF_ERROR(co_await moving.hold(from));
  CO_RETURN_IF_ERROR(co_await losing.hold(other));
  std::unique_ptr<FileStatus> last;
  if (mode == RenameMode::replace) {
    CO_ASSIGN_OR_RETURN(last, co_await status_after_removal(other));
  }
  NameRequest source(env_, client_, entries_, directory), target(env_, client_, entries_, to_directory);
  const bool within = &directory == &to_directory;
  CO_RETURN_IF_ERROR(co_await source.begin());
  if (!within) CO_RETURN_IF_ERROR(co_await target.begin());
  const op::Rename request{to_name, mode, std::move(whiteout)};
  auto renamed = co_await request_rename(directory, name, to_directory, request);
  if (renamed.is(Code::expired)) {
    to_directory.handle.clear();
    renamed = co_await request_rename(directory, name, to_directory, request);
  }
  CO_RETURN_IF_ERROR(renamed);
  if (!same) {
    if (table_.find(directory, name) == from) table_.remove(directory, name);
    if (table_.find(to_directory, to_name) == other) table_.remove(to_directory, to_name);
    if (from != nullptr) name_changed(*from, to_directory, to_name);
    if (exchange && other != nullptr) name_changed(*other, directory, name);
    if (last) other->removed = std::move(last);
  }
  target.note_name(to_name, true);
  co_await source.look_up(name);
  co_await source.end(std::move(*renamed));
  if (!within) co_await target.end(std::nullopt);
  if (!exchange && other != nullptr) co_await files_.pins().name_gone(*other);
  co_return Status();
}

}  // namespace vnetfs::node
