// copy_file_range(): the target refers to the chunks of the source, so that hardly any data is transferred.
#include <algorithm>

#include "node/client/mount/open_files.h"
#include "node/client/transfer/joined_ranges.h"

namespace vnetfs::node {

namespace {

// Writes the range of the source into the file at `path`.
Task<Result<Inode>> write_by_reference(Env& env, MountClient& client, ChunkHolders& holders, SourceRange source,
                                       std::string path, std::uint64_t offset) {
  MetadataClient& files = client.files();
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await files.open_upload(path, 0, client.timeout()));
  EditRequest order;
  order.upload = upload.upload;
  FileRange& range = order.ranges.emplace_back();
  range.offset = offset;
  range.length = source.length;
  StoreOptions options;
  options.record_timeout = client.timeout();
  Result<chunker::Manifest> joined = Code::unsupported;
  if (storable(upload.policy).ok()) {
    UploadRun run(env, files, holders, upload, options);
    RangeJoiner joiner(env, files, holders, run, client.timeout());
    std::vector<SourceRange> one(1, source);
    joined = co_await joiner.join(std::move(one));
    co_await run.stop();
  }
  Result<Inode> edited = Code::internal;
  if (joined.ok()) {
    order.manifest = std::move(*joined);
    edited = co_await files.edit(std::move(path), std::move(order), client.names().change(client.timeout()));
    if (edited.ok() || edited.is(Code::outcome_unknown)) co_return edited;
  } else {
    edited = joined.error();
  }
  (void)(co_await files.abort_upload(upload.upload, kAbortTimeout)).ok();
  co_return edited;
}

}  // namespace

Task<Status> OpenFiles::prepare_copy(FileUse& use) {
  CO_RETURN_IF_ERROR(co_await write_back_.store(use.inode()));
  // The requests would recall it.
  CO_RETURN_IF_ERROR(co_await leases_.await_no_lease(use));
  if (locks_.lost_locks(*use)) co_return locks_.locks_lost();
  if (use->handle.empty() || !is_recent(use.inode())) co_return co_await refresh(use.inode(), DropPages::later);
  co_return Status();
}

Task<Result<std::uint64_t>> OpenFiles::copy(FileUse& from, std::uint64_t from_offset, FileUse& to,
                                            std::uint64_t to_offset, std::uint64_t length) {
  if (from_offset >= from->size() || (!from->inode.manifest && from->size() <= kInlineMax)) co_return Code::unsupported;
  auto is_whole = [&] { return from_offset == 0 && to_offset == 0 && length >= from->size() && to->size() == 0; };
  // The requests would cost more than the bytes.
  if (!is_whole() && std::min(length, from->size() - from_offset) <= kInlineMax) co_return Code::unsupported;
  CO_RETURN_IF_ERROR(co_await prepare_copy(from));
  CO_RETURN_IF_ERROR(co_await prepare_copy(to));
  if (!from->inode.manifest || from_offset >= from->inode.size) co_return Code::unsupported;
  SourceRange source;
  source.path = from->handle;
  source.version = from->inode.version;
  source.offset = from_offset;
  source.length = std::min(length, from->inode.size - from_offset);
  std::string target = to->locked_handle();
  const bool whole = is_whole() && target.empty();
  if (target.empty()) target = to->handle;
  const Instant asked = env_.now();
  Result<Inode> copied = Code::internal;
  if (whole) {
    copied = co_await client_.names().copy(source.path, std::move(target), client_.timeout());
  } else {
    copied = co_await write_by_reference(env_, client_, holders_, source, std::move(target), to_offset);
  }
  // The kernel copies the bytes if the source is being changed, if a file was renamed while it was open, and if the
  // access key may not refer to parts of chunks.
  if (copied.is(Code::not_found) || copied.is(Code::stale) || copied.is(Code::permission_denied))
    co_return Code::unsupported;
  if (!copied.ok()) co_return copied.error();
  LookedUp found;
  found.inode = std::move(*copied);
  found.handle = to->handle;
  if (learn(to.inode(), std::move(found), asked)) {
    to.inode().cached = to->inode.etag;
    group_.spawn(drop_pages(to.inode()));
  }
  co_return source.length;
}

}  // namespace vnetfs::node
