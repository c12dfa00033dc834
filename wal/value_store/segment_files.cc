#include "wal/value_store/segment_files.h"

namespace vnetfs::wal::values {

Task<Result<std::shared_ptr<File>>> SegmentFiles::open(std::shared_ptr<Segment> segment) {
  if (segment->file) co_return opened(*segment);
  OpenOptions options;
  options.read_only = segment->sealed;
  CO_ASSIGN_OR_RETURN(auto file, co_await env_.disk().open(segment->path, options));
  // The segment was deleted meanwhile, so this file serves a single read and is not counted.
  if (!catalog_.exists(segment->number)) co_return std::shared_ptr<File>(std::move(file));
  if (!segment->file) {  // unless a concurrent call has opened it
    make_space();
    segment->file = std::move(file);
    ++open_;
  }
  co_return opened(*segment);
}

Task<Status> SegmentFiles::create(std::shared_ptr<Segment> segment) {
  OpenOptions options;
  options.create = true;
  options.exclusive = true;
  options.streamed = true;
  CO_ASSIGN_OR_RETURN(auto file, co_await env_.disk().open(segment->path, options));
  make_space();
  segment->file = std::move(file);
  ++open_;
  segment->used_at = ++ticks_;
  co_return Status();
}

void SegmentFiles::close(Segment& segment) {
  if (!segment.file) return;
  segment.file.reset();
  --open_;
}

void SegmentFiles::make_space() {
  while (open_ >= open_max_) {
    Segment* oldest = nullptr;
    for (auto& segment : catalog_.segments()) {
      bool closable = segment->file && segment->file.use_count() == 1 && segment->sealed && !segment->dirty &&
                      segment->durable >= segment->end;
      if (closable && (!oldest || segment->used_at < oldest->used_at)) oldest = segment.get();
    }
    if (!oldest) return;
    close(*oldest);
  }
}

}  // namespace vnetfs::wal::values
