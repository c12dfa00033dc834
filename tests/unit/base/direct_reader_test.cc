#include "base/real/direct_reader.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "tests/unit/base/real_world.h"

using namespace vnetfs;

TEST_CASE("only the first read of a large range that is not cached bypasses the cache, and it sees unsynced writes") {
  TestDirectory directory("/tmp");
  struct statfs system;
  REQUIRE(::statfs("/tmp", &system) == 0);
  if (system.f_type != EXT4_SUPER_MAGIC && system.f_type != XFS_SUPER_MAGIC) return;  // others may cache everything
  const int file = ::open((directory / "device").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  REQUIRE(::ftruncate(file, 16 << 20) == 0);
  ByteVector expected(6 << 20), got(expected.size(), 1);
  expected[0] = 7;
  REQUIRE(::pwrite(file, expected.data(), 1, 5001) == 1);
  DirectReader reader(file);
  EXPECT(!reader.try_read(8 << 20, MutableBytes(got).first(4096)));
  EXPECT(!reader.try_read(12 << 20, got));  // beyond the end
  EXPECT(reader.try_read(5001, got));
  EXPECT(equal(got, expected));
  EXPECT(!reader.try_read(5001, got));
  REQUIRE(::pread(file, got.data(), got.size(), 5001) > 0);
  EXPECT(!reader.try_read(5002, got));
  ::close(file);
}
