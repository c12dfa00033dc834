#include "node/server/namespace/tree_listing.h"

#include <algorithm>
#include <list>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {

// Directories that are read at once. Of all but the first, only so many entries are read: the page may end before.
constexpr std::size_t kDirectoriesAtOnce = 32, kEntriesAhead = 32;
constexpr std::size_t kInodesAtOnce = 64;
constexpr std::size_t kInodeBytes = 200;  // an estimate for an inode that was not read yet

class TreeLister {
 public:
  TreeLister(Tree& tree, const TreeQuery& query, Duration timeout)
      : tree_(tree),
        content_(query.content),
        max_(std::clamp<std::size_t>(query.max, 1, TreeQuery::kEntriesMax)),
        deadline_(tree.env().now() + timeout) {}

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
  };
  using Items = std::list<Item>;

  Task<Status> resume(Id directory, std::vector<std::string> after);
  // Reads the first directories, and leaves out what cannot get into the page any more.
  Task<Status> read_next();
  Task<Status> read_rest(Items::iterator rest, std::size_t max);
  std::size_t size_of(const Item& item) const;
  Task<Result<TreePage>> describe_all();
  Task<Status> describe(Item& item, std::optional<TreeListed>& out);
  Duration left() const { return std::max<Duration>(deadline_ - tree_.env().now(), Duration(1)); }

  Tree& tree_;
  const bool content_;
  const std::size_t max_;
  const Instant deadline_;
  Items next_;  // in the order of the listing
  std::vector<Item> page_;
  std::size_t bytes_ = 0;  // of the page
  LeaseReader lease_reader_;
};

Task<Status> TreeLister::resume(Id directory, std::vector<std::string> after) {
  if (after.empty()) after.emplace_back();
  for (std::size_t depth = 0; depth < after.size(); ++depth) {
    next_.push_front({static_cast<std::uint32_t>(depth), directory, after[depth]});
    if (depth + 1 == after.size()) break;
    auto entry = co_await tree_.entry(directory, after[depth], left());
    if (!entry.ok() && !entry.is(Code::not_found)) co_return entry.error();
    if (!entry.ok() || !*entry || (*entry)->kind != EntryKind::directory) break;
    directory = (*entry)->id;
  }
  co_return Status();
}

Task<Status> TreeLister::read_rest(Items::iterator rest, std::size_t max) {
  auto listing = co_await tree_.list(rest->directory, rest->name, max, left());
  if (!listing.ok() && !listing.is(Code::not_found)) co_return listing.error();
  if (!listing.ok()) listing = Listing();
  for (Listed& listed : listing->entries) {
    rest->name = listed.name;
    const Item& item =
        *next_.insert(rest, Item{rest->depth, rest->directory, std::move(listed.name), std::move(listed.entry)});
    if (item.entry->kind == EntryKind::directory) next_.insert(rest, Item{rest->depth + 1, item.entry->id});
  }
  if (!listing->more) next_.erase(rest);
  co_return Status();
}

Task<Status> TreeLister::read_next() {
  std::vector<Items::iterator> unread;
  std::size_t entries = page_.size(), bytes = bytes_;
  auto item = next_.begin();
  // One entry behind the page remains, which shows that more follows.
  for (bool full = false; item != next_.end() && !full; ++item) {
    if (!item->entry && unread.size() < kDirectoriesAtOnce) unread.push_back(item);
    if (!item->entry) continue;
    full = entries++ >= max_ || bytes >= TreeQuery::kBytesMax;
    bytes += size_of(*item);
  }
  next_.erase(item, next_.end());
  BoundedTasks tasks(tree_.env().loop(), kDirectoriesAtOnce);
  std::size_t max = max_ - page_.size();
  for (Items::iterator rest : unread) co_await tasks.start(read_rest(rest, std::exchange(max, kEntriesAhead)));
  co_return co_await tasks.join();
}

std::size_t TreeLister::size_of(const Item& item) const {
  const std::optional<Inode>& inode = item.entry->inode;
  if (!inode) return item.name.size() + kInodeBytes;
  return item.name.size() + estimated_size(*inode) + (content_ && inode->small() ? inode->size : 0);
}

// Leaves `out` empty if the entry was removed since it was listed.
Task<Status> TreeLister::describe(Item& item, std::optional<TreeListed>& out) {
  Entry& entry = *item.entry;
  TreeListed listed;
  Result<Inode> inode = Code::not_found;
  if (entry.kind == EntryKind::directory) {
    inode = co_await tree_.directory(entry.id, left());
  } else if (entry.kind == EntryKind::linked) {
    inode = co_await tree_.lookup(item.directory, item.name, left(), std::nullopt, std::nullopt, lease_reader_);
    // What is below it was not listed, but the caller would continue there.
    if (inode.ok() && inode->type == FileType::directory) co_return Status();
  } else if (content_ && entry.inode->small()) {
    // Any version says that it exists; reading does not compare it.
    Slot slot{.location = tree_.parts().locate(item.directory, item.name), .version = 1, .entry = entry};
    auto small = co_await tree_.read_small(item.directory, item.name, left(), std::move(slot));
    const bool read = small.ok() && small->inode.small();
    if (read) listed.content = std::move(small->bytes);
    // Otherwise the caller asks for the content, and learns what has happened.
    inode = read ? std::move(small->inode) : std::move(*entry.inode);
  } else {
    inode = std::move(*entry.inode);
  }
  if (!inode.ok()) co_return inode.is(Code::not_found) ? Status() : inode.error();
  listed.depth = item.depth;
  listed.name = std::move(item.name);
  listed.inode = std::move(*inode);
  out = std::move(listed);
  co_return Status();
}

Task<Result<TreePage>> TreeLister::describe_all() {
  std::vector<std::optional<TreeListed>> described(page_.size());
  lease_reader_ = LeaseReader::for_listing(tree_.env().now(), left());
  BoundedTasks tasks(tree_.env().loop(), kInodesAtOnce);
  for (std::size_t i = 0; i < page_.size(); ++i) co_await tasks.start(describe(page_[i], described[i]));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  TreePage page{.more = !next_.empty()};
  std::uint32_t depth_max = UINT32_MAX;  // what is below a removed directory is left out, too
  for (std::size_t i = 0; i < page_.size(); ++i) {
    if (page_[i].depth > depth_max) continue;
    depth_max = described[i] ? UINT32_MAX : page_[i].depth;
    if (described[i]) page.entries.push_back(std::move(*described[i]));
  }
  co_return page;
}

Task<Result<TreePage>> TreeLister::run(Id directory, std::vector<std::string> after) {
  // The other half is for the inodes.
  const Instant enough = tree_.env().now() + left() / 2;
  CO_RETURN_IF_ERROR(co_await resume(directory, std::move(after)));
  while (!next_.empty() && page_.size() < max_ && bytes_ < TreeQuery::kBytesMax) {
    if (!next_.front().entry) {
      if (!page_.empty() && tree_.env().now() >= enough) break;
      CO_RETURN_IF_ERROR(co_await read_next());
      continue;
    }
    bytes_ += size_of(next_.front());
    page_.push_back(std::move(next_.front()));
    next_.pop_front();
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
