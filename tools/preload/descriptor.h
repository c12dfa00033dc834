// What the library knows of a descriptor, and the reads and writes that bypass the kernel.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "tools/preload/protocol.h"

namespace vnetfs::preload {

// Zero bytes are the initial state. It may be outdated, since descriptors are closed without this library: the mount
// learns of that from the kernel, and then refuses the calls.
class Descriptor {
 public:
  struct Transfer {
    int file = -1;
    std::size_t size = 0;
    std::optional<off_t> offset;  // none: at the position of the file
    bool eager = false;           // also if the kernel would be faster
  };
  // The caller transfers the rest with a system call, at the offset if there is one.
  struct Progress {
    std::size_t done = 0;
    std::optional<off_t> offset;  // of the first byte. The position of the file is behind all `size` bytes then
    std::size_t size = 0;         // less than was asked for at the end of a file
    int error = 0;
  };

  // Counts a call. False while the descriptor is used too little, or after the mount has refused it.
  bool is_due(const Transfer& transfer);
  // The functions below need the lock. A call that does not get it, as in a signal handler, uses the kernel.
  bool try_lock() { return !locked_.exchange(true, std::memory_order_acquire); }
  void unlock() { locked_.store(false, std::memory_order_release); }

  Progress write(const Transfer& transfer, const std::uint8_t* bytes);
  Progress read(const Transfer& transfer, std::uint8_t* bytes);
  void reset();

 private:
  bool attach(int file);
  void detach();
  // Returns false unless the mount has done it.
  bool ask(const Transfer& transfer, Call& call);
  void back_off();
  void write_granted(const Transfer& transfer, const std::uint8_t* bytes, bool mappable, Progress& progress);
  bool is_granted() const;
  bool make_room(const Transfer& transfer, std::size_t size);
  bool append(off_t offset, const std::uint8_t* bytes, std::size_t size);
  // These return an error number.
  int confirm(int file);
  int announce_size(int file);

  std::atomic<bool> locked_;
  std::atomic<std::uint32_t> credit_;    // the weight of the calls since the last refusal
  std::atomic<std::uint32_t> refusals_;  // in a row
  Area* area_;                           // null unless it is attached
  std::uint64_t attachment_;
  std::uint32_t server_;  // as in the area, while the mount runs
  bool is_opener_;
  std::uint64_t written_end_;  // of the writes since the kernel was last told the size

  // The terms of the last grant.
  std::int64_t until_;  // 0: there is none
  std::uint32_t writes_, bytes_, weight_;
  std::uint64_t kernel_size_;  // the kernel knows that the file is at least this large
};

// For calls that begin at the end of a file without asking the mount where that is. The writes that the kernel has
// missed may be those of another process with the same descriptor.
void announce_end(int file);

}  // namespace vnetfs::preload
