#include "base/frame_pool.h"

#include <array>
#include <new>
#include <utility>

#include "base/sanitizers.h"

namespace vnetfs {

// Dozens of requests end with one commit, and each has some 80 KiB of frames.
const std::size_t kUnusedFrameBytesMax = 4 << 20;

namespace {

constexpr std::size_t kFrameStep = 64, kFrameClasses = 512;

struct UnusedFrame {
  UnusedFrame* next;
};

// Without a destructor, since frames may be freed after those of a thread's other objects have run.
struct FramePool {
  std::array<UnusedFrame*, kFrameClasses> unused{};  // by size, in steps
  std::size_t room = 0;                              // for further bytes; none before the first frame and at the end
};
constinit thread_local FramePool frame_pool;

struct FramePoolOwner {
  FramePoolOwner() { frame_pool.room = kUnusedFrameBytesMax; }
  ~FramePoolOwner() {
    free_unused_frames();
    frame_pool.room = 0;
  }
};

std::size_t frame_class(std::size_t size) { return (size + kFrameStep - 1) / kFrameStep; }
bool is_pooled(std::size_t steps) { return !kSanitized && steps < kFrameClasses; }

}  // namespace

void* allocate_frame(std::size_t size) {
  const std::size_t steps = frame_class(size);
  if (!is_pooled(steps)) return ::operator new(size);
  if (UnusedFrame*& first = frame_pool.unused[steps]; first != nullptr) {
    frame_pool.room += steps * kFrameStep;
    __builtin_prefetch(first->next, 1);
    return std::exchange(first, first->next);
  }
  thread_local const FramePoolOwner owner;
  // The pool is full of frames for other work than the present one.
  if (frame_pool.room > 0 && frame_pool.room <= kFrameClasses * kFrameStep) free_unused_frames();
  return ::operator new(steps * kFrameStep);
}

void free_frame(void* frame, std::size_t size) {
  const std::size_t steps = frame_class(size);
  if (!is_pooled(steps) || frame_pool.room <= steps * kFrameStep) return ::operator delete(frame);
  frame_pool.room -= steps * kFrameStep;
  frame_pool.unused[steps] = new (frame) UnusedFrame{frame_pool.unused[steps]};
}

void free_unused_frames() {
  for (UnusedFrame*& first : frame_pool.unused)
    while (first != nullptr) ::operator delete(std::exchange(first, first->next));
  if (frame_pool.room > 0) frame_pool.room = kUnusedFrameBytesMax;
}

}  // namespace vnetfs
