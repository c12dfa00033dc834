// copy_file_range(): the target refers to the chunks of the source, so that hardly any data is transferred.
#include <algorithm>

#include "node/client/mount/open_files.h"

namespace vnetfs::node {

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
    StoreOptions options;
    options.record_timeout = options.change.timeout = client_.timeout();
    Storer storer(env_, client_.files(), holders_);
    copied = co_await storer.write_range(std::move(target), to_offset, source, std::move(options));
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
