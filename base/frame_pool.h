// Reuses the frames of coroutines, of which a request makes about a hundred. Asio keeps only two, and no large ones.
// Each thread has a pool of its own; a frame may be freed by another thread than the one that allocated it.
#pragma once

#include <cstddef>

namespace vnetfs {

// The limit for the unused frames of a thread.
extern const std::size_t kUnusedFrameBytesMax;

// Free a frame with the size that it was allocated with.
void* allocate_frame(std::size_t size);
void free_frame(void* frame, std::size_t size);
// Releases those of the calling thread.
void free_unused_frames();

}  // namespace vnetfs
