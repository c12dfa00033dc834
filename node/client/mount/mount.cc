#include "node/client/mount/mount.h"

#include "node/client/mount/snapshot_inodes.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kSetGroup = 02000;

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
    CO_RETURN_IF_ERROR(co_await files_.write_back().hold(*inode));
    use_ = std::move(use);
    co_return Status();
  }

 private:
  OpenFiles& files_;
  OpenFiles::Descriptor use_;
};

// False if another client has given the name to another file. That one is not open here, so it must not be pinned for
// this mount when it is removed: it would never be released.
Task<bool> still_named(MountClient& client, const MountedInode& inode, MountedInode& directory, std::string name) {
  auto found = co_await client.look_up(directory, std::move(name), false);
  co_return !found.ok() || found->inode.id == inode.id;
}

// For MountedInode::removed: the attributes that the inode will have without the name that it is about to lose.
Task<Result<std::unique_ptr<FileStatus>>> status_after_removal(MountClient& client, MountedInode* inode) {
  std::unique_ptr<FileStatus> status;
  if (inode == nullptr || !(inode->directory() || is_special(inode->type))) co_return status;
  auto found = co_await client.find(*inode, false);
  if (found.is(Code::stale)) co_return status;
  if (!found.ok()) co_return found.error();
  status = std::make_unique<FileStatus>(status_of(found->inode));
  --status->links;
  co_return status;
}

bool is_removed(const MountedInode& inode) { return inode.removed && inode.names == nullptr; }

}  // namespace

Mount::Mount(Env& env, RemoteMetadataClient& files, RemoteNamespace& names, ClientSession& session,
             ChunkHolders& holders, KernelCache& kernel, MountOptions options)
    : env_(env),
      options_(std::move(options)),
      client_(env, table_, files, names, options_.path, options_.timeout),
      directories_(env, table_, client_, session.members(), kernel),
      session_(session),
      leases_(env, session, files,
              [this](const Id& id) {
                files_.leases().lease_recalled(id);
                entries_.recalled(id);
              }),
      entries_(env, table_, client_, session, leases_, options_.entries),
      files_(env, table_, client_, directories_, entries_, session, leases_, holders, kernel, options_.files) {
  client_.store_buffered = [this](MountedInode& inode) { return entries_.store(inode); };
  leases_.store_directories = [this] { return entries_.end_leases(); };
}

Task<Status> Mount::start() {
  CO_RETURN_IF_ERROR(co_await client_.find_root());
  if (options_.path == "/") co_return Status();
  CO_ASSIGN_OR_RETURN(const std::vector<Xattr> present, co_await xattrs(root()));
  auto has = [&present](std::string_view name) { return std::ranges::count(present, name, &Xattr::name) > 0; };
  if (!has(kImpliedAttribute) || has(kMountedAttribute)) co_return Status();
  // S3 would remove the directory with its last object. A key that may only read cannot prevent that.
  AttributeChange change;
  change.xattrs.emplace_back().name = kMountedAttribute;
  (void)(co_await client_.names().set(options_.path, true, std::move(change), options_.timeout)).ok();
  co_return Status();
}

Task<Status> Mount::stop() {
  Status stored = co_await files_.stop();
  Status made = co_await entries_.stop();
  if (stored.ok()) stored = std::move(made);
  co_await leases_.stop();
  co_await access_times_.stop();
  co_await directories_.stop();
  co_return stored;
}

void Mount::note_xattrs(MountedInode& inode, const Inode& found) {
  // An older response may arrive after a change that this mount has made.
  const bool plain = found.attributes.xattrs.empty() && found.version >= inode.shown;
  inode.plain_until = plain ? env_.now() + options_.files.valid : Instant();
}

Mount::Entry Mount::tell(MountedInode& directory, const std::string& name, const Inode& inode) {
  Entry entry{.inode = &table_.add(directory, name, inode)};
  inherit_snapshot(directory, *entry.inode);
  ++entry.inode->known;
  note_xattrs(*entry.inode, inode);
  entry.inode->shown = inode.version;
  directories_.note_told(*entry.inode, options_.files.valid);
  // The cluster does not know of buffered entries, which change the times of their directory.
  const Inode* leased = entries_.inode(*entry.inode);
  entry.status = status_of(leased != nullptr ? *leased : inode);
  return entry;
}

Mount::Entry Mount::listed(MountedInode& directory, const DirectoryStream::Listed& listed) {
  const Inode& found = listed.entry->inode;
  // A snapshot is listed with the time when it was taken, and not with the attributes of its directory.
  if (directory.lists_snapshots) return Entry();
  // Its id may not be known here yet.
  if (directory.lease && directory.lease->buffered.contains(listed.entry->name)) return Entry();
  if (listed.cached || !directories_.look_up(directory.id, listed.entry->name).is(Code::unsupported)) return Entry();
  Entry entry = tell(directory, listed.entry->name, found);
  const OpenFile* file = entry.inode->file.get();
  if (file == nullptr || !file->known() || (!file->unsaved() && file->inode.version < found.version)) return entry;
  entry.inode->shown = file->inode.version;
  entry.status = file->status();
  return entry;
}

Result<Mount::Entry> Mount::look_up_cached(MountedInode& directory, const std::string& name) {
  auto found = directories_.look_up(directory.id, name);
  if (!found.ok()) return found.error();
  Entry entry = tell(directory, name, **found);
  entry.cached = true;
  entry.status.leased_until = directories_.tell(*entry.inode);
  return entry;
}

Task<Result<Mount::Entry>> Mount::request_look_up(MountedInode& directory, std::string name) {
  auto found = co_await client_.look_up(directory, name, false);
  const bool cached = directories_.find(directory.id) != nullptr;
  if (!cached) directories_.missed(directory, DirectoryCache::Miss::look_up);
  if (!found.ok()) co_return found.error();
  Entry entry = tell(directory, name, found->inode);
  MountedInode& inode = *entry.inode;
  if (found->in_snapshot && !directory.snapshot) {
    inode.snapshot = inode.id;
    inode.lists_snapshots = true;
  }
  if (inode.directory()) {
    inode.handle = std::move(found->handle);
    inode.handle_until = env_.now() + kHandleUsed;
    // Its attributes are cached with its own entries.
    if (cached) directories_.missed(inode, DirectoryCache::Miss::look_up);
  }
  co_return entry;
}

Task<Result<Mount::Entry>> Mount::look_up(MountedInode& directory, std::string name) {
  Result<Entry> entry = Code::unsupported;
  if (directory.lease) {
    auto buffered = co_await entries_.look_up(directory, name);
    entry = buffered.ok() ? Result<Entry>(tell(directory, name, **buffered)) : Result<Entry>(buffered.error());
  }
  if (entry.is(Code::unsupported)) entry = look_up_cached(directory, name);
  if (entry.is(Code::unsupported)) entry = co_await request_look_up(directory, name);
  if (!entry.ok() || !entry->inode->file) co_return entry;
  MountedInode& inode = *entry->inode;
  auto open = co_await files_.status(inode);
  if (!open.ok()) {
    forget(inode, 1);
    co_return open.error();
  }
  entry->status = *open;
  co_return entry;
}

Result<const Inode*> Mount::find_cached(const std::vector<std::string>& names) {
  MountedInode* directory = &root();
  for (const std::string& name : names) {
    const DirectoryCache::DirectoryPtr cached = directories_.find(directory->id);
    if (!cached) {
      directories_.missed(*directory, DirectoryCache::Miss::look_up);
      return Code::unsupported;
    }
    const CachedDirectory::Entry* entry = cached->find(name);
    if (entry == nullptr || entry->inode.type != FileType::directory) {
      if (entry != nullptr && &name != &names.back()) return Code::unsupported;
      return directories_.look_up(directory->id, name);
    }
    directory = &table_.add(*directory, name, entry->inode);
    if (!passed_.find(directory->id)) passed_.put(directory->id, std::make_unique<InodePin>(table_, *directory));
  }
  if (const Inode* inode = directories_.inode(*directory)) return inode;
  directories_.missed(*directory, DirectoryCache::Miss::look_up);
  return Code::unsupported;
}

Attributes Mount::attributes_of(const MountedInode& directory, const NewInode& made) const {
  Attributes attributes{.mode = made.mode & kModeMask, .uid = made.uid, .gid = made.gid, .xattrs = made.xattrs};
  if ((directory.mode & kSetGroup) != 0) {
    attributes.gid = directory.gid;
    if (made.type == FileType::directory) attributes.mode |= kSetGroup;
  }
  return attributes;
}

void Mount::changes(MountedInode& directory) {
  DirectoryCache::changes(directory);
  changed_.forget(directory.id);
}

Task<Result<Inode>> Mount::request_new(MountedInode& directory, std::string name, NewInode made) {
  const Attributes attributes = attributes_of(directory, made);
  if (made.type == FileType::regular) {
    CO_ASSIGN_OR_RETURN(ChangeResult created, co_await client_.create(directory, std::move(name), attributes));
    changed_.add(std::move(created.directory));
    co_return std::move(created.inode);
  }
  MountClient::Request<Inode> request = [&](std::string path) {
    RemoteNamespace& names = client_.names();
    if (made.type == FileType::directory) return names.make_directory(path, false, attributes, options_.timeout);
    if (made.type == FileType::symlink) return names.make_symlink(made.target, path, attributes, options_.timeout);
    return names.make_special(path, made.type, made.device, attributes, options_.timeout);
  };
  co_return co_await client_.in<Inode>(directory, std::move(name), std::move(request));
}

Task<Result<Mount::Entry>> Mount::add(MountedInode& directory, std::string name, NewInode made, Inode& created) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  changes(directory);
  if (directory.lease) {
    NewEntry entry{.name = name,
                   .type = made.type,
                   .attributes = attributes_of(directory, made),
                   .content = to_vector(as_bytes(made.target)),
                   .device = made.device};
    auto buffered = co_await entries_.add(directory, std::move(entry));
    if (buffered.ok()) co_return tell(directory, name, created = **buffered);
    if (!buffered.is(Code::unsupported)) co_return buffered.error();
  }
  CO_ASSIGN_OR_RETURN(created, co_await request_new(directory, name, made));
  if (!has_attributes(created)) {
    created.type = made.type;
    created.attributes = attributes_of(directory, made);
    created.device = made.device;
  }
  Entry entry = tell(directory, name, created);
  entries_.note_created(directory, *entry.inode);
  co_return entry;
}

Task<Result<Mount::Entry>> Mount::make(MountedInode& directory, std::string name, NewInode made) {
  Inode inode;
  co_return co_await add(directory, std::move(name), std::move(made), inode);
}

Task<Result<Mount::Created>> Mount::create(MountedInode& directory, std::string name, NewInode made, bool exclusive) {
  Inode inode;
  auto entry = co_await add(directory, std::move(name), std::move(made), inode);
  if (entry.is(Code::exists) && !exclusive) co_return Code::stale;
  if (!entry.ok()) co_return entry.error();
  co_return Created{.entry = *entry, .descriptor = files_.open_created(*entry->inode, std::move(inode))};
}

Task<Result<Mount::Entry>> Mount::link(MountedInode& inode, MountedInode& directory, std::string name) {
  CO_RETURN_IF_ERROR(check_writable(inode));
  CO_RETURN_IF_ERROR(check_writable(directory));
  CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  directory.creations = 0;
  CO_RETURN_IF_ERROR(co_await entries_.flush_pending(directory));
  PausedWriteBack held(files_);
  CO_RETURN_IF_ERROR(co_await held.hold(&inode));
  CO_ASSIGN_OR_RETURN(std::string from, co_await client_.name_of(inode));
  changes(directory);
  MountClient::Request<Inode> request = [&](std::string path) {
    return client_.names().link(from, std::move(path), options_.timeout);
  };
  CO_ASSIGN_OR_RETURN(Inode linked, co_await client_.in<Inode>(directory, name, std::move(request)));
  if (!has_attributes(linked)) {
    CO_ASSIGN_OR_RETURN(LookedUp found, co_await client_.find(inode, false));
    linked = std::move(found.inode);
  }
  if (inode.file && linked.id == inode.id) {
    inode.file->inode.links = linked.links;
    inode.file->inode.version = linked.version;
    inode.file->inode.attributes.changed = linked.attributes.changed;
  }
  co_return tell(directory, name, linked);
}

void Mount::name_changed(MountedInode& inode, MountedInode& directory, const std::string& name) {
  table_.add(directory, name, inode);
  // The handle named the file by the old name.
  if (inode.file && !inode.file->pinned) {
    inode.file->handle.clear();
    inode.file->reader.reset();  // it has the old handle
  }
}

Task<Status> Mount::flush_pending(MountedInode& directory, std::string name) {
  CO_RETURN_IF_ERROR(co_await entries_.flush_pending(directory));
  MountedInode* inode = table_.find(directory, name);
  if (inode != nullptr) CO_RETURN_IF_ERROR(co_await entries_.flush_pending(*inode));
  co_return Status();
}

Task<Status> Mount::request_remove(MountedInode& directory, std::string name, RemoveWhat what, bool pinned) {
  if (what == RemoveWhat::file && !pinned) {
    CO_ASSIGN_OR_RETURN(ChangeResult after, co_await client_.unlink(directory, std::move(name)));
    changed_.add(std::move(after.directory));
    co_return Status();
  }
  MountClient::Request<void> request = [this, what, pinned](std::string path) {
    if (pinned) return session_.unlink_open(std::move(path), options_.timeout);
    return client_.names().remove(std::move(path), what, options_.timeout);
  };
  co_return co_await client_.in<void>(directory, std::move(name), std::move(request));
}

Task<Status> Mount::remove(MountedInode& directory, std::string name, RemoveWhat what) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  directory.creations = 0;
  const Status flushed = co_await flush_pending(directory, name);
  MountedInode* inode = table_.find(directory, name);
  // Removing a stored file makes space for the buffered ones. The request waits until the lease is revoked.
  const bool frees_space =
      !flushed.ok() && lacks_space(flushed.error()) && inode != nullptr && !inode->buffered && !inode->directory();
  if (!frees_space) CO_RETURN_IF_ERROR(flushed);
  changes(directory);
  // While the request is answered, others may notice that the name is gone.
  const InodePin stays(table_, inode != nullptr ? *inode : root());
  PausedWriteBack held(files_);
  CO_RETURN_IF_ERROR(co_await held.hold(inode));
  CO_ASSIGN_OR_RETURN(std::unique_ptr<FileStatus> last, co_await status_after_removal(client_, inode));
  CO_ASSIGN_OR_RETURN(bool pinned, co_await files_.pins().must_pin(inode));
  if (pinned) pinned = co_await still_named(client_, *inode, directory, name);
  if (inode != nullptr) changed_.forget(inode->id);
  CO_RETURN_IF_ERROR(co_await request_remove(directory, name, what, pinned));
  if (table_.find(directory, name) == inode) table_.remove(directory, name);
  if (inode != nullptr) co_await files_.pins().name_gone(*inode, pinned);
  if (last) inode->removed = std::move(last);
  co_return Status();
}

Task<Status> Mount::request_rename(MountedInode& directory, std::string name, MountedInode& to_directory,
                                   std::string to_name, RenameMode mode, bool pinned) {
  CO_ASSIGN_OR_RETURN(std::string to, co_await client_.path_in(to_directory, std::move(to_name)));
  MountClient::Request<void> request = [&](std::string from) {
    if (pinned) return session_.rename_onto_open(std::move(from), to, options_.timeout);
    if (mode == RenameMode::exchange) return client_.names().exchange(std::move(from), to, options_.timeout);
    return client_.names().rename(std::move(from), to, mode == RenameMode::no_replace, options_.timeout);
  };
  co_return co_await client_.in<void>(directory, std::move(name), std::move(request));
}

Task<Result<bool>> Mount::rename_buffered(MountedInode& directory, std::string name, std::string to_name) {
  MountedInode* inode = table_.find(directory, name);
  if (inode == nullptr || !inode->buffered) co_return false;
  const InodePin stays(table_, *inode);
  CO_RETURN_IF_ERROR(co_await files_.write_back().store(*inode));
  if (!entries_.rename(*inode, to_name)) co_return false;
  table_.remove(directory, name);
  name_changed(*inode, directory, to_name);
  co_return true;
}

Task<Status> Mount::flush_before_rename(MountedInode& directory, std::string name, MountedInode& to_directory,
                                        std::string to_name) {
  // Such a rename needs no request once the directory is leased.
  if (&directory != &to_directory || table_.find(to_directory, to_name) != nullptr)
    directory.creations = to_directory.creations = 0;
  // Like a file, a tree is durable before it gets its final name. In another directory, a quota may apply to it.
  const MountedInode* moved = table_.find(directory, name);
  if (moved != nullptr && moved->directory()) {
    Task<Status> stored = &directory == &to_directory ? entries_.store_all() : entries_.end_leases();
    CO_RETURN_IF_ERROR(co_await std::move(stored));
  }
  CO_RETURN_IF_ERROR(co_await flush_pending(directory, std::move(name)));
  co_return co_await flush_pending(to_directory, std::move(to_name));
}

Task<Status> Mount::rename(MountedInode& directory, std::string name, MountedInode& to_directory, std::string to_name,
                           RenameMode mode) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  CO_RETURN_IF_ERROR(check_writable(to_directory));
  if (directory.lease && &directory == &to_directory && mode != RenameMode::exchange) {
    CO_ASSIGN_OR_RETURN(const bool done, co_await rename_buffered(directory, name, to_name));
    if (done) co_return Status();
  }
  CO_RETURN_IF_ERROR(co_await flush_before_rename(directory, name, to_directory, to_name));
  MountedInode* from = table_.find(directory, name);
  MountedInode* other = table_.find(to_directory, to_name);
  const bool same = from != nullptr && other == from;  // two names of one file: both stay
  changes(directory);
  changes(to_directory);
  if (from != nullptr) changed_.forget(from->id);
  if (other != nullptr) changed_.forget(other->id);
  if (same) other = nullptr;
  // While the request is answered, others may notice that the names have changed.
  const InodePin from_stays(table_, from != nullptr ? *from : root());
  const InodePin other_stays(table_, other != nullptr ? *other : root());
  const bool exchange = mode == RenameMode::exchange;
  // The content is durable before it replaces another file.
  if (from != nullptr) CO_RETURN_IF_ERROR(co_await files_.write_back().store(*from));
  if (exchange && other != nullptr) CO_RETURN_IF_ERROR(co_await files_.write_back().store(*other));
  PausedWriteBack moving(files_), losing(files_);
  CO_RETURN_IF_ERROR(co_await moving.hold(from));
  CO_RETURN_IF_ERROR(co_await losing.hold(other));
  bool pinned = false;
  std::unique_ptr<FileStatus> last;
  if (mode == RenameMode::replace) {
    CO_ASSIGN_OR_RETURN(last, co_await status_after_removal(client_, other));
    CO_ASSIGN_OR_RETURN(pinned, co_await files_.pins().must_pin(other));
    if (pinned) pinned = co_await still_named(client_, *other, to_directory, to_name);
  }
  Status renamed = co_await request_rename(directory, name, to_directory, to_name, mode, pinned);
  if (renamed.is(Code::expired)) {
    to_directory.handle.clear();
    renamed = co_await request_rename(directory, name, to_directory, to_name, mode, pinned);
  }
  CO_RETURN_IF_ERROR(std::move(renamed));
  if (same) co_return Status();
  if (table_.find(directory, name) == from) table_.remove(directory, name);
  if (table_.find(to_directory, to_name) == other) table_.remove(to_directory, to_name);
  if (from != nullptr) name_changed(*from, to_directory, to_name);
  if (exchange && other != nullptr) name_changed(*other, directory, name);
  if (!exchange && other != nullptr) co_await files_.pins().name_gone(*other, pinned);
  if (last) other->removed = std::move(last);
  co_return Status();
}

Task<Result<FileStatus>> Mount::status(MountedInode& inode) {
  if (is_removed(inode)) co_return *inode.removed;
  if (inode.file) co_return co_await files_.status(inode);
  if (const Inode* buffered = entries_.inode(inode)) {
    directories_.note_told(inode, options_.files.valid);
    co_return status_of(*buffered);
  }
  LookedUp found;
  const Inode* cached = directories_.inode(inode);
  if (std::optional<Inode> changed = changed_.take(inode.id); changed && cached == nullptr) {
    found.inode = std::move(*changed);
    directories_.note_told(inode, options_.files.valid);
  } else if (cached == nullptr) {
    MountedInode& directory = inode.nearest_directory(inode);
    if (directory.directory()) directories_.missed(directory, DirectoryCache::Miss::look_up);
    CO_ASSIGN_OR_RETURN(found, co_await client_.find(inode, false));
    directories_.note_told(inode, options_.files.valid);
  }
  const Inode& known = cached != nullptr ? *cached : found.inode;
  inode.mode = known.attributes.mode;
  inode.gid = known.attributes.gid;
  note_xattrs(inode, known);
  inode.shown = known.version;
  FileStatus status = status_of(known);
  if (cached != nullptr) status.leased_until = directories_.tell(inode);
  co_return status;
}

Task<Result<FileStatus>> Mount::set(MountedInode& inode, AttributeChange change, std::optional<std::uint64_t> size) {
  CO_RETURN_IF_ERROR(check_writable(inode));
  if (inode.names != nullptr) DirectoryCache::changes(*inode.names->directory);
  changed_.forget(inode.id);
  auto status = co_await request_set(inode, std::move(change), size);
  directories_.note_told(inode, options_.files.valid);
  co_return status;
}

Task<Result<FileStatus>> Mount::request_set(MountedInode& inode, AttributeChange change,
                                            std::optional<std::uint64_t> size) {
  if (change.accessed) access_times_.forget(inode);
  if (size) CO_RETURN_IF_ERROR(co_await files_.resize(inode, *size));
  const bool xattrs = !change.xattrs.empty() || !change.xattrs_gone.empty();
  if (size && !xattrs && !sets_status(change)) co_return co_await status(inode);
  if (!xattrs && files_.set_later(inode, change)) {
    CO_RETURN_IF_ERROR(co_await files_.leases().publish(inode));
    co_return co_await status(inode);
  }
  // They describe the bytes that were written before, as by `cp -a`. Storing those later would remove them.
  if (std::ranges::any_of(change.xattrs, describes_content))
    CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  MountClient::Request<Inode> request = [&](std::string path) {
    return client_.names().set(std::move(path), false, change, options_.timeout);
  };
  Inode set;
  if (!xattrs && entries_.may_change(inode, 0)) {
    set = entries_.set(inode, change, env_.clock().wall_now().time_since_epoch().count());
  } else {
    CO_RETURN_IF_ERROR(co_await entries_.flush_pending(inode));
    CO_ASSIGN_OR_RETURN(set, co_await client_.at<Inode>(inode, std::move(request)));
  }
  if (set.id != inode.id) co_return Error(Code::stale, "the file was replaced by another one");
  if (!has_attributes(set)) {
    CO_ASSIGN_OR_RETURN(LookedUp found, co_await client_.find(inode, false));
    set = std::move(found.inode);
  }
  inode.mode = set.attributes.mode;
  inode.gid = set.attributes.gid;
  inode.shown = set.version;
  if (xattrs) inode.plain_until = Instant();
  if (!inode.file || !inode.file->known()) co_return status_of(set);
  OpenFile& file = *inode.file;
  file.learn_attributes(std::move(set));
  inode.shown = file.inode.version;
  co_return file.status();
}

Task<Status> Mount::sync(MountedInode& directory) {
  if (&directory != &root()) co_return co_await entries_.sync(directory);
  CO_RETURN_IF_ERROR(co_await files_.write_back().sync_all());
  co_return co_await entries_.sync_all();
}

Task<Result<std::string>> Mount::read_link(MountedInode& inode) {
  const Inode* cached = entries_.inode(inode);
  if (cached == nullptr) cached = directories_.inode(inode);
  if (cached != nullptr && cached->type == FileType::symlink) co_return cached->target;
  CO_ASSIGN_OR_RETURN(LookedUp found, co_await client_.find(inode, false));
  if (found.inode.type != FileType::symlink) co_return Error(Code::invalid_argument, "not a symbolic link");
  co_return std::move(found.inode.target);
}

Task<Result<std::vector<Xattr>>> Mount::xattrs(MountedInode& inode) {
  if (is_removed(inode)) co_return std::vector<Xattr>();
  if (inode.file) co_return co_await files_.xattrs(inode);
  if (const Inode* buffered = entries_.inode(inode)) co_return buffered->attributes.xattrs;
  if (const Inode* cached = directories_.inode(inode)) co_return cached->attributes.xattrs;
  // `ls -l` asks for each file that it has listed.
  if (env_.now() < inode.plain_until) co_return std::vector<Xattr>();
  CO_ASSIGN_OR_RETURN(LookedUp found, co_await client_.find(inode, false));
  note_xattrs(inode, found.inode);
  co_return std::move(found.inode.attributes.xattrs);
}

}  // namespace vnetfs::node
