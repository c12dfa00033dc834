#include "chunker/pipeline.h"

#include <algorithm>
#include <utility>

#include "base/block_allocator.h"
#include "base/check.h"
#include "base/yield.h"

namespace vnetfs::chunker {
namespace {

static_assert(Pipeline::kWindowDefault <= kUnusedBlockBytesMax / 2,
              "the next pipeline should reuse the blocks of the last one");

// Most content-defined chunks are near the average, and few exceed twice the average.
std::size_t buffer_size_for(const CutPolicy& cut) {
  return cut.kind == Cutting::fixed ? cut.average : std::min(2 * cut.average, cut.maximum);
}

}  // namespace

Pipeline::Pipeline(Loop& loop, Pool& pool, const Policy& policy, const Options& options)
    : loop_(loop),
      policy_(policy),
      salt_(options.salt),
      computes_ids_(options.computes_ids),
      buffer_size_(std::min(buffer_size_for(policy.cut), options.expected_bytes + 1)),
      cutter_(policy.cut),
      chunk_begin_(options.file_offset),
      window_(loop, pool, options.window, [](const ReadyChunk& ready) { return ready.chunk.memory; }) {
  CHECK(validate(policy).ok());
}

std::size_t Pipeline::buffer_memory() const {
  const bool is_short = buffer_size_ < buffer_size_for(policy_.cut) && (!buffer_ || buffer_->size() < buffer_size_);
  return is_short ? buffer_size_ : cutter_.chunk_max();
}

Buffer Pipeline::space() {
  if (!buffer_) buffer_.emplace(buffer_size_);
  if (buffer_->free_space().empty()) {
    ChunkBuffer larger(cutter_.chunk_max());
    larger.append(buffer_->plain());
    *buffer_ = std::move(larger);
  }
  return buffer_->free_part(kPieceMax);
}

Task<Status> Pipeline::commit(std::size_t count) {
  if (abandoned_) co_return Code::cancelled;
  CHECK(buffer_.has_value());
  std::size_t begin = buffer_->size();
  buffer_->append(count);
  while (buffer_) {
    std::optional<std::size_t> cut = cutter_.scan(buffer_->plain().subspan(begin));
    if (!cut) break;
    std::optional<ChunkBuffer> rest;
    std::size_t end = begin + *cut;
    if (end < buffer_->size()) {
      rest.emplace(std::max(buffer_size_, buffer_->size() - end));
      rest->append(buffer_->plain().subspan(end));
      buffer_->truncate(end);
    }
    CO_RETURN_IF_ERROR(co_await emit());
    buffer_ = std::move(rest);
    begin = 0;
  }
  co_return Status();
}

Task<Status> Pipeline::write(ByteView bytes) {
  while (!bytes.empty()) {
    MutableBytes to = space().writable();
    std::size_t count = std::min(to.size(), bytes.size());
    std::memcpy(to.data(), bytes.data(), count);
    bytes = bytes.subspan(count);
    CO_RETURN_IF_ERROR(co_await commit(count));
    co_await yield(loop_);
  }
  co_return Status();
}

Task<Status> Pipeline::finish() {
  if (abandoned_) co_return Code::cancelled;
  if (buffer_ && buffer_->size() > 0) CO_RETURN_IF_ERROR(co_await emit());
  buffer_.reset();
  window_.finish();
  co_return Status();
}

void Pipeline::abandon() {
  abandoned_ = true;
  window_.abandon();
}

Task<Status> Pipeline::emit() {
  PackOptions options{
      .compression = policy_.compression, .file_offset = chunk_begin_, .salt = salt_, .computes_id = computes_ids_};
  chunk_begin_ += buffer_->size();
  const std::size_t weight = packing_memory(*buffer_, policy_.compression);
  auto work = [buffer = std::move(*buffer_), options]() mutable {
    return ReadyChunk{.chunk = pack(std::move(buffer), options)};
  };
  std::move_only_function<ReadyChunk()> job(std::move(work));
  buffer_.reset();
  Status put = co_await window_.put(weight, std::move(job));
  // A chunk is missing now, so the stream is incomplete.
  if (!put.ok()) abandon();
  co_return put;
}

Task<Result<std::optional<ReadyChunk>>> Pipeline::next() {
  CO_ASSIGN_OR_RETURN(auto taken, co_await window_.next());
  if (!taken) co_return std::nullopt;
  taken->value.share = std::move(taken->share);
  co_return std::move(taken->value);
}

Task<void> Pipeline::stop() { return window_.drain(); }

}  // namespace vnetfs::chunker
