// The limits of the machine, measured with plain system calls.
#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "base/bytes.h"
#include "tools/bench/bench.h"
#include "tools/bench/net_raw.h"
#include "tools/bench/support.h"

namespace vnetfs::bench {

namespace {

constexpr std::size_t kPieceBytes = std::size_t(1) << 20;
constexpr std::size_t kPage = 4096;
constexpr double kMegabyte = 1e6;
// Limits the space used on fast disks.
constexpr std::uint64_t kDiskBytesMax = std::uint64_t(2) << 30;
constexpr std::uint64_t kOverwrittenBytes = std::uint64_t(16) << 20;

// An unlinked file, which disappears when it is closed or the process exits.
Result<int> open_scratch(const std::string& directory) {
  std::string path = directory + "/vortex-bench-XXXXXX";
  int fd = ::mkostemp(path.data(), O_CLOEXEC);
  if (fd < 0) return system_failure(directory);
  ::unlink(path.c_str());
  return fd;
}

Status write_all(int fd, ByteView bytes) {
  while (!bytes.empty()) {
    ssize_t n = ::write(fd, bytes.data(), bytes.size());
    if (n < 0) return system_failure("write");
    bytes = bytes.subspan(static_cast<std::size_t>(n));
  }
  return {};
}

Result<double> loopback_mb_s(double seconds) {
  ASSIGN_OR_RETURN(const double rate, raw_stream(seconds, kPieceBytes, false));
  return rate / kMegabyte;
}

Result<double> disk_write_mb_s(const std::string& directory, double seconds) {
  ASSIGN_OR_RETURN(int fd, open_scratch(directory));
  Descriptor file(fd);
  ByteVector block(kPieceBytes, 0x5a);
  std::uint64_t written = 0;
  Stopwatch watch;
  while (written < kDiskBytesMax && (written == 0 || watch.seconds() < seconds)) {
    RETURN_IF_ERROR(write_all(fd, block));
    written += block.size();
  }
  if (::fdatasync(fd) != 0) return system_failure("fdatasync");
  return static_cast<double>(written) / kMegabyte / watch.seconds();
}

// Overwrites an existing file, like a log that reuses its segments.
Result<double> fdatasync_s(const std::string& directory, double seconds) {
  ASSIGN_OR_RETURN(int fd, open_scratch(directory));
  Descriptor file(fd);
  ByteVector block(kPieceBytes, 0x5a);
  for (std::uint64_t at = 0; at < kOverwrittenBytes; at += block.size()) RETURN_IF_ERROR(write_all(fd, block));
  if (::fdatasync(fd) != 0) return system_failure("fdatasync");

  std::uint64_t syncs = 0;
  Stopwatch watch;
  while (syncs == 0 || watch.seconds() < seconds) {
    auto offset = static_cast<off_t>(syncs * kPage % kOverwrittenBytes);
    if (::pwrite(fd, block.data(), kPage, offset) != static_cast<ssize_t>(kPage)) return system_failure("pwrite");
    if (::fdatasync(fd) != 0) return system_failure("fdatasync");
    ++syncs;
  }
  return static_cast<double>(syncs) / watch.seconds();
}

double memcpy_mb_s(double seconds) {
  constexpr std::size_t kSize = 64 * kPieceBytes;  // larger than the caches
  ByteVector from(kSize, 0x5a), to(kSize);
  std::uint64_t copied = 0;
  Stopwatch watch;
  while (watch.seconds() < seconds) {
    std::memcpy(to.data(), from.data(), kSize);
    asm volatile("" : : "r"(to.data()) : "memory");  // prevents the compiler from removing the copy
    copied += kSize;
  }
  return static_cast<double>(copied) / kMegabyte / watch.seconds();
}

Result<double> sha256_mb_s(double seconds) {
  ByteVector block(kPieceBytes, 0x5a);
  unsigned char digest[EVP_MAX_MD_SIZE];
  std::uint64_t hashed = 0;
  Stopwatch watch;
  while (watch.seconds() < seconds) {
    if (EVP_Digest(block.data(), block.size(), digest, nullptr, EVP_sha256(), nullptr) != 1) {
      return Error(Code::internal, "SHA-256");
    }
    hashed += block.size();
  }
  return static_cast<double>(hashed) / kMegabyte / watch.seconds();
}

}  // namespace

Result<Limits> measure_limits(const Options& options) {
  auto middle = [&options](std::string name, const std::function<Result<double>(double)>& once) -> Result<double> {
    auto measurement = [&] { return once(options.seconds); };
    ASSIGN_OR_RETURN(Row row, measure(options, std::move(name), "", measurement));
    return row.ours;
  };
  Limits limits;
  ASSIGN_OR_RETURN(limits.loopback_mb_s, middle("loopback", loopback_mb_s));
  ASSIGN_OR_RETURN(limits.disk_write_mb_s,
                   middle("disk", [&](double s) { return disk_write_mb_s(options.directory, s); }));
  ASSIGN_OR_RETURN(limits.fdatasync_s, middle("disk", [&](double s) { return fdatasync_s(options.directory, s); }));
  ASSIGN_OR_RETURN(limits.memcpy_mb_s, middle("memcpy", [](double s) { return Result<double>(memcpy_mb_s(s)); }));
  ASSIGN_OR_RETURN(limits.sha256_mb_s, middle("SHA-256", sha256_mb_s));
  return limits;
}

}  // namespace vnetfs::bench
