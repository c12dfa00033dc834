#include "base/real/direct_writer.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/disk.h"
#include "base/limits.h"
#include "tests/unit/base/real_world.h"

using namespace vnetfs;

namespace {

// Others may cache everything.
bool bypasses_cache(const std::string& path) {
  struct statfs system;
  return ::statfs(path.c_str(), &system) == 0 &&
         (system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC);
}

// Trying to read them would not tell: that starts the disk, which may be done before the call returns.
std::size_t cached_bytes(const std::string& path, std::size_t begin, std::size_t end) {
  const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  void* const mapped = ::mmap(nullptr, end, PROT_READ, MAP_SHARED, descriptor, 0);
  ::close(descriptor);
  REQUIRE(mapped != MAP_FAILED);
  ByteVector pages((end + page - 1) / page);
  REQUIRE(::mincore(mapped, end, pages.data()) == 0);
  ::munmap(mapped, end);
  auto is_cached = [](std::uint8_t state) { return (state & 1) != 0; };
  return page * static_cast<std::size_t>(std::ranges::count_if(ByteView(pages).subspan(begin / page), is_cached));
}

Task<void> append_streamed(Env& env) {
  const TestDirectory directory("/var/tmp");
  OpenOptions options;
  options.create = options.streamed = true;
  auto opened = co_await env.disk().open(directory / "streamed", options);
  REQUIRE(opened.ok());
  File& file = **opened;
  const std::vector<std::size_t> sizes = {3 * kMiB, 72, kMiB, 5 * kMiB + 1, 4023, 4 * kMiB, 2 * kMiB + 4096, 3 * kMiB};
  ByteVector expected;
  for (const std::size_t size : sizes) {
    const std::size_t offset = expected.size();
    expected.resize(offset + size);
    env.random().fill(MutableBytes(expected).subspan(offset));
    const ByteView bytes = ByteView(expected).subspan(offset);
    const std::array pieces = {bytes.first(64), ByteView(), bytes.subspan(64, size - 70), bytes.last(6)};
    REQUIRE((co_await file.write_durable(offset, pieces)).ok());
    ByteVector header(pieces.front().size());
    if (bypasses_cache(directory.path())) EXPECT(file.read_cached(offset, header).ok());
  }
  ByteVector got(expected.size() + 1);
  const std::size_t begin = expected.size() - kMiB / 2, end = begin + kMiB / 4;
  if (bypasses_cache(directory.path())) EXPECT_EQ(cached_bytes(directory / "streamed", begin, end), 0u);
  const Result<std::size_t> size = co_await file.read_at(0, got);
  REQUIRE(size.ok());
  got.resize(*size);
  EXPECT(equal(got, expected));
  EXPECT_GT(cached_bytes(directory / "streamed", begin, end), 0u);
}

}  // namespace

TEST_CASE("a write is divided at the boundaries of pages, and covers no byte around it") {
  const ByteVector bytes(20'000);
  for (const std::uint64_t offset : {0, 1, 4095, 4096, 10'000}) {
    for (const std::size_t size : {0, 1, 4095, 4096, 4097, 8192, 20'000}) {
      const PagedWrite write(offset, ByteView(bytes).first(size));
      std::size_t done = 0;
      for (const PagedWrite::Range* range : {&write.head, &write.pages, &write.tail}) {
        EXPECT_EQ(range->offset, offset + done);
        EXPECT(range->bytes.data() == bytes.data() + done);
        done += range->bytes.size();
      }
      EXPECT_EQ(done, size);
      EXPECT(std::max(write.head.bytes.size(), write.tail.bytes.size()) < 4096);
      if (!write.pages.bytes.empty()) EXPECT_EQ((write.pages.offset | write.pages.bytes.size()) % 4096, 0);
    }
  }
}

TEST_CASE("large writes to a streamed file bypass the cache, and keep the synced bytes before them") {
  in_real_world(append_streamed);
}
