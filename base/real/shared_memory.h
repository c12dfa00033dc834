// A value that a process shares with the children that it forks later.
#pragma once

#include <pthread.h>
#include <sys/mman.h>

#include <cerrno>
#include <memory>
#include <type_traits>

#include "base/check.h"

namespace vnetfs {

// Zero bytes, to be freed with munmap().
inline void* map_shared(std::size_t bytes) {
  void* memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(memory != MAP_FAILED);
  return memory;
}

// The value begins as zero bytes, and takes memory only where it is used. It is reset to that if a process dies while
// it holds the lock.
template <class T>
class SharedMemory {
  static_assert(std::is_trivially_copyable_v<T>);
  struct Unlock {
    pthread_mutex_t* mutex;
    void operator()(T*) const { ::pthread_mutex_unlock(mutex); }
  };

 public:
  SharedMemory() : region_(static_cast<Region*>(map_shared(sizeof(Region)))) {
    pthread_mutexattr_t attributes;
    ::pthread_mutexattr_init(&attributes);
    ::pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    ::pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    ::pthread_mutex_init(&region_->mutex, &attributes);
    ::pthread_mutexattr_destroy(&attributes);
  }
  ~SharedMemory() { ::munmap(region_, sizeof(Region)); }
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;

  // Other threads and processes block while the result exists: do no I/O meanwhile.
  std::unique_ptr<T, Unlock> lock() {
    if (::pthread_mutex_lock(&region_->mutex) == EOWNERDEAD) {
      std::construct_at(&region_->value);
      ::pthread_mutex_consistent(&region_->mutex);
    }
    return {&region_->value, Unlock{&region_->mutex}};
  }

 private:
  struct Region {
    pthread_mutex_t mutex;
    T value;
  };
  Region* region_;
};

}  // namespace vnetfs
