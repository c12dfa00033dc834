// Changes of the code, the class and the number of copies that references and chunk records ask for, and of the tenant
// that they count for.
#include <algorithm>

#include "node/model/schema/upload_series.h"
#include "node/server/references/chunk_payer.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

namespace {

// Chunks with more references keep their number of replicas. Each reference is a condition of the batch.
constexpr std::size_t kReferencesComparedMax = 1000;
constexpr std::uint32_t kReferencesAtOnce = 256;

// A file may have many uploads, but most chunks have so few references that one request returns them all.
Task<Result<std::vector<dht::Record>>> references_of_file(dht::Records& records, ChunkId chunk,
                                                          const std::vector<Id>& uploads, Duration timeout) {
  const dht::ScanLimits limits{.records = kReferencesAtOnce};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await records.scan(chunk, begin_of(RecordKind::reference),
                                                                  end_of(RecordKind::reference), limits, timeout));
  std::vector<dht::Record> found;
  for (const Id& upload : uploads) {
    if (!page.next.empty()) {
      CO_ASSIGN_OR_RETURN(auto references, co_await references_of(records, chunk, upload, timeout));
      std::ranges::move(references, std::back_inserter(found));
      continue;
    }
    const UploadRange range = uploads_of(upload);
    const dht::Key first = reference_key(chunk, range.first), last = reference_key(chunk, range.last);
    for (const dht::Record& reference : page.records)
      if (first <= reference.key && reference.key <= last) found.push_back(reference);
  }
  co_return found;
}

// False if all of them ask for that already.
Result<bool> rewrite_references(BatchPlan& plan, const std::vector<dht::Record>& references, Protection wanted,
                                TenantTag tenant) {
  std::size_t rewritten = 0;
  for (const dht::Record& record : references) {
    ASSIGN_OR_RETURN(Reference reference, decode_record<Reference>(record.value));
    if (reference.protection() == wanted && reference.tenant == tenant) continue;
    reference.tenant = tenant;
    reference.replicas = wanted.replicas;
    reference.code = wanted.code;
    reference.classes = wanted.classes;
    plan.require_version(record.key, record.version);
    plan.write(record.key, encode_record(reference));
    if (++rewritten == kReferencesAtOnce) break;
  }
  return rewritten > 0;
}

}  // namespace

Task<Result<std::optional<ChunkRecord>>> ChunkRecords::change_references(ChunkId chunk, std::vector<Id> uploads,
                                                                         Protection wanted, TenantTag tenant,
                                                                         Duration timeout) {
  for (unsigned tries = 0; tries < kTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(const auto references, co_await references_of_file(records_, chunk, uploads, timeout));
    CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
    if (!known.record || references.empty()) co_return std::optional<ChunkRecord>();
    BatchPlan plan;
    CO_ASSIGN_OR_RETURN(const bool changes, rewrite_references(plan, references, wanted, tenant));
    if (!changes) {
      const bool same_class = known.record->storage_class == wanted.classes.at(known.record->age_s(wall_now()));
      if (known.record->code == wanted.code && same_class && known.record->tenant == tenant)
        co_return std::move(known.record);
      CO_RETURN_IF_ERROR(co_await lower_replicas(chunk, timeout));
      co_return co_await get(chunk, timeout);
    }
    raise_to(*known.record, wanted);
    plan.require_version(chunk_key(chunk), known.version);
    plan.write(chunk_key(chunk), encode_record(*known.record));
    const auto done = co_await commit(std::move(plan), timeout);
    if (!done.ok() && !done.is(Code::outcome_unknown)) co_return done.error();
  }
  co_return Error(Code::busy, "too many concurrent changes of the same chunk");
}

Task<Status> ChunkRecords::lower_replicas(ChunkId chunk, Duration timeout, bool read_all) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  if (!known.record) co_return Status();
  ChunkRecord& record = *known.record;
  // A new or changed reference changes the chunk record as well, so its version detects that. Snapshots may need
  // references that were removed since: there must be none before, between and behind the present ones.
  BatchPlan plan;
  plan.require_version(chunk_key(chunk), known.version);
  dht::Key unused{.partition_key = chunk, .name = begin_of(RecordKind::reference)};
  std::size_t references = 0;
  std::uint8_t most = 0;
  DemandOfReferences wanted;
  ChunkPayer payer(record.tenant);
  const std::int64_t age_s = record.age_s(wall_now());
  for (ByteVector from = begin_of(RecordKind::reference); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records_.scan(chunk, from, end_of(RecordKind::reference), dht::ScanLimits(), timeout));
    for (const dht::Record& stored : page.records) {
      CO_ASSIGN_OR_RETURN(const Reference reference, decode_record<Reference>(stored.value));
      wanted.add(reference, age_s, has_disks);
      payer.add(reference);
      most = ++references > kReferencesComparedMax ? record.replicas : std::max(most, reference.replicas);
      if (most >= record.replicas) continue;
      plan.require_unused(unused, stored.key.name);
      unused.name = stored.key.name;
      unused.name.push_back(0);
    }
    // The record asks for as much as all references together, so further ones cannot change the result.
    const bool same_class = !read_all && wanted.storage_class() == record.storage_class;
    if (most >= record.replicas && wanted.code() == record.code && same_class && payer.stays()) co_return Status();
    from = std::move(page.next);
  }
  const std::tuple before(record.code, record.storage_class, record.tenant);
  record.tenant = payer.tenant();
  record.code = wanted.code().value_or(record.code);
  record.storage_class = wanted.storage_class().value_or(record.storage_class);
  if (most != 0 && most < record.replicas) {
    ChunkRecord lowered = record;
    lowered.replicas = most;
    plan.require_unused(std::move(unused), end_of(RecordKind::reference));
    plan.write(chunk_key(chunk), encode_record(lowered));
    CO_ASSIGN_OR_RETURN(const bool done, co_await commit(std::move(plan), timeout));
    if (done) co_return Status();
  }
  if (std::tuple(record.code, record.storage_class, record.tenant) != before)
    CO_RETURN_IF_ERROR(co_await replace(chunk_key(chunk), known.version, encode_record(record), timeout));
  co_return Status();
}

}  // namespace vnetfs::node
