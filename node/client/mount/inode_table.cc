#include "node/client/mount/inode_table.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/decrease.h"
#include "node/client/mount/buffered_entry.h"
#include "node/client/mount/open_file.h"

namespace vnetfs::node {

MountedInode::MountedInode() = default;
MountedInode::~MountedInode() = default;

InodeTable::InodeTable() { root_.type = FileType::directory; }
InodeTable::~InodeTable() = default;

MountedInode* InodeTable::find(MountedInode& directory, std::string_view name) {
  auto found = names_.find(Key{&directory, name});
  return found == names_.end() ? nullptr : found->second->inode;
}

MountedInode* InodeTable::find(const Id& inode) {
  if (inode == root_.id) return &root_;
  auto found = inodes_.find(inode);
  return found == inodes_.end() ? nullptr : found->second.get();
}

MountedInode& InodeTable::add(MountedInode& directory, std::string_view name, const Inode& inode) {
  if (inode.id == root_.id) return root_;
  std::unique_ptr<MountedInode>& known = inodes_[inode.id];
  if (!known) {
    known = std::make_unique<MountedInode>();
    known->id = inode.id;
    known->type = inode.type;
  }
  MountedInode& found = *known;
  found.mode = inode.attributes.mode;
  found.uid = inode.attributes.uid;
  found.gid = inode.attributes.gid;
  add(directory, name, found);
  return found;
}

void InodeTable::add(MountedInode& directory, std::string_view name, MountedInode& inode) {
  presume(directory, name, inode);
  if (const std::unique_ptr<MountedName> former = std::move(inode.former)) unpin(*former->directory);
}

void InodeTable::presume(MountedInode& directory, std::string_view name, MountedInode& inode) {
  if (auto known = names_.find(Key{&directory, name}); known != names_.end() && known->second->inode == &inode) {
    // Requests use the first name. Other clients may have removed the others, or given them to other files.
    if (inode.names == known->second.get()) return;
    inode.named_at = Instant();
    unlink(*known->second);
    known->second->next = std::exchange(inode.names, known->second.get());
    return;
  }
  pin(inode);
  remove(directory, name);
  auto fresh = std::make_unique<MountedName>();
  *fresh = {&directory, std::string(name), &inode, std::exchange(inode.names, fresh.get())};
  pin(directory);
  const Key key{&directory, fresh->name};
  names_.emplace(key, std::move(fresh));
  inode.named_at = Instant();
  decrease(inode.pins);
}

void InodeTable::unlink(MountedName& name) {
  MountedName** at = &name.inode->names;
  while (*at != &name) at = &(*at)->next;
  *at = name.next;
}

void InodeTable::remove(MountedInode& directory, std::string_view name) {
  auto found = names_.find(Key{&directory, name});
  if (found == names_.end()) return;
  std::unique_ptr<MountedName> gone = std::move(found->second);
  names_.erase(found);
  MountedInode& inode = *gone->inode;
  const bool newest = inode.names == gone.get();
  unlink(*gone);
  if (newest) inode.named_at = Instant();
  if (newest && !inode.directory() && !inode.former) {
    pin(directory);
    inode.former = std::move(gone);
  }
  drop_if_unused(inode);
  unpin(directory);
}

void InodeTable::change_id(MountedInode& inode, const Id& id) {
  auto entry = inodes_.extract(inode.id);
  // Another client has renamed it, and it was found there before its id was known. That inode becomes stale.
  if (auto twin = inodes_.extract(id)) {
    twin.key() = twin.mapped()->id = inode.id;
    inodes_.insert(std::move(twin));
  }
  entry.key() = inode.id = id;
  inodes_.insert(std::move(entry));
}

void InodeTable::forget(MountedInode& inode, std::uint64_t count) {
  inode.known -= std::min(inode.known, count);
  drop_if_unused(inode);
}

std::vector<MountedInode*> InodeTable::least_used(std::size_t count) const {
  std::vector<std::tuple<bool, Instant, MountedInode*>> unused;
  for (const auto& [id, inode] : inodes_)
    if (inode->pins == 0) unused.emplace_back(inode->cached != chunker::Etag(), inode->told_until, inode.get());
  count = std::min(count, unused.size());
  std::nth_element(unused.begin(), unused.begin() + static_cast<std::ptrdiff_t>(count), unused.end());
  std::vector<MountedInode*> chosen(count);
  for (std::size_t i = 0; i < count; ++i) chosen[i] = std::get<MountedInode*>(unused[i]);
  return chosen;
}

void InodeTable::unpin(MountedInode& inode) {
  decrease(inode.pins);
  drop_if_unused(inode);
}

// Dropping an inode drops its names, and thereby perhaps the directories that contain them.
void InodeTable::drop_if_unused(MountedInode& inode) {
  if (&inode == &root_ || inode.known > 0 || inode.pins > 0) return;
  auto entry = inodes_.find(inode.id);
  std::unique_ptr<MountedInode> gone = std::move(entry->second);
  inodes_.erase(entry);
  if (gone->former) unpin(*gone->former->directory);
  while (gone->names != nullptr) {
    MountedInode& directory = *gone->names->directory;
    auto name = names_.find(Key{&directory, gone->names->name});
    std::unique_ptr<MountedName> unused = std::move(name->second);
    names_.erase(name);
    gone->names = unused->next;
    unpin(directory);
  }
}

}  // namespace vnetfs::node
