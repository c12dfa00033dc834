#include "node/server/namespace/tree_listing.h"

#include <algorithm>
#include <list>
#include <map>

#include "base/bounded_tasks.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::node {

namespace {

// Directories that are read at once. Of all but the first, only so many entries are read: the page may end before.
constexpr std::size_t kDirectoriesAtOnce = 32, kEntriesAhead = 32;
constexpr Duration kReadAheadTimeout = milliseconds(250);
constexpr std::size_t kInodesAtOnce = 64;
constexpr std::size_t kInodeBytes = 200;  // an estimate for an inode that was not read yet

class TreeLister {
 public:
  TreeLister(Tree& tree, const TreeQuery& query, Duration timeout)
      : tree_(tree), query_(query), deadline_(tree.env().now() + timeout) {}

  Task<Result<TreePage>> run(Id directory, std::vector<std::string> after);
  // Moves the position behind a page from which all entries had to be left out.
  void skip_page(std::vector<std::string>& after) const;

 private:
  // An entry, or the rest of a directory that was not read yet.
  struct Item {
    std::uint32_t depth = 0;
    Id directory;
    std::string name;  // of the entry, or after which the rest begins
    std::optional<Entry> entry;
    std::size_t bytes = 0;  // of the entry in a response
    bool ends_page = false;
  };
  using Items = std::list<Item>;
  // What a page has left.
  struct Room {
    std::size_t entries, files, bytes = kListingBytesMax;
    bool any() const { return entries > 0 && files > 0 && bytes > 0; }
    void take(const Item& item);
  };
  // What was learnt of a directory with its first entries.
  struct Entered {
    std::optional<Inode> inode;
    bool abridged = false;
  };

  Task<Status> resume(Id directory, std::vector<std::string> after);
  // Reads the first directories, and leaves out what cannot get into the page any more.
  Task<Status> read_next();
  Task<Status> read_rest(Items::iterator rest, std::size_t max, std::size_t bytes);
  // Returns false if the rest of the directory is left out.
  bool change_entries(Items::iterator rest, std::vector<Listed> entries);
  bool enters(const Item& item) const;
  bool is_read_ahead(const Item& item) const { return item.depth > 0 && query_.below != Below::everything; }
  Duration timeout_for(const Item& item) const {
    return is_read_ahead(item) ? std::min(left(), kReadAheadTimeout) : left();
  }
  LeaseWait lease_wait() const { return query_.passes_silent ? LeaseWait::silent : LeaseWait::end; }
  FoundDirectory found(const Id& directory) const {
    FoundDirectory at(directory);
    at.wait = lease_wait();
    return at;
  }
  std::size_t size_of(const Item& item) const;
  Task<Result<TreePage>> describe_all();
  // Takes the inode from what was read already, if that suffices.
  bool describe_known(Item& item, TreeListed& out);
  Task<Status> describe(Item& item, TreeListed& out);
  Duration left() const { return std::max<Duration>(deadline_ - tree_.env().now(), Duration(1)); }

  Tree& tree_;
  const TreeQuery& query_;
  const Instant deadline_;
  Items next_;  // in the order of the listing
  Items page_;
  Room room_{std::clamp(query_.max, 1u, TreeQuery::kEntriesMax), std::max(query_.files_max, 1u)};
  std::map<Id, Entered> entered_;
  const TreeListed* unread_ = nullptr;  // the first entry that could not be read ahead: the page ends before it
  LeaseReader lease_reader_;
};

void TreeLister::Room::take(const Item& item) {
  CHECK_MSG(any() && item.entry, "the limits of the page would wrap around");
  entries = item.ends_page ? 0 : entries - 1;
  files -= item.entry->kind != EntryKind::directory;
  bytes -= std::min(bytes, item.bytes);
}

Task<Status> TreeLister::resume(Id directory, std::vector<std::string> after) {
  if (after.empty()) after.emplace_back();
  for (std::size_t depth = 0; depth < after.size(); ++depth) {
    next_.push_front({static_cast<std::uint32_t>(depth), directory, after[depth]});
    if (depth + 1 == after.size()) break;
    auto entry = co_await tree_.entry(found(directory), after[depth], left());
    if (!entry.ok() && !entry.is(Code::not_found)) co_return entry.error();
    if (!entry.ok() || !*entry || (*entry)->kind != EntryKind::directory) break;
    directory = (*entry)->id;
  }
  co_return Status();
}

bool TreeLister::enters(const Item& item) const {
  return item.entry->kind == EntryKind::directory && query_.below != Below::nothing &&
         (item.depth > 0 || item.name.starts_with(query_.entered)) &&
         std::ranges::count(query_.skipped, item.name) == 0;
}

bool TreeLister::change_entries(Items::iterator rest, std::vector<Listed> entries) {
  if (!entries.empty()) rest->name = entries.back().name;
  for (Listed& listed : entries) {
    // A client may have a write lease on such a file.
    if (is_read_ahead(*rest) && listed.entry.kind == EntryKind::linked) return false;
    Item& item = *next_.insert(rest, Item{rest->depth, rest->directory, std::move(listed.name)});
    item.entry = std::move(listed.entry);
    item.bytes = size_of(item);
    item.ends_page = item.depth == 0 && item.name > query_.entered && !item.name.starts_with(query_.entered);
    if (enters(item)) next_.insert(rest, Item{rest->depth + 1, item.entry->id});
  }
  return true;
}

Task<Status> TreeLister::read_rest(Items::iterator rest, std::size_t max, std::size_t bytes) {
  CHECK_MSG(!rest->entry, "an entry would be taken for the unread rest of a directory");
  const bool only_first = rest->depth > 0 && query_.below == Below::first_entries;
  if (only_first) max = 1;
  ListOptions how;
  how.bytes = static_cast<std::uint32_t>(bytes);
  how.wait = is_read_ahead(*rest) ? LeaseWait::none : lease_wait();
  auto listing = co_await tree_.list(rest->directory, rest->name, max, timeout_for(*rest), how);
  if (listing.is(Code::not_found)) listing = Listing();
  if (!listing.ok() && (!is_read_ahead(*rest) || listing.is(Code::cancelled))) co_return listing.error();
  Entered& entered = entered_[rest->directory];
  if (listing.ok() && listing->directory) entered.inode = std::move(listing->directory);
  const bool wanted = listing.ok() && (!only_first || (entered.inode && is_implied(*entered.inode)));
  if (!wanted || !change_entries(rest, std::move(listing->entries)) || (only_first && listing->more))
    entered.abridged = true;
  if (entered.abridged || !listing->more) next_.erase(rest);
  co_return Status();
}

Task<Status> TreeLister::read_next() {
  std::vector<Items::iterator> unread;
  Room room = room_;
  auto item = next_.begin();
  // One entry behind the page remains, which shows that more follows.
  for (bool full = false; item != next_.end() && !full; ++item) {
    if (!item->entry && unread.size() < kDirectoriesAtOnce) unread.push_back(item);
    if (!item->entry) continue;
    full = !room.any();
    if (!full) room.take(*item);
  }
  next_.erase(item, next_.end());
  CHECK_MSG(!unread.empty(), "the listing would loop without progress");
  BoundedTasks tasks(tree_.env().loop(), kDirectoriesAtOnce);
  std::size_t max = std::min(room_.entries, room_.files), bytes = room_.bytes;
  for (Items::iterator rest : unread) {
    co_await tasks.start(read_rest(rest, max, bytes));
    max = std::min(max, kEntriesAhead);
    bytes = kListingBytesMax / kDirectoriesAtOnce;
  }
  co_return co_await tasks.join();
}

std::size_t TreeLister::size_of(const Item& item) const {
  const std::optional<Inode>& inode = item.entry->inode;
  if (!inode) return item.name.size() + kInodeBytes;
  return item.name.size() + estimated_size(*inode) + (query_.content && inode->small() ? inode->size : 0);
}

bool TreeLister::describe_known(Item& item, TreeListed& out) {
  Entry& entry = *item.entry;
  out.depth = item.depth;
  if (entry.kind == EntryKind::directory) {
    const auto entered = entered_.find(entry.id);
    out.abridged = entered == entered_.end() || entered->second.abridged;
    if (entered != entered_.end()) entry.inode = std::exchange(entered->second.inode, std::nullopt);
  }
  if (!entry.inode || entry.inode->lease || (query_.content && entry.inode->small())) return false;
  out.name = std::move(item.name);
  out.inode = std::move(*entry.inode);
  return true;
}

// Leaves `out` without a name if the entry was removed since it was listed.
Task<Status> TreeLister::describe(Item& item, TreeListed& out) {
  Entry& entry = *item.entry;
  Result<Inode> inode = Code::not_found;
  if (entry.kind == EntryKind::directory) {
    inode = co_await tree_.directory(entry.id, timeout_for(item));
  } else if (entry.kind == EntryKind::linked || entry.inode->lease) {
    inode = co_await tree_.lookup(found(item.directory), item.name, left(), std::nullopt, std::nullopt, lease_reader_);
    // What is below it was not listed, but the caller would continue there.
    if (inode.ok() && inode->type == FileType::directory) co_return Status();
  } else {
    // Any version says that it exists; reading does not compare it.
    Slot slot{.location = tree_.parts().locate(item.directory, item.name), .version = 1, .entry = entry};
    auto small = co_await tree_.read_small(item.directory, item.name, left(), std::move(slot));
    const bool read = small.ok() && small->inode.small();
    if (read) out.content = std::move(small->bytes);
    // Otherwise the caller asks for the content, and learns what has happened.
    inode = read ? std::move(small->inode) : std::move(*entry.inode);
  }
  if (inode.is(Code::not_found)) co_return Status();
  if (!inode.ok() && (!is_read_ahead(item) || inode.is(Code::cancelled))) co_return inode.error();
  if (!inode.ok()) {
    if (!unread_ || &out < unread_) unread_ = &out;
    co_return Status();
  }
  out.name = std::move(item.name);
  out.inode = std::move(*inode);
  co_return Status();
}

Task<Result<TreePage>> TreeLister::describe_all() {
  TreePage page{.entries = std::vector<TreeListed>(page_.size()), .more = !next_.empty()};
  lease_reader_ = LeaseReader::for_listing(tree_.env().now(), left());
  BoundedTasks tasks(tree_.env().loop(), kInodesAtOnce);
  auto out = page.entries.begin();
  for (auto item = page_.begin(); item != page_.end(); ++item, ++out)
    if (!describe_known(*item, *out)) co_await tasks.start(describe(*item, *out));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  if (unread_) page.entries.resize(static_cast<std::size_t>(unread_ - page.entries.data()));
  page_.resize(page.entries.size());
  page.more = page.more || unread_;
  std::uint32_t depth_max = UINT32_MAX;  // what is below a removed directory is left out, too
  for (TreeListed& listed : page.entries) {
    if (listed.depth > depth_max) {
      listed.name.clear();
    } else {
      depth_max = listed.name.empty() ? listed.depth : UINT32_MAX;
    }
  }
  std::erase_if(page.entries, [](const TreeListed& listed) { return listed.name.empty(); });
  co_return page;
}

Task<Result<TreePage>> TreeLister::run(Id directory, std::vector<std::string> after) {
  // The other half is for the inodes.
  const Instant enough = tree_.env().now() + left() / 2;
  CO_RETURN_IF_ERROR(co_await resume(directory, std::move(after)));
  while (!next_.empty() && room_.any()) {
    if (!next_.front().entry) {
      if (!page_.empty() && tree_.env().now() >= enough) break;
      CO_RETURN_IF_ERROR(co_await read_next());
      continue;
    }
    room_.take(next_.front());
    page_.splice(page_.end(), next_, next_.begin());
  }
  co_return co_await describe_all();
}

void TreeLister::skip_page(std::vector<std::string>& after) const {
  // The others are below one that was left out.
  const auto last = std::ranges::min_element(page_.rbegin(), page_.rend(), {}, &Item::depth);
  if (last == page_.rend()) return;
  after.resize(last->depth);
  after.push_back(last->name);
}

}  // namespace

Task<Result<TreePage>> list_tree(Tree& tree, Id directory, TreeQuery query, Duration timeout) {
  const Instant deadline = tree.env().now() + timeout;
  // The caller continues behind the last entry, so it needs one.
  do {
    TreeLister lister(tree, query, deadline - tree.env().now());
    auto page = co_await lister.run(directory, query.after);
    if (!page.ok() || !page->entries.empty() || !page->more) co_return page;
    lister.skip_page(query.after);
  } while (tree.env().now() < deadline);
  co_return Code::timed_out;
}

}  // namespace vnetfs::node
