// Listing directories in the order of names, merged from all their parts.
#include <algorithm>

#include "base/join_or_cancel.h"
#include "node/server/namespace/tree.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kListMax = 10'000;
constexpr std::uint32_t kPartPageMin = 16;

// One part's page: all its entries from the cursor up to `covered_to`; empty means up to the end.
struct PartPage {
  PartState state;
  std::vector<Listed> entries;
  ByteVector covered_to;
  std::optional<DirectoryHeader> header;
  Status status;
  bool may_lack_markers = false;  // a recovery cannot create them again in a snapshot
};

ByteVector behind(const std::string& after) {
  ByteVector from = begin_of(RecordKind::entry);
  from.insert(from.end(), after.begin(), after.end());
  // The least greater name, since names contain no NUL.
  if (!after.empty()) from.push_back(0);
  return from;
}

Status take_entries(std::vector<dht::Record> records, std::vector<Listed>& out) {
  out.reserve(records.size());
  for (dht::Record& record : records) {
    auto name = name_in(record.key, RecordKind::entry);
    if (!name) continue;
    Listed& listed = out.emplace_back();
    listed.name = std::string(as_text(*name));
    ASSIGN_OR_RETURN(listed.entry, decode_entry(record.value));
  }
  return Status();
}

Status take_markers(const std::vector<dht::Record>& records, PartPage& page) {
  for (const dht::Record& record : records) {
    if (name_in(record.key, RecordKind::entry)) break;
    if (!name_in(record.key, RecordKind::header)) continue;
    ASSIGN_OR_RETURN(page.header, decode_record<DirectoryHeader>(record.value));
  }
  return DirectoryParts::read_markers(records, page.state);
}

Task<Status> read_part(dht::Records& records, PartPage& page, std::string after, dht::ScanLimits limits,
                       Duration timeout) {
  const Id key = page.state.partition_key;
  const bool moving = page.state.moving;
  page.state.header = page.state.fork = 0;
  dht::Page scanned;
  if (after.empty()) {
    // The first page includes the part's markers, which are read at the same moment.
    CO_ASSIGN_OR_RETURN(scanned, co_await records.scan(key, begin_of(RecordKind::write_lease),
                                                       end_of(RecordKind::entry), limits, timeout));
    CO_RETURN_IF_ERROR(take_markers(scanned.records, page));
  }
  // The markers may have filled it.
  const bool no_entries = scanned.records.empty() || !name_in(scanned.records.back().key, RecordKind::entry);
  if (!after.empty() || (no_entries && !scanned.next.empty())) {
    CO_ASSIGN_OR_RETURN(scanned, co_await records.scan(key, behind(after), end_of(RecordKind::entry), limits, timeout));
    page.state.header = page.state.fork = 0;
    // The markers are read after the entries: a part that is not split now was not split then.
    CO_ASSIGN_OR_RETURN(dht::Page markers,
                        co_await records.scan(key, begin_of(RecordKind::part), end_of(RecordKind::modified),
                                              dht::ScanLimits(), timeout));
    CO_RETURN_IF_ERROR(DirectoryParts::read_markers(markers.records, page.state));
  }
  bool as_remembered = page.state.header != 0;
  if (moving) as_remembered = page.state.fork != 0;
  if (!as_remembered && !(page.may_lack_markers && page.state.fork == 0)) co_return Code::stale;
  page.covered_to = std::move(scanned.next);
  co_return take_entries(std::move(scanned.records), page.entries);
}

Task<void> read_into(dht::Records& records, PartPage& page, std::string after, dht::ScanLimits limits,
                     Duration timeout) {
  page.status = co_await read_part(records, page, std::move(after), limits, timeout);
}

// Merges the pages in the order of names, as far as all parts are covered.
Listing merge(std::vector<PartPage>& pages, std::size_t max) {
  Listing listing;
  ByteVector covered_to;
  for (const PartPage& page : pages) {
    if (page.covered_to.empty()) continue;
    listing.more = true;
    if (covered_to.empty() || page.covered_to < covered_to) covered_to = page.covered_to;
  }
  if (PartPage& only = pages.front(); pages.size() == 1) {
    if (only.header) listing.directory = directory_inode(std::move(*only.header), std::span(&only.state, 1));
    listing.more = listing.more || only.entries.size() > max;
    if (only.entries.size() > max) only.entries.resize(max);
    listing.entries = std::move(only.entries);
    return listing;
  }
  // Entries are large, so they are moved only once.
  std::vector<Listed*> all;
  for (PartPage& page : pages)
    for (Listed& listed : page.entries) all.push_back(&listed);
  auto by_name = [](const Listed* a, const Listed* b) { return a->name < b->name; };
  std::stable_sort(all.begin(), all.end(), by_name);
  // An entry that was moved meanwhile is found in both parts.
  auto same = [](const Listed* a, const Listed* b) { return a->name == b->name; };
  all.erase(std::unique(all.begin(), all.end(), same), all.end());
  auto covered = [&covered_to](const Listed* listed) { return behind(listed->name) <= covered_to; };
  if (!covered_to.empty()) all.erase(std::partition_point(all.begin(), all.end(), covered), all.end());
  if (all.size() > max) {
    all.resize(max);
    listing.more = true;
  }
  listing.entries.reserve(all.size());
  for (Listed* listed : all) listing.entries.push_back(std::move(*listed));
  return listing;
}

Task<Result<Listing>> list_page(TreeTransaction& tx, Id directory, std::string after, std::size_t max,
                                const ListOptions& how, bool& recalled) {
  std::vector<PartPage> pages;
  for (PartState& state : tx.tree().parts().cached(directory))
    pages.push_back({.state = state, .may_lack_markers = tx.tree().options().is_snapshot});
  dht::ScanLimits limits;
  // The first page includes the markers. A later one reads no more than it needs, since what follows may be damaged.
  std::size_t share = after.empty() ? max + 5 : max;
  if (pages.size() > 1) share = std::max(std::min<std::size_t>(share, kPartPageMin), max * 5 / 4 / pages.size());
  limits.records = static_cast<std::uint32_t>(share);
  limits.bytes = how.bytes;
  // Parts whose entries are moving are read before the parts that receive them, so that no entry is missed.
  for (PartPage& page : pages)
    if (page.state.moving || pages.size() == 1)
      page.status = co_await read_part(tx.records(), page, after, limits, tx.left());
  if (pages.size() > 1) {
    TaskGroup group(tx.tree().env().loop());
    for (PartPage& page : pages)
      if (!page.state.moving) group.spawn(read_into(tx.records(), page, after, limits, tx.left()));
    co_await join_or_cancel(group);
  }
  for (PartPage& page : pages) {
    if (page.status.ok()) continue;
    if (!page.status.is(Code::stale)) co_return page.status.error();
    CO_RETURN_IF_ERROR(co_await tx.tree().parts().refresh(directory, page.state.part, tx.left()));
    co_return Code::stale;
  }
  const std::optional<WriteLease>& lease = pages.front().state.lease;
  if (std::exchange(recalled, true) || !lease || lease->hold == how.hold) co_return merge(pages, max);
  CO_RETURN_IF_ERROR(co_await tx.await_lease(directory, lease, how.wait));
  co_return Code::stale;
}

}  // namespace

Task<Result<Listing>> Tree::list(Id directory, std::string after, std::size_t max, Duration timeout, ListOptions how) {
  TreeTransaction tx(*this, timeout);
  max = std::clamp<std::size_t>(max, 1, kListMax);
  // Whether the entries that clients had buffered when the listing began are stored.
  bool recalled = options_.leases == nullptr || parts_.is_split(directory);
  // Only a first page is read together with the lease.
  if (!recalled && !after.empty()) {
    CO_ASSIGN_OR_RETURN(const PartState root, co_await parts_.read_part(directory, Part(), tx.left()));
    if (root.lease && root.lease->hold != how.hold)
      CO_RETURN_IF_ERROR(co_await tx.await_lease(directory, root.lease, how.wait));
  }
  while (true) {
    auto listing = co_await list_page(tx, directory, after, max, how, recalled);
    if (!listing.is(Code::stale)) {
      // A page can be empty although more follows; then read on.
      if (!listing.ok() || !listing->more || !listing->entries.empty()) co_return listing;
    }
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

}  // namespace vnetfs::node
