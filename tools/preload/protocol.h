// What libvortex-preload.so and the mount exchange: a call of ioctl(), and shared memory (README.md).
#pragma once

#include <sys/ioctl.h>

#include <atomic>
#include <cstdint>

namespace vnetfs::preload {

inline constexpr std::uint32_t kAreaBytes = 1 << 20, kWritesMax = 1024;

// The memory that a program shares with the mount, for one descriptor. The mount trusts nothing in it.
struct Area {
  static constexpr std::uint32_t kOpen = 1u << 31;
  struct Write {
    std::atomic<std::uint64_t> offset, length;
  };

  // The thread of the mount. The kernel changes it when that thread ends.
  std::atomic<std::uint32_t> server;
  // kOpen while the mount accepts writes, and the number of those that are complete.
  std::atomic<std::uint32_t> state;
  Write writes[kWritesMax];
  // Those of the writes, one after the other; or what was read.
  alignas(4096) std::uint8_t bytes[kAreaBytes];
};
static_assert(std::atomic<std::uint64_t>::is_always_lock_free);

enum class Operation : std::uint32_t {
  attach,   // shares the area in the descriptor `memory`
  grant,    // takes the writes from the area, and opens it for more
  confirm,  // returns when other machines cannot miss the writes in the area
  read,     // puts a range of the file into the area
};

enum class Outcome : std::uint32_t {
  refused,   // use the system call
  detached,  // the same; the mount does not know the attachment
  done,
};

// The argument of ioctl(), in both directions.
struct Call {
  Operation operation{};
  Outcome outcome{};
  std::uint64_t attachment = 0;
  std::uint64_t offset = 0;  // in the reply to `read`: the size of the file
  std::uint32_t length = 0;  // wanted; in the reply, read
  std::int32_t memory = -1;
  std::uint32_t eager = 0;      // drop the kernel's pages although programs read them
  std::uint32_t is_opener = 0;  // in the reply to `attach`: the calling process has opened the file
};

// Another layout needs another number. Then a library of another version gets ENOTTY, and uses system calls.
inline constexpr unsigned kCallNumber = _IOWR(0xd6, 1, Call);

// A grant covers the writes that are complete within this time after the program has asked for it.
inline constexpr std::int64_t kGrantNanoseconds = 200'000'000;

}  // namespace vnetfs::preload
