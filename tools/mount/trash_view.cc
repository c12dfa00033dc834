#include "tools/mount/trash_view.h"

#include <unistd.h>

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::mount {

namespace {

// A listing is used for this time, and ten times as long as it took.
constexpr Duration kTrashListingValid = seconds(1);
constexpr int kTrashListingShare = 10;

std::string with_slash(const std::string& directory) { return directory == "/" ? directory : directory + "/"; }

std::vector<net::TrashItem>::const_iterator first_from(const std::vector<net::TrashItem>& items,
                                                       const std::string& path) {
  return std::ranges::lower_bound(items, path, std::less<>(), &net::TrashItem::path);
}

}  // namespace

// The trash knows only paths, and another client may have renamed a directory.
Task<Result<std::string>> TrashView::path_of(const node::MountedInode& directory) {
  const Id id = directory.id;
  std::string below;
  for (const node::MountedInode* at = &directory; at->names != nullptr && below.size() <= kPathMax;
       at = at->names->directory)
    below.insert(0, "/" + at->names->name);
  CO_ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(root_ + below));
  std::string path = parsed.to_string();
  CO_ASSIGN_OR_RETURN(const node::Inode there, co_await names_.stat(path, true, timeout_));
  if (there.id != id) co_return Code::stale;
  co_return path;
}

TrashView::Item TrashView::make_item(std::string top, std::string path, const net::TrashItem* removed) const {
  Item item;
  item.status.number = node::inode_number(sha256(as_bytes(top + '\0' + path)));
  item.top = std::move(top);
  item.path = std::move(path);
  // Special files and symbolic links are shown as regular files: the kernel would open or follow them itself.
  const bool directory = removed == nullptr || removed->type == static_cast<std::uint8_t>(node::FileType::directory);
  item.status.type = directory ? node::FileType::directory : node::FileType::regular;
  item.status.mode = directory ? 0700 : 0;
  item.status.uid = ::geteuid();
  item.status.gid = ::getegid();
  if (removed == nullptr) return item;
  item.status.used = item.status.size = removed->size;
  item.status.accessed = item.status.modified = item.status.changed = removed->removed;
  return item;
}

Task<Result<TrashView::Item>> TrashView::top_of(const node::MountedInode& directory) {
  CO_ASSIGN_OR_RETURN(const std::string path, co_await path_of(directory));
  co_return make_item(path, path, nullptr);
}

Task<Result<std::shared_ptr<const TrashView::Listing>>> TrashView::read(std::string path, bool fresh) {
  const Instant begun = env_.now();
  if (!fresh && cached_ && begun < cached_->until && with_slash(path).starts_with(with_slash(cached_->path)))
    co_return cached_;
  auto listing = std::make_shared<Listing>();
  const node::TrashFilter all;
  CO_ASSIGN_OR_RETURN(listing->items, co_await trash_.list(path, all));
  listing->path = std::move(path);
  listing->until = env_.now() + kTrashListingValid + (env_.now() - begun) * kTrashListingShare;
  cached_ = std::move(listing);
  co_return cached_;
}

// A directory that was not removed itself is shown if something below it was.
std::optional<TrashView::Item> TrashView::item_in(const Listing& listing, const std::string& top,
                                                  const std::string& path) const {
  const auto same = first_from(listing.items, path);
  if (same != listing.items.end() && same->path == path) return make_item(top, path, &*same);
  const auto below = first_from(listing.items, path + "/");
  if (below != listing.items.end() && below->path.starts_with(path + "/")) return make_item(top, path, nullptr);
  return std::nullopt;
}

Task<Result<TrashView::Item>> TrashView::look_up(Item directory, std::string name) {
  const std::string path = with_slash(directory.path) + name;
  for (const bool fresh : {false, true}) {
    CO_ASSIGN_OR_RETURN(const auto listing, co_await read(directory.path, fresh));
    if (std::optional<Item> item = item_in(*listing, directory.top, path)) co_return std::move(*item);
  }
  co_return Code::not_found;
}

Task<Result<std::vector<TrashView::Item>>> TrashView::list(Item directory) {
  CO_ASSIGN_OR_RETURN(const auto listing, co_await read(directory.path, directory.path == directory.top));
  const std::string prefix = with_slash(directory.path);
  std::vector<std::string> paths;
  for (auto at = first_from(listing->items, prefix); at != listing->items.end() && at->path.starts_with(prefix); ++at) {
    std::string path = at->path.substr(0, at->path.find('/', prefix.size()));
    if (paths.empty() || paths.back() != path) paths.push_back(std::move(path));
  }
  // "a.txt" is between "a" and "a/b".
  std::ranges::sort(paths);
  paths.erase(std::unique(paths.begin(), paths.end()), paths.end());
  std::vector<Item> items;
  for (const std::string& path : paths) items.push_back(*item_in(*listing, directory.top, path));
  co_return items;
}

Task<Status> TrashView::restore(Item item, const node::MountedInode& to_directory, std::string to_name) {
  CO_ASSIGN_OR_RETURN(const std::string directory, co_await path_of(to_directory));
  const std::string to = with_slash(directory) + to_name;
  // Directories could be merged, but the kernel would take the existing one for removed.
  auto there = co_await names_.stat(to, false, timeout_);
  if (there.ok()) co_return Code::exists;
  if (!there.is(Code::not_found)) co_return there.error();
  node::TrashFilter filter;
  filter.below = item.status.type == node::FileType::directory;
  auto restored = co_await trash_.restore(item.path, filter, to);
  cached_.reset();
  if (!restored.ok()) co_return restored.error();
  if (restored->found == 0) co_return Code::not_found;
  if (restored->skipped > 0) co_return restored->first_skipped.front().why;
  co_return Status();
}

node::MountedInode& TrashView::tell(const Item& item) {
  Known& known = known_[KnownKey(item.top, item.path, item.status.type)];
  known.item = item;
  known.inode.type = item.status.type;
  known.inode.snapshot = Id();
  ++known.inode.known;
  by_inode_[&known.inode] = &known;
  return known.inode;
}

const TrashView::Item* TrashView::find(const node::MountedInode* known) const {
  const auto found = by_inode_.find(known);
  return found == by_inode_.end() ? nullptr : &found->second->item;
}

void TrashView::forget(const node::MountedInode* inode, std::uint64_t count) {
  const auto found = by_inode_.find(inode);
  if (found == by_inode_.end()) return;
  Known& known = *found->second;
  known.inode.known -= std::min(known.inode.known, count);
  if (known.inode.known > 0) return;
  by_inode_.erase(found);
  known_.erase(KnownKey(known.item.top, known.item.path, known.item.status.type));
  if (known_.empty()) cached_.reset();
}

}  // namespace vnetfs::mount
