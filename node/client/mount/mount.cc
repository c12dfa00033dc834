#include "node/client/mount/mount.h"

#include "node/client/mount/snapshot_inodes.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/inheritance.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::node {

namespace {

// How long the kernel may use the attributes of a directory with a write lease, unless that is returned before. A lease
// is not revoked so soon after it was trusted.
constexpr Duration kLeasedDirectoryShown = seconds(1);

// With the id of its directory.
std::pair<Id, std::string> newest_name(const MountedInode& inode) {
  if (inode.names == nullptr) return {};
  return {inode.names->directory->id, inode.names->name};
}

bool is_removed(const MountedInode& inode) { return inode.removed && inode.names == nullptr; }

}  // namespace

Mount::Mount(Env& env, RemoteMetadataClient& files, RemoteNamespace& names, ClientSession& session,
             ChunkHolders& holders, KernelCache& kernel, MountOptions options)
    : env_(env),
      options_(std::move(options)),
      client_(env, table_, files, names, options_.path, options_.timeout),
      directories_(env, table_, client_, session.members(), kernel),
      leases_(env, session, files,
              [this](const Id& id) {
                files_.leases().lease_recalled(id);
                files_.lock_leases().recalled(id);
                entries_.leases().recalled(id);
              }),
      entries_(env, table_, client_, session, leases_, directories_, holders, options_.entries),
      files_(env, table_, client_, directories_, entries_, session, leases_, holders, kernel, options_.files) {
  client_.store_buffered = [this](MountedInode& inode) { return entries_.store(inode); };
  client_.release_name = std::bind_front(&BufferedEntries::release_name, &entries_);
  client_.shows_removed_directories = !options_.directory_names_kept;
  entries_.on_leased = [this](MountedInode& file, Instant confirmed) { files_.leases().adopt(file, confirmed); };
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
  (void)(co_await client_.names().set(options_.path, true, std::move(change), client_.timeout())).ok();
  co_return Status();
}

Task<Status> Mount::stop() {
  client_.files().wait_out_outages(false);
  Status stored = co_await files_.stop();
  // These requests may have to recall leases on directories.
  co_await access_times_.stop();
  Status made = co_await entries_.stop();
  if (stored.ok()) stored = std::move(made);
  co_await leases_.stop();
  co_await directories_.stop();
  co_return stored;
}

Mount::Entry Mount::tell(MountedInode& directory, const std::string& name, const Inode& inode) {
  Entry entry{.inode = &table_.add(directory, name, inode)};
  inherit_snapshot(directory, *entry.inode);
  ++entry.inode->known;
  entry.inode->shown = inode.version;
  // The cluster does not know of buffered entries, which change the times of their directory.
  const Inode* leased = entries_.inode(*entry.inode);
  entry.status = status_of(leased != nullptr ? *leased : inode);
  return entry;
}

Result<Mount::Entry> Mount::look_up_cached(MountedInode& directory, const std::string& name) {
  auto found = directories_.look_up(directory.id, name);
  if (!found.ok()) return found.error();
  Entry entry = tell(directory, name, *found);
  entry.inode->named_at = env_.now();
  entry.status.leased_until = directories_.tell(*entry.inode);
  return entry;
}

Task<Result<Mount::Entry>> Mount::request_look_up(MountedInode& directory, std::string name) {
  const Instant asked = env_.now();
  auto found = co_await client_.look_up(directory, name, false);
  const bool cached = directories_.find(directory.id) != nullptr;
  if (!cached) directories_.missed(directory, DirectoryCache::Miss::look_up);
  if (!found.ok()) co_return found.error();
  Entry entry = tell(directory, name, found->inode);
  MountedInode& inode = *entry.inode;
  const bool overtaken = directory.name_requests > 0 || (directory.lease && directory.lease->requested >= asked);
  inode.named_at = overtaken ? Instant() : asked;
  entry.requested = true;
  entry.plain = found->inode.attributes.xattrs.empty();
  if (found->in_snapshot && !directory.snapshot) {
    inode.snapshot = inode.id;
    inode.lists_snapshots = true;
  }
  if (inode.directory()) MountClient::note_handle(inode, std::move(found->handle), asked);
  // Its attributes are cached with its own entries.
  if (inode.directory() && directory.lease) {
    directories_.missed(inode, DirectoryCache::Miss::below_lease);
  } else if (cached) {
    directories_.missed(inode);
  }
  if (!inode.directory() && !inode.file && found->inode.links == 1) entries_.leases().note_look_up(directory);
  co_return entry;
}

MountedInode* Mount::find_unread(MountedInode& directory, const std::string& name) {
  const DirectoryCache::DirectoryPtr cached = directories_.find(directory.id);
  const std::optional<CachedDirectory::Entry> entry = cached ? cached->find(name) : std::nullopt;
  const Inode* below = entry ? &entry->inode : entries_.leases().subdirectory(directory, name);
  if (below == nullptr || below->type != FileType::directory || directories_.find(below->id)) return nullptr;
  MountedInode* inode = table_.find(below->id);
  if (inode != nullptr && inode->lease) return nullptr;
  if (inode != nullptr) table_.add(directory, name, *inode);
  if (inode == nullptr) inode = &table_.add(directory, name, *below);
  inode->named_at = env_.now();
  return inode;
}

MountedInode* Mount::find_leased(MountedInode& directory, const std::string& name) {
  MountedInode* inode = table_.find(directory, name);
  if (inode == nullptr || inode->buffered || inode->names->directory != &directory || inode->names->name != name)
    return nullptr;
  const bool written = inode->file && files_.leases().has_lease(*inode->file);
  if (written && inode->named_at >= inode->file->lease.granted) return inode;
  if (!written && entries_.inode(*inode) == nullptr && !directories_.inode(*inode)) return nullptr;
  if (entries_.leases().is_held(directory) && inode->named_at >= directory.lease->granted) return inode;
  const DirectoryCache::DirectoryPtr cached = inode->lease ? directories_.find(directory.id) : nullptr;
  const std::optional<CachedDirectory::Entry> entry = cached ? cached->find(name) : std::nullopt;
  return entry && entry->inode.id == inode->id ? inode : nullptr;
}

Task<Result<Mount::Entry>> Mount::look_up(MountedInode& directory, std::string name) {
  MountedInode* unread = directories_.is_walking() ? find_unread(directory, name) : nullptr;
  const InodePin stays(table_, unread != nullptr ? *unread : directory);
  if (unread != nullptr) co_await directories_.read_expected(*unread);
  if (MountedInode* next = table_.find(directory, name); next != nullptr && next->lease && next->lease->in_tree) {
    const InodePin awaited(table_, *next);
    CO_RETURN_IF_ERROR(co_await entries_.leases().await_ready(*next));
  }
  Result<Entry> entry = Code::unsupported;
  MountedInode* leased = find_leased(directory, name);
  if (leased != nullptr) {
    ++leased->known;
    entry = Entry{.inode = leased};
  } else if (directory.lease) {
    auto buffered = co_await entries_.look_up(directory, name);
    entry = buffered.ok() ? Result<Entry>(tell(directory, name, **buffered)) : Result<Entry>(buffered.error());
  }
  if (entry.is(Code::unsupported)) entry = look_up_cached(directory, name);
  if (entry.is(Code::unsupported)) entry = co_await request_look_up(directory, name);
  if (!entry.ok()) co_return entry;
  MountedInode& inode = *entry->inode;
  if (entry->requested && inode.directory() && directories_.is_walking()) {
    co_await directories_.read_expected(inode);
    entry->requested = false;
  } else if (leased == nullptr && !inode.file && entries_.inode(inode) == nullptr) {
    co_return entry;
  }
  const OpenFile* file = inode.file.get();
  if (entry->requested && file != nullptr && file->known() && file->inode.version == inode.shown && !file->unsaved())
    co_return entry;
  auto own = co_await status(inode);
  if (!own.ok()) {
    forget(inode, 1);
    co_return own.error();
  }
  entry->status = *own;
  co_return entry;
}

Result<Inode> Mount::find_cached(const std::vector<std::string>& names) {
  MountedInode* directory = &root();
  for (const std::string& name : names) {
    const DirectoryCache::DirectoryPtr cached = directories_.find(directory->id);
    if (!cached) {
      directories_.missed(*directory, DirectoryCache::Miss::look_up);
      return Code::unsupported;
    }
    const std::optional<CachedDirectory::Entry> entry = cached->find(name);
    if (!entry || entry->inode.type != FileType::directory) {
      if (entry && &name != &names.back()) return Code::unsupported;
      return directories_.look_up(directory->id, name);
    }
    directory = &table_.add(*directory, name, entry->inode);
    if (!passed_.find(directory->id)) passed_.put(directory->id, std::make_unique<InodePin>(table_, *directory));
  }
  if (std::optional<Inode> inode = directories_.inode(*directory)) return std::move(*inode);
  directories_.missed(*directory, DirectoryCache::Miss::look_up);
  return Code::unsupported;
}

Attributes Mount::attributes_of(const MountedInode& directory, const NewInode& made) const {
  Attributes attributes{.mode = made.mode & kModeMask, .uid = made.uid, .gid = made.gid, .xattrs = made.xattrs};
  attributes.born = env_.clock().wall_now().time_since_epoch().count();
  if ((directory.mode & kSetGroupBit) != 0) {
    attributes.gid = directory.gid;
    if (made.type == FileType::directory) attributes.mode |= kSetGroupBit;
  }
  return attributes;
}

Task<Result<Inode>> Mount::request_new(MountedInode& directory, std::string name, NewInode made, Change change) {
  const Attributes attributes = attributes_of(directory, made);
  if (made.type == FileType::regular) {
    change.in_place = true;
    CO_ASSIGN_OR_RETURN(ChangeResult created,
                        co_await client_.create(directory, std::move(name), attributes, std::move(change)));
    co_return std::move(created.inode);
  }
  MountClient::Request<Inode> request = [&](std::string path) {
    RemoteNamespace& names = client_.names();
    if (made.type == FileType::directory) return names.make_directory(path, false, attributes, client_.timeout());
    if (made.type == FileType::symlink) return names.make_symlink(made.target, path, attributes, client_.timeout());
    return names.make_special(path, made.type, made.device, attributes, client_.timeout());
  };
  co_return co_await client_.in<Inode>(directory, std::move(name), std::move(request));
}

Task<Result<Mount::Entry>> Mount::add(MountedInode& directory, std::string name, NewInode made, Inode& created,
                                      bool opens) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  DirectoryCache::changes(directory);
  if (!entries_.is_stuck()) CO_RETURN_IF_ERROR(co_await entries_.leases().prepare(directory, nullptr));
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
  const bool cached = directories_.find(directory.id) != nullptr;
  std::optional<NameRequest> names(std::in_place, env_, client_, entries_, directory);
  CO_RETURN_IF_ERROR(co_await names->begin());
  Change change = client_.names().change(client_.timeout());
  const Id provisional = env_.random().id();
  Result<WriteLease> lease = Code::unsupported;
  if (opens) lease = co_await leases_.prepare(provisional, provisional);
  if (lease.ok()) change.lease = LeaseUse{LeaseStep::take, *lease};
  auto answer = co_await request_new(directory, name, made, std::move(change));
  // Another program may have found and opened it already. Then the lease is returned when it is recalled.
  const MountedInode* known = answer.ok() ? table_.find(answer->id) : nullptr;
  if (lease.ok() && answer.ok() && (known == nullptr || !known->file)) leases_.inherit(answer->id, provisional);
  leases_.forget(provisional);
  CO_ASSIGN_OR_RETURN(created, std::move(answer));
  names.reset();
  if (cached) entries_.leases().replace_read_lease(directory);
  if (!has_attributes(created)) {
    created.type = made.type;
    created.attributes = attributes_of(directory, made);
    created.device = made.device;
  }
  co_return tell(directory, name, created);
}

Task<Result<Mount::Entry>> Mount::make(MountedInode& directory, std::string name, NewInode made) {
  Inode inode;
  co_return co_await add(directory, std::move(name), std::move(made), inode, false);
}

Task<Result<Mount::Created>> Mount::create(MountedInode& directory, std::string name, NewInode made) {
  Inode inode;
  const Instant asked = env_.now();
  auto entry = co_await add(directory, std::move(name), std::move(made), inode, true);
  if (!entry.ok()) co_return entry.error();
  // The result of a repeated request may be old.
  const Instant confirmed = inode.lease && !inode.lease->recalled ? asked : Instant();
  Created created{.entry = *entry, .descriptor = files_.open_created(*entry->inode, std::move(inode))};
  const bool leased = leases_.contains(entry->inode->id) && entry->inode->file->lease.state == FileLease::State::none;
  if (leased) files_.leases().adopt(*entry->inode, confirmed);
  co_return created;
}

Task<Result<Mount::Created>> Mount::create_unnamed(MountedInode& directory, NewInode made) {
  CO_RETURN_IF_ERROR(check_writable(directory));
  const std::string name = "#" + env_.random().id().hex();
  Change change = client_.names().change(client_.timeout());
  change.unnamed = true;
  CO_ASSIGN_OR_RETURN(const Inode inode, co_await request_new(directory, name, std::move(made), std::move(change)));
  Created created{.entry = tell(directory, name, inode)};
  MountedInode& file = *created.entry.inode;
  table_.remove(directory, name);
  auto opened = co_await files_.open(file, false);
  if (!opened.ok()) {
    forget(file, 1);
    co_return opened.error();
  }
  created.descriptor = std::move(opened->descriptor);
  created.entry.status = file.file->status();
  co_return created;
}

Task<Result<Mount::Entry>> Mount::link(MountedInode& inode, MountedInode& directory, std::string name) {
  CO_ASSIGN_OR_RETURN(const Inode linked, co_await names_.link(inode, directory, name));
  co_return tell(directory, name, linked);
}

std::optional<Inode> Mount::leased_inode(const MountedInode& inode) {
  if (const Inode* buffered = entries_.inode(inode)) return *buffered;
  return files_.leased_inode(inode);
}

Task<Result<Inode>> Mount::request_inode(MountedInode& inode) {
  directories_.missed(inode);
  auto found = co_await client_.find(inode, false);
  if (found.ok()) co_return std::move(found->inode);
  if (!found.is(Code::stale) || !inode.former) co_return found.error();
  FileUse use(files_, inode);
  CO_RETURN_IF_ERROR(co_await files_.refresh(inode));
  co_return use->inode;
}

Task<Result<FileStatus>> Mount::status(MountedInode& inode, DropPages drop) {
  if (is_removed(inode)) co_return *inode.removed;
  if (inode.file) co_return co_await files_.status(inode, drop);
  if (const Inode* buffered = entries_.inode(inode)) {
    FileStatus status = status_of(*buffered);
    if (inode.lease) status.leased_until = DirectoryCache::tell(inode, env_.now() + kLeasedDirectoryShown);
    co_return status;
  }
  std::optional<Inode> found = directories_.inode(inode);
  const bool cached = found.has_value();
  if (const Inode* covered = entries_.leases().covered(inode); covered != nullptr && !cached) found = *covered;
  if (!found) {
    auto requested = co_await request_inode(inode);
    if (requested.is(Code::stale) && is_removed(inode)) co_return *inode.removed;
    CO_ASSIGN_OR_RETURN(found, std::move(requested));
  }
  const Inode& known = *found;
  inode.mode = known.attributes.mode;
  inode.uid = known.attributes.uid;
  inode.gid = known.attributes.gid;
  inode.shown = known.version;
  FileStatus status = status_of(known);
  if (cached) status.leased_until = directories_.tell(inode);
  co_return status;
}

Task<Status> Mount::check_owner(MountedInode& inode, std::optional<std::uint32_t> owner) {
  if (!owner) co_return Status();
  CO_ASSIGN_OR_RETURN(const FileStatus now, co_await status(inode));
  co_return now.uid == *owner ? Status() : not_owner();
}

// The kernel has checked the permissions of this inode, but its name may belong to another file by now. So a request
// that names a file requires its version. If that fails, the file is followed like an open one.
Task<Result<Inode>> Mount::send_attributes(MountedInode& inode, AttributeChange change,
                                           std::optional<std::uint32_t> owner) {
  std::optional<std::uint64_t> version;
  MountClient::Request<Inode> request = [&](std::string path) {
    Change how = client_.names().change(client_.timeout());
    how.only_if.version = version;
    return client_.files().apply_for_inode(std::move(path), op::SetAttributes{change, false}, std::move(how));
  };
  const Instant deadline = env_.now() + client_.timeout();
  std::optional<FileUse> followed;
  while (env_.now() < deadline) {
    CO_RETURN_IF_ERROR(co_await entries_.leases().flush(inode));
    CO_RETURN_IF_ERROR(co_await files_.leases().await_no_lease(&inode));
    CO_RETURN_IF_ERROR(co_await check_owner(inode, owner));
    const bool by_name = !inode.directory() && !inode.file;
    const std::uint64_t shown = inode.shown;
    const auto name = newest_name(inode);
    version.reset();
    if (owner || by_name) version = shown;
    auto set = co_await files_.send_for(inode, request);
    if (set.ok()) co_return set;
    // The kernel may have kept the name of a directory that is gone.
    if (set.is(Code::not_found) && inode.directory() && options_.directory_names_kept)
      CO_RETURN_IF_ERROR(co_await client_.find(inode, false));
    if (by_name && is_outdated(set.error())) {
      followed.emplace(files_, inode);
      CO_RETURN_IF_ERROR(co_await files_.refresh(inode));
      // The file is where it was, and has no such extended attribute.
      const bool stayed = !(*followed)->pinned && newest_name(inode) == name;
      if (set.is(Code::not_found) && stayed && (*followed)->inode.version == shown) co_return set;
    } else if (!set.is(Code::precondition_failed)) {
      co_return set;
    }
  }
  co_return Code::timed_out;
}

Task<Result<FileStatus>> Mount::set(MountedInode& inode, AttributeChange change, std::optional<std::uint64_t> size,
                                    std::optional<std::uint32_t> owner, DropPages drop) {
  CO_RETURN_IF_ERROR(check_writable(inode));
  if (inode.names != nullptr) DirectoryCache::changes(*inode.names->directory);
  // Otherwise the request has a condition for that.
  const bool buffers = inode.file ? files_.leases().may_buffer(inode) : entries_.may_change(inode, 0);
  if (size || buffers) CO_RETURN_IF_ERROR(co_await check_owner(inode, owner));
  if (change.accessed) access_times_.forget(inode);
  if (size) CO_RETURN_IF_ERROR(co_await files_.resize(inode, *size));
  const bool xattrs = !change.xattrs.empty() || !change.xattrs_gone.empty();
  if (size && !xattrs && !sets_status(change)) co_return co_await status(inode);
  if (!xattrs && (buffers || !owner) && files_.set_later(inode, change)) {
    CO_RETURN_IF_ERROR(co_await files_.leases().publish(inode));
    co_return co_await status(inode, drop);
  }
  // They describe the bytes that were written before, as by `cp -a`. Storing those later would remove them.
  if (std::ranges::any_of(change.xattrs, describes_content))
    CO_RETURN_IF_ERROR(co_await files_.write_back().store(inode));
  Inode set;
  if (!xattrs && (buffers || !owner) && entries_.may_change(inode, 0)) {
    set = entries_.set(inode, change, env_.clock().wall_now().time_since_epoch().count());
  } else {
    CO_ASSIGN_OR_RETURN(set, co_await send_attributes(inode, change, owner));
  }
  // The call has named a path, which has got another file meanwhile.
  if (set.id != inode.id) co_return co_await status(inode);
  if (!has_attributes(set)) {
    CO_ASSIGN_OR_RETURN(set, co_await request_inode(inode));
  }
  inode.mode = set.attributes.mode;
  inode.gid = set.attributes.gid;
  inode.shown = set.version;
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
  const std::optional<Inode> cached = leased_inode(inode);
  if (cached && cached->type == FileType::symlink) co_return cached->target;
  CO_ASSIGN_OR_RETURN(Inode found, co_await request_inode(inode));
  if (found.type != FileType::symlink) co_return Error(Code::invalid_argument, "not a symbolic link");
  co_return std::move(found.target);
}

Task<Result<std::vector<Xattr>>> Mount::xattrs(MountedInode& inode) {
  if (is_removed(inode)) co_return std::vector<Xattr>();
  if (inode.file) co_return co_await files_.xattrs(inode);
  if (std::optional<Inode> cached = leased_inode(inode)) co_return std::move(cached->attributes.xattrs);
  CO_ASSIGN_OR_RETURN(Inode found, co_await request_inode(inode));
  co_return std::move(found.attributes.xattrs);
}

}  // namespace vnetfs::node
