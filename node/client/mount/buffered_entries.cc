// Making and changing entries. Storing them is in entry_batches.cc, and their leases are in leased_directories.cc.
#include "node/client/mount/buffered_entries.h"

#include "base/decrease.h"
#include "node/client/mount/open_file.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

// A recall waits until all of that is stored, and each level of directories takes a request.
constexpr std::size_t kBufferedEntriesMax = 4096, kBufferedBytesMax = 16 * kMiB, kBufferedLevelsMax = 16;
constexpr std::size_t kLeasedDirectoriesMax = 1024;
constexpr Duration kEntryStuck = seconds(2);

// The buffered directories from this one upwards, and at least the size of its path.
struct BufferedPath {
  explicit BufferedPath(const MountedInode* directory) {
    for (; directory->buffered; directory = directory->buffered->directory, ++levels)
      bytes += directory->buffered->name.size() + 1;
    bytes += directory->handle.empty() ? kPathMax : directory->handle.size();
  }
  std::size_t levels = 0, bytes = 0;
};

bool is_free(const DirectoryLease& lease, const std::string& name) {
  return !lease.buffered.contains(name) && !lease.stored.contains(hash_of(name)) && name != kSnapshotsName;
}

}  // namespace

std::size_t bytes_of(const Attributes& attributes, const ByteVector& content) {
  std::size_t bytes = content.size();
  for (const Xattr& xattr : attributes.xattrs) bytes += sizeof(xattr) + xattr.name.size() + xattr.value.size();
  return bytes;
}

BufferedEntries::BufferedEntries(Env& env, InodeTable& table, MountClient& client, ClientSession& session,
                                 HeldLeases& leases, DirectoryCache& directories, BufferOptions options)
    : env_(env),
      table_(table),
      client_(client),
      session_(session),
      leases_(leases),
      directories_(directories),
      options_(options),
      changed_(env.loop()),
      group_(env.loop()) {}

const Inode* BufferedEntries::inode(const MountedInode& inode) const {
  if (inode.buffered && !inode.buffered->sent) return &inode_of(inode);
  return is_held(inode) ? &inode.lease->inode : nullptr;
}

Task<Result<const Inode*>> BufferedEntries::look_up(MountedInode& directory, std::string name) {
  CO_RETURN_IF_ERROR(co_await await_grant(directory));
  if (!directory.lease) co_return Code::unsupported;
  const DirectoryLease& lease = *directory.lease;
  if (is_leased(directory) && is_free(lease, name)) co_return Code::not_found;
  if (auto buffered = lease.buffered.find(name); buffered != lease.buffered.end()) {
    if (const Inode* known = inode(*buffered->second)) co_return known;
    const EntryPtr entry = buffered->second->buffered;
    Status stored = co_await await(entry);
    if (!entry->result) co_return stored.error();
  } else if (!lease.stored.contains(hash_of(name))) {
    CO_RETURN_IF_ERROR(co_await flush_pending(directory));
  }
  co_return Code::unsupported;
}

bool BufferedEntries::is_stuck() const {
  return !entries_.empty() && env_.now() >= entries_.begin()->second->buffered->made + kEntryStuck;
}

bool BufferedEntries::has_space(const MountedInode& directory, const NewEntry& entry) const {
  if (entries_.size() >= kBufferedEntriesMax || bytes_ >= kBufferedBytesMax) return false;
  if (entry.type != FileType::directory) return true;
  return leased_.size() + ending_.size() < kLeasedDirectoriesMax &&
         BufferedPath(&directory).levels < kBufferedLevelsMax;
}

Task<Result<const Inode*>> BufferedEntries::add(MountedInode& directory, NewEntry entry) {
  CO_RETURN_IF_ERROR(co_await await_grant(directory));
  while (is_leased(directory) && !is_stuck() && !has_space(directory, entry)) {
    make_due(env_.now(), Instant());
    CO_RETURN_IF_ERROR(co_await changed_.notified());
  }
  bool possible = is_leased(directory) && !is_stuck() && is_free(*directory.lease, entry.name) && validate(entry).ok();
  // The handle of a directory has its path.
  if (entry.type == FileType::directory) possible = possible && BufferedPath(&directory).bytes + kNameMax < kPathMax;
  if (possible) co_return &inode_of(insert(directory, std::move(entry)));
  CO_RETURN_IF_ERROR(co_await flush_pending(directory));
  co_return Code::unsupported;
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
  inode.buffered = std::make_shared<BufferedEntry>();
  BufferedEntry& buffered = *inode.buffered;
  buffered.directory = &directory;
  buffered.name = std::move(entry.name);
  buffered.seed = entry.seed;
  buffered.content = std::move(entry.content);
  buffered.number = ++last_;
  buffered.made = env_.now();
  note_change(directory, now);
  if (inode.directory()) {
    DirectoryLease& own = add_lease(inode);
    own.state = DirectoryLease::State::held;
    own.defaults = lease.defaults;
    own.hold = lease.hold;
    own.granted = env_.now();
  }
  bytes_ += bytes_of(made.attributes, buffered.content);
  inode_of(inode) = std::move(made);
  lease.buffered.emplace(buffered.name, &inode);
  entries_.emplace_hint(entries_.end(), buffered.number, &inode);
  waiting_.emplace_hint(waiting_.end(), buffered.number, &inode);
  if (!std::exchange(timing_, true)) group_.spawn(store_in_time());
  limit_leases();
  return inode;
}

void BufferedEntries::note_change(MountedInode& directory, FileTime now) {
  Attributes& attributes = directory.lease->inode.attributes;
  attributes.modified = attributes.changed = now;
  ++changes_;
  note_used(directory);
}

bool BufferedEntries::may_change(const MountedInode& inode, std::uint64_t size) const {
  if (!inode.buffered || inode.buffered->sent) return false;
  const MountedInode& directory = *inode.buffered->directory;
  const bool fits = size == 0 || (size <= directory.lease->defaults.inline_max && bytes_ < kBufferedBytesMax);
  return fits && is_leased(directory) && !is_stuck();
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

bool BufferedEntries::rename(MountedInode& inode, const std::string& to) {
  if (inode.directory() || !may_change(inode, 0)) return false;
  BufferedEntry& entry = *inode.buffered;
  DirectoryLease& lease = *entry.directory->lease;
  if (!is_free(lease, to) || !check_name(to).ok()) return false;
  lease.buffered.erase(entry.name);
  lease.buffered.emplace(to, &inode);
  entry.name = to;
  entry.inode.attributes.changed = wall_now();
  if (inode.file) inode.file->inode.attributes.changed = entry.inode.attributes.changed;
  note_change(*entry.directory, entry.inode.attributes.changed);
  return true;
}

}  // namespace vnetfs::node
