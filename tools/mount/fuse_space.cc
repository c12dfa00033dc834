// fallocate(), and storing all files.
#include <linux/falloc.h>

#include "tools/mount/fuse_requests.h"

namespace vnetfs::mount {

namespace {

Task<Status> change_range(FuseServer& server, node::OpenFiles::Use& use, int mode, node::Mount::Allocation range) {
  node::OpenFiles& files = server.files().files();
  if ((mode & FALLOC_FL_PUNCH_HOLE) == 0) {
    // While the nodes do not tell their space, the range is assumed to fit.
    auto space = co_await server.options().space();
    if (space.is(Code::cancelled)) co_return space.error();
    if (space.ok()) range.free = space->capacity - std::min(space->capacity, space->used);
    CO_RETURN_IF_ERROR(co_await server.files().allocate(use, range));
  }
  if ((mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) == 0) co_return Status();
  files.punch(use, range.offset, range.length);
  co_return co_await files.leases().publish(use.inode());
}

Task<void> reply_when_done(fuse_req_t request, Task<Status> task) { reply_status(request, co_await std::move(task)); }

void on_fallocate(fuse_req_t request, fuse_ino_t, int mode, off_t offset, off_t length, fuse_file_info* info) {
  if (too_large(request, offset, static_cast<std::uint64_t>(length))) return;
  if ((mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0)
    return fail(request, Error(Code::unsupported));
  node::Mount::Allocation range;
  range.offset = static_cast<std::uint64_t>(offset);
  range.length = static_cast<std::uint64_t>(length);
  range.keep_size = (mode & FALLOC_FL_KEEP_SIZE) != 0;
  FuseServer& server = server_of(request);
  server.start(request, reply_when_done(request, change_range(server, use_of(*info), mode, range)));
}

// The kernel does not pass sync() and syncfs() on, so fsync() of the mount point takes their place.
void on_fsyncdir(fuse_req_t request, fuse_ino_t number, int, fuse_file_info*) {
  FuseServer& server = server_of(request);
  server.start(request, reply_when_done(request, server.files().sync(server.inode(number))));
}

}  // namespace

void add_space_operations(fuse_lowlevel_ops& operations) {
  operations.fallocate = on_fallocate;
  operations.fsyncdir = on_fsyncdir;
}

}  // namespace vnetfs::mount
