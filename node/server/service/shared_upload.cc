#include "node/server/service/shared_upload.h"

#include <algorithm>

#include "node/model/protocol/refer_time.h"
#include "node/model/schema/footprint.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

// The chunks of parts that were interrupted or replaced stay as long as the upload, and no quota counts them.
constexpr Duration kTakesPartsFor = std::chrono::hours(1);
constexpr int kShareTries = 2;
constexpr std::size_t kBorrowersPage = 256;
constexpr Duration kLoanStepTimeout = seconds(30);

// A key of a shared upload whose id ends like this one.
UploadKey shared_key(const Id& directory, Id id) {
  std::copy_n(directory.bytes.begin(), sizeof(directory.prefix()), id.bytes.begin());
  return {directory, id};
}

// The keys of all shared uploads of a directory, of which at most one exists.
struct SharedRange {
  explicit SharedRange(const Id& directory) : from(upload_key(shared_key(directory, Id()))) {
    Id last;
    last.bytes.fill(0xff);
    end = upload_key(shared_key(directory, last)).name;
    end.push_back(0);
  }
  dht::Key from;
  ByteVector end;
};

// Nothing if another one was faster.
Task<Result<std::optional<UploadKey>>> open_shared(Tree& tree, Id directory, Upload upload, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto space, co_await tree.tenant_space->reserve(upload.limited_tenant(), kRecordFootprint));
  const UploadKey key = shared_key(directory, tree.env().random().id());
  const SharedRange all(directory);
  upload.opened = upload.renewed = tree.wall_now();
  BatchPlan plan;
  plan.adds_data();
  plan.require_empty(all.from, all.end);
  plan.write(upload_key(key), encode_record(upload));
  CO_ASSIGN_OR_RETURN(const dht::Commit committed, co_await tree.records().commit(plan.take(), timeout));
  if (!committed.done) co_return std::nullopt;
  co_return key;
}

Task<Result<std::optional<UploadKey>>> use_shared(ChunkRecords& chunks, const dht::Record& record, Upload wanted,
                                                  SharedUse use, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Upload found, decode_record<Upload>(record.value));
  wanted.opened = found.opened;
  wanted.renewed = found.renewed;
  const FileTime now = chunks.wall_now();
  const bool is_old = use == SharedUse::part && Duration(now - found.opened) > kTakesPartsFor;
  const ByteView id = name_in(record.key, RecordKind::upload).value();
  if (is_old || encode_record(wanted) != encode_record(found) || id.size() != Id::kSize) co_return std::nullopt;
  UploadKey key{.partition_key = record.key.partition_key};
  std::ranges::copy(id, key.id.bytes.begin());
  if (std::chrono::abs(Duration(now - found.renewed)) < kRenewUploadEvery) co_return key;
  // The garbage collector may be about to end it.
  const Status renewed = co_await chunks.renew_upload(key, timeout);
  if (renewed.is(Code::expired)) co_return std::nullopt;
  CO_RETURN_IF_ERROR(renewed);
  co_return key;
}

Task<Status> remove_part(Tree& tree, Id directory, std::string name, Id file) {
  CO_ASSIGN_OR_RETURN(Lineage in, co_await tree.ancestors().ascend(directory, kLoanStepTimeout));
  ChangeTarget at{Caller::root(), std::move(in.path), directory, name, std::move(in.ids)};
  at.path.names.push_back(std::move(name));
  Change change;
  change.timeout = kLoanStepTimeout;
  change.only_if.inode = file;
  co_return co_await tree.unlink(std::move(at), std::move(change));
}

}  // namespace

Task<Result<std::optional<UploadKey>>> share_upload(Tree& tree, ChunkRecords& chunks, Id directory, Upload wanted,
                                                    SharedUse use, Duration timeout) {
  const SharedRange all(directory);
  const dht::ScanLimits one{.records = 1};
  for (int tries = 0; tries < kShareTries; ++tries) {
    CO_ASSIGN_OR_RETURN(const dht::Page page,
                        co_await tree.records().scan(directory, all.from.name, all.end, one, timeout));
    if (!page.records.empty()) co_return co_await use_shared(chunks, page.records.front(), wanted, use, timeout);
    if (use != SharedUse::part) break;
    auto opened = co_await open_shared(tree, directory, wanted, timeout);
    if (opened.ok() ? opened->has_value() : !opened.is(Code::outcome_unknown)) co_return opened;
  }
  co_return std::nullopt;
}

Task<Status> end_loans(Tree& tree, const Consolidate& consolidate, Id directory, UploadState upload) {
  for (std::string after;;) {
    const auto page = co_await tree.list(directory, after, kBorrowersPage, kLoanStepTimeout);
    if (!page.ok()) co_return page.is(Code::not_found) ? Status() : page.error();
    for (const Listed& listed : page->entries) {
      if (listed.entry.type != FileType::regular || (listed.entry.inode && !listed.entry.inode->borrowed)) continue;
      const auto file = co_await tree.lookup(directory, listed.name, kLoanStepTimeout);
      if (!file.ok() && !file.is(Code::not_found)) co_return file.error();
      if (!file.ok() || !file->borrowed) continue;
      Task<Status> ending = upload == UploadState::committed ? remove_part(tree, directory, listed.name, file->id)
                                                             : consolidate(directory, listed.name, file->id);
      const Status done = co_await std::move(ending);
      // A part that has lost chunks must not keep the upload for ever.
      if (!done.is(Code::not_found) && !done.is(Code::damaged)) CO_RETURN_IF_ERROR(done);
    }
    if (!page->more || page->entries.empty()) co_return Status();
    after = page->entries.back().name;
  }
}

}  // namespace vnetfs::node
