#include "node/managers/inventory/inventory.h"

#include <algorithm>

#include "base/deadline.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {

// Limits for orphaned copies being watched and for changed copies to be reported. The next inventory finds the rest.
constexpr std::size_t kOrphansMax = 256 * 1024;
constexpr std::size_t kChangedMax = 64 * 1024;
// Reports of damage must not wait long behind those of abandoned copies.
constexpr std::size_t kAbandonedMax = 256;
// Copies tend to fail together, and a chunk may change again before it is reported.
constexpr Duration kChangesCollectedFor = milliseconds(200);
constexpr Duration kTryAgain = seconds(2);
// Stores record their copies within a minute. A slower one has to send the chunk again.
constexpr Duration kOrphanGraceMin = std::chrono::minutes(2);
constexpr Duration kConfirmationChecked = milliseconds(100);
constexpr Duration kBetweenPieces = milliseconds(5);
// The period grows by this for each chunk, so that an idle node does the same work with any number of chunks.
constexpr Duration kPeriodPerChunk = milliseconds(5);

Id next_id(Id id) {
  for (std::size_t i = id.bytes.size(); i-- > 0;)
    if (++id.bytes[i] != 0) break;
  return id;
}

net::CopyId copy_id_of(const Id& value, const wal::values::ValueInfo& info) {
  return {chunk_of(value, info.form), info.number.epoch, info.number.sequence, shard_of(info.form)};
}

Task<Result<wal::values::ValueInfo>> stat_even_if_damaged(ChunkStore& store, Id value) {
  auto info = co_await store.stat(value);
  if (const auto quarantined = store.quarantined(value)) info = *quarantined;
  co_return info;
}

}  // namespace

Id stem_of(Id value) {
  std::fill(value.bytes.begin() + dht::kPartitionedBytes, value.bytes.end(), 0);
  return value;
}

Task<Result<net::CompareInventoryResponse>> compare_inventory(Env& env, const LedRecords& records,
                                                              std::uint32_t partitions, NodeId holder,
                                                              net::CompareInventoryRequest piece,
                                                              IsComplete is_complete) {
  net::CompareInventoryResponse difference;
  // A node that has just started does not know the number of partitions, and leads none.
  if (partitions == 0) co_return difference;
  std::sort(piece.held.begin(), piece.held.end());
  std::map<dht::PartitionNumber, std::vector<ChunkId>> held;
  for (const ChunkId& chunk : piece.held) held[dht::partition_of(chunk, partitions)].push_back(chunk);
  for (dht::PartitionNumber partition : piece.partitions) {
    const std::vector<ChunkId>& here = held[partition];
    std::vector<net::CopyId> expected;
    std::set<Id> known;                // values
    std::set<Id> undecodable, needed;  // stems
    auto take = [&](const dht::PackedRecord& record) {
      const dht::KeyView key = record.key();
      if (stem_of(key.partition_key) > piece.to) return false;
      const auto decoded = chunk_record_in(record);
      // A record that cannot be read may list the copy.
      if (!decoded.ok()) undecodable.insert(stem_of(key.partition_key));
      if (!decoded.ok() || !*decoded) return true;
      const std::optional<ChunkRecord>& chunk = *decoded;
      if (chunk->unreferenced_since == 0 && !difference.degraded)
        difference.degraded = !is_complete || !is_complete(*chunk);
      // Copies that are being erased are neither missing nor orphaned.
      for (const Drop& drop : chunk->drops)
        if (drop.node == holder) known.insert(value_id(key.partition_key, drop.shard));
      if (!chunk->readable() && chunk->unreferenced_since == 0) needed.insert(stem_of(key.partition_key));
      for (const Holder& copy : chunk->all_holders()) {
        const Id value = value_id(key.partition_key, copy.shard);
        if (copy.node != holder || value < piece.from || value > piece.to) continue;
        known.insert(value);
        if (!std::ranges::binary_search(here, value))
          expected.push_back({key.partition_key, copy.copy.epoch, copy.copy.sequence, copy.shard});
      }
      return true;
    };
    const dht::RecordRange chunks = section_with(RecordKind::chunk, stem_of(piece.from));
    Status walked = co_await walk_records(env, records, partition, chunks, take);
    if (walked.is(Code::not_leader) || walked.is(Code::damaged)) continue;
    if (!walked.ok()) co_return std::move(walked).error();
    difference.compared.push_back(partition);
    difference.degraded = difference.degraded || !undecodable.empty();
    std::ranges::move(expected, std::back_inserter(difference.missing));
    for (const Id& value : here) {
      if (known.contains(value) || undecodable.contains(stem_of(value))) continue;
      (needed.contains(stem_of(value)) ? difference.needed : difference.unexpected).push_back(value);
    }
  }
  co_return difference;
}

Inventory::Inventory(Env& env, ChunkStore& store, InventoryPort& port, InventoryOptions options)
    : env_(env), store_(store), port_(port), options_(options), more_changed_(env.loop()), tasks_(env.loop()) {}

void Inventory::start(JobScheduler& jobs) {
  // Only an inventory tells which copies a damaged part of the disk has held. An early one may find no leaders yet.
  const bool damaged = !store_.open_report().damaged.empty() || !store_.open_report().torn.empty();
  const Duration first = damaged ? options_.first / 10 : options_.first;
  schedule();
  job_ = jobs.start({.name = "inventory", .run_once = [this] { return run_once(); }, .first_after = first});
  if (requested_) job_.wake();
  tasks_.spawn(report_changed());
}
Task<void> Inventory::stop() { return tasks_.stop(); }

void Inventory::changed(const ChunkId& chunk) {
  if (changed_.size() >= kChangedMax) return;
  changed_.insert(chunk);
  ++changes_noted_;
  more_changed_.notify_all();
}

void Inventory::abandoned(const ChunkId& chunk) {
  if (changed_.size() >= kAbandonedMax) return;
  abandoned_.insert(chunk);
  changed(chunk);
}

void Inventory::abandon_earlier_copies() {
  if (std::exchange(abandons_earlier_, true)) return;
  if (std::ranges::any_of(orphans_, [](const auto& each) { return each.second.earlier; })) schedule();
}

void Inventory::schedule() {
  scheduled_ = env_.now() + options_.first;
  reschedule();
}

// The first pass keeps its time.
void Inventory::reschedule() {
  if (stats_.passes > 0) job_.wake();
}

Instant Inventory::next_pass() const {
  const Duration rest = std::max<Duration>(period() / 2, ended_ - begun_);
  return std::min(scheduled_, std::max<Instant>(begun_ + period(), ended_ + rest));
}

Task<JobRun> Inventory::run_once() {
  if (stats_.passes > 0 && !requested_ && env_.now() < next_pass()) co_return JobRun::skipped(next_pass());
  begun_ = env_.now();
  if (scheduled_ <= begun_) scheduled_ = Instant::max();
  failure_ = Status();
  CO_RETURN_IF_ERROR(co_await pass());
  ended_ = env_.now();
  requested_ = false;
  if (failure_.ok() && !uncompared_.empty())
    failure_ = Error(Code::unreachable, "the leaders of some partitions have not compared their records");
  co_return JobRun(next_pass(), failure_);
}

void Inventory::request() {
  requested_ = true;
  job_.wake();
}

Task<Status> Inventory::confirm_copies() {
  while (!confirmed_) {
    request();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kConfirmationChecked));
  }
  co_return Status();
}

Duration Inventory::orphan_grace() const {
  if (!options_.shorten) return options_.orphan_grace;
  return std::min(options_.orphan_grace, std::max(kOrphanGraceMin, options_.shorten(options_.orphan_grace)));
}

Duration Inventory::period() const {
  if (!options_.shorten) return options_.period;
  const bool scarce = orphan_grace() < options_.orphan_grace;
  const Duration paced = scarce ? Duration(0) : kPeriodPerChunk * static_cast<Duration::rep>(listed_);
  return std::max(paced, std::min(options_.period, orphan_grace()));
}

Task<Status> Inventory::pass() {
  ++stats_.passes;
  const std::uint64_t gone_before = stats_.gone, chunks_before = stats_.chunks;
  const bool knows_partitions = port_.partitions() > 0;
  uncompared_.clear();
  degraded_ = false;
  std::optional<Id> after;
  Id from;
  bool last = false;
  while (!last) {
    std::vector<ChunkId> held = store_.list(after, options_.piece_chunks);
    last = held.size() < options_.piece_chunks;
    Id to;
    to.bytes.fill(0xff);
    if (!last) after = to = held.back();
    stats_.chunks += held.size();
    // A quarantined copy is missing if it is recorded, and an orphan if it is not. That takes two comparisons.
    std::vector<ChunkId> intact = held;
    std::erase_if(intact, [this](const ChunkId& chunk) { return !store_.has(chunk); });
    if (intact.size() < held.size()) CO_RETURN_IF_ERROR(co_await report_range(from, to, std::move(intact)));
    CO_RETURN_IF_ERROR(co_await report_range(from, to, std::move(held)));
    from = next_id(to);
    job_.note_progress();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kBetweenPieces));
  }
  listed_ = uncompared_.empty() && stats_.gone == gone_before ? stats_.chunks - chunks_before : 0;
  const bool has_all = knows_partitions && uncompared_.empty() && stats_.gone == gone_before;
  confirmed_ = confirmed_ || has_all;
  // Whatever the unreadable regions of this disk have held is deleted, or was replaced.
  if (has_all && !degraded_) store_.release_gaps();
  // Copies that were compared and not reported are recorded by now, or gone.
  const std::uint32_t count = port_.partitions();
  std::erase_if(orphans_, [this, count](const auto& stray) {
    return stray.second.pass != stats_.passes && !uncompared_.contains(dht::partition_of(stray.first, count));
  });
  co_return Status();
}

Task<Status> Inventory::report_range(Id from, Id to, std::vector<ChunkId> held) {
  std::set<dht::PartitionNumber> open;
  for (dht::PartitionNumber partition = 0; partition < port_.partitions(); ++partition) open.insert(partition);
  keep_job_error(failure_, co_await report_partitions(from, to, held, open));
  // For the remaining partitions the leader was unknown or has changed.
  for (dht::PartitionNumber partition : open) keep_job_error(failure_, co_await port_.find_leader(partition));
  if (!open.empty()) keep_job_error(failure_, co_await report_partitions(from, to, held, open));
  // The next inventory covers what could not be compared.
  uncompared_.merge(open);
  co_return Status();
}

Task<Status> Inventory::report_partitions(Id from, Id to, const std::vector<ChunkId>& held,
                                          std::set<dht::PartitionNumber>& open) {
  Status last;
  const std::uint32_t count = port_.partitions();
  std::map<NodeId, net::CompareInventoryRequest> pieces;
  std::vector<net::CompareInventoryRequest*> by_partition(count, nullptr);
  for (dht::PartitionNumber partition : open) {
    auto leader = port_.leader(partition);
    if (!leader) continue;
    net::CompareInventoryRequest& piece = pieces[*leader];
    piece.partitions.push_back(partition);
    by_partition[partition] = &piece;
  }
  for (const ChunkId& chunk : held)
    if (net::CompareInventoryRequest* piece = by_partition[dht::partition_of(chunk, count)])
      piece->held.push_back(chunk);
  for (auto& [leader, piece] : pieces) {
    piece.from = from;
    piece.to = to;
    auto difference = co_await port_.compare(leader, std::move(piece));
    if (!difference.ok()) continue;
    for (dht::PartitionNumber partition : difference->compared) open.erase(partition);
    degraded_ = degraded_ || difference->degraded;
    Status reported = co_await recheck(leader, std::move(*difference));
    if (!reported.ok()) last = std::move(reported);
  }
  co_return last;
}

// Copies may have been added or erased since the list was made: report the current state of the disk.
Task<Status> Inventory::recheck(NodeId leader, net::CompareInventoryResponse difference) {
  std::vector<net::CopyId> gone, strays;
  for (const net::CopyId& copy : difference.missing)
    if (!store_.has(value_id(copy.chunk, copy.shard))) gone.push_back(copy);
  for (const ChunkId& chunk : difference.unexpected) {
    auto copy = co_await orphan_past_grace(chunk);
    if (copy) strays.push_back(*copy);
  }
  // The grace period protects a copy from being erased. These are recorded instead, and readers wait for that.
  for (const ChunkId& chunk : difference.needed) {
    const auto info = co_await stat_even_if_damaged(store_, chunk);
    if (info.ok()) strays.push_back(copy_id_of(chunk, *info));
  }
  if (gone.empty() && strays.empty()) co_return Status();
  stats_.gone += gone.size();
  stats_.strays += strays.size();
  co_return co_await port_.report_copies(leader, std::move(gone), std::move(strays));
}

Task<std::optional<net::CopyId>> Inventory::orphan_past_grace(ChunkId chunk) {
  const auto info = co_await stat_even_if_damaged(store_, chunk);
  if (!info.ok()) co_return std::nullopt;
  if (abandoned_.contains(chunk)) co_return copy_id_of(chunk, *info);
  if (orphans_.size() >= kOrphansMax && !orphans_.contains(chunk)) co_return std::nullopt;
  OrphanedCopy& stray = orphans_[chunk];
  // The grace period begins again if the chunk has been stored again.
  if (stray.copy != info->number) stray = {.copy = info->number, .since = env_.now(), .earlier = !confirmed_};
  stray.pass = stats_.passes;
  const bool hurries = stray.earlier && abandons_earlier_ && orphan_grace() > kOrphanGraceMin;
  const Instant due = stray.since + (hurries ? kOrphanGraceMin : orphan_grace());
  if (env_.now() >= due) co_return copy_id_of(chunk, *info);
  if (hurries) scheduled_ = std::min<Instant>(scheduled_, due + options_.first);
  co_return std::nullopt;
}

Task<void> Inventory::report_changed() {
  while (true) {
    while (changed_.empty()) {
      bool woken = co_await more_changed_.wait();
      if (!woken) co_return;
    }
    Status waited = co_await sleep_for(env_, kChangesCollectedFor);
    if (!waited.ok()) co_return;
    const std::set<ChunkId> changed = std::exchange(changed_, {});
    const std::uint64_t noted = changes_noted_;
    for (const ChunkId& chunk : changed) {
      // An inventory of one chunk.
      std::set<dht::PartitionNumber> open;
      open.insert(dht::partition_of(chunk, port_.partitions()));
      const std::vector<ChunkId> held(store_.has(chunk) ? 1 : 0, chunk);
      Status reported = co_await report_partitions(chunk, chunk, held, open);
      abandoned_.erase(chunk);
      // Repair may have removed it from the record first. The leader must still learn that a part of it is here.
      if (reported.ok() && open.empty() && store_.quarantined(chunk)) {
        std::set<dht::PartitionNumber> again{dht::partition_of(chunk, port_.partitions())};
        const std::vector<ChunkId> damaged(1, chunk);
        (void)(co_await report_partitions(chunk, chunk, damaged, again)).ok();
      }
      if (reported.ok() && open.empty()) continue;
      changed_.insert(chunk);
      if (!open.empty()) (void)(co_await port_.find_leader(*open.begin())).ok();
    }
    changes_tried_ = noted;
    if (!changed_.empty()) waited = co_await sleep_for(env_, kTryAgain);
    if (!waited.ok()) co_return;
  }
}

}  // namespace vnetfs::node
