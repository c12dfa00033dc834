// What the operations of FUSE share.
#pragma once

#include <fcntl.h>

#include <cerrno>

#include "tools/mount/fuse_server.h"
#include "tools/mount/fuse_text.h"
#include "tools/mount/privileges.h"

namespace vnetfs::mount {

inline FuseServer& server_of(fuse_req_t request) { return *static_cast<FuseServer*>(fuse_req_userdata(request)); }
// What the arguments of libfuse point to is gone when its callback returns.
inline std::string owned(const char* name) { return name; }
inline auto owned(std::integral auto number) { return number; }
template <class T>
T owned(T* pointer) {
  return pointer != nullptr ? *pointer : T();
}

// The callback of libfuse for an operation: starts the task that replies, with copies of the arguments.
template <auto operation, class... Rest>
void start_task(fuse_req_t request, fuse_ino_t number, Rest... rest) {
  FuseServer& server = server_of(request);
  server.start(request, operation(server, request, server.inode(number), owned(rest)...));
}

// Makes a reply that gives the kernel a reference to the inode. If it fails, forget `ino` once.
inline fuse_entry_param tell_kernel(FuseServer& server, node::MountedInode& inode) {
  const KernelInodes::Handle handle = server.inodes().tell(inode);
  return {.ino = handle.number, .generation = handle.generation};
}

// Replies with an error number, which does not count as a failure of the mount.
inline void refuse(fuse_req_t request, int number) { fuse_reply_err(request, number); }

inline void fail(fuse_req_t request, const Error& error) {
  const int number = errno_of(error);
  // Others, such as ENOENT, are ordinary answers.
  if (number == EIO || number == ETIMEDOUT || number == ENOSPC || number == EDQUOT)
    ++server_of(request).counts().errors;
  fuse_reply_err(request, number);
}
inline void reply_status(fuse_req_t request, const Status& status) {
  if (!status.ok()) return fail(request, status.error());
  fuse_reply_err(request, 0);
}

// Refuses a range that ends beyond the largest size of a file. Once buffered, it would keep all changes from being
// stored.
inline bool too_large(fuse_req_t request, off_t offset, std::uint64_t length) {
  if (static_cast<std::uint64_t>(offset) + length <= chunker::kFileSizeMax) return false;
  fuse_reply_err(request, EFBIG);
  return true;
}

inline node::FileUse& use_of(fuse_req_t request, const fuse_file_info& info) {
  return server_of(request).descriptors().at<node::FileUse>(info.fh);
}

// Gives the kernel a number for a file or directory. An interrupted caller does not learn of it, and so never releases
// it.
template <class T>
void reply_opened(fuse_req_t request, fuse_file_info info, std::unique_ptr<T> opened) {
  DescriptorTable& descriptors = server_of(request).descriptors();
  info.fh = descriptors.add(std::move(opened));
  if (fuse_reply_open(request, &info) != 0) descriptors.erase(info.fh);
}

// Replies with the bytes, or with their number if the kernel has offered no space.
inline void reply_bytes(fuse_req_t request, ByteView bytes, std::size_t size_max) {
  if (size_max == 0) {
    fuse_reply_xattr(request, bytes.size());
  } else if (bytes.size() > size_max) {
    fuse_reply_err(request, ERANGE);
  } else {
    fuse_reply_buf(request, reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }
}

// Names, with the inode numbers and types of their files. The kernel looks a name up when it needs more.
class DirectoryReply {
 public:
  DirectoryReply(fuse_req_t request, std::size_t size_max) : request_(request), bytes_(size_max) {}

  // Returns false if there is no space for it. `next`: the position behind it.
  bool add(const char* name, const node::FileStatus& status, off_t next) {
    const struct stat shown = stat_of(status);
    const std::size_t left = bytes_.size() - used_;
    const std::size_t size = fuse_add_direntry(request_, bytes_.data() + used_, left, name, &shown, next);
    if (size <= left) used_ += size;
    return size <= left;
  }
  bool empty() const { return used_ == 0; }
  void send() { fuse_reply_buf(request_, bytes_.data(), used_); }

 private:
  fuse_req_t request_;
  std::vector<char> bytes_;
  std::size_t used_ = 0;
};

// A name that is too long is refused here: the cluster does not distinguish it from other invalid names.
inline bool too_long(fuse_req_t request, const std::string& name) {
  if (name.size() <= kNameMax) return false;
  fuse_reply_err(request, ENAMETOOLONG);
  return true;
}

inline fuse_entry_param entry_of(FuseServer& server, const node::Mount::Entry& entry) {
  fuse_entry_param out = tell_kernel(server, *entry.inode);
  const auto shown = server.attributes().show(*entry.inode, entry.status, KernelAttributes::Reply::to_kernel);
  out.attr = shown.attributes;
  out.attr_timeout = shown.timeout;
  out.entry_timeout = server.attributes().name_timeout(*entry.inode);
  return out;
}

inline node::NewInode new_inode(fuse_req_t request, node::FileType type, mode_t mode) {
  const fuse_ctx& program = *fuse_req_ctx(request);
  return {.type = type, .mode = mode & node::kModeMask, .uid = program.uid, .gid = program.gid};
}

inline void note_read(FuseServer& server, node::OpenFiles::Use& use, int flags) {
  if (server.options().access_times && (flags & O_NOATIME) == 0) server.files().access_times().note_read(use.inode());
}

inline Writer writer_of(fuse_req_t request) { return {fuse_req_ctx(request)->uid, fuse_req_ctx(request)->pid}; }

// Removes what the program's change of the content takes away from the file, as the mount knows it now.
Task<Status> drop_privileges(FuseServer& server, fuse_req_t request, node::OpenFiles::Use& use);

// The kernel tells only one group of the program with its request.
bool is_in_group(fuse_req_t request, std::uint32_t gid);

// Records how a file is being opened, and decides whether its reads and writes bypass the kernel's pages.
void note_opened(fuse_req_t request, fuse_file_info& info, node::OpenFiles::Use& use);

void add_open_operations(fuse_lowlevel_ops& operations);
void add_write_operation(fuse_lowlevel_ops& operations);
void add_interception_operation(fuse_lowlevel_ops& operations);
void add_lock_operations(fuse_lowlevel_ops& operations);

// Call it last: it takes the requests that concern the trash, and passes the others on.
void add_trash_operations(fuse_lowlevel_ops& operations);

}  // namespace vnetfs::mount
