// The attributes in replies to the kernel, and how long it may use them.
#pragma once

#include <sys/stat.h>

#include "base/lru_cache.h"
#include "node/client/mount/mount.h"

namespace vnetfs::mount {

struct AttributeOptions {
  Duration directory_names{0};            // for which the kernel uses them without asking
  std::optional<std::uint32_t> uid, gid;  // shown for all files
};

class KernelAttributes {
 public:
  KernelAttributes(Env& env, node::AccessTimes& access_times, AttributeOptions options)
      : env_(env), access_times_(access_times), options_(options) {}

  enum class Reply {
    to_program,  // stat() may return it
    to_kernel,   // for a look-up, a read or a seek
    to_change,   // the kernel takes it without dropping pages
  };
  struct Shown {
    struct stat attributes;
    double timeout = 0;    // seconds
    bool ignored = false;  // make the kernel pass it on without taking it
  };
  Shown show(const node::MountedInode& inode, const node::FileStatus& status, Reply reply);
  double name_timeout(const node::MountedInode& inode) const;
  // The kernel drops all pages of a file when it learns another time of modification, also after its own writes. So
  // that time is kept from it, until it has asked so often that reading the file again is cheaper.
  // `size`: of the file; 0 if the write has bypassed the pages.
  void note_written(const node::MountedInode& inode, std::uint64_t size);
  // The same after a change of another client, for which the mount has the kernel drop the pages concerned.
  void note_dropped(const node::MountedInode& inode, std::uint64_t size);

  // A system call looks a name up, and then asks for the attributes and the access control list. The look-up has
  // happened during that call, so it answers these, too.
  void note_look_up(int thread, const node::Mount::Entry& entry);
  std::optional<node::FileStatus> status_in_call(int thread, const node::MountedInode& inode);
  bool is_plain_in_call(int thread, const node::MountedInode& inode);

 private:
  struct Written {
    node::FileTime modified = 0;  // that the kernel has
    std::uint64_t replies = 0;    // that may still keep another one from it
    bool bypassed = false;        // only another one makes it drop pages that a write has outdated
  };
  struct Call {
    Id inode;
    node::FileStatus status;
    Instant until;
    bool plain = false;  // it has no extended attributes
    bool asked = false;  // for the status; another such request belongs to the next call
  };
  Call* find_call(int thread, const node::MountedInode& inode);

  static constexpr std::size_t kFilesMax = 16'384, kCallsMax = 256;
  Env& env_;
  node::AccessTimes& access_times_;
  const AttributeOptions options_;
  LruCache<std::uint64_t, Written> files_{kFilesMax};  // regular ones, by their numbers
  LruCache<int, Call> calls_{kCallsMax};               // by thread
};

}  // namespace vnetfs::mount
