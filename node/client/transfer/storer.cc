#include "node/client/transfer/storer.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "node/client/transfer/direct_upload.h"
#include "node/client/transfer/joined_ranges.h"
#include "node/model/protocol/kill_points.h"

namespace vnetfs::node {

namespace {

// Fails if a condition does not hold already, so that no data is sent in vain. The commit checks it again.
Task<Status> check_early(MetadataClient& files, std::string path, const StoreOptions& options) {
  if (!options.change.only_if.any() || options.change.is_retry) co_return Status();
  auto file = co_await files.open(std::move(path), options.record_timeout);
  if (!file.ok()) co_return Status();
  co_return check(options.change.only_if, file->inode);
}

// The bytes of several ranges, one after the other.
class RangesSource final : public ByteSource {
 public:
  explicit RangesSource(std::vector<FileEdit::Range> ranges) : ranges_(std::move(ranges)) {}

  Task<Result<Piece>> read(MutableBytes into) override {
    Piece piece;
    while (next_ < ranges_.size() && piece.bytes < into.size()) {
      const ByteView rest = ranges_[next_].bytes.view().subspan(used_);
      const std::size_t count = std::min(rest.size(), into.size() - piece.bytes);
      std::copy_n(rest.begin(), count, into.begin() + static_cast<std::ptrdiff_t>(piece.bytes));
      piece.bytes += count;
      used_ += count;
      if (count < rest.size()) break;
      ++next_;
      used_ = 0;
    }
    co_return piece;
  }

 private:
  const std::vector<FileEdit::Range> ranges_;
  std::size_t next_ = 0, used_ = 0;
};

// An explicit number of copies applies to chunks only, so such bytes are not sent inline.
bool fits_inline(std::uint64_t size, const StoreOptions& options) {
  return size <= kInlineMax && options.replicas == 0;
}

}  // namespace

void Storer::begin(Change& change) {
  stats_ = SendStats();
  if (!change.operation) env_.random().fill(change.operation.emplace());
}

Task<Result<Inode>> Storer::store(std::string path, ByteSource& source, StoreOptions options) {
  begin(options.change);
  CO_ASSIGN_OR_RETURN(StreamPrefix prefix, co_await read_prefix(source));
  if (prefix.ended && fits_inline(prefix.bytes.size(), options)) {
    auto stored = co_await files_.store_small(path, prefix.bytes, options.attributes, options.change);
    // The directory's policy does not allow inline content of this size.
    if (!stored.is(Code::too_large)) co_return stored;
  }
  CO_RETURN_IF_ERROR(co_await check_early(files_, path, options));
  DirectUpload direct(env_, files_, holders_, options);
  auto stored = co_await direct.store(path, prefix, source);
  stats_ = direct.stats();
  if (!stored.ok()) co_return stored.error();
  if (*stored) co_return std::move(**stored);
  AddContent add = [&prefix, &source](UploadRun& run) { return run.add_all(std::move(prefix), source, 0); };
  co_return co_await upload(std::move(path), std::move(add), std::move(options), std::nullopt);
}

Task<Result<Inode>> Storer::store(std::string path, MemorySource& source, StoreOptions options) {
  options.expected_bytes = source.left();
  return store(std::move(path), static_cast<ByteSource&>(source), std::move(options));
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
    begin(options.change);
    CO_RETURN_IF_ERROR(co_await check_early(files_, path, options));
    bool opened = false;
    AddContent add = [&](UploadRun& run) {
      opened = true;
      return add_ranges(run, ranges, timeout);
    };
    auto joined = co_await upload(path, std::move(add), options, std::nullopt);
    // Only a member can tell that a compressed chunk was cut off, so that it cannot be shared.
    if (!opened || !joined.is(Code::permission_denied)) co_return joined;
  }
  JoinedRanges content(env_, files_, holders_, std::move(ranges), timeout);
  co_return co_await store(std::move(path), content, std::move(options));
}

Task<Result<chunker::Manifest>> Storer::add_ranges(UploadRun& run, std::vector<SourceRange> ranges, Duration timeout) {
  RangeJoiner joiner(env_, files_, holders_, run, timeout);
  co_return co_await joiner.join(std::move(ranges));
}

Task<Result<Inode>> Storer::upload(std::string path, AddContent add, StoreOptions options,
                                   std::optional<EditRequest> edit) {
  const Change& change = options.change;
  CO_ASSIGN_OR_RETURN(OpenedUpload upload, co_await files_.open_upload(path, options.replicas, options.record_timeout));
  if (!edit) kill_point(env_, kill_points::kClientBegins);
  UploadRun run(env_, files_, holders_, upload, options);
  auto stored = co_await add(run);
  stats_ = run.stats();
  co_await run.stop();

  Result<Inode> committed = Code::internal;
  if (!stored.ok()) {
    committed = stored.error();
  } else if (edit) {
    if (edit->ranges.size() == 1) edit->ranges.front().length = stored->size;
    edit->manifest = std::move(*stored);
    edit->upload = upload.upload;
    committed = co_await files_.edit(std::move(path), std::move(*edit), change);
  } else {
    CommitRequest request{.upload = upload.upload, .manifest = std::move(*stored), .attributes = options.attributes};
    kill_point(env_, kill_points::kClientUploaded);
    committed = co_await files_.commit(std::move(path), std::move(request), change);
    kill_point(env_, kill_points::kClientCommitted);
  }
  // A commit whose outcome is unknown may still need the chunks.
  const bool needed = committed.ok() || (stored.ok() && committed.is(Code::outcome_unknown));
  if (!needed) (void)(co_await files_.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return committed;
}

Task<Result<Inode>> Storer::apply(std::string path, FileEdit edit, StoreOptions options) {
  begin(options.change);
  EditRequest request{.size = edit.size, .size_min = edit.size_min, .append = edit.append};
  if (edit.create) request.create = options.attributes;
  request.modified = options.written;
  request.holes = std::move(edit.holes);
  std::uint64_t total = 0;
  for (const FileEdit::Range& range : edit.ranges) {
    request.ranges.push_back({edit.append ? 0 : range.offset, range.bytes.size()});
    total += range.bytes.size();
  }
  if (total <= kDirectBytesMax && options.replicas == 0 && !edit.in_chunks) {
    for (const FileEdit::Range& range : edit.ranges) {
      const ByteView bytes = range.bytes.view();
      request.bytes.insert(request.bytes.end(), bytes.begin(), bytes.end());
    }
    co_return co_await files_.edit(std::move(path), std::move(request), std::move(options.change));
  }
  RangesSource source(std::move(edit.ranges));
  // With the offset, an upload stops as soon as the file would get too large.
  const std::uint64_t offset = request.ranges.size() == 1 ? request.ranges.front().offset : 0;
  AddContent add = [&](UploadRun& run) { return run.add_all(StreamPrefix(), source, offset); };
  co_return co_await upload(std::move(path), std::move(add), std::move(options), request);
}

Task<Result<Inode>> Storer::write(std::string path, std::uint64_t offset, ByteSource& source, StoreOptions options) {
  begin(options.change);
  EditRequest request{.append = offset == kAtEnd, .modified = options.written};
  if (request.append) request.create = options.attributes;
  FileRange& range = request.ranges.emplace_back();
  if (!request.append) range.offset = offset;
  CO_ASSIGN_OR_RETURN(StreamPrefix prefix, co_await read_prefix(source));
  if (prefix.ended && fits_inline(prefix.bytes.size(), options)) {
    range.length = prefix.bytes.size();
    request.bytes = std::move(prefix.bytes);
    co_return co_await files_.edit(std::move(path), std::move(request), std::move(options.change));
  }
  AddContent add = [&](UploadRun& run) { return run.add_all(std::move(prefix), source, range.offset); };
  if (options.change.lease || options.change.is_retry)
    co_return co_await upload(std::move(path), std::move(add), std::move(options), request);
  // Otherwise, what makes the change impossible is found out before all data is sent.
  auto file = co_await files_.open(path, options.record_timeout);
  const bool creates = file.is(Code::not_found) && request.create.has_value();
  if (!file.ok() && !creates) co_return file.error();
  if (file.ok() && file->inode.type == FileType::directory) co_return Code::is_directory;
  if (file.ok()) CO_RETURN_IF_ERROR(check(options.change.only_if, file->inode));
  co_return co_await upload(std::move(path), std::move(add), std::move(options), request);
}

Task<Result<Inode>> Storer::write_range(std::string path, std::uint64_t offset, SourceRange source,
                                        StoreOptions options) {
  begin(options.change);
  EditRequest request;
  request.ranges.push_back({offset, source.length});
  AddContent add = [&](UploadRun& run) { return add_ranges(run, {source}, options.record_timeout); };
  co_return co_await upload(std::move(path), std::move(add), options, request);
}

}  // namespace vnetfs::node
