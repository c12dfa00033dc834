// Changing a file by appending to its write log, and storing its edits in chunks.
#include "node/model/schema/upload_series.h"
#include "node/server/service/file_edit.h"

namespace vnetfs::node {

namespace {

// Putting fewer ranges into their places changes few manifest nodes.
constexpr std::size_t kLoggedRangesMin = 5;

}  // namespace

bool FileService::Edit::goes_to_log(const Inode& file, const Patches& patches) {
  if (patches.has_logged()) return true;
  if (!file.manifest || file.size > chunker::kFileSizeMax / 2) return false;
  return patches.all().size() + ranges_.size() >= kLoggedRangesMin || env_.buggify("edit: begin a write log");
}

Task<Result<NewContent>> FileService::Edit::fold(ChangeTarget at, OpenedFile file) {
  target_ = std::move(at);
  folding_ = true;
  CO_ASSIGN_OR_RETURN(Patches patches, Patches::decode(*file.content));
  const std::uint64_t size = file.inode.size;
  // A recovery may have left nothing but empty edits.
  if (patches.empty() || goes_to_log(file.inode, patches))
    co_return co_await apply_in_log(std::move(file), std::move(patches), size, size);
  CO_ASSIGN_OR_RETURN(NewContent content, co_await apply_in_chunks(std::move(file), std::move(patches), size));
  // An empty log ties the content record to the manifest, whose ETag is not that of the file.
  Patches none;
  none.log = WriteLog{.manifest = content.manifest->etag, .base = size};
  content.patches = none.encode();
  co_return content;
}

Task<Result<UploadRun*>> FileService::Edit::uploading_in_series(const Inode& inode, bool for_log) {
  const Id id = next_in_series(inode.uploads, env_.random());
  CO_ASSIGN_OR_RETURN(OpenedUpload opened,
                      co_await service_.open_own_upload(target_.directory.id, target_.name, id, inode.tenant, left()));
  // Its chunks are read in small parts.
  if (for_log) opened.policy.chunks.compression = chunker::Compression::none;
  StoreOptions options;
  options.record_timeout = left();
  series_run_ = std::make_unique<UploadRun>(env_, files_, *service_.options_.holders, std::move(opened), options);
  co_return series_run_.get();
}

Task<void> FileService::Edit::stop_series(bool committed) {
  if (!series_run_) co_return;
  co_await series_run_->stop();
  if (!committed) (void)(co_await files_.abort_upload(series_run_->opened().upload, kAbortTimeout)).ok();
  series_run_.reset();
}

// Adds the change, which is not among the patches, behind them.
Task<Status> FileService::Edit::log_change(LogAppend& append, std::uint64_t old_size, std::uint64_t size) {
  CO_RETURN_IF_ERROR(co_await find_new_extents());
  if (size < old_size) append.add_hole(size, old_size - size);
  for (const FileRange& hole : request_.holes)
    if (hole.offset < size) append.add_hole(hole.offset, end_of_hole(hole, size) - hole.offset);
  // The manifest holds them once more.
  CO_RETURN_IF_ERROR(memory_.resize(extents_bytes_ + kNodeMemory * new_extents_->size() * chunker::kRecordSize));
  co_return co_await append.add_ranges(ranges_, *new_extents_);
}

Task<Result<NewContent>> FileService::Edit::apply_in_log(OpenedFile file, Patches patches, std::uint64_t size,
                                                         std::uint64_t end) {
  const Inode& inode = file.inode;
  Task<Result<UploadRun*>> upload = folding_ ? uploading_in_series(inode, true) : uploading();
  CO_ASSIGN_OR_RETURN(UploadRun* const run, co_await std::move(upload));
  LogAppend append(env_, service_.edited_nodes_, *run, *inode.manifest, patches);
  if (!folding_) CO_RETURN_IF_ERROR(co_await log_change(append, inode.size, size));
  CO_ASSIGN_OR_RETURN(NewContent content, co_await append.finish());
  // Its upload may have chunks of earlier attempts.
  if (!folding_) content.added.reset();
  content.size = end;
  // It must differ from that of every other content: a hole leaves the manifest as it is.
  ByteVector changed = content.patches;
  Encoder encoder(changed);
  encoder(inode.etag, end);
  content.etag = chunker::etag_of_inline(changed);
  content.keeps_uploads = true;
  co_return content;
}

}  // namespace vnetfs::node
