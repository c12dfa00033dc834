#include "tools/preload/descriptor.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

namespace vnetfs::preload {

namespace {

// A call weighs 1, and 1 more for each so many bytes.
constexpr std::size_t kBytesOfWeight = 64 << 10;
// The mount is asked after calls of this weight. Each refusal doubles it.
constexpr std::uint32_t kWeightToAsk = 32, kDoublingsMax = 8;
// A grant that ends earlier has cost more than it has saved.
constexpr std::uint32_t kWeightOfGrant = 8;
// Linux transfers less than 2 GiB at once, and the mount refuses files beyond 4 EiB.
constexpr std::size_t kTransferMax = 1 << 30;
constexpr off_t kOffsetMax = off_t(1) << 61;
// To make the kernel take a size. A smaller one may be outdated already.
constexpr unsigned kGrowthTriesMax = 1000, kTruncationTriesMax = 4;

std::uint32_t weight_of(std::size_t size) { return static_cast<std::uint32_t>(1 + size / kBytesOfWeight); }

std::int64_t now() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

// The size that the kernel has, without a request. Nothing for what cannot be a file in a mount: a driver of a device
// could take the number of the call for one of its own.
std::optional<std::uint64_t> cached_size(int file) {
  struct statx status{};
  if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_SIZE, &status) != 0) return std::nullopt;
  if (!S_ISREG(status.stx_mode) || status.stx_dev_major != 0) return std::nullopt;
  return status.stx_size;
}

// Unlike for fstat(), the mount never keeps this reply from the kernel. Returns false if the file cannot be read.
bool refresh_size(int file) { return ::syscall(SYS_pread64, file, nullptr, std::size_t(0), off_t(0)) == 0; }

// The mount can tell the kernel that another machine has extended a file, but a smaller size only in a reply.
void announce_truncation(int file, std::uint64_t size) {
  for (unsigned tries = 0; tries < kTruncationTriesMax && cached_size(file).value_or(0) > size; ++tries)
    if (!refresh_size(file)) return;
}

// Without memory, the call does nothing.
bool is_in_mount(int file) {
  Call call{.operation = Operation::attach};
  return cached_size(file) && ::ioctl(file, kCallNumber, &call) == 0;
}

// Asks for the size until the kernel has taken one of at least `end`, or that of the file. It ignores a reply if
// something else has changed its attributes meanwhile. Returns an error number.
int announce_growth(int file, std::uint64_t end) {
  for (unsigned tries = 0; tries < kGrowthTriesMax; ++tries) {
    struct statx status{};
    if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &status) != 0) return errno;
    end = std::min<std::uint64_t>(end, status.stx_size);
    if (cached_size(file).value_or(0) >= end) break;
    if (refresh_size(file) && cached_size(file).value_or(0) >= end) break;
  }
  return 0;
}

bool has_size_limit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY;
}

bool is_in_range(off_t offset) { return offset >= 0 && offset < kOffsetMax; }

// Moves the position of the file, in one step for all that share it. Returns where it was.
std::optional<off_t> advance(int file, std::size_t size) {
  const off_t end = ::lseek(file, static_cast<off_t>(size), SEEK_CUR);
  if (end < 0) return std::nullopt;
  return end - static_cast<off_t>(size);
}

}  // namespace

void announce_end(int file) {
  const int saved = errno;
  if (is_in_mount(file)) (void)announce_growth(file, kOffsetMax);
  errno = saved;
}

bool Descriptor::is_due(const Transfer& transfer) {
  if (transfer.size == 0 || transfer.size > kTransferMax) return false;
  const std::uint32_t credit = credit_.load(std::memory_order_relaxed);
  if (transfer.eager || credit >= kWeightToAsk << refusals_.load(std::memory_order_relaxed)) return true;
  credit_.store(credit + weight_of(transfer.size), std::memory_order_relaxed);
  return false;
}

void Descriptor::back_off() {
  credit_ = 0;
  refusals_ = std::min(refusals_ + 1, kDoublingsMax);
}

void Descriptor::detach() {
  if (area_ != nullptr) ::munmap(area_, sizeof(Area));
  area_ = nullptr;
  until_ = 0;
}

void Descriptor::reset() {
  detach();
  credit_ = refusals_ = 0;
  written_end_ = 0;
}

bool Descriptor::attach(int file) {
  if (!is_in_mount(file) || has_size_limit()) return false;
  const int memory = ::memfd_create("vortex-preload", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  if (memory < 0) return false;
  void* mapped = MAP_FAILED;
  if (::ftruncate(memory, sizeof(Area)) == 0 && ::fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK) == 0)
    mapped = ::mmap(nullptr, sizeof(Area), PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0);
  if (mapped != MAP_FAILED) area_ = static_cast<Area*>(mapped);
  Call call{.operation = Operation::attach, .memory = memory};
  const bool attached = area_ != nullptr && ::madvise(area_, sizeof(Area), MADV_DONTFORK) == 0 &&
                        ::ioctl(file, kCallNumber, &call) == 0 && call.outcome == Outcome::done;
  ::syscall(SYS_close, memory);  // close() is a cancellation point
  if (!attached) {
    detach();
    return false;
  }
  attachment_ = call.attachment;
  is_opener_ = call.is_opener != 0;
  server_ = area_->server;
  return true;
}

bool Descriptor::ask(const Transfer& transfer, Call& call) {
  call.attachment = attachment_;
  call.eager = transfer.eager;
  until_ = 0;
  errno = 0;
  const bool answered = cached_size(transfer.file) && ::ioctl(transfer.file, kCallNumber, &call) == 0;
  if (answered && call.outcome == Outcome::done) return true;
  if (!answered || call.outcome == Outcome::detached) detach();
  back_off();
  return false;
}

bool Descriptor::is_granted() const { return area_->server == server_ && now() < until_; }

bool Descriptor::make_room(const Transfer& transfer, std::size_t size) {
  const bool open = is_granted() && area_->state == (Area::kOpen | writes_);
  if (open && writes_ < kWritesMax && size <= kAreaBytes - bytes_) return true;
  if (until_ != 0 && weight_ >= kWeightOfGrant) {
    refusals_ = 0;
  } else if (until_ != 0 && !open && !transfer.eager) {
    until_ = 0;
    back_off();
    return false;
  }
  const std::int64_t asked = now();
  Call call{.operation = Operation::grant};
  if (!ask(transfer, call)) return false;
  until_ = asked + kGrantNanoseconds;
  writes_ = bytes_ = weight_ = 0;
  kernel_size_ = cached_size(transfer.file).value_or(0);
  return true;
}

// The mount sees all of the write or nothing, whenever this process is killed.
bool Descriptor::append(off_t offset, const std::uint8_t* bytes, std::size_t size) {
  std::memcpy(area_->bytes + bytes_, bytes, size);
  area_->writes[writes_].offset.store(static_cast<std::uint64_t>(offset), std::memory_order_relaxed);
  area_->writes[writes_].length.store(size, std::memory_order_relaxed);
  std::uint32_t state = Area::kOpen | writes_;
  if (!area_->state.compare_exchange_strong(state, state + 1)) return false;
  ++writes_;
  bytes_ += static_cast<std::uint32_t>(size);
  weight_ += weight_of(size);
  written_end_ = std::max(written_end_, static_cast<std::uint64_t>(offset) + size);
  return true;
}

int Descriptor::confirm(int file) {
  Call call{.operation = Operation::confirm};
  if (!cached_size(file)) return EIO;
  return ::ioctl(file, kCallNumber, &call) == 0 ? 0 : errno;
}

int Descriptor::announce_size(int file) {
  const std::uint64_t end = std::exchange(written_end_, 0);
  if (kernel_size_ >= end) return 0;
  const int error = announce_growth(file, end);
  kernel_size_ = cached_size(file).value_or(0);
  return error;
}

void Descriptor::write_granted(const Transfer& transfer, const std::uint8_t* bytes, bool mappable, Progress& progress) {
  while (progress.done < transfer.size) {
    const std::size_t size = std::min<std::size_t>(transfer.size - progress.done, kAreaBytes);
    if (!make_room(transfer, size)) {
      if (errno == ETIMEDOUT) progress.error = errno;  // the system call would wait as long again
      return;
    }
    if (!progress.offset) progress.offset = advance(transfer.file, transfer.size);
    if (!progress.offset || !is_in_range(*progress.offset)) return;
    const off_t offset = *progress.offset + static_cast<off_t>(progress.done);
    if (!append(offset, bytes + progress.done, size)) return;
    if (!is_granted()) progress.error = confirm(transfer.file);
    // The kernel does not ask for the size before a page fault.
    if (progress.error == 0 && mappable) progress.error = announce_size(transfer.file);
    if (progress.error != 0) return;
    progress.done += size;
  }
}

Descriptor::Progress Descriptor::write(const Transfer& transfer, const std::uint8_t* bytes) {
  Progress progress{.offset = transfer.offset, .size = transfer.size};
  const bool attached = area_ != nullptr || attach(transfer.file);
  // If this process were killed between moving the position and writing, the one that has opened the file would
  // continue behind a gap.
  const int flags = attached && (transfer.offset || is_opener_) ? ::fcntl(transfer.file, F_GETFL) : -1;
  if (flags < 0 || (flags & (O_APPEND | O_DSYNC)) != 0 || has_size_limit()) {
    back_off();
  } else {
    write_granted(transfer, bytes, (flags & O_ACCMODE) == O_RDWR, progress);
  }
  // The kernel would append at an old size.
  if (progress.done < progress.size) (void)announce_size(transfer.file);
  return progress;
}

Descriptor::Progress Descriptor::read(const Transfer& transfer, std::uint8_t* bytes) {
  const Progress declined{.offset = transfer.offset, .size = transfer.size};
  if (area_ == nullptr && !attach(transfer.file)) {
    back_off();
    return declined;
  }
  const off_t offset = transfer.offset ? *transfer.offset : ::lseek(transfer.file, 0, SEEK_CUR);
  if (!is_in_range(offset)) return declined;
  std::size_t done = 0;
  for (bool more = true; more && done < transfer.size;) {
    const auto wanted = static_cast<std::uint32_t>(std::min<std::size_t>(transfer.size - done, kAreaBytes));
    Call call{.operation = Operation::read, .offset = static_cast<std::uint64_t>(offset) + done, .length = wanted};
    if (!ask(transfer, call) || call.length > wanted) {
      Progress failed = declined;
      if (errno == ETIMEDOUT) failed.error = errno;
      return failed;
    }
    std::memcpy(bytes + done, area_->bytes, call.length);
    announce_truncation(transfer.file, call.offset);
    done += call.length;
    more = call.length == wanted;
  }
  refusals_ = 0;
  const std::optional<off_t> taken = transfer.offset || done == 0 ? offset : advance(transfer.file, done);
  if (!taken) return declined;
  // If another reader has moved the position meanwhile, the bytes behind its own are left for this call.
  return {.done = *taken == offset ? done : 0, .offset = taken, .size = done};
}

}  // namespace vnetfs::preload
