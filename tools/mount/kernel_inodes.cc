#include "tools/mount/kernel_inodes.h"

#include <linux/fuse.h>

#include "base/log.h"
#include "node/model/schema/path.h"
#include "tools/mount/trash_view.h"

namespace vnetfs::mount {

namespace {

// No path has more names. Outdated entries of the table can form a cycle.
constexpr std::size_t kHandleDepthMax = 2048;
constexpr Duration kHandleWarningPause = seconds(60);

std::uint64_t address_number(const node::MountedInode& inode) { return reinterpret_cast<std::uint64_t>(&inode); }

HandleTable::Locations locations_in(const HandleTable& table, std::uint64_t number) {
  auto found = table.find(number);
  return found.ok() ? std::move(*found) : HandleTable::Locations();
}

}  // namespace

std::uint64_t KernelInodes::lasting_number(const node::MountedInode& inode) const {
  return &inode == &mount_.root() ? FUSE_ROOT_ID : node::inode_number(inode.id);
}

node::MountedInode* KernelInodes::find(std::uint64_t number) const {
  if (number == FUSE_ROOT_ID) return &mount_.root();
  const auto found = known_.find(number);
  return found == known_.end() ? nullptr : found->second.inode;
}

std::uint64_t KernelInodes::number_of(const node::MountedInode& inode) const {
  const std::uint64_t number = lasting_number(inode);
  return find(number) == &inode ? number : address_number(inode);
}

std::uint64_t KernelInodes::number_at(node::MountedInode& directory, std::string_view name) const {
  const node::MountedInode* inode = mount_.find(directory, name);
  return inode == nullptr ? 0 : number_of(*inode);
}

bool KernelInodes::note_name(const node::MountedInode& directory) {
  const auto known = known_.find(number_of(directory));
  if (known == known_.end() || directory.names == nullptr) return false;
  const std::size_t name = std::hash<std::string>()(directory.names->name) ^ number_of(*directory.names->directory);
  return std::exchange(known->second.name, name).value_or(name) != name;
}

KernelInodes::Handle KernelInodes::tell(node::MountedInode& inode) {
  std::uint64_t number = number_of(inode);
  if (number == FUSE_ROOT_ID) return {number, 0};
  if (!known_.contains(number)) {
    const bool lasts = trash_.find(&inode) == nullptr && find(lasting_number(inode)) == nullptr;
    if (lasts) number = lasting_number(inode);
    known_[number] = {.inode = &inode, .generation = lasts ? 0 : static_cast<std::uint32_t>(env_.random().next()) | 1};
  }
  Known& known = known_[number];
  ++known.references;
  if (inode.names != nullptr) record(number, HandleTable::Location());
  return {number, known.generation};
}

void KernelInodes::forget(std::uint64_t number, std::uint64_t count) {
  const auto found = known_.find(number);
  if (found == known_.end()) return;
  node::MountedInode& inode = *found->second.inode;
  found->second.references -= std::min(count, found->second.references);
  if (found->second.references == 0) known_.erase(found);
  if (trash_.find(&inode) != nullptr) return trash_.forget(&inode, count);
  mount_.forget(inode, count);
}

void KernelInodes::record_names(std::uint64_t number, node::MountedInode& directory, const std::string& lost) {
  // Renaming a file to another of its names changes nothing.
  if (handles_.is_open() && number_at(directory, lost) != number) record(number, {lasting_number(directory), lost});
}

void KernelInodes::record(std::uint64_t number, const HandleTable::Location& lost) {
  const node::MountedInode* inode = handles_.is_open() ? find(number) : nullptr;
  if (inode == nullptr || number != lasting_number(*inode)) return;
  const HandleTable::Locations before = locations_in(handles_, number);
  HandleTable::Locations locations = before;
  std::erase(locations, lost);
  if (inode->names != nullptr) {
    const HandleTable::Location newest{lasting_number(*inode->names->directory), inode->names->name};
    if (inode->directory()) locations.clear();
    if (std::ranges::count(locations, newest) == 0) locations.push_back(newest);
  }
  const Status recorded = locations == before ? Status() : handles_.set(number, std::move(locations));
  if (recorded.ok() || env_.now() < warn_after_) return;
  warn_after_ = env_.now() + kHandleWarningPause;
  env_.log().warn("mount", "cannot write the file of --handles; handles of NFS clients may become stale",
                  Field("why", recorded.error()));
}

Task<Result<node::Mount::Entry>> KernelInodes::refer_to(node::MountedInode& inode) {
  if (trash_.find(&inode) != nullptr) co_return Code::stale;
  ++inode.known;
  auto status = co_await mount_.status(inode);
  if (status.ok()) co_return node::Mount::Entry{.inode = &inode, .status = *status};
  mount_.forget(inode, 1);
  co_return status.error();
}

Task<Result<node::Mount::Entry>> KernelInodes::look_up(std::uint64_t number) {
  Result<node::Mount::Entry> entry = Code::stale;
  if (node::MountedInode* known = find(number)) entry = co_await refer_to(*known);
  // The kernel may still have a file whose only known name is gone.
  HandleTable::Locations locations = locations_in(handles_, number);
  for (; !locations.empty() && (entry.is(Code::stale) || entry.is(Code::not_found)); locations.pop_back())
    entry = co_await look_up_at(number, std::move(locations.back()));
  if (entry.is(Code::not_found)) co_return Code::stale;
  co_return entry;
}

Task<Result<node::Mount::Entry>> KernelInodes::look_up_at(std::uint64_t number, HandleTable::Location location) {
  std::vector<std::string> names;  // upwards, to a directory that the kernel has
  while (true) {
    if (!node::check_name(location.name).ok() || names.size() == kHandleDepthMax) co_return Code::stale;
    names.push_back(std::move(location.name));
    if (find(location.directory) != nullptr) break;
    HandleTable::Locations above = locations_in(handles_, location.directory);
    if (above.empty()) co_return Code::stale;
    location = std::move(above.back());
  }
  auto entry = co_await refer_to(*find(location.directory));
  for (; entry.ok() && !names.empty(); names.pop_back()) {
    node::MountedInode& directory = *entry->inode;
    entry = Code::stale;
    if (directory.directory()) entry = co_await mount_.look_up(directory, names.back());
    mount_.forget(directory, 1);
  }
  if (!entry.ok() || lasting_number(*entry->inode) == number) co_return entry;
  // Another file has the name now.
  mount_.forget(*entry->inode, 1);
  co_return Code::stale;
}

Task<Result<node::Mount::Entry>> KernelInodes::look_up_parent(std::uint64_t number) {
  const node::MountedInode* inode = find(number);
  if (inode == nullptr || inode->names == nullptr) co_return Code::stale;
  co_return co_await refer_to(*inode->names->directory);
}

}  // namespace vnetfs::mount
