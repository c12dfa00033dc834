#include "dht/tables/compactor.h"

#include <algorithm>

#include "base/log.h"

namespace vnetfs::dht {

namespace {

// A flush includes the newest tables as long as they have no more blocks than this together.
constexpr std::size_t kAbsorbedBlocks = 16;
constexpr std::size_t kLongMergeBlocks = 8192;
// Deletions are worth a checkpoint if they are one part in so many of the records, and at least so many blocks.
constexpr std::uint64_t kDeletedOneIn = 8, kDeletedBlocks = 64;
constexpr Duration kMergeRetry = seconds(5), kMergeEndPoll = milliseconds(10);
constexpr Duration kTableScrubPeriod = std::chrono::hours(7 * 24);

std::uint64_t saturating_minus(std::uint64_t a, std::uint64_t b) { return a - std::min(a, b); }

std::vector<DataFilePtr> files_of(std::span<const TablePtr> tables) {
  std::vector<DataFilePtr> files;
  for (const TablePtr& table : tables) {
    files.push_back(table->file());
    files.insert(files.end(), table->value_files().begin(), table->value_files().end());
  }
  return files;
}

std::uint64_t disk_bytes_of(const TableUsage& usage) {
  return usage.file_bytes + usage.value_bytes + usage.value_waste;
}

}  // namespace

Compactor::Compactor(ReplicaFiles& files, RecordTree& tree, std::function<Positions()> positions)
    : env_(files.store().env),
      files_(files),
      tree_(tree),
      positions_(std::move(positions)),
      usage_(usage_of(*tree.view().tables)),
      scrub_at_(env_.now() + Duration(env_.random().below(static_cast<std::uint64_t>(kTableScrubPeriod.count())))),
      tasks_(env_.loop()) {}

Status Compactor::restore(const TreeManifest& manifest) {
  std::vector<TablePtr> tables;
  for (const TableInfo& info : manifest.tables) {
    ASSIGN_OR_RETURN(tables.emplace_back(), Table::open(files_, info));
  }
  files_.keep(files_of(tables));
  usage_ = usage_of(tables);
  present_bytes_ = manifest.totals.bytes;
  purged_bytes_ = 0;
  remainder_ = {.positions = positions_(), .retained_bytes = manifest.retained_bytes};
  tree_.restore(manifest.totals, std::move(tables), manifest.complete_after);
  return Status();
}

std::uint64_t Compactor::retained_bytes() const {
  if (remainder_.retained_bytes == 0 || !std::ranges::includes(positions_(), remainder_.positions)) return 0;
  return saturating_minus(remainder_.retained_bytes + remainder_.purged_bytes, purged_bytes_);
}

// A replica that needs more tombstones than there are records is better served with all records. While tables are
// damaged, it is not known which tombstones hide something.
Version Compactor::horizon() const {
  if (files_.damage()) return 0;
  return usage_.tombstone_bytes > present_bytes_ ? kPresent : horizon_;
}

MergePlan Compactor::claim(std::size_t first, std::size_t count) {
  const auto begin = tree_.view().tables->begin() + static_cast<std::ptrdiff_t>(first),
             end = begin + static_cast<std::ptrdiff_t>(count);
  MergePlan plan{.positions = positions_(), .horizon = horizon()};
  plan.input.tables = std::make_shared<const std::vector<TablePtr>>(begin, end);
  plan.input.complete_after = tree_.view().complete_after;
  plan.older.tables = std::make_shared<const std::vector<TablePtr>>(end, tree_.view().tables->end());
  for (const TablePtr& table : *plan.input.tables) claimed_.insert(table->info().number);
  ++plans_;
  return plan;
}

void Compactor::release(const MergePlan& plan) {
  CHECK(plans_ > 0);
  --plans_;
  for (const TablePtr& table : *plan.input.tables) claimed_.erase(table->info().number);
}

Task<Result<Merged>> Compactor::carry_out(const MergePlan& plan, std::uint64_t present_bytes,
                                          std::uint64_t purged_bytes) {
  const bool has_newest = !plan.input.buffers.empty() || plan.input.tables->front() == tree_.view().tables->front();
  Result<Merged> merged = co_await merge(files_, plan);
  release(plan);
  if (!merged.ok()) co_return merged;
  tree_.replace(plan.input.buffers.size(), *plan.input.tables, merged->table, merged->dropped);
  usage_ = usage_of(*tree_.view().tables);
  if (has_newest && plan.older.tables->empty()) {
    const std::uint64_t bytes = merged->table ? merged->table->info().bytes : 0;
    remainder_ = {plan.positions, saturating_minus(bytes, present_bytes + merged->late_bytes), merged->late_bytes,
                  merged->late_until, purged_bytes};
  }
  co_return merged;
}

Compactor::Flush Compactor::begin_flush() {
  const std::size_t sealed = tree_.seal();
  std::size_t absorbed = 0;
  std::uint64_t bytes = 0;
  for (const TablePtr& table : *tree_.view().tables) {
    bytes += table->info().file_size();
    const bool small = bytes <= kAbsorbedBlocks * files_.store().data_block_bytes;
    if (sealed == 0 || !small || claimed_.contains(table->info().number) || files_.damage()) break;
    ++absorbed;
  }
  Flush flush{claim(0, absorbed), tree_.totals(), obsolete_bytes_, tree_.purged_bytes()};
  flush.plan.input.buffers.assign(tree_.view().buffers.begin() + 1, tree_.view().buffers.end());
  return flush;
}

void Compactor::cancel_flush(const Flush& begun) {
  release(begun.plan);
  tree_.unseal();
}

Task<Result<Compactor::Flushed>> Compactor::flush(Flush begun) {
  const MergePlan& plan = begun.plan;
  Flushed flushed{.manifest = {begun.totals, plan.input.complete_after}, .obsolete_bytes = begun.obsolete_bytes};
  std::vector<TablePtr> tables = *plan.older.tables;
  if (!plan.input.buffers.empty()) {
    Result<Merged> merged = co_await carry_out(plan, begun.totals.bytes, begun.purged_bytes);
    if (!merged.ok()) {
      tree_.unseal();
      // On a full disk, everything else needs the space.
      if (!merged.is(Code::cancelled)) co_await files_.remove_unused();
      co_return merged.error();
    }
    if (merged->table) tables.insert(tables.begin(), merged->table);
    flushed.manifest.complete_after = std::max(flushed.manifest.complete_after, merged->dropped);
  } else {
    release(plan);
  }
  present_bytes_ = begun.totals.bytes;
  purged_bytes_ = begun.purged_bytes;
  flushed.manifest.retained_bytes = retained_bytes();
  for (const TablePtr& table : tables) flushed.manifest.tables.push_back(table->info());
  flushed.files = files_of(tables);
  files_.keep(flushed.files);
  co_return flushed;
}

void Compactor::checkpointed(Flushed flushed) {
  obsolete_bytes_ -= flushed.obsolete_bytes;
  files_.keep_only(std::move(flushed.files));
  start_tasks();
}

Task<Result<MergePlan>> Compactor::begin_repair() {
  while (plans_ > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kMergeEndPoll));
  co_return claim(0, tree_.view().tables->size());
}

void Compactor::end_repair(const MergePlan& plan, const Result<Merged>& repaired) {
  release(plan);
  if (!repaired.ok()) return;
  tree_.replace(0, *plan.input.tables, repaired->table, repaired->dropped);
  usage_ = usage_of(*tree_.view().tables);
  obsolete_bytes_ += disk_bytes_of(usage_of(*plan.input.tables));
}

void Compactor::maintain(Version horizon, bool eager) {
  horizon_ = horizon;
  eager_ = eager;
  // Deleting large values adds little to the log, and merges see nothing of it before the next checkpoint.
  const std::uint64_t deleted =
      saturating_minus(present_bytes_, tree_.totals().bytes) + saturating_minus(tree_.purged_bytes(), purged_bytes_);
  if (deleted > std::max(present_bytes_ / kDeletedOneIn, kDeletedBlocks * files_.store().data_block_bytes))
    obsolete_bytes_ = std::max(obsolete_bytes_, deleted);
  start_tasks();
  if (scrub_at_ == Instant::max()) return;
  const bool asked = std::exchange(scrubs_asked_, files_.store().scrubs_asked) != files_.store().scrubs_asked;
  if (env_.now() < scrub_at_ && !asked && !env_.buggify("tables: scrub now")) return;
  scrub_at_ = Instant::max();
  tasks_.spawn(scrub_tables());
}

std::optional<Compactor::Choice> Compactor::choose(bool is_long) const {
  const std::vector<TablePtr>& tables = *tree_.view().tables;
  if (tables.empty() || env_.now() < merges_from_) return std::nullopt;
  const std::size_t block_bytes = files_.store().data_block_bytes;
  const std::uint64_t long_bytes = kLongMergeBlocks * block_bytes;
  const std::uint64_t late = horizon() < remainder_.late_until ? remainder_.late_bytes : 0;
  const std::uint64_t garbage = saturating_minus(usage_.bytes, present_bytes_ + retained_bytes() + late);
  if (claimed_.empty() && !files_.damage() && worth_merging_all(usage_, garbage, eager_, block_bytes)) {
    std::uint64_t bytes = usage_.file_bytes;
    for (const TableUsage::ValueFile& values : choose_value_files(usage_)) bytes += values.used;
    if (is_long == (bytes >= long_bytes)) return Choice{0, tables.size()};
  }
  std::vector<std::uint64_t> sizes;
  for (std::size_t i = 0; tables.size() >= kTablesMerged && i < tables.size(); ++i) {
    if (claimed_.contains(tables[i]->info().number) || excluded_.contains(tables[i]->info().number)) break;
    sizes.push_back(tables[i]->info().file_size());
  }
  const std::optional<std::size_t> first = choose_tables(sizes);
  if (!first) return std::nullopt;
  std::uint64_t bytes = 0;
  for (const std::uint64_t size : std::span(sizes).subspan(*first, kTablesMerged)) bytes += size;
  return is_long == (bytes >= long_bytes) ? std::optional(Choice{*first, kTablesMerged}) : std::nullopt;
}

void Compactor::start_tasks() {
  if (files_.has_unused()) tasks_.spawn(files_.remove_unused());
  for (const bool is_long : {false, true}) {
    if (merging_[is_long] || !choose(is_long)) continue;
    merging_[is_long] = true;
    tasks_.spawn(merge_tables(is_long));
  }
}

Task<void> Compactor::merge_tables(bool is_long) {
  TableStore& store = files_.store();
  Semaphore& turns = is_long ? store.long_merges : store.short_merges;
  while (choose(is_long)) {
    const Result<Permit> turn = co_await turns.acquire(1);
    const std::optional<Choice> choice = choose(is_long);
    if (!turn.ok() || !choice) break;
    MergePlan plan = claim(choice->first, choice->count);
    if (choice->count == tree_.view().tables->size()) {
      for (const TableUsage::ValueFile& values : choose_value_files(usage_)) {
        values.file->appendable = false;
        plan.emptied.insert(values.file->number());
      }
    }
    const TableUsage before = usage_of(*plan.input.tables);
    const Result<Merged> merged = co_await carry_out(plan, present_bytes_, purged_bytes_);
    if (merged.is(Code::cancelled)) break;
    if (merged.ok()) {
      store.metrics.merges.add();
      obsolete_bytes_ += plan.older.tables->empty() ? disk_bytes_of(before) : before.file_bytes;
      continue;
    }
    env_.log().warn("tables", "cannot merge metadata tables", Field("why", merged.error()));
    merges_from_ = env_.now() + kMergeRetry;
    co_await files_.remove_unused();
  }
  merging_[is_long] = false;
}

Task<void> Compactor::scrub_tables() {
  const Result<Permit> turn = co_await files_.store().scrubs.acquire(1);
  if (!turn.ok()) co_return;
  std::vector<TablePtr> tables = *tree_.view().tables;
  for (TablePtr& table : tables) {
    const Status scrubbed = co_await scrub(env_, std::move(table));
    if (!scrubbed.ok()) break;
  }
  scrub_at_ = env_.now() + kTableScrubPeriod;
}

}  // namespace vnetfs::dht
