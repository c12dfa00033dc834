#include "node/client/transfer/storer.h"

#include "node/client/transfer/file_editor.h"
#include "node/client/transfer/joined_ranges.h"
#include "node/model/protocol/kill_points.h"

namespace vnetfs::node {

namespace {

// Fails if a condition does not hold already, so that no data is sent in vain. The commit checks it again.
Task<Status> check_early(MetadataClient& files, std::string path, Precondition only_if, Duration timeout) {
  auto file = co_await files.open(std::move(path), timeout);
  if (!file.ok()) co_return Status();
  co_return check(only_if, file->inode);
}

}  // namespace

Task<Result<Inode>> Storer::store(std::string path, ByteSource& source, StoreOptions options) {
  stats_ = SendStats();
  if (!options.change.operation) env_.random().fill(options.change.operation.emplace());
  CO_ASSIGN_OR_RETURN(StreamPrefix prefix, co_await read_prefix(source));
  // An explicit number of copies applies to chunks only, so the file is not stored inline.
  if (prefix.ended && prefix.bytes.size() <= kInlineMax && options.replicas == 0) {
    auto stored = co_await files_.store_small(path, prefix.bytes, options.attributes, options.change);
    // The directory's policy does not allow inline content of this size.
    if (!stored.is(Code::too_large)) co_return stored;
  }
  AddContent add = [&prefix, &source](UploadRun& run) { return run.add_all(std::move(prefix), source, 0); };
  co_return co_await upload(std::move(path), std::move(add), std::move(options));
}

Task<Result<Inode>> Storer::join(std::string path, std::vector<SourceRange> ranges, StoreOptions options) {
  const Duration timeout = options.record_timeout;
  std::uint64_t size = 0;
  for (const SourceRange& range : ranges) {
    if (range.length > chunker::kFileSizeMax - size)
      co_return Error(Code::too_large, "the file would exceed the maximum file size");
    size += range.length;
  }
  if (size > kInlineMax) {
    stats_ = SendStats();
    if (!options.change.operation) env_.random().fill(options.change.operation.emplace());
    std::unique_ptr<RangeJoiner> joiner;
    AddContent add = [this, &ranges, &joiner, timeout](UploadRun& run) {
      joiner = std::make_unique<RangeJoiner>(env_, files_, holders_, run, timeout);
      return joiner->join(ranges);
    };
    auto joined = co_await upload(path, std::move(add), options);
    // Only a member can tell that a compressed chunk was cut off, so that it cannot be shared.
    if (!joiner || !joined.is(Code::permission_denied)) co_return joined;
  }
  JoinedRanges content(env_, files_, holders_, std::move(ranges), timeout);
  co_return co_await store(std::move(path), content, std::move(options));
}

Task<Result<Inode>> Storer::upload(std::string path, AddContent add, StoreOptions options) {
  const Change& change = options.change;
  if (change.only_if.any() && !change.is_retry)
    CO_RETURN_IF_ERROR(co_await check_early(files_, path, change.only_if, options.record_timeout));
  CO_ASSIGN_OR_RETURN(OpenedUpload upload, co_await files_.open_upload(path, options.replicas, options.record_timeout));
  kill_point(env_, kill_points::kClientBegins);
  CO_RETURN_IF_ERROR(storable(upload.policy));
  UploadRun run(env_, files_, holders_, upload, options);
  CommitRequest order;
  order.upload = upload.upload;
  order.attributes = options.attributes;
  auto stored = co_await add(run);
  Status uploaded;
  if (!stored.ok()) uploaded = stored.error();
  stats_ = run.stats();
  co_await run.stop();
  if (uploaded.ok()) {
    order.manifest = std::move(*stored);
    kill_point(env_, kill_points::kClientUploaded);
    auto committed = co_await files_.commit(path, std::move(order), options.change);
    kill_point(env_, kill_points::kClientCommitted);
    if (committed.ok() || committed.is(Code::outcome_unknown)) co_return committed;
    uploaded = committed.error();
  }
  (void)(co_await files_.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return uploaded.error();
}

Task<Result<Inode>> Storer::write(std::string path, std::uint64_t offset, ByteSource& source, StoreOptions options) {
  FileEditor editor(env_, files_, holders_);
  auto written = co_await editor.write(std::move(path), offset, source, std::move(options));
  stats_ = editor.stats();
  co_return written;
}

}  // namespace vnetfs::node
