#include "node/server/scan/partition_scan.h"

#include <algorithm>

#include "node/model/schema/last_batch.h"
#include "node/model/schema/readable.h"
#include "node/model/schema/session.h"
#include "node/model/schema/temporary_snapshot.h"
#include "node/model/schema/write_lease.h"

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
  session_property,
  endangered,
  missing,
  misplaced,
  conversion,
};
static_assert(kFindingKinds == static_cast<std::size_t>(Kind::conversion) + 1);

std::optional<Id> id_behind(ByteView name) {
  if (name.size() != Id::kSize) return std::nullopt;
  Id id;
  std::copy(name.begin(), name.end(), id.bytes.begin());
  return id;
}

// Visits the records in order. Those of a chunk are adjacent: its chunk record comes first, then its references.
class PartitionScanner {
 public:
  PartitionScanner(const LedRecords& records, dht::PartitionNumber partition, Placement& placement,
                   const PartitionScanOptions& options, const ScanCursor& cursor)
      : records_(records), partition_(partition), placement_(placement), options_(options), from_(cursor.from) {}

  void take(const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    if (key.name.empty()) return;
    if (open_ && key.partition_key != chunk_) close();
    if (!record.in_file() && !has_known_format(key.partition_key, key.name, record.value())) ++found_.counts.unreadable;
    // Large values of uploads and releases are not in memory; the garbage collector reads these.
    switch (static_cast<RecordKind>(key.name.front())) {
      case RecordKind::header:
        return header(record);
      case RecordKind::operation:
        return operation(record);
      case RecordKind::open_file:
      case RecordKind::locks:
        return session_property(record);
      case RecordKind::snapshot:
        return temporary_snapshot(key);
      case RecordKind::upload:
        return upload(record);
      case RecordKind::release:
        return release(record);
      case RecordKind::reference:
        return reference(record);
      default:
        if (name_in(key.name, kWriteLeaseKind)) session_property(record);
    }
  }
  ScanResult finish(ScanCursor& cursor) {
    if (open_) close();
    std::sort(found_.needs.begin(), found_.needs.end());
    // Findings before the start of their kind are reported by the next scan.
    for (std::size_t kind = 0; kind < kFindingKinds; ++kind) found_.more = found_.more || next_[kind] || from_[kind];
    cursor.from = std::move(next_);
    return std::move(found_);
  }

 private:
  template <class T>
  void note(Kind kind, const dht::KeyView& key, std::vector<T>& list, T item) {
    const auto at = static_cast<std::size_t>(kind);
    if (next_[at] || (from_[at] && compare(key, dht::KeyView(*from_[at])) < 0)) return;
    if (noted_[at]++ < kFindingsMax) {
      list.push_back(std::move(item));
    } else {
      next_[at] = key.copy();
    }
  }

  bool unchanged_for(dht::Version version, Duration age) const {
    return options_.history && version <= options_.history->unchanged_for(age, options_.now);
  }

  void header(const dht::PackedRecord& record) {
    auto chunk = chunk_record_in(record);
    if (!chunk.ok()) ++found_.counts.unreadable;
    if (!chunk.ok() || !*chunk) return;
    open_ = true;
    chunk_ = record.key().partition_key;
    record_ = std::move(**chunk);
    version_ = record.version();
    references_ = 0;
    replicas_ = 0;
    wanted_ = CodeOfReferences();
  }

  void temporary_snapshot(const dht::KeyView& key) {
    const std::optional<Id> session = session_of_snapshot(key.name);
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
      if (readable) wanted_.add(*reference);
      found_.counts.unreadable += readable ? 0 : 1;
    }
    if (!readable || reference->confirmed) return;
    note(Kind::reference, key, found_.garbage.references, PendingReference{key.partition_key, reference->upload});
  }

  // Whether a snapshot has a reference to the chunk that does not exist any more.
  bool in_snapshot(const ChunkId& chunk) const {
    const dht::Partition* state = records_.state(partition_);
    if (!state || state->epochs().retained().empty()) return false;
    const ByteVector from = begin_of(RecordKind::reference);
    return state->epochs().find_used(dht::KeyView(chunk, from), end_of(RecordKind::reference)) != nullptr;
  }

  void count_tolerance(const ReplicationAssessment& need, bool coded) {
    auto at_least_zero = [](int failures) { return static_cast<std::uint8_t>(std::max(failures, 0)); };
    net::FailureTolerance tolerance{at_least_zero(need.spare.disks), at_least_zero(need.spare.machines),
                                    at_least_zero(need.spare.zones)};
    found_.counts.tolerance.lower_to(tolerance);
    // Shards share machines and zones by design, but must not depend on a single one.
    if (coded && need.whole_stripe && !need.endangered) {
      if (tolerance.zones == 0) found_.counts.degraded.zones = 0;
      return;
    }
    const int possible = coded ? record_.stripe->layout.code.parity : record_.replicas - 1;
    for (std::uint8_t* failures : {&tolerance.disks, &tolerance.machines, &tolerance.zones})
      if (*failures >= possible) *failures = net::FailureTolerance::kUnlimited;
    found_.counts.degraded.lower_to(tolerance);
  }

  void close() {
    open_ = false;
    ReplicationCounts& totals = found_.counts;
    const ByteVector header = begin_of(RecordKind::header);
    const dht::KeyView key(chunk_, header);
    // The chunk remains in use, with its number of replicas.
    const bool kept = record_.unreferenced_since == 0 && replicas_ < record_.replicas && in_snapshot(chunk_);
    if (references_ == 0 && record_.unreferenced_since == 0 && !kept)
      note(Kind::unreferenced, key, found_.garbage.unreferenced, chunk_);
    bool reclaimable = record_.unreferenced_since != 0 && references_ == 0;
    // A chunk without holders or drops can be removed immediately. After drops, a receipt for an erased copy may still
    // arrive.
    const bool bare = record_.unreferenced_since != 0 && record_.holders.empty() && !record_.stripe;
    bool due = reclaimable && ((bare && record_.drops.empty()) || unchanged_for(version_, options_.reclaim_grace));
    const bool early =
        reclaimable && !due && !bare && options_.free_space &&
        unchanged_for(version_, options_.free_space->grace(record_.all_holders(), options_.reclaim_grace));
    due = due || early;
    if (due || (bare ? to_erase(record_) : !record_.drops.empty())) {
      const ReclaimableChunk chunk{chunk_, due ? record_.unreferenced_since : 0, early};
      note(Kind::reclaimable, key, found_.garbage.reclaimable, chunk);
    }
    if (references_ == 0 && !kept) {
      ++totals.condemned;
      totals.bytes_condemned += record_.bytes_stored();
      return;
    }
    if ((replicas_ < record_.replicas && !kept) || wanted_.code().value_or(record_.code) != record_.code)
      note(Kind::overreplicated, key, found_.garbage.overreplicated, chunk_);
    ReplicationAssessment need = assess_replication(chunk_, record_, placement_);
    count(need);
    if (!need.idle()) note_task(key, need);
  }

  void count(const ReplicationAssessment& need) {
    ReplicationCounts& totals = found_.counts;
    const bool coded = record_.stripe && record_.holders.empty();
    ++totals.chunks;
    totals.bytes += record_.stored_size;
    totals.lost += need.lost ? 1 : 0;
    totals.endangered += need.endangered ? 1 : 0;
    totals.under += need.under() ? 1 : 0;
    totals.misplaced += need.misplaced ? 1 : 0;
    totals.below_policy += !record_.stripe && !need.under() && need.good.size() < record_.replicas ? 1 : 0;
    totals.copies_wanted = std::max<std::size_t>(totals.copies_wanted, record_.replicas);
    totals.coded += coded ? 1 : 0;
    totals.converting += need.converting ? 1 : 0;
    totals.uncodable += need.uncodable ? 1 : 0;
    totals.bytes_saved += bytes_saved(record_);
    if (!need.encode.empty()) totals.bytes_to_encode += record_.bytes_stored();
    count_tolerance(need, coded);
  }

  void note_task(const dht::KeyView& key, const ReplicationAssessment& need) {
    RepairTask task{.chunk = chunk_, .size = need.add.size() * record_.stored_size};
    // A rebuild reads as much as the whole chunk.
    for (const RepairTarget& target : need.add_shards) {
      const bool moves = std::ranges::count(need.good_shards, target.shard, &Holder::shard) > 0;
      task.size += moves ? record_.stripe->layout.shard_size(shard_index(target.shard)) : record_.stored_size;
    }
    if (!need.encode.empty()) task.size = need.encode.size() * record_.stored_size / record_.code.data;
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
    const Duration kept = is_last_batch(record.key().name) ? kLastBatchKept : options_.operations_kept;
    if (!unchanged_for(record.version(), kept)) return;
    note(Kind::operation, record.key(), found_.garbage.operations, VersionedKey{record.key().copy(), record.version()});
  }

  void session_property(const dht::PackedRecord& record) {
    SessionProperty property;
    if (!record.in_file()) {
      auto sessions = sessions_named(record.key().name, record.value());
      if (!sessions.ok()) return;
      // Nothing is locked. The record is kept for as long as those of operations.
      if (sessions->empty()) return operation(record);
      property.sessions = std::move(*sessions);
    }
    property.key = record.key().copy();
    note(Kind::session_property, record.key(), found_.garbage.session_properties, std::move(property));
  }

  const LedRecords& records_;
  const dht::PartitionNumber partition_;
  Placement& placement_;
  const PartitionScanOptions& options_;
  const std::array<std::optional<dht::Key>, kFindingKinds> from_;
  std::array<std::optional<dht::Key>, kFindingKinds> next_;
  std::array<std::size_t, kFindingKinds> noted_{};
  ScanResult found_;
  bool open_ = false;
  Id chunk_;
  ChunkRecord record_;
  dht::Version version_ = 0;
  std::size_t references_ = 0;
  std::uint8_t replicas_ = 0;
  CodeOfReferences wanted_;
};

}  // namespace

void ReplicationCounts::add(const ReplicationCounts& other) {
  chunks += other.chunks;
  condemned += other.condemned;
  lost += other.lost;
  endangered += other.endangered;
  under += other.under;
  misplaced += other.misplaced;
  coded += other.coded;
  converting += other.converting;
  uncodable += other.uncodable;
  bytes_saved += other.bytes_saved;
  bytes_to_encode += other.bytes_to_encode;
  below_policy += other.below_policy;
  copies_wanted = std::max(copies_wanted, other.copies_wanted);
  bytes += other.bytes;
  bytes_condemned += other.bytes_condemned;
  unreadable += other.unreadable;
  tolerance.lower_to(other.tolerance);
  degraded.lower_to(other.degraded);
}

std::uint64_t bytes_saved(const ChunkRecord& record) {
  if (!record.stripe || !record.holders.empty()) return 0;
  const chunker::StripeLayout& layout = record.stripe->layout;
  std::uint64_t saved = std::uint64_t(record.stored_size) * record.replicas;
  for (int index = 0; index < layout.code.data + layout.code.parity; ++index)
    saved -= std::min<std::uint64_t>(saved, layout.shard_size(index));
  return saved;
}

Result<std::optional<ChunkRecord>> chunk_record_in(const dht::PackedRecord& record) {
  const dht::KeyView key = record.key();
  const bool header = key.name.size() == 1 && name_in(key.name, RecordKind::header);
  if (!header) return std::optional<ChunkRecord>();
  if (record.in_file()) return Error(Code::damaged, "a large header record was not read");
  // Headers of directories and inodes begin with their own id.
  const ByteView value = record.value();
  if (value.size() > Id::kSize && equal(value.subspan(1, Id::kSize), key.partition_key.bytes))
    return std::optional<ChunkRecord>();
  ASSIGN_OR_RETURN(ChunkRecord chunk, decode_record<ChunkRecord>(value));
  return std::optional<ChunkRecord>(std::move(chunk));
}

Task<Result<ScanResult>> scan_partition(Env& env, const LedRecords& records, dht::PartitionNumber partition,
                                        Placement& placement, PartitionScanOptions options, ScanCursor& cursor) {
  PartitionScanner scanner(records, partition, placement, options, cursor);
  VisitRecord visit = [&scanner](const dht::PackedRecord& record) {
    scanner.take(record);
    return true;
  };
  dht::Key first;
  CO_RETURN_IF_ERROR(co_await walk_records(env, records, partition, std::move(first), std::move(visit)));
  co_return scanner.finish(cursor);
}

}  // namespace vnetfs::node
