// Changing a file by appending to its write log.
#include "node/model/schema/upload_series.h"
#include "node/server/service/file_edit.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

namespace {

// In smaller files, and for fewer patches, putting them into their places changes few manifest nodes.
constexpr std::uint64_t kLoggedFileMin = 16 * kMiB;
constexpr std::size_t kLoggedPatchesMin = 5;

}  // namespace

// What one change appends to a log.
struct FileService::Edit::LogAppend {
  WriteLog log;
  std::uint64_t end = 0;  // the position behind all that was added
  ByteVector bytes;       // not in chunks yet; they follow the extents
  Extents extents;

  void add_entry(std::uint64_t offset, std::uint64_t length, bool hole) {
    if (length == 0) return;
    log.recent.push_back(LogEntry{offset, length, end, hole});
    if (!hole) end += length;
  }
  void add_patches(const Patches& patches) {
    for (const auto& [offset, patch] : patches.all()) {
      add_entry(offset, patch.size(), false);
      bytes.insert(bytes.end(), patch.begin(), patch.end());
    }
  }
  void add_index_block() {
    const ByteVector block = encode(log.recent);
    log.blocks.push_back(IndexBlock{end, block.size()});
    log.recent.clear();
    bytes.insert(bytes.end(), block.begin(), block.end());
    end += block.size();
  }
  Task<Status> store_bytes(UploadRun& run) {
    if (bytes.empty()) co_return Status();
    MemorySource source(bytes);
    CO_RETURN_IF_ERROR(co_await run.add_stream(ByteVector(), 0, source, 0, &extents, nullptr));
    bytes.clear();
    co_return Status();
  }
};

bool FileService::Edit::begins_log(const Inode& inode, const Patches& patches) {
  const std::uint64_t size = inode.manifest->size;
  return size >= kLoggedFileMin && size <= chunker::kFileSizeMax / 2 && patches.all().size() >= kLoggedPatchesMin;
}

// Each attempt needs an upload of its own, since it continues the series from the number that it has found.
Task<Result<UploadRun*>> FileService::Edit::uploading_in_series(const Inode& inode, bool for_log) {
  co_await stop_series(false);
  const Id id = next_in_series(inode.uploads, env_.random());
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await service_.open_own_upload(target_.directory.id, target_.name, id,
                                                                             caller_.tenant(), left()));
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
Task<Status> FileService::Edit::log_change(LogAppend& append, UploadRun& run, std::uint64_t old_size,
                                           std::uint64_t size) {
  CO_RETURN_IF_ERROR(co_await append.store_bytes(run));
  CO_RETURN_IF_ERROR(co_await find_new_extents());
  if (size < old_size) append.add_entry(size, old_size - size, true);
  for (const FileRange& hole : request_.holes)
    if (hole.offset < size) append.add_entry(hole.offset, end_of_hole(hole, size) - hole.offset, true);
  for (const FileRange& range : ranges_) append.add_entry(range.offset, range.length, false);
  append.extents.insert(append.extents.end(), new_extents_->begin(), new_extents_->end());
  co_return Status();
}

Task<Result<NewContent>> FileService::Edit::apply_in_log(OpenedFile file, Patches patches, bool collected,
                                                         std::uint64_t size, std::uint64_t end) {
  const Inode& inode = file.inode;
  const std::uint64_t stored_size = inode.manifest->size;
  LogAppend append;
  if (patches.has_logged()) {
    append.log = std::move(*patches.log);
  } else {
    append.log.id = env_.random().next();
    append.log.base = stored_size;
  }
  if (log_fill(append.log, inode) >= 100) {
    waits_ = Wait::compaction;
    co_return Error(Code::busy, "the write log of the file is full");
  }
  append.end = append.log.position_of(stored_size);
  Result<UploadRun*> run = Code::internal;
  if (collected) run = co_await uploading_in_series(inode, true);
  if (!collected) run = co_await uploading();
  if (!run.ok()) co_return run.error();
  append.add_patches(patches);
  if (!collected) CO_RETURN_IF_ERROR(co_await log_change(append, **run, inode.size, size));
  const bool many = append.log.recent.size() > kLogRecentMax || env_.buggify("edit: write an index block");
  if (many) append.add_index_block();
  CO_RETURN_IF_ERROR(co_await append.store_bytes(**run));
  ManifestChanges changes(service_.edited_nodes_, *inode.manifest);
  CO_RETURN_IF_ERROR(co_await replace(changes, stored_size, stored_size, append.extents));
  std::vector<chunker::ManifestNode> nodes = changes.new_nodes();
  for (const chunker::ManifestNode& node : nodes) service_.edited_nodes_.keep(node.id, node.bytes);
  NewContent content;
  if (collected) content.added = list_of_chunks(append.extents, nodes);
  CO_RETURN_IF_ERROR(co_await (*run)->add_nodes(std::move(nodes)));
  CO_RETURN_IF_ERROR(co_await (*run)->finish());
  content.manifest = changes.manifest();
  append.log.manifest = content.manifest->etag;
  Patches rest;
  rest.log = std::move(append.log);
  content.patches = rest.encode();
  content.size = end;
  // It must differ from that of every other content: a hole leaves the manifest as it is.
  ByteVector changed = content.patches;
  Encoder encoder(changed);
  encoder(inode.etag, end);
  content.etag = chunker::etag_of_inline(changed);
  content.upload = (*run)->opened().upload;
  content.keeps_uploads = true;
  logged_ = true;
  co_return content;
}

}  // namespace vnetfs::node
