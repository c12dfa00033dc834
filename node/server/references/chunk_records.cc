#include "node/server/references/chunk_records.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/schema/footprint.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kReferencesRead = 64;
constexpr std::size_t kFoundAtOnce = 32;

Task<Status> find_one(ChunkRecords& chunks, ChunkId chunk, std::optional<ChunkRecord>& out, Duration timeout) {
  CO_ASSIGN_OR_RETURN(out, co_await chunks.get(chunk, timeout));
  co_return Status();
}

Reference reference_to(const StoredCopies& stored, const UploadKey& upload) {
  return {.upload = upload,
          .replicas = stored.replicas,
          .code = stored.code,
          .stored_by = stored.by_member ? 0 : stored.stored_by.prefix(),
          .classes = stored.classes,
          .tenant = stored.tenant};
}

Error contended() { return Error(Code::busy, "too many concurrent changes of the same chunk"); }

}  // namespace

FileTime ChunkRecords::wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

void ChunkRecords::raise_to(ChunkRecord& record, const Protection& wanted) const {
  record.protect(combine(record.protection(), wanted));
  record.storage_class = faster_class(record.storage_class, wanted.classes.at(record.age_s(wall_now())), has_disks);
}

Task<Result<bool>> ChunkRecords::commit(BatchPlan plan, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const dht::Commit committed, co_await records_.commit(plan.take(), timeout));
  co_return committed.done;
}

Task<Result<bool>> ChunkRecords::replace(dht::Key key, dht::Version version, std::optional<ByteVector> value,
                                         Duration timeout) {
  BatchPlan batch;
  batch.require_version(key, version);
  if (value) {
    batch.write(std::move(key), std::move(*value));
  } else {
    batch.erase(std::move(key));
  }
  return commit(std::move(batch), timeout);
}

Task<Result<ChunkRecords::Versioned>> ChunkRecords::read(ChunkId chunk, Duration timeout) {
  Versioned known;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(chunk_key(chunk), timeout));
  if (found) {
    CO_ASSIGN_OR_RETURN(known.record, decode_record<ChunkRecord>(found->value));
    known.version = found->version;
  }
  co_return known;
}

Task<Result<std::optional<ChunkRecord>>> ChunkRecords::get(ChunkId chunk, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  co_return std::move(known.record);
}

Task<Result<std::vector<std::optional<ChunkRecord>>>> ChunkRecords::find(std::vector<ChunkId> chunks,
                                                                         Duration timeout) {
  std::vector<std::optional<ChunkRecord>> found(chunks.size());
  BoundedTasks tasks(env_.loop(), kFoundAtOnce);
  for (std::size_t i = 0; i < chunks.size(); ++i) co_await tasks.start(find_one(*this, chunks[i], found[i], timeout));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return found;
}

Task<Result<bool>> ChunkRecords::refers(ChunkId chunk, Id upload, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto reference, co_await read_stored<Reference>(records_, reference_key(chunk, upload), timeout));
  co_return reference.value.stored_by != 0;
}

Task<Result<bool>> ChunkRecords::used_by(ChunkId chunk, Id stored_by, Duration timeout) {
  dht::ScanLimits limits{.records = kReferencesRead};
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(chunk, begin_of(RecordKind::reference),
                                                             end_of(RecordKind::reference), limits, timeout));
  for (const dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(Reference reference, decode_record<Reference>(record.value));
    if (reference.stored_by == stored_by.prefix()) co_return true;
  }
  co_return false;
}

Task<Result<UploadKey>> ChunkRecords::open_upload(Id partition_key, Upload upload_record, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto space,
                      co_await tenant_space->reserve(upload_record.limited_tenant(), kRecordFootprint));
  UploadKey name{.partition_key = partition_key, .id = env_.random().id()};
  CO_RETURN_IF_ERROR(co_await open_upload_as(name, std::move(upload_record), timeout));
  co_return name;
}

Task<Status> ChunkRecords::open_upload_as(UploadKey name, Upload upload_record, Duration timeout) {
  Upload upload;
  upload.wanted = upload_record.wanted;
  upload.required = upload_record.required;
  upload.stored_by = upload_record.stored_by;
  upload.tenant = upload_record.tenant;
  upload.by_other = upload_record.by_other;
  upload.opened = upload.renewed = wall_now();
  BatchPlan plan;
  plan.adds_data();
  dht::Key key = upload_key(name);
  plan.require_absent(key);
  plan.write(std::move(key), encode_record(upload));
  CO_ASSIGN_OR_RETURN(bool done, co_await commit(std::move(plan), timeout));
  if (!done) co_return Error(Code::internal, "the random id of a new upload is already in use");
  co_return Status();
}

Task<Result<Upload>> ChunkRecords::open_upload_record(UploadKey name, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto upload, co_await read_open_upload(records_, name, timeout));
  co_return std::move(upload.value);
}

Task<Status> ChunkRecords::renew_upload(UploadKey name, Duration timeout) {
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(auto upload, co_await read_open_upload(records_, name, timeout));
    upload.value.renewed = wall_now();
    CO_ASSIGN_OR_RETURN(bool done,
                        co_await replace(upload_key(name), upload.version, encode_record(upload.value), timeout));
    if (done) co_return Status();
  }
  co_return contended();
}

Task<Status> ChunkRecords::renew_if_due(UploadKey upload, Instant& renewed, Duration timeout) {
  if (env_.now() - renewed <= kRenewUploadEvery) co_return Status();
  renewed = env_.now();
  const Status done = co_await renew_upload(upload, timeout);
  co_return done.is(Code::expired) || done.is(Code::cancelled) ? done : Status();
}

Task<Status> ChunkRecords::abort_upload(UploadKey name, Duration timeout) {
  if (is_shared(name)) co_return Status();
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(auto upload, co_await read_stored<Upload>(records_, upload_key(name), timeout));
    const UploadState before = std::exchange(upload.value.state, UploadState::aborted);
    if (!upload.exists() || before == UploadState::aborted) co_return Status();
    if (before == UploadState::committed) co_return Error(Code::precondition_failed, "the upload is already committed");
    CO_ASSIGN_OR_RETURN(bool done,
                        co_await replace(upload_key(name), upload.version, encode_record(upload.value), timeout));
    if (done) co_return Status();
  }
  co_return contended();
}

Status ChunkRecords::plan_record(BatchPlan& plan, const Versioned& known, const StoredCopies& stored,
                                 const CopyRequirement& rule) const {
  ASSIGN_OR_RETURN(ChunkRecord record, with_copies(known.record, stored, rule));
  record.stored_at = std::max<FileTime>(wall_now(), 0);
  if (!known.record || known.record->unreferenced_since != 0) record.storage_class = stored.classes.at(0);
  if (!known.record || known.record->unreferenced_since != 0 || record.held_by) record.tenant = stored.tenant;
  record.held_by.reset();
  raise_to(record, {stored.replicas, stored.code, stored.classes});
  plan.adds_data();
  plan.require_version(chunk_key(stored.chunk), known.version);
  plan.write(chunk_key(stored.chunk), encode_record(record));
  return Status();
}

Status ChunkRecords::plan_copies(BatchPlan& plan, const Versioned& known, const StoredCopies& stored, UploadKey upload,
                                 const Upload& committed, const CopyRequirement& rule) const {
  RETURN_IF_ERROR(plan_record(plan, known, stored, rule));
  Reference reference = reference_to(stored, upload);
  mark_confirmed(reference, committed, *this);
  plan.write(reference_key(stored.chunk, upload.id), encode_record(reference));
  return Status();
}

Task<Status> ChunkRecords::add_garbage(StoredCopies stored, dht::Version fence, Duration timeout) {
  const std::optional<dht::Key> fence_key = fence_near(stored.chunk);
  if (!fence_key) co_return Code::unsupported;
  CO_ASSIGN_OR_RETURN(ChunkRecord record, with_copies(std::nullopt, stored, CopyRequirement{{1, 1}}));
  record.stored_at = record.unreferenced_since = std::max<FileTime>(wall_now(), 1);
  record.tenant = stored.tenant;
  BatchPlan plan;
  plan.require_version(*fence_key, fence);
  plan.require_absent(chunk_key(stored.chunk));
  plan.write(chunk_key(stored.chunk), encode_record(record));
  CO_RETURN_IF_ERROR(co_await commit(std::move(plan), timeout));
  co_return Status();
}

Task<Result<dht::Version>> ChunkRecords::fence_version(Id near, Duration timeout) {
  std::optional<dht::Key> key = fence_near(near);
  if (!key) co_return Code::unsupported;
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> fence, co_await records_.get(std::move(*key), timeout));
  co_return fence ? fence->version : 0;
}

Task<Status> ChunkRecords::raise_fence(Id near, Duration timeout) {
  BatchPlan plan;
  plan.write(fence_near(near).value(), ByteVector());
  CO_RETURN_IF_ERROR(co_await commit(std::move(plan), timeout));
  co_return Status();
}

// Assumes first that chunk and reference are new, which takes a single commit.
Task<Status> ChunkRecords::add_copies(StoredCopies stored, UploadKey upload, CopyRequirement rule, Duration timeout) {
  const ChunkId chunk = stored.chunk;
  Versioned known;
  dht::Version referred = 0;
  const dht::Key reference = reference_key(chunk, upload.id);
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    BatchPlan plan;
    CO_RETURN_IF_ERROR(plan_record(plan, known, stored, rule));
    plan.require_version(reference, referred);
    if (referred == 0) plan.write(reference, encode_record(reference_to(stored, upload)));
    auto committed = co_await records_.commit(plan.take(), timeout);
    // An unknown outcome is resolved by reading again; the write is idempotent.
    if (!committed.ok() && !committed.is(Code::outcome_unknown)) co_return committed.error();
    if (committed.ok() && committed->done) co_return Status();
    CO_ASSIGN_OR_RETURN(known, co_await read(chunk, timeout));
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(reference, timeout));
    referred = found ? found->version : 0;
  }
  co_return contended();
}

Task<Status> ChunkRecords::add_reference(ChunkId chunk, UploadKey upload, Protection wanted, Id stored_by,
                                         Duration timeout, TenantTag tenant) {
  dht::Key key = chunk_key(chunk), reference = reference_key(chunk, upload.id);
  Reference pending{.upload = upload,
                    .replicas = wanted.replicas,
                    .code = wanted.code,
                    .stored_by = stored_by.prefix(),
                    .classes = wanted.classes,
                    .tenant = tenant};
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
    // An unreferenced chunk may lose its copies, so its bytes must be sent again.
    if (!known.record || !known.record->readable() || known.record->unreferenced_since != 0) co_return Code::not_found;
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(reference, timeout));
    if (found) co_return Status();
    known.record->held_by.reset();
    raise_to(*known.record, wanted);
    BatchPlan plan;
    plan.adds_data();
    plan.require_version(key, known.version);
    plan.require_absent(reference);
    plan.write(key, encode_record(*known.record));
    plan.write(reference, encode_record(pending));
    auto done = co_await commit(std::move(plan), timeout);
    if (!done.ok() && !done.is(Code::outcome_unknown)) co_return done.error();
    if (done.ok() && *done) co_return Status();
  }
  co_return contended();
}

Task<Status> ChunkRecords::mark_checked(ChunkId chunk, std::vector<NodeId> proven, Duration timeout) {
  Change mark = [proven = std::move(proven)](std::optional<ChunkRecord>& record) -> Result<bool> {
    // The garbage collector may have removed the record while the holders verified their copies.
    if (!record || record->checked) return false;
    record->checked = true;
    auto doubtful = [&proven](const Holder& holder) { return !std::ranges::contains(proven, holder.node); };
    std::erase_if(record->holders, doubtful);
    return true;
  };
  co_return co_await change(chunk, std::move(mark), timeout);
}

}  // namespace vnetfs::node
