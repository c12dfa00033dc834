// Maps the memory that programs offer for interception, and lets them notice without a system call that the mount has
// been killed.
#pragma once

#include <linux/futex.h>
#include <sys/types.h>

#include <functional>
#include <memory>

#include "tools/preload/protocol.h"

namespace vnetfs::mount {

// Use it on one thread, which must not lock robust mutexes: it takes the place of their list.
class SharedAreas {
 public:
  using Mapping = std::unique_ptr<preload::Area, std::function<void(preload::Area*)>>;

  SharedAreas();
  // All mappings must be gone.
  ~SharedAreas();
  SharedAreas(const SharedAreas&) = delete;
  SharedAreas& operator=(const SharedAreas&) = delete;

  // Null unless this descriptor of the thread is memory of that user which is large enough and cannot shrink.
  Mapping map(pid_t thread, uid_t user, int descriptor);

 private:
  void unmap(preload::Area* area);

  // When this thread ends, the kernel marks `server` in each area on the list. The links are in private memory, in
  // front of the areas.
  robust_list_head list_{};
  robust_list_head* replaced_ = nullptr;  // that of the C library
};

}  // namespace vnetfs::mount
