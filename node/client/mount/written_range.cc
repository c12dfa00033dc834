#include "node/client/mount/written_range.h"

#include <algorithm>

namespace vnetfs::node {

void WrittenRange::extend(std::uint64_t end) {
  if (end <= end_) return;
  CHECK(!finished_ && end <= changes_->end());
  end_ = end;
  changed_.notify_all();
}

void WrittenRange::finish(const WriteBuffer& changes) {
  changes_ = &changes;
  CHECK(changes.end() >= end_);
  end_ = changes.end();
  finished_ = true;
  changed_.notify_all();
}

void WrittenRange::abandon() {
  changes_ = nullptr;
  finished_ = true;
  changed_.notify_all();
}

Task<Result<Piece>> WrittenRange::read(MutableBytes into) {
  while (next_ == end_ && !finished_) CO_RETURN_IF_ERROR(co_await changed_.notified());
  // The changes of a file that was removed meanwhile are discarded.
  if (changes_ == nullptr || changes_->empty()) co_return Error(Code::stale, "the file was moved or removed");
  Piece piece{.bytes = std::min<std::uint64_t>(into.size(), end_ - next_)};
  changes_->apply(next_, into.first(piece.bytes));
  next_ += piece.bytes;
  co_return piece;
}

}  // namespace vnetfs::node
