#include "node/client/transfer/file_editor.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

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

}  // namespace

Task<Result<Inode>> FileEditor::apply(std::string path, FileEdit edit, StoreOptions options) {
  stats_ = SendStats();
  if (!options.change.operation) env_.random().fill(options.change.operation.emplace());
  EditRequest order;
  order.size = edit.size;
  order.size_min = edit.size_min;
  order.append = edit.append;
  if (edit.create) order.create = options.attributes;
  for (const FileEdit::Hole& hole : edit.holes) {
    FileRange& punched = order.holes.emplace_back();
    punched.offset = hole.offset;
    punched.length = hole.length;
  }
  std::uint64_t total = 0;
  for (const FileEdit::Range& range : edit.ranges) {
    FileRange& written = order.ranges.emplace_back();
    written.offset = edit.append ? 0 : range.offset;
    written.length = range.bytes.size();
    total += written.length;
  }
  // An explicit number of copies applies to chunks only.
  if (total <= kInlineMax && options.replicas == 0) {
    for (const FileEdit::Range& range : edit.ranges) {
      const ByteView bytes = range.bytes.view();
      order.bytes.insert(order.bytes.end(), bytes.begin(), bytes.end());
    }
    co_return co_await files_.edit(std::move(path), std::move(order), std::move(options.change));
  }
  RangesSource source(std::move(edit.ranges));
  StreamPrefix none;
  co_return co_await upload(std::move(path), std::move(order), std::move(none), source, options);
}

Task<Result<Inode>> FileEditor::write(std::string path, std::uint64_t offset, ByteSource& source,
                                      StoreOptions options) {
  stats_ = SendStats();
  if (!options.change.operation) env_.random().fill(options.change.operation.emplace());
  EditRequest order;
  order.append = offset == kAtEnd;
  if (order.append) order.create = options.attributes;
  FileRange& range = order.ranges.emplace_back();
  if (!order.append) range.offset = offset;
  CO_ASSIGN_OR_RETURN(StreamPrefix prefix, co_await read_prefix(source));
  if (prefix.ended && prefix.bytes.size() <= kInlineMax && options.replicas == 0) {
    range.length = prefix.bytes.size();
    order.bytes = std::move(prefix.bytes);
    co_return co_await files_.edit(std::move(path), std::move(order), std::move(options.change));
  }
  // What makes the change impossible is found out before all data is sent.
  auto file = co_await files_.open(path, options.record_timeout);
  const bool creates = file.is(Code::not_found) && order.create.has_value();
  if (!file.ok() && !creates) co_return file.error();
  if (file.ok() && file->inode.type == FileType::directory) co_return Code::is_directory;
  if (file.ok()) CO_RETURN_IF_ERROR(check(options.change.only_if, file->inode));
  co_return co_await upload(std::move(path), std::move(order), std::move(prefix), source, options);
}

Task<Result<Inode>> FileEditor::upload(std::string path, EditRequest order, StreamPrefix prefix, ByteSource& source,
                                       const StoreOptions& options) {
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await files_.open_upload(path, options.replicas, options.record_timeout));
  CO_RETURN_IF_ERROR(storable(opened.policy));
  UploadRun run(env_, files_, holders_, opened, options);
  // Chunks begin where those of a file that is stored as a whole would begin.
  const std::uint64_t offset = order.ranges.size() == 1 ? order.ranges.front().offset : 0;
  auto stored = co_await run.add_all(std::move(prefix), source, offset);
  stats_ = run.stats();
  co_await run.stop();
  Result<Inode> edited(Code::cancelled);
  if (stored.ok()) {
    if (order.ranges.size() == 1) order.ranges.front().length = stored->size;
    order.manifest = std::move(*stored);
    order.upload = opened.upload;
    edited = co_await files_.edit(std::move(path), std::move(order), options.change);
    if (edited.ok() || edited.is(Code::outcome_unknown)) co_return edited;
  } else {
    edited = stored.error();
  }
  (void)(co_await files_.abort_upload(opened.upload, kAbortTimeout)).ok();
  co_return edited;
}

}  // namespace vnetfs::node
