#include "node/managers/recovery/recovery_check.h"

#include <algorithm>
#include <vector>

#include "base/join_or_cancel.h"
#include "base/log.h"
#include "dht/cluster/decision_store.h"
#include "dht/groups/group_recovery.h"
#include "dht/records_client/epoch_records.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/managers/recovery/call_leader.h"
#include "node/managers/recovery/file_census.h"
#include "node/managers/recovery/salvage_check.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/readable.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/snapshot_reference.h"
#include "node/model/schema/trash.h"
#include "node/server/metadata/metadata.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/scan/led_records.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {
namespace {

constexpr Duration kCheckPeriod = seconds(1);
constexpr Duration kCheckTimeout = seconds(10);
// One request covers all chunks of its files, however large they are.
constexpr Duration kRestoreWithin = std::chrono::hours(1);
// Files and directories in one request, which are processed concurrently.
constexpr std::size_t kKeysRestoredAtOnce = 32;
constexpr int kRestoreTries = 8;
// What a pass restores can lead the next one to more, and a file that is renamed can escape one pass.
constexpr int kPassesMin = 2, kPassesMax = 32;
// While manifest nodes are postponed, the pause between passes is this many times as long as a pass.
constexpr int kPostponedPauseFactor = 10;
constexpr Duration kPostponedPauseMin = seconds(10);
constexpr unsigned kFailuresUntilLogged = 30;

// The inode in a TrashRecord, if it has chunks. An inode with a record of its own is found there.
std::optional<Inode> chunked_file_in_trash(ByteView value) {
  auto trashed = decode_record<TrashRecord>(value);
  if (!trashed.ok()) return std::nullopt;
  auto entry = decode_entry(trashed->entry);
  if (!entry.ok() || !entry->inode || !entry->inode->manifest) return std::nullopt;
  return std::move(entry->inode);
}

// Whether the record may depend on records in other partitions.
bool depends_on_others(const dht::PackedRecord& record) {
  const dht::KeyView key = record.key();
  if (!record.in_file() && !check_readable(key.partition_key, key.name, record.value()).ok()) return true;
  for (const RecordKind kind : {RecordKind::fork, RecordKind::snapshot, RecordKind::release})
    if (name_in(key.name, kind)) return true;
  if (name_in(key.name, RecordKind::header)) return true;
  if (name_in(key.name, RecordKind::chunk)) return !chunk_record_in(record).ok();
  if (name_in(key.name, RecordKind::trash))
    return record.in_file() || chunked_file_in_trash(record.value()).has_value();
  if (!name_in(key.name, RecordKind::entry)) return false;
  if (record.in_file()) return true;
  auto entry = decode_entry(record.value());
  return entry.ok() && (!entry->inode || entry->inode->manifest);
}

void add_counts(net::RestoredRecords& to, const net::RestoredRecords& more) {
  to.references += more.references;
  to.lost_chunks += more.lost_chunks;
  to.directories += more.directories;
  to.names += more.names;
  to.lost_files += more.lost_files;
  to.postponed += more.postponed;
}

std::string describe_counts(const net::RestoredRecords& counts, std::uint64_t files) {
  return "the check after the recovery is complete. Restored: " + std::to_string(counts.references) +
         " references to chunks, " + std::to_string(counts.names) + " names, " + std::to_string(files) +
         " files that were moved or linked. Lost: " + std::to_string(counts.directories) +
         " directories (created again), " + std::to_string(counts.lost_files) + " files (removed), " +
         std::to_string(counts.lost_chunks) + " chunks";
}

Task<Status> restore_quota_rule(Env& env, dht::Records& records, std::uint32_t partitions) {
  TreeOptions options;
  options.trash.partitions = [partitions] { return partitions; };
  Tree tree(env, records, std::move(options));
  co_return co_await enable_indexed_quotas(tree, kCheckTimeout);
}

// A recovery has no commit of its own. The partitions may also have lost the record that makes changes look for
// audit=on.
Task<Status> record_recoveries(Env& env, dht::Records& records, std::vector<net::Recovery> recoveries,
                               std::vector<Id> bins) {
  for (const net::Recovery& recovery : recoveries) {
    ByteVector name;
    Encoder encoder(name);
    encoder(recovery.epoch, recovery.rollback);
    const dht::Key once = key_of(bins[recovery.partition], RecordKind::recorded_recovery, name);
    dht::Batch batch{.conditions = {{.key = once}}, .writes = {{once, ByteVector()}}};
    LedgerEvent event{.key = recovery.key, .action = "recover"};
    add_events(env, batch, once.partition_key, {event.with("partition", recovery.partition)});
    CO_RETURN_IF_ERROR(co_await records.commit(std::move(batch), kCheckTimeout));
  }
  for (const Id& bin : bins) {
    CO_ASSIGN_OR_RETURN(const auto auditing, co_await records.get(key_of(bin, RecordKind::auditing), kCheckTimeout));
    if (auditing) co_return co_await announce_auditing(env, records, bins, kCheckTimeout);
  }
  co_return Status();
}

// Keeps the chunks of a snapshot whose epoch some partitions have lost. The other partitions still show its files,
// but those that have lost it would let their chunks be erased.
class SnapshotRestorer {
 public:
  // The references must outlive it.
  SnapshotRestorer(Env& env, Metadata& metadata, ReferenceRestorer& references, std::uint32_t partitions,
                   const Id& directory, dht::SnapshotEpoch epoch)
      : metadata_(metadata), references_(references), then_(env, metadata.partitions(), epoch) {
    snapshot_.upload = snapshot_upload(directory, epoch);
    snapshot_.lacking.resize(partitions);
    parts_.push_back(PartToRead{directory, Part()});
  }

  // Goes through all files that can still be read, unless all partitions have the epoch.
  Task<Status> run(net::RestoredRecords& counts) {
    CO_RETURN_IF_ERROR(co_await find_lacking());
    if (std::ranges::count(snapshot_.lacking, true) == 0) co_return Status();
    while (!parts_.empty()) {
      const PartToRead next = parts_.back();
      parts_.pop_back();
      Status read = co_await read_part(next, counts);
      // Clients cannot read this part either, nor what is below it.
      if (!read.ok() && !read.is(Code::expired)) co_return read;
    }
    co_return Status();
  }

 private:
  struct PartToRead {
    Id directory;
    Part part;
  };

  Task<Status> find_lacking() {
    // Any key of a partition tells.
    const std::vector<Id> keys = trash_bins(static_cast<std::uint32_t>(snapshot_.lacking.size()));
    for (std::uint32_t partition = 0; partition < keys.size(); ++partition) {
      if (!metadata_.host().recovery().known().all().contains(partition)) continue;
      auto read = co_await then_.get(key_of(keys[partition], RecordKind::header), kCheckTimeout);
      if (!read.ok() && !read.is(Code::expired)) co_return read.error();
      snapshot_.lacking[partition] = !read.ok();
    }
    co_return Status();
  }

  Task<Status> read_part(PartToRead next, net::RestoredRecords& counts) {
    const Id partition_key = partition_key_of(next.directory, next.part);
    const dht::ScanLimits limits;
    for (ByteVector from = begin_of(RecordKind::fork); !from.empty();) {
      CO_ASSIGN_OR_RETURN(dht::Page page, co_await then_.scan(partition_key, std::move(from), end_of(RecordKind::entry),
                                                              limits, kCheckTimeout));
      for (const dht::Record& record : page.records) {
        for (int side = 0; side < 2 && name_in(record.key, RecordKind::fork); ++side)
          parts_.push_back(PartToRead{next.directory, next.part.child_of(side)});
        if (!name_in(record.key, RecordKind::entry)) continue;
        CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(record.value));
        CO_RETURN_IF_ERROR(co_await read_entry(std::move(entry), counts));
      }
      from = std::move(page.next);
    }
    co_return Status();
  }

  Task<Status> read_entry(Entry entry, net::RestoredRecords& counts) {
    if (entry.kind == EntryKind::directory) parts_.push_back(PartToRead{entry.id, Part()});
    if (entry.kind == EntryKind::linked) {
      auto record = co_await then_.get(key_of(entry.id, RecordKind::header), kCheckTimeout);
      if (!record.ok() && !record.is(Code::expired)) co_return record.error();
      if (!record.ok() || !*record) co_return Status();
      CO_ASSIGN_OR_RETURN(entry.inode, decode_record<Inode>((*record)->value));
    }
    if (!entry.inode) co_return Status();
    co_return co_await references_.restore(snapshot_, *entry.inode, counts);
  }

  Metadata& metadata_;
  ReferenceRestorer& references_;
  dht::EpochRecords then_;
  ReferenceRestorer::Snapshot snapshot_;
  std::vector<PartToRead> parts_;
};

}  // namespace

void RecoveryCheck::start(JobScheduler& jobs) {
  job_ = jobs.start({.name = "recovery-check", .run_once = [this] { return run_once(); }, .first_after = kCheckPeriod});
}

void RecoveryCheck::wake() { job_.wake(kCheckPeriod); }

Task<JobRun> RecoveryCheck::run_once() {
  if (!metadata_.host().recovery().known().unchecked()) co_return kWhenWoken;
  Status checked;
  if (is_due()) checked = co_await check();
  co_return JobRun(env_.now() + kCheckPeriod, checked);
}

bool RecoveryCheck::is_due() {
  const dht::groups::Recoveries& known = metadata_.host().recovery().known();
  auto fenced = [](const auto& entry) { return entry.second.stage == net::RecoveryStage::fenced; };
  if (!known.unchecked() || std::ranges::any_of(known.all(), fenced)) return false;
  const std::vector<dht::Member> members = current_members(membership_);
  const auto first = std::ranges::find(members, dht::Health::alive, &dht::Member::health);
  return first != members.end() && first->id == membership_.id();
}

FilePolicy RecoveryCheck::default_policy() const {
  FilePolicy policy;
  policy.replicas = static_cast<std::uint8_t>(membership_.settings().replicas);
  policy.replicas_min = std::min(policy.replicas_min, policy.replicas);
  return policy;
}

Losses& RecoveryCheck::losses() {
  if (!losses_)
    losses_.emplace(metadata_.records(), metadata_.host().recovery().known(), membership_.settings().partitions);
  return *losses_;
}

Task<Status> RecoveryCheck::restore_cluster_records(net::RestoredRecords& counts) {
  dht::KnownDecisions known{membership_.directory().all(), membership_.settings(), membership_.keys()};
  CO_RETURN_IF_ERROR(co_await dht::restore_decisions(env_, metadata_.records(), std::move(known), kCheckTimeout));
  DirectoryRestorer directories(env_, metadata_.records(), losses(), default_policy(), counts);
  co_return co_await directories.restore_root();
}

Task<Status> RecoveryCheck::check() {
  dht::groups::GroupRecovery& groups = metadata_.host().recovery();
  const std::uint64_t digest = groups.known().digest();
  std::vector<net::Recovery> checked;
  for (const auto& [partition, recovery] : groups.known().all())
    checked.emplace_back(recovery).stage = net::RecoveryStage::checked;
  net::RestoredRecords counts;
  CO_RETURN_IF_ERROR(co_await restore_cluster_records(counts));
  const std::vector<Id> bins = trash_bins(membership_.settings().partitions);
  CO_RETURN_IF_ERROR(co_await record_recoveries(env_, metadata_.records(), checked, bins));
  CO_RETURN_IF_ERROR(co_await restore_quota_rule(env_, metadata_.records(), membership_.settings().partitions));
  CO_RETURN_IF_ERROR(
      co_await reset_change_feed(env_, metadata_.records(), membership_.settings().partitions, kCheckTimeout));
  FileCensus::List list = [this, digest](net::ListFileRecordsRequest request) {
    return ask_until_done<net::ListFileRecords>(std::move(request), digest);
  };
  FileCensus census(env_, metadata_, losses(), membership_.settings().partitions, std::move(list));
  std::uint64_t files = 0;
  bool announced = false;
  for (int pass = 1;; ++pass) {
    const Instant begun = env_.now();
    const ByteVector before = encode(counts);
    const std::uint64_t files_before = files;
    CO_RETURN_IF_ERROR(co_await census.run(files));
    if (pass > 1) CO_RETURN_IF_ERROR(co_await census.check_holds(counts.names));
    // By then, lost directories that still have a name exist again.
    net::RestoreRecordsRequest request{.orphans = pass > 1};
    for (; request.partition < membership_.settings().partitions; ++request.partition)
      CO_RETURN_IF_ERROR(co_await restore_partition(request, digest, counts));
    const bool postponed = std::exchange(counts.postponed, 0) > 0;
    const bool changed = encode(counts) != before || files != files_before;
    if (pass < kPassesMin || (changed && pass < kPassesMax)) continue;
    if (!postponed) break;
    if (!std::exchange(announced, true))
      note_(
          "deleted data is not erased while the lists of chunks of some files cannot be read: start or evict the "
          "nodes that are down, or accept the loss with 'vortex recover --all --yes-lose-data'");
    const Duration pause = std::max<Duration>(kPostponedPauseMin, kPostponedPauseFactor * (env_.now() - begun));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    if (!is_due()) co_return Code::stale;
  }
  // Again, since what was restored is in no journal.
  CO_RETURN_IF_ERROR(
      co_await reset_change_feed(env_, metadata_.records(), membership_.settings().partitions, kCheckTimeout));
  note_(describe_counts(counts, files));
  co_return co_await groups.learn(std::move(checked));
}

Task<Status> RecoveryCheck::restore_partition(net::RestoreRecordsRequest request, std::uint64_t digest,
                                              net::RestoredRecords& counts) {
  while (true) {
    CO_ASSIGN_OR_RETURN(auto restored, co_await ask_until_done<net::RestoreRecords>(request, digest));
    add_counts(counts, restored.restored);
    if (!restored.more) co_return Status();
    request.partition_key = restored.next_partition_key;
    request.name = std::move(restored.next_name);
  }
}

template <class Method>
Task<Result<typename Method::Response>> RecoveryCheck::ask_until_done(typename Method::Request request,
                                                                      std::uint64_t digest) {
  auto here = [this](typename Method::Request own) { return answer(std::move(own)); };
  for (unsigned failures = 1; metadata_.host().recovery().known().digest() == digest; ++failures) {
    auto response = co_await call_leader<Method>(env_, membership_, metadata_, request, here, kRestoreWithin);
    if (response.ok()) {
      job_.note_progress();
      co_return response;
    }
    if (failures % kFailuresUntilLogged == 0)
      env_.log().warn("recovery", "the check after a recovery cannot continue", Field("partition", request.partition),
                      Field("why", response.error()));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kCheckPeriod));
  }
  co_return Code::stale;
}

Task<Result<net::ListFileRecordsResponse>> RecoveryCheck::answer(net::ListFileRecordsRequest request) {
  return list_file_records(env_, metadata_, std::move(request));
}

Task<Result<net::RestoreRecordsResponse>> RecoveryCheck::answer(net::RestoreRecordsRequest request) {
  CO_RETURN_IF_ERROR(co_await metadata_.host().read_barrier(request.partition, env_.now() + kCheckTimeout));
  net::RestoreRecordsResponse response;
  if (request.name.empty()) CO_RETURN_IF_ERROR(co_await check_salvaged(request, response.restored));
  std::vector<dht::Key> keys;
  VisitRecord gather = [&keys, &response](const dht::PackedRecord& record) {
    if (!depends_on_others(record)) return true;
    response.more = keys.size() == kKeysRestoredAtOnce;
    if (!response.more) keys.push_back(record.key().copy());
    response.next_partition_key = record.key().partition_key;
    response.next_name = to_vector(record.key().name);
    return !response.more;
  };
  const HostRecords led(metadata_.host());
  dht::Key from{request.partition_key, std::move(request.name)};
  CO_RETURN_IF_ERROR(co_await walk_records(env_, led, request.partition, dht::RecordRange::between(from), gather));
  Status status;
  TaskGroup work(env_.loop());
  for (dht::Key& key : keys) work.spawn(restore_key(std::move(key), request.orphans, response.restored, status));
  co_await join_or_cancel(work);
  CO_RETURN_IF_ERROR(std::move(status));
  co_return response;
}

Task<Status> RecoveryCheck::check_salvaged(net::RestoreRecordsRequest request, net::RestoredRecords& counts) {
  CO_ASSIGN_OR_RETURN(auto ranges, co_await losses().unchecked_ranges(request.partition));
  if (!ranges) co_return Status();
  const dht::Partition* state = HostRecords(metadata_.host()).state(request.partition);
  if (!state) co_return Code::not_leader;
  DirectoryRestorer directories(env_, metadata_.records(), losses(), default_policy(), counts);
  SalvageCheck salvaged(env_, directories, losses(), std::move(*ranges), counts);
  co_return co_await salvaged.run(state->records().view(), request.orphans);
}

Task<void> RecoveryCheck::restore_key(dht::Key key, bool orphans, net::RestoredRecords& counts, Status& status) {
  Status done = Code::stale;
  for (int tries = 0; tries < kRestoreTries && done.is(Code::stale); ++tries) {
    auto record = co_await metadata_.records().get(key, kCheckTimeout);
    done = record.ok() ? Status() : Status(record.error());
    if (record.ok() && *record) done = co_await restore_record(std::move(**record), orphans, counts);
  }
  if (status.ok()) status = std::move(done);
}

Task<Status> RecoveryCheck::restore_record(dht::Record record, bool orphans, net::RestoredRecords& counts) {
  // If the check ended without this record, the chunks that it needs could be erased.
  CO_RETURN_IF_ERROR(check_readable(record));
  DirectoryRestorer directories(env_, metadata_.records(), losses(), default_policy(), counts);
  if (name_in(record.key, RecordKind::entry)) {
    const auto entry = decode_entry(record.value);
    if (entry.ok() && entry->inode) co_return co_await references_.restore(record, *entry->inode, counts);
    if (entry.ok()) co_return co_await directories.restore_target(record, *entry);
  } else if (name_in(record.key, RecordKind::trash)) {
    const std::optional<Inode> trashed = chunked_file_in_trash(record.value);
    if (trashed) co_return co_await references_.restore(record, *trashed, counts);
  } else if (name_in(record.key, RecordKind::release)) {
    co_await references_.release(std::move(record.key));
  } else if (name_in(record.key, RecordKind::snapshot)) {
    const auto snapshot = decode_record<SnapshotRecord>(record.value);
    if (!snapshot.ok()) co_return Status();
    dht::Batch held{.conditions = {{.key = record.key, .version = record.version}}};
    dht::EpochCoordinator::restore(held, {snapshot->epoch, record.key, snapshot->created});
    CO_RETURN_IF_ERROR(co_await metadata_.records().commit(std::move(held), kCheckTimeout));
    SnapshotRestorer files(env_, metadata_, references_, membership_.settings().partitions, record.key.partition_key,
                           snapshot->epoch);
    co_return co_await files.run(counts);
  } else if (name_in(record.key, RecordKind::fork)) {
    const auto fork = decode_record<PartFork>(record.value);
    if (fork.ok()) co_return co_await directories.restore_halves(record, *fork);
  } else {
    const auto header = decode_record<DirectoryHeader>(record.value);
    if (header.ok() && header->id == record.key.partition_key)
      co_return co_await directories.restore_name(record, *header, orphans);
    const auto inode = decode_record<Inode>(record.value);
    if (!inode.ok() || inode->id != record.key.partition_key) co_return Status();
    CO_RETURN_IF_ERROR(co_await directories.restore_links(record, *inode, orphans));
    co_return co_await references_.restore(record, *inode, counts);
  }
  co_return Status();
}

}  // namespace vnetfs::node
