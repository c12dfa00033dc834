// Completing committed uploads, and reclaiming what aborted uploads, replaced files and removed files leave behind.
#include "node/model/schema/edit_records.h"
#include "node/model/schema/upload_series.h"
#include "node/server/references/chunk_records.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kErasedAtOnce = 256;

void require_unreferenced(BatchPlan& plan, const ChunkId& chunk, dht::SnapshotEpoch unneeded_until) {
  plan.require_unused(key_of(chunk, RecordKind::reference), end_of(RecordKind::reference), unneeded_until);
}

// Notes which chunks are manifest nodes.
class LoadedNodes final : public chunker::NodeSource {
 public:
  explicit LoadedNodes(chunker::NodeSource& nodes) : nodes_(nodes) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    loaded_.insert(node);
    return nodes_.load(node);
  }
  bool contains(const ChunkId& chunk) const { return loaded_.contains(chunk); }

 private:
  chunker::NodeSource& nodes_;
  std::set<ChunkId> loaded_;
};

}  // namespace

void mark_confirmed(Reference& reference, const Upload& committed, const ChunkRecords& chunks) {
  reference.confirmed = true;
  reference.inode = committed.inode;
  if (chunks.has_class(committed.storage_class)) reference.classes = ClassPolicy::always(committed.storage_class);
}

Task<Status> ChunkRecords::confirm_reference(ChunkId chunk, UploadKey upload, const Upload& committed,
                                             Duration timeout) {
  dht::Key key = reference_key(chunk, upload.id);
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
    // The chunk is referenced by another upload, or the reference was removed again.
    if (!record) co_return Status();
    CO_ASSIGN_OR_RETURN(Reference reference, decode_record<Reference>(record->value));
    if (reference.confirmed) co_return Status();
    mark_confirmed(reference, committed, *this);
    CO_ASSIGN_OR_RETURN(bool done, co_await replace(key, record->version, encode_record(reference), timeout));
    if (done) co_return Status();
  }
  co_return Code::busy;
}

Task<Status> ChunkRecords::confirm(UploadKey name, chunker::NodeSource& nodes, Duration timeout, bool overdue) {
  dht::Key key = upload_key(name);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
  if (!record) co_return Status();
  CO_ASSIGN_OR_RETURN(Upload upload, decode_record<Upload>(record->value));
  if (upload.state != UploadState::committed) co_return Error(Code::precondition_failed, "the upload is not committed");
  if (upload.manifest) {
    ManifestWalk walk(env_, nodes, [&](ChunkId chunk) { return confirm_reference(chunk, name, upload, timeout); });
    CO_RETURN_IF_ERROR(co_await walk.run(*upload.manifest));
    // A later edit may have removed a manifest node while chunks below it are still in use. Keep the upload record:
    // references that are found later are confirmed by it, and `overdue` says that enough time has passed since.
    if (walk.missing() > 0 && !(overdue && upload.scattered)) {
      if (upload.scattered) co_return Status();
      upload.scattered = true;
      CO_RETURN_IF_ERROR(co_await replace(key, record->version, encode_record(upload), timeout));
      co_return Status();
    }
  }
  // All references in use name the inode now. A pending reference without an upload record is garbage.
  std::optional<ByteVector> rest;
  // The gateway is about to remove the parts. If it fails, the garbage collector comes here again.
  if (is_shared(name) && std::exchange(upload.manifest, std::nullopt)) rest = encode_record(upload);
  if (is_shared(name) && !rest) CO_RETURN_IF_ERROR(co_await end_loans(name.partition_key, upload.state));
  CO_RETURN_IF_ERROR(co_await replace(key, record->version, std::move(rest), timeout));
  co_return Status();
}

Task<Status> ChunkRecords::resolve_reference(ChunkId chunk, Id upload_id, Duration timeout) {
  dht::Key key = reference_key(chunk, upload_id);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
  if (!record) co_return Status();
  CO_ASSIGN_OR_RETURN(Reference reference, decode_record<Reference>(record->value));
  if (reference.confirmed) co_return Status();
  const UploadKey name{reference.upload.partition_key, upload_id};
  CO_ASSIGN_OR_RETURN(auto upload, co_await read_stored<Upload>(records_, upload_key(name), timeout));
  const UploadState state = upload.exists() ? upload.value.state : UploadState::aborted;
  if (state == UploadState::open) co_return Status();
  // The references of a committed upload are confirmed by its manifest. What is left after that is garbage: manifest
  // nodes of changes that had to be applied again.
  if (state == UploadState::committed && !upload.value.scattered) co_return Status();
  if (state == UploadState::committed)
    co_return co_await confirm_reference(chunk, reference.upload, upload.value, timeout);
  // On condition that the reference has not changed since before the upload was read: a concurrent confirmation wins.
  CO_ASSIGN_OR_RETURN(bool done, co_await replace(key, record->version, std::nullopt, timeout));
  if (!done) co_return Status();
  co_return co_await mark_unreferenced(chunk, timeout);
}

Task<Status> ChunkRecords::resolve_upload(UploadKey name, dht::Version version, bool overdue,
                                          chunker::NodeSource& nodes, Duration timeout) {
  dht::Key key = upload_key(name);
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
  if (!record) co_return Status();
  CO_ASSIGN_OR_RETURN(Upload upload, decode_record<Upload>(record->value));
  if (upload.state == UploadState::committed)
    co_return co_await confirm(name, nodes, timeout, overdue && record->version == version);
  if (upload.state == UploadState::open && record->version != version) co_return Status();
  // A part that is committed meanwhile changes the version.
  if (upload.state == UploadState::open && is_shared(name))
    CO_RETURN_IF_ERROR(co_await end_loans(name.partition_key, upload.state));
  std::optional<ByteVector> next;
  if (std::exchange(upload.state, UploadState::aborted) == UploadState::open) next = encode_record(upload);
  CO_RETURN_IF_ERROR(co_await replace(key, record->version, std::move(next), timeout));
  co_return Status();
}

Task<Status> ChunkRecords::drop_references(ChunkId chunk, std::vector<Id> uploads, std::optional<Id> overwritten_in,
                                           Duration timeout) {
  std::vector<dht::Key> keys;
  for (const Id& upload : uploads) {
    if (!in_series(upload)) {
      keys.push_back(reference_key(chunk, upload));
      continue;
    }
    CO_ASSIGN_OR_RETURN(auto references, co_await references_of(records_, chunk, upload, timeout));
    for (dht::Record& reference : references) keys.push_back(std::move(reference.key));
  }
  for (std::size_t at = 0; at < keys.size(); at += kErasedAtOnce) {
    BatchPlan plan;
    for (std::size_t i = at; i < std::min(at + kErasedAtOnce, keys.size()); ++i) plan.erase(std::move(keys[i]));
    CO_RETURN_IF_ERROR(co_await commit(std::move(plan), timeout));
  }
  co_return co_await mark_unreferenced(chunk, timeout, 0, overwritten_in);
}

Task<Result<std::vector<dht::Key>>> ChunkRecords::releases(Id partition_key, std::size_t max, Duration timeout) {
  dht::ScanLimits limits{.records = static_cast<std::uint32_t>(max)};
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(partition_key, begin_of(RecordKind::release),
                                                             end_of(RecordKind::release), limits, timeout));
  std::vector<dht::Key> keys;
  for (dht::Record& record : page.records) keys.push_back(std::move(record.key));
  co_return keys;
}

Task<Status> ChunkRecords::process_release(dht::Key key, chunker::NodeSource& nodes, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
  if (!record) co_return Status();
  CO_ASSIGN_OR_RETURN(Release release, decode_record<Release>(record->value));
  LoadedNodes loaded(nodes);
  ManifestWalk walk(env_, nodes, [&](ChunkId chunk) {
    // Manifest nodes get the full grace period: an earlier release that is delayed needs them.
    const bool overwritten = release.kept && !loaded.contains(chunk);
    return drop_references(chunk, release.uploads, overwritten ? std::optional(release.inode) : std::nullopt, timeout);
  });
  if (!release.kept) {
    CO_RETURN_IF_ERROR(co_await walk.run(std::move(release.manifest)));
  } else {
    auto gone = co_await chunks_only_in(env_, loaded, std::move(release.manifest), std::move(*release.kept));
    // The new content was replaced as well, so the chunks that it kept cannot be determined. Their references stay:
    // that wastes space but loses no data.
    if (!gone.ok() && !gone.is(Code::stale)) co_return gone.error();
    if (gone.ok()) CO_RETURN_IF_ERROR(co_await walk.visit_all(std::move(*gone)));
  }
  dht::Batch last;
  last.conditions.push_back({.key = key, .version = record->version});
  last.writes.push_back({.key = std::move(key)});
  for (std::uint64_t number = release.first_edit; number < release.end_edit; ++number)
    last.writes.push_back({.key = edit_key(release.inode, number)});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(last), timeout));
  co_return Status();
}

Task<Status> ChunkRecords::mark_unreferenced(ChunkId chunk, Duration timeout, dht::SnapshotEpoch unneeded_until,
                                             std::optional<Id> overwritten_in) {
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
    if (!known.record || known.record->unreferenced_since != 0) co_return Status();
    known.record->unreferenced_since = std::max<FileTime>(wall_now(), 1);
    known.record->overwritten_in = overwritten_in;
    BatchPlan plan;
    plan.require_version(chunk_key(chunk), known.version);
    require_unreferenced(plan, chunk, unneeded_until);
    plan.write(chunk_key(chunk), encode_record(*known.record));
    CO_ASSIGN_OR_RETURN(dht::Commit done, co_await records_.commit(plan.take(), timeout));
    if (done.done || done.failed == 1) co_return Status();
  }
  co_return Code::busy;
}

Task<Status> ChunkRecords::note_held_by(ChunkId chunk, std::uint64_t snapshot, Duration timeout) {
  Change note = [snapshot](std::optional<ChunkRecord>& record) -> Result<bool> {
    return record && std::exchange(record->held_by, snapshot) != snapshot;
  };
  return change(chunk, std::move(note), timeout);
}

// Copies whose drops the record has lost, or is about to lose, were erased before this version was written. So were
// their receipts issued, and the terms for these. One write serves all records that are older.
Task<Status> ChunkRecords::plan_fence_above(BatchPlan& plan, ChunkId chunk, dht::Version record, Duration timeout) {
  const auto fence = co_await fence_version(chunk, timeout);
  if (!fence.ok()) co_return fence.is(Code::unsupported) ? Status() : fence.error();
  if (*fence <= record) plan.write(*fence_near(chunk), ByteVector());
  co_return Status();
}

Task<Result<DropProgress>> ChunkRecords::drop_step(ChunkId chunk, FileTime unreferenced_since, Erase erase,
                                                   Duration timeout, bool keep_record,
                                                   dht::SnapshotEpoch unneeded_until) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  if (!known.record) co_return DropProgress::nothing;
  ChunkRecord& record = *known.record;
  const bool bare = record.unreferenced_since != 0 && !record.held();
  bool dead = record.unreferenced_since != 0 && record.unreferenced_since == unreferenced_since;
  BatchPlan plan;
  plan.require_version(chunk_key(chunk), known.version);
  DropProgress progress = DropProgress::more;
  if (dead && record.held()) {
    require_unreferenced(plan, chunk, unneeded_until);
    CO_RETURN_IF_ERROR(co_await plan_fence_above(plan, chunk, known.version, timeout));
    for (const Holder& holder : record.all_holders()) begin_drop(record, holder.node, holder.shard);
    if (record.object) record.object->state = ObjectState::dropped;
    plan.write(chunk_key(chunk), encode_record(record));
  } else if (bare ? to_erase(record) : record.has_drops()) {
    // The drops were recorded by an earlier step, so any newer copy has a higher number. An unreachable holder does not
    // keep the others from erasing.
    Status last;
    bool erased = false;
    for (const Drop& drop : std::vector<Drop>(record.drops)) {
      Status done;
      if (!drop.erased) done = co_await erase(drop.node, value_id(chunk, drop.shard), drop.up_to);
      // A store may be about to record a copy that was just erased: while the record stays, its drop rejects that
      // receipt.
      if (done.ok()) erased = (bare ? note_erased(record, drop) : end_drop(record, drop)) || erased;
      if (!done.ok()) last = std::move(done);
    }
    if (record.object_is(ObjectState::dropped)) {
      Status done = Code::unsupported;
      if (erase_object) done = co_await erase_object(chunk, *record.object);
      if (done.ok()) record.object.reset();
      erased = erased || done.ok();
      if (!done.ok()) last = std::move(done);
    }
    if (!erased) co_return std::move(last).error();
    plan.write(chunk_key(chunk), encode_record(record));
  } else if (dead && !keep_record) {
    CHECK_MSG(!record.held(), "copies of a chunk without a record could not be found");
    require_unreferenced(plan, chunk, unneeded_until);
    CO_RETURN_IF_ERROR(co_await plan_fence_above(plan, chunk, known.version, timeout));
    plan.erase(chunk_key(chunk));
    progress = DropProgress::gone;
  } else {
    co_return DropProgress::nothing;
  }
  CO_ASSIGN_OR_RETURN(bool done, co_await commit(std::move(plan), timeout));
  if (!done) co_return DropProgress::more;
  co_return progress;
}

}  // namespace vnetfs::node
