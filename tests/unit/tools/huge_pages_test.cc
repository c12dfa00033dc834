#include "tools/vortex-node/huge_pages.h"

#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdlib>

#include "tests/unit/test.h"

namespace {

// Neighbours, which the allocator merges. A std::thread would free its own state first.
[[noreturn]] void free_blocks_on_new_threads() {
  constexpr unsigned kDeadlockSeconds = 60;
  ::alarm(kDeadlockSeconds);
  vnetfs::enable_huge_pages();
  std::array<void*, 32> blocks;
  for (void*& block : blocks) block = std::malloc(256 << 10);
  auto release = [](void* block) -> void* {
    std::free(block);
    return nullptr;
  };
  for (void* block : blocks) {
    pthread_t thread;
    if (::pthread_create(&thread, nullptr, release, block) != 0 || ::pthread_join(thread, nullptr) != 0) ::_exit(1);
  }
  ::_exit(0);
}

}  // namespace

TEST_CASE("a thread of a node may free large blocks before it has allocated anything") {
  const pid_t child = ::fork();
  if (child == 0) free_blocks_on_new_threads();
  int status = -1;
  REQUIRE_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}
