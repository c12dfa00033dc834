#include "node/server/namespace/object_listing.h"

#include <algorithm>
#include <deque>

#include "node/model/protocol/object_row.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::node {

namespace {

// Unread directories that are read in the first round. Each further round reads more, since these did not fill the
// page.
constexpr std::size_t kFirstRoundDirectories = 16, kRoundGrowth = 8;
constexpr std::size_t kRowsAheadMin = 4, kRowsOfPartMin = 16;
// The work and the memory for one page. Beyond them, ListTree has limits for each client.
constexpr std::size_t kListingStepsMax = 64 * 1024, kStepsOfRound = 256, kRowBytesMax = 2 * kMiB;
constexpr std::size_t kUnreadKeyMax = 1024;

// A key up to its first slash.
std::string_view first_name(std::string_view key) { return key.substr(0, std::min(key.find('/'), key.size()) + 1); }

class ObjectLister {
 public:
  ObjectLister(Tree& tree, const ObjectQuery& query, Duration timeout)
      : tree_(tree), query_(query), deadline_(tree.env().now() + timeout / 2) {}
  Task<ObjectPage> run(Id directory);

 private:
  struct Item {
    std::string_view base;  // precedes the key of the row
    ObjectRow row;
    bool irregular = false;  // the page ends here

    bool unread() const { return !irregular && row.kind == ObjectRow::Kind::unread; }
    bool is_top() const { return base.empty() && row.key.empty(); }
  };
  using Items = std::vector<Item>;

  // Moves the items before the first unread one into the page. Returns false if the page is finished.
  bool take_items();
  Task<Status> read_directories();
  Task<Status> read_parts();
  Task<Status> add_own_key(const Item& directory, Items& into);
  PartQuery query_for(const Item& directory, const Id& partition_key, std::size_t max) const;
  Task<std::span<const ObjectPage>> ask_leaders(std::vector<PartQuery> queries);
  // Appends what replaces an unread directory: these rows, and what `end` and `next` say.
  void add_rows(const Item& directory, PageEnd end, std::string_view next, Items& into);
  std::size_t wanted() const { return query_.max - taken_; }
  Duration left() const { return std::max<Duration>(deadline_ - tree_.env().now(), Duration(1)); }

  Tree& tree_;
  const ObjectQuery& query_;
  const Instant deadline_;
  Items items_;  // what follows the page, in order
  std::vector<ObjectRow> rows_;
  // The items refer to these.
  std::deque<std::vector<ObjectPage>> pages_;
  std::deque<std::string> texts_;
  std::deque<Inode> inodes_;
  ObjectPage page_;
  std::string last_prefix_;
  std::size_t taken_ = 0, steps_ = 0, bytes_ = 0, at_once_ = kFirstRoundDirectories;
};

Task<ObjectPage> ObjectLister::run(Id directory) {
  items_.push_back({.row = {.kind = ObjectRow::Kind::unread, .directory = directory, .from = query_.from}});
  while (take_items()) {
    Status read = Code::busy;
    if (steps_ < kListingStepsMax && bytes_ < kRowBytesMax && tree_.env().now() < deadline_) {
      const bool split = tree_.parts().is_split(items_.front().row.directory);
      Task<Status> round = split ? read_parts() : read_directories();
      read = co_await std::move(round);
    }
    if (!read.ok()) items_.front().irregular = true;
  }
  co_return std::move(page_);
}

bool ObjectLister::take_items() {
  auto item = items_.begin();
  for (; item != items_.end(); ++item) {
    // The first key of a directory has made its prefix.
    const std::string_view name = first_name(item->base.empty() ? item->row.key : item->base);
    if (!last_prefix_.empty() && name == last_prefix_) continue;
    if (wanted() == 0 || page_.rows.size() >= kListingBytesMax) page_.end = PageEnd::more;
    if (item->irregular && page_.end == PageEnd::complete) page_.end = PageEnd::irregular;
    if (item->unread() || page_.end != PageEnd::complete) break;
    ++taken_;
    if (query_.group && name.ends_with('/')) {
      last_prefix_ = name;
      ObjectRow{.kind = ObjectRow::Kind::prefix, .key = name}.append_to(page_.rows);
    } else {
      item->row.append_to(page_.rows, item->base);
    }
  }
  items_.erase(items_.begin(), item);
  return !items_.empty() && page_.end == PageEnd::complete;
}

PartQuery ObjectLister::query_for(const Item& directory, const Id& partition_key, std::size_t max) const {
  ObjectQuery objects = directory.is_top() ? query_ : ObjectQuery();
  objects.from = directory.row.from;
  objects.max = query_.group && !directory.is_top() ? 1 : static_cast<std::uint32_t>(std::min(max, wanted()));
  return {partition_key, std::move(objects)};
}

Task<std::span<const ObjectPage>> ObjectLister::ask_leaders(std::vector<PartQuery> queries) {
  std::size_t rows = 0;
  for (const PartQuery& query : queries) rows += query.objects.max;
  for (PartQuery& query : queries)
    query.bytes = static_cast<std::uint32_t>(kListingBytesMax * query.objects.max / rows);
  std::vector<ObjectPage> pages = co_await tree_.options().paths->walk_objects(std::move(queries), left());
  steps_ += kStepsOfRound;
  for (const ObjectPage& page : pages) {
    steps_ += page.steps;
    bytes_ += page.rows.size();
  }
  co_return pages_.emplace_back(std::move(pages));
}

void ObjectLister::add_rows(const Item& directory, PageEnd end, std::string_view next, Items& into) {
  std::string_view base = directory.base.empty() ? directory.row.key : directory.base;
  if (!directory.base.empty() && !directory.row.key.empty())
    base = texts_.emplace_back(directory.base).append(directory.row.key);
  if (into.empty()) into.reserve(rows_.size() + items_.size());
  for (const ObjectRow& row : rows_) {
    const bool too_deep = row.kind == ObjectRow::Kind::unread && base.size() + row.key.size() > kUnreadKeyMax;
    into.push_back({base, row, too_deep});
    // One key of a subdirectory is enough.
    if (query_.group && !directory.is_top() && row.kind == ObjectRow::Kind::object) return;
  }
  if (end == PageEnd::complete) return;
  Item& rest = into.emplace_back(directory);
  rest.irregular = end == PageEnd::irregular;
  if (end == PageEnd::more) rest.row.from = next;
}

// The first directory may fill the page. Of the others, a little is read ahead.
Task<Status> ObjectLister::read_directories() {
  std::vector<PartQuery> queries;
  const std::size_t rows_ahead = std::max(2 * wanted() / at_once_, kRowsAheadMin);
  for (const Item& item : std::span(items_).first(std::min(items_.size(), wanted()))) {
    if (item.irregular || queries.size() == at_once_) break;
    if (!item.unread()) continue;
    if (tree_.parts().is_split(item.row.directory)) break;
    queries.push_back(query_for(item, item.row.directory, queries.empty() ? wanted() : rows_ahead));
  }
  if (queries.size() == at_once_) at_once_ *= kRoundGrowth;
  std::span<const ObjectPage> pages = co_await ask_leaders(std::move(queries));
  Items read;
  for (const Item& item : items_) {
    if (!item.unread() || pages.empty()) {
      read.push_back(item);
      continue;
    }
    const ObjectPage& page = pages.front();
    pages = pages.subspan(1);
    if (page.end == PageEnd::split)
      CO_RETURN_IF_ERROR(co_await tree_.parts().refresh(item.row.directory, Part(), left()));
    rows_.clear();
    rows_.reserve(std::min<std::size_t>(page.steps, query_.max));
    CO_RETURN_IF_ERROR(read_rows(page.rows, rows_));
    add_rows(item, page.end, page.next, read);
  }
  items_ = std::move(read);
  co_return Status();
}

Task<Status> ObjectLister::add_own_key(const Item& directory, Items& into) {
  CO_ASSIGN_OR_RETURN(Inode inode, co_await tree_.directory(directory.row.directory, left()));
  if (is_implied(inode)) co_return Status();
  rows_.assign(1, ObjectRow::of("", inodes_.emplace_back(std::move(inode))));
  add_rows(directory, PageEnd::complete, std::string_view(), into);
  co_return Status();
}

// Merges the pages of all parts of the first directory, as far as each of them goes.
Task<Status> ObjectLister::read_parts() {
  const Item directory = items_.front();
  const Id& id = directory.row.directory;
  for (const PartState& part : tree_.parts().cached(id))
    if (part.moving) CO_RETURN_IF_ERROR(co_await tree_.parts().refresh(id, part.part, left()));
  const std::vector<PartState> parts = tree_.parts().cached(id);
  if (parts.size() == 1 || std::ranges::any_of(parts, &PartState::moving)) co_return Code::busy;
  std::vector<PartQuery> queries;
  const bool few = tree_.env().buggify("listing: the pages of parts end early");
  const std::size_t rows = few ? 2 : kRowsOfPartMin + wanted() * 5 / 4 / parts.size();
  for (const PartState& part : parts) queries.push_back(query_for(directory, part.partition_key, rows));
  const std::span<const ObjectPage> pages = co_await ask_leaders(std::move(queries));
  std::optional<std::string_view> next;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (pages[i].end == PageEnd::split) co_return co_await tree_.parts().refresh(id, parts[i].part, left());
    if (pages[i].end == PageEnd::irregular) co_return Code::unsupported;
    if (pages[i].end == PageEnd::more && (!next || pages[i].next < *next)) next = pages[i].next;
  }
  if (next == directory.row.from) co_return Code::timed_out;
  Items read;
  if (directory.row.from.empty()) CO_RETURN_IF_ERROR(co_await add_own_key(directory, read));
  rows_.clear();
  for (const ObjectPage& page : pages) CO_RETURN_IF_ERROR(read_rows(page.rows, rows_));
  if (next) std::erase_if(rows_, [&next](const ObjectRow& row) { return row.key >= *next; });
  // All that is below one name comes from one part.
  std::ranges::stable_sort(rows_, {}, [](const ObjectRow& row) { return first_name(row.key); });
  add_rows(directory, next ? PageEnd::more : PageEnd::complete, next.value_or(""), read);
  read.insert(read.end(), items_.begin() + 1, items_.end());
  items_ = std::move(read);
  co_return Status();
}

}  // namespace

Task<ObjectPage> list_objects(Tree& tree, Id directory, ObjectQuery query, Duration timeout) {
  query.max = std::clamp(query.max, 1u, ObjectQuery::kRowsMax);
  ObjectLister lister(tree, query, timeout);
  ObjectPage page = co_await lister.run(directory);
  Counter& irregular = tree.env().metrics().counter(
      "vortex_listings_irregular_total", "Pages of S3 listings that had to be continued by reading each directory");
  irregular.add(page.end == PageEnd::irregular);
  co_return page;
}

}  // namespace vnetfs::node
