// Writing. The kernel splits a write that goes through its pages at the end of a page that it has not read, and another
// machine could append between the parts. So files that are opened for appending bypass the pages. For such a direct
// write, the mount does what the kernel does for others: it keeps the pages current, and syncs.
#include <fcntl.h>

#include "tools/mount/fuse_requests.h"

namespace vnetfs::mount {

namespace {

struct KernelWrite {
  node::OpenFiles::WritePosition place;
  bool direct = false;
  bool syncs = false;
  bool by_program = false;  // rather than by the kernel, for mmap()
};

bool outdates_pages(const node::OpenFile& file, const KernelWrite& write) {
  return write.direct && write.place.offset < file.watch.uncached_from;
}

void reply_written(fuse_req_t request, std::size_t size) {
  server_of(request).counts().bytes_written += size;
  fuse_reply_write(request, size);
}

Task<void> write_slowly(FuseServer& server, fuse_req_t request, node::OpenFiles::Use& use, KernelWrite write,
                        ByteVector bytes) {
  // Without a lease, another machine may have changed the size or the mode.
  if (write.by_program && !server.open_files().leases().may_buffer(use.inode())) {
    const auto current = co_await server.open_files().status(use.inode(), node::DropPages::later);
    if (!current.ok()) co_return fail(request, current.error());
  }
  if (write.by_program) {
    const Status dropped = co_await drop_privileges(server, request, use);
    if (!dropped.ok()) co_return fail(request, dropped.error());
  }
  const std::size_t size = bytes.size();
  Status written = co_await server.open_files().write(use, write.place, std::move(bytes));
  // The bytes may be buffered although the write fails.
  if (outdates_pages(*use, write)) {
    use->watch.uncached_from = write.place.offset;
    co_await server.drop_pages_from(use.inode(), static_cast<off_t>(write.place.offset));
  }
  if (written.ok() && write.syncs) written = co_await server.open_files().sync(use);
  if (!written.ok()) co_return fail(request, written.error());
  reply_written(request, size);
}

void on_write(fuse_req_t request, fuse_ino_t, const char* data, std::size_t size, off_t offset, fuse_file_info* info) {
  if (too_large(request, offset, size)) return;
  FuseServer& server = server_of(request);
  node::OpenFiles::Use& use = use_of(request, *info);
  const ByteView bytes = as_bytes(std::string_view(data, size));
  // After an asynchronous write with O_DIRECT, only the new time makes the kernel drop pages that were read meanwhile.
  const bool through_pages = (info->flags & O_DIRECT) == 0 || info->writepage != 0;
  const std::uint64_t end = std::max(use->size(), static_cast<std::uint64_t>(offset) + size);
  server.attributes().note_written(use.inode(), through_pages ? end : 0);
  KernelWrite write;
  write.place.offset = static_cast<std::uint64_t>(offset);
  write.place.append = (info->flags & O_APPEND) != 0 && info->writepage == 0;
  write.direct = use.direct && info->writepage == 0;
  if (write.direct) {
    write.syncs = (info->flags & O_DSYNC) != 0;
  } else {
    use->watch.uncached_from = UINT64_MAX;
  }
  write.by_program = info->writepage == 0;
  if (write.by_program && through_pages && !write.direct) write.place.thread = fuse_req_ctx(request)->pid;
  const bool privileged = write.by_program && without_privileges(*use, writer_of(request));
  const bool waits = write.syncs || privileged || outdates_pages(*use, write);
  if (!waits && server.open_files().try_write(use, write.place, bytes)) return reply_written(request, size);
  server.start(request, write_slowly(server, request, use, std::move(write), to_vector(bytes)));
}

}  // namespace

Task<Status> drop_privileges(FuseServer& server, fuse_req_t request, node::OpenFiles::Use& use) {
  std::optional<node::AttributeChange> change = without_privileges(*use, writer_of(request));
  if (!change) co_return Status();
  // The thread that drops pages may wait for those that this request has locked.
  CO_RETURN_IF_ERROR(
      co_await server.files().set(use.inode(), std::move(*change), std::nullopt, std::nullopt, node::DropPages::later));
  server.outdate_request(use.inode());
  co_return Status();
}

void note_opened(fuse_req_t request, fuse_file_info& info, node::OpenFiles::Use& use) {
  use.open_flags = info.flags;
  use.opener = fuse_req_ctx(request)->pid;
  if ((info.flags & O_ACCMODE) == O_RDWR) use->interception.mappable = true;
  use.direct = (info.flags & O_APPEND) != 0 && (info.flags & O_ACCMODE) != O_RDONLY;
  info.direct_io = use.direct ? 1 : 0;
}

void add_write_operation(fuse_lowlevel_ops& operations) { operations.write = on_write; }

}  // namespace vnetfs::mount
