#include "base/frame_pool.h"

#include <cstring>
#include <thread>
#include <vector>

#include "base/sanitizers.h"
#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("a freed frame serves the next one of its size, also after the pool was filled with others") {
  std::vector<void*> small(2 * kUnusedFrameBytesMax / 128);
  for (void*& frame : small) frame = allocate_frame(128);
  for (void* frame : small) free_frame(frame, 128);
  void* first = allocate_frame(3000);
  std::memset(first, 1, 3000);
  free_frame(first, 3000);
  const std::vector<char> from_the_heap(3000);
  void* second = allocate_frame(2990);
  if (!kSanitized) EXPECT_EQ(second, first);
  free_frame(second, 2990);
}

TEST_CASE("a frame outlives the thread that has allocated it") {
  for (const std::size_t size : {1, 64, 65, 16'000, 100'000}) {
    void* frame = nullptr;
    std::thread([&frame, size] { frame = allocate_frame(size); }).join();
    std::memset(frame, 1, size);
    std::thread([frame, size] { free_frame(frame, size); }).join();
  }
}
