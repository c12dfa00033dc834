// Changing the manifest of a file.
#include <algorithm>
#include <set>

#include "node/client/transfer/file_reader.h"
#include "node/server/service/extent_queue.h"
#include "node/server/service/file_edit.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kExtentsPerStep = 1024;
// A block that consists of more extents than this is written as a whole with the next change, so that it can be read
// quickly, and chunks of which only a little is in use can be erased.
constexpr std::uint64_t kBlock = 1 * kMiB;
constexpr std::size_t kBlockExtentsMax = 64;
constexpr std::size_t kBlocksAtOnce = 8;

}  // namespace

Task<Result<NewContent>> FileService::Edit::apply_in_chunks(OpenedFile file, Patches patches, std::uint64_t size) {
  const bool edits = file.inode.manifest.has_value();
  chunker::Manifest base;
  if (edits) base = *file.inode.manifest;
  const bool converts = !edits && file.content && !file.content->empty();
  if (converts) {
    CO_ASSIGN_OR_RETURN(base, co_await in_chunks(std::move(*file.content)));
  }
  ManifestChanges changes(service_.edited_nodes_, std::move(base));
  blocks_bytes_ = 0;
  UploadRun* run = nullptr;
  Extents written;
  if (!patches.empty()) {
    Task<Result<UploadRun*>> upload = folding_ ? uploading_in_series(file.inode, false) : uploading();
    CO_ASSIGN_OR_RETURN(run, co_await std::move(upload));
    CO_ASSIGN_OR_RETURN(patches, co_await with_whole_blocks(file, std::move(patches)));
    CO_RETURN_IF_ERROR(co_await write_patches(changes, std::move(patches), *run, written));
  }
  CO_RETURN_IF_ERROR(co_await resize(changes, file.inode.size));
  if (!folding_) CO_RETURN_IF_ERROR(co_await change_manifest(changes, size));
  std::vector<chunker::ManifestNode> nodes = changes.new_nodes();
  for (const chunker::ManifestNode& node : nodes) service_.edited_nodes_.keep(node.id, node.bytes);
  NewContent content = NewContent::in_chunks(changes.manifest(), request_.upload);
  if (folding_) content.added = list_of_chunks(written, nodes);
  if (!folding_ && (run_ || !nodes.empty())) {
    CO_ASSIGN_OR_RETURN(run, co_await uploading());
  }
  if (run != nullptr) {
    CO_RETURN_IF_ERROR(co_await run->add_nodes(std::move(nodes)));
    CO_RETURN_IF_ERROR(co_await run->finish());
    content.upload = run->opened().upload;
  }
  content.keeps_uploads = edits;
  co_return content;
}

// Adds the whole content of blocks with many extents that the patches change.
Task<Result<Patches>> FileService::Edit::with_whole_blocks(const OpenedFile& file, Patches patches) {
  const std::uint64_t stored_size = file.inode.manifest->size;
  std::set<std::uint64_t> blocks;
  for (const auto& [offset, bytes] : patches.all()) blocks.insert(offset / kBlock);
  FileReader reader(env_, files_, *service_.options_.holders, file);
  chunker::ManifestReader manifest(service_.edited_nodes_, *file.inode.manifest);
  Patches whole;
  std::size_t written = 0;
  for (const std::uint64_t block : blocks) {
    const std::uint64_t begin = block * kBlock;
    if (begin >= stored_size || written == kBlocksAtOnce) break;
    const std::uint64_t length = std::min(kBlock, stored_size - begin);
    CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await manifest.find(begin, length, kBlockExtentsMax + 1));
    if (found.extents.size() <= kBlockExtentsMax) continue;
    blocks_bytes_ += 2 * length;  // as read, and as a patch
    CO_RETURN_IF_ERROR(memory_.resize(extents_bytes_ + blocks_bytes_));
    CO_ASSIGN_OR_RETURN(Buffer bytes, co_await reader.read(begin, length));
    whole.write(begin, bytes.view());
    ++written;
  }
  if (whole.empty()) co_return patches;
  for (const auto& [offset, bytes] : patches.all()) whole.write(offset, bytes);
  co_return whole;
}

// Stores the patches: large ones in chunks of their own, the others together.
Task<Status> FileService::Edit::write_patches(ManifestChanges& changes, Patches patches, UploadRun& run,
                                              Extents& written) {
  std::vector<FileRange> together;
  ByteVector joined;
  for (const auto& [offset, bytes] : patches.all()) {
    if (bytes.size() <= kPatchesMax) {
      together.push_back({.offset = offset, .length = bytes.size()});
      joined.insert(joined.end(), bytes.begin(), bytes.end());
      continue;
    }
    // A chunk for each block, so that it can be erased when the block is written anew.
    for (std::uint64_t at = 0; at < bytes.size();) {
      const std::uint64_t begin = offset + at;
      const std::uint64_t length = std::min<std::uint64_t>(kBlock - begin % kBlock, bytes.size() - at);
      Extents extents;
      MemorySource source(ByteView(bytes).subspan(at, length));
      CO_RETURN_IF_ERROR(co_await run.add_stream(ByteVector(), 0, source, begin, &extents, nullptr));
      written.insert(written.end(), extents.begin(), extents.end());
      CO_RETURN_IF_ERROR(co_await replace(changes, begin, begin + length, std::move(extents)));
      at += length;
    }
  }
  if (together.empty()) co_return Status();
  Extents extents;
  MemorySource source(joined);
  CO_RETURN_IF_ERROR(co_await run.add_stream(ByteVector(), 0, source, 0, &extents, nullptr));
  written.insert(written.end(), extents.begin(), extents.end());
  ExtentQueue queue(extents);
  for (const FileRange& range : together) {
    CO_RETURN_IF_ERROR(co_await replace(changes, range.offset, range.offset + range.length, queue.take(range.length)));
  }
  co_return Status();
}

Task<Status> FileService::Edit::replace(ManifestChanges& changes, std::uint64_t begin, std::uint64_t end,
                                        Extents extents) {
  CO_RETURN_IF_ERROR(co_await changes.replace(begin, end, std::move(extents)));
  co_return memory_.resize(extents_bytes_ + blocks_bytes_ + kNodeMemory * changes.new_bytes());
}

Task<Status> FileService::Edit::resize(ManifestChanges& changes, std::uint64_t size) {
  const std::uint64_t old_size = changes.manifest().size;
  if (size == old_size) co_return Status();
  Extents replacement;
  if (size > old_size) replacement.push_back(chunker::Extent::hole(size - old_size));
  co_return co_await replace(changes, std::min(size, old_size), old_size, std::move(replacement));
}

Task<Status> FileService::Edit::change_manifest(ManifestChanges& changes, std::uint64_t size) {
  CO_RETURN_IF_ERROR(co_await find_new_extents());
  CO_RETURN_IF_ERROR(co_await resize(changes, size));
  for (const FileRange& hole : request_.holes) {
    const std::uint64_t end = end_of_hole(hole, size);
    if (end <= hole.offset) continue;
    Extents punched(1, chunker::Extent::hole(end - hole.offset));
    CO_RETURN_IF_ERROR(co_await replace(changes, hole.offset, end, std::move(punched)));
  }
  ExtentQueue queue(*new_extents_);
  for (const FileRange& range : ranges_) {
    Extents written = queue.take(range.length);
    CO_RETURN_IF_ERROR(co_await replace(changes, range.offset, range.offset + range.length, std::move(written)));
  }
  co_return Status();
}

Task<Result<UploadRun*>> FileService::Edit::uploading() {
  if (run_) co_return run_.get();
  OpenedUpload opened;
  if (request_.upload) {
    CO_ASSIGN_OR_RETURN(Upload upload_record, co_await service_.chunks_.open_upload_record(*request_.upload, left()));
    CO_ASSIGN_OR_RETURN(opened.policy, co_await policy_in(service_.names().tree(), target_.directory.id, left()));
    opened.upload = *request_.upload;
    opened.policy.replicas = upload_record.wanted.replicas;
    opened.policy.chunks.code = upload_record.wanted.code;
    opened.required = upload_record.required;
  } else {
    CO_ASSIGN_OR_RETURN(opened, co_await service_.open_upload(caller_, path_, 0, left()));
  }
  StoreOptions options;
  options.record_timeout = left();
  run_ = std::make_unique<UploadRun>(env_, files_, *service_.options_.holders, std::move(opened), options);
  co_return run_.get();
}

void FileService::Edit::release_memory() {
  // The extents of bytes in the request are few.
  if (request_.manifest) new_extents_.reset();
  extents_bytes_ = blocks_bytes_ = 0;
  memory_.release();
}

// The extents of the new bytes. They are the same in every attempt.
Task<Status> FileService::Edit::find_new_extents() {
  if (new_extents_) co_return Status();
  Extents extents;
  if (!request_.bytes.empty()) {
    CO_ASSIGN_OR_RETURN(UploadRun * run, co_await uploading());
    MemorySource nothing((ByteView()));
    const std::uint64_t offset = ranges_.size() == 1 ? ranges_.front().offset : 0;
    CO_RETURN_IF_ERROR(co_await run->add_stream(request_.bytes, 0, nothing, offset, &extents, nullptr));
  }
  if (request_.manifest) {
    if (!manifest_checked_)
      CO_RETURN_IF_ERROR(co_await service_.check_manifest(caller_, *request_.manifest, *request_.upload, left()));
    manifest_checked_ = true;
    chunker::ManifestReader reader(service_.edited_nodes_, *request_.manifest);
    for (std::uint64_t at = 0; at < request_.manifest->size;) {
      const std::uint64_t rest = request_.manifest->size - at;
      CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await reader.find(at, rest, kExtentsPerStep));
      extents_bytes_ = (extents.size() + found.extents.size()) * kExtentMemory;
      CO_RETURN_IF_ERROR(memory_.resize(extents_bytes_ + blocks_bytes_));
      for (const chunker::FileExtent& placed : found.extents) extents.push_back(placed.extent);
      at = found.covered_to;
    }
  }
  new_extents_ = std::move(extents);
  co_return Status();
}

Task<Result<chunker::Manifest>> FileService::Edit::in_chunks(ByteVector content) {
  CO_ASSIGN_OR_RETURN(UploadRun * run, co_await uploading());
  MemorySource nothing((ByteView()));
  StreamPrefix all{.bytes = std::move(content)};
  co_return co_await run->add_all(std::move(all), nothing, 0);
}

}  // namespace vnetfs::node
