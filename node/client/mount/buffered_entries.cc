// Making and changing entries. Storing them is in entry_batches.cc.
#include "node/client/mount/buffered_entries.h"

#include "base/decrease.h"
#include "node/client/mount/open_file.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

// A recall waits until all of that is stored, and each level of directories takes a request.
constexpr std::size_t kBufferedEntriesMax = 4096, kBufferedBytesMax = 16 * kMiB, kBufferedLevelsMax = 16;
constexpr Duration kEntryStuck = seconds(2);
// So many changes in a directory are stored at once if the last one removes a subdirectory. Otherwise the removal of
// the directory itself would have to wait for all of them.
constexpr std::size_t kRemovalsAwaited = 4;

std::size_t buffered_bytes_max(MountClient& client) {
  return client.files().link().window(net::Direction::send, kEntryStuck, 2 * kInlineMax, kBufferedBytesMax);
}

// The buffered directories from this one upwards, and at least the size of its path.
struct BufferedPath {
  explicit BufferedPath(const MountedInode* directory) {
    for (; directory->buffered; directory = directory->buffered->directory, ++levels)
      bytes += directory->buffered->name.size() + 1;
    bytes += directory->handle.empty() ? kPathMax : directory->handle.size();
  }
  std::size_t levels = 0, bytes = 0;
};

bool is_missing(const DirectoryLease& lease, const std::string& name) {
  return !lease.buffered.contains(name) && !lease.stored.contains(name) && name != kSnapshotsName;
}

bool is_free(const DirectoryLease& lease, const std::string& name) {
  return is_missing(lease, name) && !lease.vacating.contains(name);
}

bool is_emptied(const MountedInode& directory) {
  const DirectoryLease* lease = directory.lease.get();
  return lease != nullptr && lease->removable && lease->stored.empty() && lease->buffered.empty();
}

// True if all that the cluster has in an emptied directory are files whose removals can be stored together with it.
bool fits_removal(const DirectoryLease& lease) {
  if (lease.storing || !lease.due.empty() || lease.pending.size() > DirectoryRemoval::kFilesMax) return false;
  std::size_t bytes = 0;
  for (const auto& [number, entry] : lease.pending) {
    bytes += entry->removed_bytes + kRemovalBytes;
    if (!entry->change || !entry->change->to.empty() || entry->removed != nullptr) return false;
  }
  return bytes <= kEntryBatchBytes;
}

// A change of its names or links leaves the version of a buffered file as it is.
void note_names(MountedInode& file, FileTime now) {
  Inode& inode = file.buffered->inode;
  inode.links = file.buffered->link.empty() ? 1 : 2;
  inode.attributes.changed = now;
  if (!file.file) return;
  file.file->inode.links = inode.links;
  file.file->inode.attributes.changed = now;
}

}  // namespace

std::size_t bytes_of(const Attributes& attributes, const ByteVector& content) {
  std::size_t bytes = content.size();
  for (const Xattr& xattr : attributes.xattrs) bytes += sizeof(xattr) + xattr.name.size() + xattr.value.size();
  return bytes;
}

BufferedEntries::BufferedEntries(Env& env, InodeTable& table, MountClient& client, ClientSession& session,
                                 HeldLeases& held, DirectoryCache& directories, ChunkHolders& holders,
                                 BufferOptions options)
    : env_(env),
      table_(table),
      client_(client),
      held_(held),
      holders_(holders),
      options_(options),
      leases_(env, table, client, session, held, directories, options_,
              [this](MountedInode& directory) { make_all_due(directory); }),
      group_(env.loop()) {}

const Inode* BufferedEntries::inode(const MountedInode& inode) const {
  if (inode.buffered && !inode.buffered->sent) return &inode_of(inode);
  return leases_.is_held(inode) ? &inode.lease->inode : nullptr;
}

Task<Result<const Inode*>> BufferedEntries::look_up(MountedInode& directory, std::string name) {
  CO_RETURN_IF_ERROR(co_await leases_.await_ready(directory));
  if (!directory.lease) co_return Code::unsupported;
  if (auto buffered = directory.lease->buffered.find(name); buffered != directory.lease->buffered.end()) {
    if (const Inode* known = inode(*buffered->second)) co_return known;
    const EntryPtr entry = buffered->second->buffered;
    Status stored = co_await await(entry);
    if (!entry->result) co_return stored.error();
    if (!directory.lease) co_return Code::unsupported;
  }
  if (const CoveredFile* file = leases_.covered(directory, name)) co_return &file->inode;
  if (leases_.is_open(directory) && is_missing(*directory.lease, name)) co_return Code::not_found;
  // If the lease was revoked, a request would not wait for the buffered removals and renames.
  const bool unsure = directory.lease->barrier != 0 && !leases_.is_held(directory);
  if (unsure || !directory.lease->stored.contains(name)) CO_RETURN_IF_ERROR(co_await leases_.flush(directory));
  co_return Code::unsupported;
}

bool BufferedEntries::is_stuck() const {
  return !entries_.empty() && env_.now() >= entries_.begin()->second->made + kEntryStuck;
}

Task<Result<bool>> BufferedEntries::await_space(MountedInode& directory, bool for_directory) {
  CO_RETURN_IF_ERROR(co_await leases_.await_ready(directory));
  while (leases_.is_open(directory) && !is_stuck()) {
    const bool full = entries_.size() >= kBufferedEntriesMax || bytes_ >= buffered_bytes_max(client_);
    const bool deep = for_directory && (leases_.is_full() || BufferedPath(&directory).levels >= kBufferedLevelsMax);
    if (!full && !deep) co_return true;
    make_due(env_.now(), Instant());
    CO_RETURN_IF_ERROR(co_await leases_.changed().notified());
  }
  co_return false;
}

Task<Result<const Inode*>> BufferedEntries::add(MountedInode& directory, NewEntry entry) {
  const bool is_directory = entry.type == FileType::directory;
  if (directory.lease->vacating.contains(entry.name))
    CO_RETURN_IF_ERROR(co_await release_name(directory, entry.name, NameUse::change));
  CO_ASSIGN_OR_RETURN(bool possible, co_await await_space(directory, is_directory));
  possible = possible && is_free(*directory.lease, entry.name) && validate(entry).ok();
  // The handle of a directory has its path.
  if (is_directory) possible = possible && BufferedPath(&directory).bytes + kNameMax < kPathMax;
  if (possible) co_return &inode_of(insert(directory, std::move(entry)));
  CO_RETURN_IF_ERROR(co_await leases_.flush(directory));
  co_return Code::unsupported;
}

BufferedEntries::EntryPtr BufferedEntries::append(MountedInode& directory) {
  DirectoryLease& lease = *directory.lease;
  auto entry = std::make_shared<BufferedEntry>();
  entry->directory = &directory;
  entry->number = ++last_;
  entry->barrier = lease.barrier;
  entry->made = env_.now();
  for (auto* entries : {&entries_, &waiting_, &lease.pending, &lease.waiting})
    entries->emplace_hint(entries->end(), entry->number, entry);
  if (!std::exchange(timing_, true)) group_.spawn(store_in_time());
  return entry;
}

MountedInode& BufferedEntries::insert(MountedInode& directory, NewEntry entry) {
  DirectoryLease& lease = *directory.lease;
  const FileTime now = wall_now();
  Attributes& attributes = entry.attributes;
  attributes.accessed = attributes.modified = attributes.changed = attributes.born = now;
  if (attributes.uid == 0) attributes.uid = lease.defaults.uid;
  if (attributes.gid == 0) attributes.gid = lease.defaults.gid;
  entry.seed = env_.random().next();
  Inode made = node::inode_of(entry);
  made.id = id_of(entry, lease.defaults.salt, env_.random().id());
  made.version = 1;
  MountedInode& inode = table_.add(directory, entry.name, made);
  table_.pin(inode);
  inode.buffered = append(directory);
  BufferedEntry& buffered = *inode.buffered;
  buffered.created = &inode;
  buffered.name = std::move(entry.name);
  buffered.seed = entry.seed;
  buffered.content = std::move(entry.content);
  note_change(directory, now);
  lease.removals = 0;
  lease.in_tree = false;
  if (inode.directory()) leases_.inherit(inode, lease);
  bytes_ += bytes_of(made.attributes, buffered.content);
  inode_of(inode) = std::move(made);
  lease.buffered.emplace(buffered.name, &inode);
  ++created_;
  leases_.limit();
  return inode;
}

void BufferedEntries::note_change(MountedInode& directory, FileTime now) {
  Attributes& attributes = directory.lease->inode.attributes;
  attributes.modified = attributes.changed = now;
  ++changes_;
  leases_.note_used(directory);
}

bool BufferedEntries::may_change(const MountedInode& inode, std::uint64_t size) const {
  if (!inode.buffered || inode.buffered->sent) return false;
  const MountedInode& directory = *inode.buffered->directory;
  const net::NewEntryDefaults& defaults = directory.lease->defaults;
  const std::size_t bytes_max = buffered_bytes_max(client_);
  const std::size_t size_max =
      std::max<std::size_t>(defaults.inline_max, std::min<std::size_t>(defaults.chunk_max, bytes_max));
  const bool fits = size == 0 || (size <= size_max && bytes_ < bytes_max);
  return fits && leases_.is_open(directory) && !is_stuck();
}

void BufferedEntries::replace(MountedInode& inode, ByteVector content) {
  BufferedEntry& entry = *inode.buffered;
  decrease(bytes_, entry.content.size());
  bytes_ += content.size();
  entry.inode.size = content.size();
  entry.inode.etag = chunker::etag_of_inline(content);
  entry.content = std::move(content);
}

const Inode& BufferedEntries::set(MountedInode& inode, const AttributeChange& change, FileTime changed) {
  Inode& buffered = inode_of(inode);
  set_mode_owner_and_times(buffered.attributes, change);
  buffered.attributes.changed = changed;
  ++buffered.version;
  ++changes_;
  return buffered;
}

const CoveredFile* BufferedEntries::closed_file(MountedInode& directory, const std::string& name) {
  const CoveredFile* file = leases_.covered(directory, name);
  // Only the kernel knows whether a special file is open.
  if (file == nullptr || is_special(file->inode.type)) return nullptr;
  const MountedInode* known = table_.find(file->inode.id);
  return known != nullptr && known->file ? nullptr : file;
}

Task<Result<bool>> BufferedEntries::change_name(MountedInode& directory, std::string name, std::string to,
                                                bool may_replace) {
  if (!directory.lease || name == to || (!to.empty() && !check_name(to).ok())) co_return false;
  // A file that is lost must be stored first: other machines may have it open, and the trash keeps it.
  const std::string lost = to.empty() ? name : to;
  if (directory.lease->exclusive && directory.lease->buffered.contains(lost))
    CO_RETURN_IF_ERROR(co_await store(*directory.lease->buffered.at(lost)));
  while (true) {
    CO_ASSIGN_OR_RETURN(const bool possible, co_await await_space(directory, false));
    if (!possible) co_return false;
    const DirectoryLease& lease = *directory.lease;
    const CoveredFile* replaced = may_replace ? closed_file(directory, to) : nullptr;
    if (!to.empty() && replaced == nullptr && !is_free(lease, to)) co_return false;
    const auto buffered = lease.buffered.find(name);
    if (buffered == lease.buffered.end()) co_return change_stored(directory, name, to, replaced);
    if (!to.empty() && rename_new(*buffered->second, to, replaced)) co_return true;
    if (!lease.exclusive) co_return false;
    CO_RETURN_IF_ERROR(co_await store(*buffered->second));
  }
}

bool BufferedEntries::rename_new(MountedInode& inode, const std::string& to, const CoveredFile* replaced) {
  if (inode.directory() || !may_change(inode, 0) || !inode.buffered->link.empty()) return false;
  BufferedEntry& entry = *inode.buffered;
  MountedInode& directory = *entry.directory;
  DirectoryLease& lease = *directory.lease;
  // The entry keeps its place in the order, so nothing later may have made the name free, or depend on its old one.
  if (lease.barrier >= entry.number) return false;
  if (replaced != nullptr) {
    // Other content follows the entry.
    if (entry.due || (inode.file && inode.file->unsaved())) return false;
    entry.replaces = replaced->inode.version;
    entry.removed_bytes = replaced->bytes;
    lease.barrier = entry.number;
    lease.stored.erase(to);
  }
  table_.add(directory, to, inode);
  table_.remove(directory, entry.name);
  lease.buffered.erase(entry.name);
  lease.buffered.emplace(to, &inode);
  entry.name = to;
  note_names(inode, wall_now());
  note_change(directory, entry.inode.attributes.changed);
  return true;
}

bool BufferedEntries::link(MountedInode& file, MountedInode& directory, const std::string& name) {
  if (file.type != FileType::regular || !may_change(file, 0) || file.buffered->directory != &directory) return false;
  BufferedEntry& entry = *file.buffered;
  DirectoryLease& lease = *directory.lease;
  // As for a rename.
  if (!entry.link.empty() || lease.barrier >= entry.number || !check_name(name).ok() || !is_free(lease, name))
    return false;
  entry.link = name;
  lease.buffered.emplace(name, &file);
  ++created_;
  note_names(file, wall_now());
  note_change(directory, entry.inode.attributes.changed);
  return true;
}

bool BufferedEntries::unlink(MountedInode& directory, const std::string& name) {
  if (!directory.lease) return false;
  const auto found = directory.lease->buffered.find(name);
  if (found == directory.lease->buffered.end()) return false;
  MountedInode& file = *found->second;
  BufferedEntry& entry = *file.buffered;
  if (entry.link.empty() || !may_change(file, 0)) return false;
  if (name == entry.name) entry.name = entry.link;
  entry.link.clear();
  directory.lease->buffered.erase(found);
  decrease(created_);
  table_.remove(directory, name);
  table_.add(directory, entry.name, file);
  note_names(file, wall_now());
  note_change(directory, entry.inode.attributes.changed);
  return true;
}

Task<Result<bool>> BufferedEntries::remove_directory(MountedInode& parent, std::string name, MountedInode& directory) {
  CO_RETURN_IF_ERROR(co_await leases_.await_ready(directory));
  if (!parent.lease || !is_emptied(directory)) co_return false;
  if (!fits_removal(*directory.lease)) CO_RETURN_IF_ERROR(co_await store_in(directory));
  CO_ASSIGN_OR_RETURN(const bool possible, co_await await_space(parent, false));
  if (!possible || !leases_.is_open(directory) || !is_emptied(directory) || !fits_removal(*directory.lease))
    co_return false;
  DirectoryLease &above = *parent.lease, &own = *directory.lease;
  const Inode* listed = leases_.subdirectory(parent, name);
  const bool found_since = directory.named_at >= above.granted && directory.names != nullptr &&
                           directory.names->directory == &parent && directory.names->name == name;
  if (listed != nullptr ? listed->id != directory.id : !found_since || !above.stored.contains(name)) co_return false;
  const EntryPtr entry = own.removal = append(parent);
  entry->change = NameChange{.name = name, .at = wall_now()};
  entry->removed = &directory;
  while (!own.pending.empty()) {
    const EntryPtr file = own.pending.begin()->second;
    entry->files.push_back(*file->change);
    entry->removed_bytes += file->removed_bytes + kRemovalBytes;
    remove(file, Status());
  }
  std::ranges::sort(entry->files, {}, &NameChange::name);
  above.barrier = entry->number;
  above.stored.erase(name);
  above.vacating.insert(name);
  table_.remove(parent, name);
  note_change(parent, entry->change->at);
  if (above.waiting.size() >= kRemovalsAwaited) make_due(entry);
  co_return true;
}

bool BufferedEntries::change_stored(MountedInode& directory, const std::string& name, const std::string& to,
                                    const CoveredFile* replaced) {
  const CoveredFile* file = closed_file(directory, name);
  if (file == nullptr || (!to.empty() && file->inode.type != FileType::regular)) return false;
  DirectoryLease& lease = *directory.lease;
  const FileTime now = wall_now();
  const EntryPtr entry = append(directory);
  entry->change = NameChange{name, file->inode.version, to, replaced != nullptr ? replaced->inode.version : 0, now};
  entry->removed_bytes = file->bytes + (replaced != nullptr ? replaced->bytes : 0);
  lease.barrier = entry->number;
  std::unique_ptr<CoveredFile> moved = std::move(lease.stored.extract(name).mapped());
  MountedInode* known = table_.find(moved->inode.id);
  const InodePin stays(table_, known != nullptr ? *known : directory);
  table_.remove(directory, name);
  lease.removals += to.empty();
  if (!to.empty()) {
    table_.remove(directory, to);
    if (known != nullptr) table_.presume(directory, to, *known);
    moved->inode.attributes.changed = now;
    lease.stored[to] = std::move(moved);
  }
  note_change(directory, now);
  return true;
}

}  // namespace vnetfs::node
