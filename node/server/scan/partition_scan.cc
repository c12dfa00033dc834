#include "node/server/scan/partition_scan.h"

#include <algorithm>
#include <bitset>

#include "node/model/schema/last_batch.h"
#include "node/model/schema/read_hold.h"
#include "node/model/schema/readable.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/summary.h"
#include "node/model/schema/temporary_snapshot.h"
#include "node/model/schema/write_lease.h"
#include "node/server/references/chunk_payer.h"

namespace vnetfs::node {

namespace {

enum class Kind : std::uint8_t {
  upload,
  release,
  reference,
  unreferenced,
  overreplicated,
  reclaimable,
  operation,
  session_leftover,
  session_property,
  index,
  endangered,
  missing,
  misplaced,
  conversion,
};
static_assert(kFindingKinds == static_cast<std::size_t>(Kind::conversion) + 1);

// A chunk to which epochs have more references stays, wherever its files were.
constexpr std::size_t kRetainedReferencesMax = 1024;

std::optional<Id> id_behind(ByteView name) {
  if (name.size() != Id::kSize) return std::nullopt;
  Id id;
  std::copy(name.begin(), name.end(), id.bytes.begin());
  return id;
}

// Visits the records in order. Those of a chunk are adjacent: its chunk record comes first, then its references.
class PartitionScanner {
 public:
  PartitionScanner(Placement& placement, const PartitionScanOptions& options, ScanCursor& cursor)
      : placement_(placement), options_(options), cursor_(cursor), from_(cursor.from) {}

  void take(const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    if (key.name.empty()) return;
    if (key.partition_key != chunk_) end_chunk();
    if (dht::section_of(key.name) == section_of(RecordKind::chunk)) ++slice_of(key.partition_key).records;
    if (!record.in_file() && !has_known_format(key.name, record.value())) ++found_.counts.unreadable;
    // Large values of uploads and releases are not in memory; the garbage collector reads these.
    switch (static_cast<RecordKind>(key.name.front())) {
      case RecordKind::chunk:
        return chunk(record);
      case RecordKind::operation:
        return operation(record);
      case RecordKind::read_hold:
        return expire(Kind::session_leftover, record, kReadHoldKept);
      case RecordKind::open_file:
      case RecordKind::locks:
      case RecordKind::write_lease:
        return session_property(record);
      case RecordKind::snapshot:
        return snapshot(record);
      case RecordKind::index_fence:
        return index_fence(key);
      case RecordKind::upload:
        return upload(record);
      case RecordKind::release:
        return release(record);
      case RecordKind::reference:
        return reference(record);
      default:
        return;
    }
  }
  void take_retained(const dht::KeyView& key, dht::SnapshotEpoch first, dht::SnapshotEpoch last) {
    if (!open_ || key.partition_key != chunk_ || !name_in(key.name, RecordKind::reference)) return;
    const std::optional<Id> upload = id_behind(key.name.subspan(1));
    retained_known_ = retained_known_ && upload && retained_.size() < kRetainedReferencesMax;
    if (retained_known_) retained_.push_back({upload->prefix(), {first, last}});
  }
  // No more records of the current chunk follow.
  void end_chunk() {
    if (open_) close();
  }
  bool unchanged_for(dht::Version version, Duration age) const {
    return options_.history && version <= options_.history->unchanged_for(age, options_.now);
  }
  // Where the last scan has stopped to report expired operations, and whether this one has.
  const std::optional<dht::Key>& operations_from() const { return from_[std::size_t(Kind::operation)]; }
  bool has_enough_operations() const { return next_[std::size_t(Kind::operation)].has_value(); }
  std::size_t expired_operations() const { return noted_[std::size_t(Kind::operation)]; }

  ScanResult finish() {
    for (const auto& [number, slice] : cursor_.slices) {
      found_.counts.add(slice.counts);
      if (slice.snapshots) found_.garbage.depends_on_snapshots = true;
      if (slice.has_findings || slice.snapshots || slice.oldest_condemned != ScanCursor::kNothingWaits ||
          slice.next_transition != INT64_MAX)
        found_.waits = true;
    }
    found_.counts.unreadable += std::max(cursor_.names.unreadable, cursor_.names.unreadable_before);
    found_.counts.copies_required = cursor_.copies_required;
    std::sort(found_.needs.begin(), found_.needs.end());
    // Findings before the start of their kind are reported by the next scan.
    for (std::size_t kind = 0; kind < kFindingKinds; ++kind) found_.more = found_.more || next_[kind] || from_[kind];
    cursor_.from = std::move(next_);
    return std::move(found_);
  }

 private:
  template <class T>
  void note(Kind kind, const dht::KeyView& key, std::vector<T>& list, T item) {
    const auto at = static_cast<std::size_t>(kind);
    if (dht::section_of(key.name) == section_of(RecordKind::chunk)) slice_of(key.partition_key).has_findings = true;
    if (next_[at] || (from_[at] && compare(key, dht::KeyView(*from_[at])) < 0)) return;
    if (noted_[at]++ < kFindingsMax) {
      list.push_back(std::move(item));
    } else {
      next_[at] = key.copy();
    }
  }

  ScanCursor::Slice& slice_of(const ChunkId& chunk) { return cursor_.slices[chunk.bytes[0]]; }

  void chunk(const dht::PackedRecord& record) {
    auto chunk = chunk_record_in(record);
    if (!chunk.ok()) ++slice_of(record.key().partition_key).counts.unreadable;
    if (!chunk.ok() || !*chunk) return;
    open_ = true;
    chunk_ = record.key().partition_key;
    record_ = std::move(**chunk);
    version_ = record.version();
    retained_.clear();
    retained_known_ = true;
    references_ = 0;
    replicas_ = 0;
    wanted_ = DemandOfReferences();
    payer_ = ChunkPayer(record_.tenant);
  }

  // It follows the snapshots of its directory.
  void index_fence(const dht::KeyView& key) {
    if (key.name.size() == 1 && key.partition_key != with_snapshots_)
      note(Kind::index, key, found_.garbage.indexes, OutdatedIndex{key.partition_key});
  }

  void snapshot(const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    with_snapshots_ = key.partition_key;
    const std::optional<Id> session = session_of_snapshot(key.name);
    if (!record.in_file() && (!session || unchanged_for(record.version(), options_.temporary_unindexed))) {
      const auto stored = decode_record<SnapshotRecord>(record.value());
      if (stored.ok() && !stored->contents)
        note(Kind::index, key, found_.garbage.indexes, OutdatedIndex{key.partition_key, session.has_value()});
    }
    if (!session) return;
    note(Kind::session_property, key, found_.garbage.session_properties, SessionProperty{key.copy(), {*session}});
  }

  void reference(const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    auto upload = id_behind(key.name.subspan(1));
    auto reference = decode_record<Reference>(record.value());
    const bool readable = upload && reference.ok();
    if (open_) {
      ++references_;
      replicas_ = std::max(replicas_, readable ? reference->replicas : record_.replicas);
      if (readable) add_demand(*reference);
      slice_of(chunk_).counts.unreadable += readable ? 0 : 1;
    }
    if (!readable || reference->confirmed) return;
    note(Kind::reference, key, found_.garbage.references, PendingReference{key.partition_key, reference->upload});
  }

  void add_demand(const Reference& reference) {
    payer_.add(reference);
    const std::int64_t age_s = record_.age_s(options_.wall_now);
    wanted_.add(reference, age_s, has_disks_);
    const std::optional<std::uint32_t> next_s = reference.classes.next(age_s);
    if (!next_s) return;
    FileTime& next = slice_of(chunk_).next_transition;
    next = std::min<FileTime>(next, options_.wall_now + Duration(seconds(*next_s - age_s)).count());
  }

  bool is_reclaimed_early() const {
    if (record_.object && placement_.tier(record_.object->tier) == TierState::removing) return true;
    return options_.free_space &&
           unchanged_for(version_, options_.free_space->grace_of(record_, options_.reclaim_grace));
  }

  // For a chunk to which only epochs refer: whether the snapshot index may show that no snapshot needs it.
  bool is_worth_deciding() {
    const SealedSnapshots* snapshots = options_.snapshots.get();
    if (!snapshots || !retained_known_) return false;
    slice_of(chunk_).snapshots = snapshots->digest();
    return snapshots->can_decide(retained_) && !(record_.held_by && snapshots->contains(*record_.held_by));
  }

  // `condemned`: it is marked for deletion, and nothing refers to it.
  void note_reclaimable(const dht::KeyView& key, bool condemned) {
    // A chunk without holders or drops can be removed immediately. After drops, a receipt for an erased copy may still
    // arrive.
    const bool bare = record_.unreferenced_since != 0 && !record_.held();
    ReclaimableChunk chunk{chunk_};
    bool due = condemned && ((bare && record_.drops.empty()) || unchanged_for(version_, options_.reclaim_grace));
    if (condemned && !due && !bare) {
      chunk.early = is_reclaimed_early();
      if (!chunk.early && unchanged_for(version_, overwritten_grace(options_.reclaim_grace)))
        chunk.unless_held = record_.overwritten_in;
      due = chunk.early = chunk.early || chunk.unless_held;
    }
    if (condemned && !due) {
      ScanCursor::Slice& slice = slice_of(chunk_);
      slice.oldest_condemned = std::min(slice.oldest_condemned, version_);
      if (record_.overwritten_in && !bare) slice.oldest_overwritten = std::min(slice.oldest_overwritten, version_);
    }
    if (due) std::tie(chunk.unreferenced_since, chunk.retained) = std::tie(record_.unreferenced_since, retained_);
    if (due || (bare ? to_erase(record_) : record_.has_drops()))
      note(Kind::reclaimable, key, found_.garbage.reclaimable, std::move(chunk));
  }

  void close() {
    open_ = false;
    ReplicationCounts& totals = slice_of(chunk_).counts;
    const ByteVector name = begin_of(RecordKind::chunk);
    const dht::KeyView key(chunk_, name);
    const bool at_epoch = !retained_.empty() || !retained_known_;
    const bool may_go = references_ == 0 && (!at_epoch || is_worth_deciding());
    // The chunk remains in use, with its number of replicas.
    const bool kept = record_.unreferenced_since == 0 && replicas_ < record_.replicas && at_epoch;
    if (may_go && record_.unreferenced_since == 0)
      note(Kind::unreferenced, key, found_.garbage.unreferenced, UnreferencedChunk{chunk_, retained_});
    note_reclaimable(key, may_go && record_.unreferenced_since != 0);
    if (references_ == 0 && !kept) {
      ++totals.condemned;
      totals.bytes_condemned += record_.bytes_stored();
      return;
    }
    const bool other_class = wanted_.storage_class() && *wanted_.storage_class() != record_.storage_class;
    if (other_class) record_.storage_class = *wanted_.storage_class();
    const bool other_code = wanted_.code().value_or(record_.code) != record_.code;
    if (other_class || other_code || (replicas_ < record_.replicas && !kept) || payer_.tenant() != record_.tenant)
      note(Kind::overreplicated, key, found_.garbage.overreplicated, chunk_);
    ReplicationAssessment need = assess_replication(chunk_, record_, placement_);
    count_chunk(record_, need, totals);
    // Moves wait until the record has its new class.
    if (!need.idle() && (!other_class || need.under() || need.endangered)) note_task(key, need);
  }

  void note_task(const dht::KeyView& key, const ReplicationAssessment& need) {
    RepairTask task{.chunk = chunk_, .size = need.add.size() * record_.stored_size};
    // A rebuild reads as much as the whole chunk.
    for (const RepairTarget& target : need.add_shards) {
      const bool moves = std::ranges::count(need.good_shards, target.shard, &Holder::shard) > 0;
      task.size += moves ? record_.stripe->layout.shard_size(shard_index(target.shard)) : record_.stored_size;
    }
    if (!need.encode.empty()) task.size = need.encode.size() * record_.stored_size / record_.code.data;
    if (need.tier_step == TierStep::upload) task.size = record_.stored_size;
    Kind kind = Kind::misplaced;
    if (need.adds() && need.encode.empty() && (need.endangered || need.under())) {
      kind = need.endangered ? Kind::endangered : Kind::missing;
      task.urgency = need.endangered ? Urgency::endangered : Urgency::missing;
      task.spare = need.spare.disks;
    } else if (need.converting) {
      kind = Kind::conversion;
      task.urgency = Urgency::conversion;
    }
    note(kind, key, found_.needs, task);
  }

  void upload(const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    auto id = id_behind(key.name.subspan(1));
    if (!id) return;
    StaleUpload stale{.name = {key.partition_key, *id}, .version = record.version()};
    stale.overdue = unchanged_for(record.version(), options_.unconfirmed_kept);
    Duration age = options_.upload_silence;
    if (!record.in_file()) {
      auto upload = decode_record<Upload>(record.value());
      if (!upload.ok()) {
        ++found_.counts.unreadable;
        return;
      }
      if (upload->state != UploadState::open) age = options_.follow_up;
    }
    if (unchanged_for(record.version(), age)) note(Kind::upload, key, found_.garbage.uploads, stale);
  }

  void release(const dht::PackedRecord& record) {
    if (!unchanged_for(record.version(), options_.follow_up)) return;
    note(Kind::release, record.key(), found_.garbage.releases, record.key().copy());
  }

  void operation(const dht::PackedRecord& record) {
    const bool last_batch = is_last_batch(record.key().name);
    dht::Version& oldest = last_batch ? cursor_.oldest_last_batch : cursor_.oldest_operation;
    oldest = std::min(oldest, record.version());
    expire(Kind::operation, record, last_batch ? kLastBatchKept : options_.operations_kept);
  }

  void expire(Kind kind, const dht::PackedRecord& record, Duration kept) {
    if (!unchanged_for(record.version(), kept)) return;
    note(kind, record.key(), found_.garbage.operations, VersionedKey{record.key().copy(), record.version()});
  }

  void session_property(const dht::PackedRecord& record) {
    SessionProperty property;
    if (!record.in_file()) {
      auto sessions = sessions_named(record.key().name, record.value());
      if (!sessions.ok()) return;
      // Nothing is locked. The record is kept for as long as those of operations.
      if (sessions->empty()) return expire(Kind::session_leftover, record, options_.operations_kept);
      property.sessions = std::move(*sessions);
    }
    property.key = record.key().copy();
    note(Kind::session_property, record.key(), found_.garbage.session_properties, std::move(property));
  }

  Placement& placement_;
  const PartitionScanOptions& options_;
  ScanCursor& cursor_;
  const std::array<std::optional<dht::Key>, kFindingKinds> from_;
  std::array<std::optional<dht::Key>, kFindingKinds> next_;
  std::array<std::size_t, kFindingKinds> noted_{};
  ScanResult found_;
  bool open_ = false;
  std::optional<Id> with_snapshots_;         // the directory of the last snapshot record
  std::vector<RetainedReference> retained_;  // to the chunk
  bool retained_known_ = true;               // these are all
  Id chunk_;
  ChunkRecord record_;
  dht::Version version_ = 0;
  std::size_t references_ = 0;
  std::uint8_t replicas_ = 0;
  DemandOfReferences wanted_;
  ChunkPayer payer_;
  const IsClass has_disks_ = std::bind_front(&Placement::has_class, &placement_);
};

// What a scan reads without a known reason, on average: of chunks, and of directories and files. A partition with a
// million records is read in two days, and an idle node does the same work however many it has.
constexpr ScanCursor::Credit kReviewedPerScan = 32, kNamesAtOnce = 1024;
// What a scan reads of chunks that had findings before, and have not changed.
constexpr std::int64_t kRevisitedPerScan = 8 * kFindingsMax;
// What is read to find expired operations: in any case, and for each one that is found.
constexpr ScanCursor::Credit kOperationsPerScan = 2048, kOperationsPerFinding = 16;

bool earn(ScanCursor::Credit& credit, ScanCursor::Credit earned) {
  credit = std::min(credit + earned, earned);
  return credit > 0;
}

// Chooses what one scan reads.
class ScanPass {
 public:
  ScanPass(Env& env, const LedRecords& records, dht::PartitionNumber partition, Placement& placement,
           const PartitionScanOptions& options, ScanCursor& cursor)
      : env_(env),
        records_(records),
        partition_(partition),
        placement_(placement),
        options_(options),
        cursor_(cursor),
        scanner_(placement, options, cursor) {}

  Task<Result<ScanResult>> run() {
    const dht::Partition* state = records_.state(partition_);
    if (!state) co_return Code::not_leader;
    const dht::Version version = state->applied();
    const bool names_changed = std::ranges::any_of(
        kNameKinds, [&](RecordKind kind) { return state->changed(section_of(kind)) > cursor_.names.begun; });
    const bool policies_changed = state->changed(section_of(RecordKind::header)) > cursor_.policies_read;
    const Slices slices = choose_slices(*state);
    const std::uint64_t placement = placement_.changes();
    // After a failure, all slices are read again.
    cursor_.placement.reset();
    CO_RETURN_IF_ERROR(co_await read_chunks(slices));
    cursor_.placement = placement;
    cursor_.version = version;
    CO_RETURN_IF_ERROR(co_await read_unfinished(RecordKind::session, cursor_.empty_at[0]));
    CO_RETURN_IF_ERROR(co_await read_unfinished(RecordKind::upload, cursor_.empty_at[1]));
    CO_RETURN_IF_ERROR(co_await read_operations(version));
    if (options_.reviews && (cursor_.names.next || names_changed)) CO_RETURN_IF_ERROR(co_await read_names(version));
    if (policies_changed) CO_RETURN_IF_ERROR(co_await read_policies(version));
    ScanResult found = scanner_.finish();
    found.more = found.more || left_out_;
    found.waits = found.waits || found.more || unfinished_;
    co_return found;
  }

 private:
  using Slices = std::bitset<dht::kSlices>;
  static constexpr RecordKind kNameKinds[] = {RecordKind::header, RecordKind::entry, RecordKind::trash};

  Task<Status> read(dht::RecordRange range) {
    VisitRecord visit = [this](const dht::PackedRecord& record) {
      ++read_;
      scanner_.take(record);
      return !name_in(record.key().name, RecordKind::operation) || !scanner_.has_enough_operations();
    };
    VisitRetained retained = std::bind_front(&PartitionScanner::take_retained, &scanner_);
    const Status walked = co_await walk_records(env_, records_, partition_, std::move(range), visit, retained);
    scanner_.end_chunk();
    co_return walked;
  }

  Task<Status> read_unfinished(RecordKind kind, dht::Version& empty_at) {
    const dht::Partition* state = records_.state(partition_);
    if (!state) co_return Code::not_leader;
    if (state->changed(section_of(kind)) <= empty_at) co_return Status();
    const dht::Version version = state->applied();
    read_ = 0;
    CO_RETURN_IF_ERROR(co_await read(section_with(kind)));
    if (read_ == 0) empty_at = version;
    if (read_ > 0) unfinished_ = true;
    co_return Status();
  }

  // Calls f(number, slice) in rotation from `next` on, until it returns false.
  template <class F>
  void rotate(std::uint8_t& next, F f) {
    auto at = cursor_.slices.lower_bound(next);
    for (std::size_t left = cursor_.slices.size(); left > 0; --left, ++at) {
      if (at == cursor_.slices.end()) at = cursor_.slices.begin();
      next = at->first;
      if (!f(at->first, at->second)) return;
    }
  }

  Slices choose_slices(const dht::Partition& state) {
    Slices chosen;
    if (cursor_.placement != placement_.changes()) return chosen.set();
    const dht::Section section = section_of(RecordKind::chunk);
    for (std::size_t slice = 0; state.changed(section) > cursor_.version && slice < dht::kSlices; ++slice)
      chosen[slice] = state.changed(section, slice) > cursor_.version;
    const FreeSpace* space = options_.free_space;
    const Duration grace = space ? space->shortest_grace(options_.reclaim_grace) : options_.reclaim_grace;
    // Endangered chunks have a budget of their own, so that they never wait for others.
    for (const bool endangered : {true, false}) {
      std::int64_t budget = kRevisitedPerScan;
      std::uint8_t next = cursor_.next_with_findings;
      rotate(next, [&](std::uint8_t number, const ScanCursor::Slice& slice) {
        const bool other_snapshots =
            slice.snapshots && options_.snapshots && slice.snapshots != options_.snapshots->digest();
        const bool due = slice.has_findings || other_snapshots || slice.next_transition <= options_.wall_now ||
                         scanner_.unchanged_for(slice.oldest_condemned, grace) ||
                         scanner_.unchanged_for(slice.oldest_overwritten, overwritten_grace(options_.reclaim_grace));
        if (!due || chosen[number] || (endangered && slice.counts.endangered == 0)) return true;
        left_out_ = left_out_ || budget <= 0;
        chosen[number] = budget > 0;
        return std::exchange(budget, budget - slice.records) > 0;
      });
      if (!endangered) cursor_.next_with_findings = next;
    }
    if (!options_.reviews) return chosen;
    earn(cursor_.review_credit, kReviewedPerScan);
    rotate(cursor_.next_reviewed, [&](std::uint8_t number, const ScanCursor::Slice& slice) {
      if (cursor_.review_credit <= 0) return false;
      if (!chosen[number]) cursor_.review_credit -= slice.records;
      chosen[number] = true;
      return true;
    });
    return chosen;
  }

  Task<Status> read_chunks(Slices slices) {
    std::erase_if(cursor_.slices, [&slices](const auto& slice) { return slices[slice.first]; });
    for (std::size_t first = 0, end = 0; slices.any() && first < dht::kSlices; first = end + 1) {
      for (end = first; end < dht::kSlices && slices[end];) ++end;
      if (end == first) continue;
      dht::RecordRange range = section_with(RecordKind::chunk, first_id_in(first));
      if (end < dht::kSlices) range.end = section_with(RecordKind::chunk, first_id_in(end)).from;
      CO_RETURN_IF_ERROR(co_await read(std::move(range)));
    }
    co_return Status();
  }

  static Id first_id_in(std::size_t slice) {
    Id id;
    id.bytes[0] = static_cast<std::uint8_t>(slice);
    return id;
  }

  Task<Status> read_operations(dht::Version version) {
    const std::optional<dht::Key>& from = scanner_.operations_from();
    const bool due = scanner_.unchanged_for(cursor_.oldest_operation, options_.operations_kept) ||
                     scanner_.unchanged_for(cursor_.oldest_last_batch, kLastBatchKept);
    if (!earn(cursor_.operations_credit, kOperationsPerScan) || !due) co_return Status();
    dht::RecordRange range = section_with(RecordKind::operation);
    if (from) range.from = dht::RecordRange::between(*from).from;
    const auto before = std::pair(cursor_.oldest_operation, cursor_.oldest_last_batch);
    cursor_.oldest_operation = cursor_.oldest_last_batch = version + 1;
    read_ = 0;
    const Status walked = co_await read(std::move(range));
    // Only a look at all of them shows which is the oldest.
    if (!walked.ok() || from || scanner_.has_enough_operations())
      std::tie(cursor_.oldest_operation, cursor_.oldest_last_batch) = before;
    const auto found = static_cast<ScanCursor::Credit>(scanner_.expired_operations());
    cursor_.operations_credit -= std::max<ScanCursor::Credit>(0, read_ - found * kOperationsPerFinding);
    co_return walked;
  }

  Task<Status> read_policies(dht::Version version) {
    std::uint8_t required = 0;
    VisitRecord visit = [&required](const dht::PackedRecord& record) {
      if (const auto policy = policy_use_in(record.key().name)) required = std::max(required, policy->replicas_min);
      return true;
    };
    CO_RETURN_IF_ERROR(
        co_await walk_records(env_, records_, partition_, all_of_kind(Id(), RecordKind::policy_use), visit));
    cursor_.copies_required = required;
    cursor_.policies_read = version;
    co_return Status();
  }

  Task<Status> read_names(dht::Version version) {
    ScanCursor::Names& pass = cursor_.names;
    if (!earn(pass.credit, kReviewedPerScan)) co_return Status();
    if (!pass.next) pass = {dht::Key(), version, 0, pass.unreadable_before, pass.credit};
    ScanCursor::Credit left = kNamesAtOnce;
    VisitRecord visit = [&](const dht::PackedRecord& record) {
      if (--left < 0) pass.next = record.key().copy();
      if (left < 0) return false;
      --pass.credit;
      if (!record.in_file() && !has_known_format(record.key().name, record.value())) ++pass.unreadable;
      return true;
    };
    for (const RecordKind kind : kNameKinds) {
      dht::RecordRange range = section_with(kind);
      range.from = std::max(range.from, dht::RecordRange::between(*pass.next).from);
      CO_RETURN_IF_ERROR(co_await walk_records(env_, records_, partition_, std::move(range), visit));
      if (left < 0) co_return Status();
    }
    pass.next.reset();
    pass.unreadable_before = pass.unreadable;
    co_return Status();
  }

  Env& env_;
  const LedRecords& records_;
  const dht::PartitionNumber partition_;
  Placement& placement_;
  const PartitionScanOptions& options_;
  ScanCursor& cursor_;
  PartitionScanner scanner_;
  std::int64_t read_ = 0;    // records
  bool left_out_ = false;    // slices with findings
  bool unfinished_ = false;  // there are uploads or sessions
};

}  // namespace

Task<Result<ScanResult>> scan_partition(Env& env, const LedRecords& records, dht::PartitionNumber partition,
                                        Placement& placement, PartitionScanOptions options, ScanCursor& cursor) {
  ScanPass pass(env, records, partition, placement, options, cursor);
  co_return co_await pass.run();
}

}  // namespace vnetfs::node
