// A listening socket from which several processes or threads accept connections in turns.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/real/shared_memory.h"

namespace vnetfs {

// To be created before the processes are forked.
class SharedListener {
 public:
  // Without a lock, which a suspended process might hold.
  struct Turns {
    std::atomic<std::uint64_t> accepted;  // connections, by all processes
    std::atomic<std::size_t> processes;   // or threads; an estimate, and each one too many delays connections a little
  };

  SharedListener() : turns_(new (map_shared(sizeof(Turns))) Turns()) {}
  ~SharedListener() { ::munmap(turns_, sizeof(Turns)); }
  SharedListener(const SharedListener&) = delete;
  SharedListener& operator=(const SharedListener&) = delete;
  Turns& turns() { return *turns_; }

  int socket = -1;  // not owned

 private:
  Turns* const turns_;
};

}  // namespace vnetfs
