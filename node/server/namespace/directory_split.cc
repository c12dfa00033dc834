// Splitting parts of directories in two.
#include <utility>

#include "base/bounded_tasks.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/patches.h"
#include "node/server/namespace/directory_parts.h"

namespace vnetfs::node {

namespace {

// Limits of one transaction that moves entries, well below the limits of a batch.
constexpr std::size_t kMoveEntries = 64;
constexpr std::size_t kMoveBytes = 512 * kKiB;
constexpr std::uint32_t kMovePage = 1000;
constexpr std::size_t kMovesAtOnce = 4;
constexpr std::uint32_t kCountPage = 1000;
// A split moves the first entries first. If the first entry does not change for this time, the split was abandoned.
constexpr Duration kMoveTimeout = seconds(3);
// Pause after a page of which no entry could be moved, and the number of such pages after which the split is left for
// later.
constexpr Duration kMovePause = milliseconds(100);
constexpr unsigned kPagesWithoutProgressMax = 10;

// The size including the content record that moves with the entry; the maximum if unknown.
std::size_t size_with_content(const dht::Record& record) {
  auto entry = decode_entry(record.value);
  if (!entry.ok()) return kInlineMax;
  std::size_t content = 0;
  if (entry->inode && entry->inode->patched) content = kPatchesMax;
  if (entry->inode && entry->inode->small()) content = static_cast<std::size_t>(entry->inode->size);
  return record.value.size() + content;
}

// The first entry's name; empty when there is none.
Task<Result<ByteVector>> first_entry(dht::Records& records, Id partition_key, Duration timeout) {
  dht::ScanLimits limits{.records = 1};
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(partition_key, begin_of(RecordKind::entry),
                                                            end_of(RecordKind::entry), limits, timeout));
  ByteVector name;
  if (!page.records.empty()) name = std::move(page.records.front().key.name);
  co_return name;
}

// The number of records to move in the next transaction.
std::size_t batch_of(std::span<const dht::Record> records) {
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < std::min(records.size(), kMoveEntries) && bytes < kMoveBytes; ++count)
    bytes += size_with_content(records[count]);
  return count;
}

Task<Status> read_content(dht::Records& records, dht::Key key, Duration timeout, std::optional<dht::Record>& content) {
  CO_ASSIGN_OR_RETURN(content, co_await records.get(std::move(key), timeout));
  co_return Status();
}

// The key of the entry's content record, if it has one.
std::optional<dht::Key> content_of(const dht::Record& record, const Entry& entry) {
  if (!entry.inode || !entry.inode->has_content_record()) return std::nullopt;
  return key_of(record.key.partition_key, RecordKind::content, entry.id.bytes);
}

}  // namespace

// Moves these entries in one transaction. False when one of them has changed meanwhile.
Task<Result<bool>> DirectoryParts::move_entries(std::span<const dht::Record> records, Id directory, Part part,
                                                Duration timeout) {
  std::vector<Entry> entries;
  for (const dht::Record& record : records) {
    CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(record.value));
    entries.push_back(std::move(entry));
  }
  std::vector<std::optional<dht::Record>> contents(records.size());
  BoundedTasks reads(env_.loop(), kMoveEntries);
  for (std::size_t i = 0; i < records.size(); ++i)
    if (auto key = content_of(records[i], entries[i]))
      co_await reads.start(read_content(records_, std::move(*key), timeout, contents[i]));
  CO_RETURN_IF_ERROR(co_await reads.join());
  BatchPlan plan;
  for (std::size_t i = 0; i < records.size(); ++i) {
    const dht::Record& record = records[i];
    std::string name(as_text(*name_in(record.key, RecordKind::entry)));
    const Id to = partition_key_of(directory, part.child(hash_of(name)));
    plan.require_version(record.key, record.version);
    dht::Key target = entry_key(to, name);
    plan.require_absent(target);
    plan.write(std::move(target), record.value);
    plan.erase(record.key);
    // Without its content the file has changed meanwhile, and the condition on its entry will fail.
    if (!contents[i]) continue;
    plan.require_version(contents[i]->key, contents[i]->version);
    plan.write(key_of(to, RecordKind::content, entries[i].id.bytes), std::move(contents[i]->value));
    plan.erase(std::move(contents[i]->key));
  }
  auto moved = co_await records_.commit(plan.take(), timeout);
  if (moved.is(Code::outcome_unknown)) co_return false;
  if (!moved.ok()) co_return moved.error();
  co_return moved->done;
}

Task<Status> DirectoryParts::move_name(EntryLocation location, Duration timeout) {
  if (!location.old_partition_key) co_return Status();
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(location.old_key(), timeout));
  if (!record) co_return Status();
  std::span<const dht::Record> one(&*record, 1);
  // The caller reads the entry again, so it does not matter whether this move or a concurrent change succeeded.
  CO_RETURN_IF_ERROR(co_await move_entries(one, location.directory, location.part.parent(), timeout));
  co_return Status();
}

Task<Status> DirectoryParts::move_batch(std::span<const dht::Record> records, Id directory, Part part, Duration timeout,
                                        std::size_t& batches) {
  // Entries that changed meanwhile are moved with the next page.
  CO_ASSIGN_OR_RETURN(const bool moved, co_await move_entries(records, directory, part, timeout));
  if (moved) ++batches;
  co_return Status();
}

Task<Result<DirectoryParts::Moved>> DirectoryParts::move_some(Id directory, Part part, Duration timeout) {
  dht::ScanLimits limits{.records = kMovePage};
  CO_ASSIGN_OR_RETURN(dht::Page page,
                      co_await records_.scan(partition_key_of(directory, part), begin_of(RecordKind::entry),
                                             end_of(RecordKind::entry), limits, timeout));
  if (page.records.empty()) co_return Moved::all;
  std::size_t batches = 0;
  BoundedTasks tasks(env_.loop(), kMovesAtOnce);
  std::span<const dht::Record> left(page.records);
  while (!left.empty()) {
    const std::size_t count = batch_of(left);
    co_await tasks.start(move_batch(left.first(count), directory, part, timeout, batches));
    left = left.subspan(count);
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return batches > 0 ? Moved::some : Moved::none;
}

Task<Status> DirectoryParts::finish_split(Id directory, Part part, Duration timeout) {
  unsigned without_progress = 0;
  while (true) {
    CO_ASSIGN_OR_RETURN(Moved moved, co_await move_some(directory, part, timeout));
    if (moved == Moved::none) {
      if (++without_progress == kPagesWithoutProgressMax)
        co_return Error(Code::busy, "the entries of a directory part cannot be moved because they change constantly");
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, kMovePause));
      continue;
    }
    without_progress = 0;
    if (moved == Moved::some) continue;
    CO_ASSIGN_OR_RETURN(PartState state, co_await read_part(directory, part, timeout));
    cache(directory, state);
    if (state.fork == 0 || !state.moving) co_return Status();
    BatchPlan plan;
    dht::Key fork = key_of(state.partition_key, RecordKind::fork);
    plan.require_version(fork, state.fork);
    plan.require_empty(key_of(state.partition_key, RecordKind::entry), end_of(RecordKind::entry));
    plan.write(std::move(fork), encode_record(PartFork{directory, part, false}));
    CO_RETURN_IF_ERROR(co_await records_.commit(plan.take(), timeout));
  }
}

Task<Status> DirectoryParts::split(Id directory, Part part, Duration timeout) {
  CO_ASSIGN_OR_RETURN(PartState state, co_await read_part(directory, part, timeout));
  cache(directory, state);
  if (state.fork != 0) {
    if (state.moving) co_return co_await finish_split(directory, part, timeout);
    co_return Status();
  }
  if (state.header == 0 || part.depth >= kPartDepthMax) co_return Status();
  if (state.lease) co_return Code::in_use;
  BatchPlan plan;
  plan.require_absent(key_of(state.partition_key, RecordKind::write_lease));
  if (part.depth > 0) {
    CO_ASSIGN_OR_RETURN(PartState above, co_await read_part(directory, part.parent(), timeout));
    if (above.fork == 0 || above.moving) co_return Status();
    plan.require_version(key_of(above.partition_key, RecordKind::fork), above.fork);
  }
  dht::Key header = key_of(state.partition_key, RecordKind::part), fork = key_of(state.partition_key, RecordKind::fork);
  plan.require_version(header, state.header);
  plan.require_absent(fork);
  plan.erase(std::move(header));
  plan.write(std::move(fork), encode_record(PartFork{directory, part, true}));
  for (int side = 0; side < 2; ++side) {
    Part child = part.child_of(side);
    plan.write(key_of(partition_key_of(directory, child), RecordKind::part),
               encode_record(PartHeader{directory, child}));
  }
  auto begun = co_await records_.commit(plan.take(), timeout);
  if (!begun.ok()) co_return begun.error();
  if (!begun->done) co_return Status();
  co_return co_await finish_split(directory, part, timeout);
}

Task<Result<bool>> DirectoryParts::too_large(Id partition_key, Duration timeout) {
  std::size_t count = 0;
  ByteVector from = begin_of(RecordKind::entry);
  dht::ScanLimits limits{.records = kCountPage};
  while (!from.empty() && count <= options_.entries_max) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records_.scan(partition_key, from, end_of(RecordKind::entry), limits, timeout));
    count += page.records.size();
    from = std::move(page.next);
  }
  co_return count > options_.entries_max;
}

Task<Status> DirectoryParts::maintain(Id directory, std::string name, Duration timeout, bool busy) {
  EntryLocation location = locate(directory, name);
  const Part chosen = location.part;
  CO_RETURN_IF_ERROR(co_await refresh(directory, location.part, timeout));
  location = locate(directory, name);
  if (location.old_partition_key) {
    CO_ASSIGN_OR_RETURN(ByteVector before, co_await first_entry(records_, *location.old_partition_key, timeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kMoveTimeout));
    CO_ASSIGN_OR_RETURN(ByteVector after, co_await first_entry(records_, *location.old_partition_key, timeout));
    if (before != after) co_return Status();
  }
  CO_ASSIGN_OR_RETURN(Permit lock, co_await maintenance_mutex_.acquire(1));
  if (location.old_partition_key) co_return co_await finish_split(directory, location.part.parent(), timeout);
  if (!busy || location.part != chosen) {
    CO_ASSIGN_OR_RETURN(bool large, co_await too_large(location.partition_key, timeout));
    if (!large) co_return Status();
  }
  co_return co_await split(directory, location.part, timeout);
}

}  // namespace vnetfs::node
