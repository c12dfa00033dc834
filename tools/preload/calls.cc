// The functions of the C library that libvortex-preload.so replaces.
#undef _FORTIFY_SOURCE  // it defines some of them in the headers

#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstdarg>
#include <cstdlib>
#include <utility>

#include "tools/preload/descriptor.h"

namespace vnetfs::preload {

namespace {

// Descriptors with higher numbers use the kernel.
constexpr int kDescriptorsMax = 16'384;
// Smaller reads are faster from the kernel's pages.
constexpr std::size_t kReadMin = 128 << 10;

// The definition that this library hides. Other libraries may call it before this one is initialized.
template <class Function>
class Next {
 public:
  constexpr explicit Next(const char* name) : name_(name) {}
  Function* get() {
    if (function_ == nullptr) function_ = reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name_));
    return function_;
  }

 private:
  const char* name_;
  std::atomic<Function*> function_ = nullptr;
};

constinit Next<ssize_t(int, void*, std::size_t)> next_read("read");
constinit Next<ssize_t(int, void*, std::size_t, off_t)> next_pread("pread");
constinit Next<ssize_t(int, const void*, std::size_t)> next_write("write");
constinit Next<ssize_t(int, const void*, std::size_t, off_t)> next_pwrite("pwrite");
constinit Next<ssize_t(int, const iovec*, int, off_t, int)> next_preadv2("preadv2"), next_pwritev2("pwritev2");
constinit Next<int(int)> next_close("close");
constinit Next<int(int, int, ...)> next_fcntl("fcntl");

Descriptor* descriptors = nullptr;  // by their numbers. A child process begins with none
bool eager = false;

__attribute__((constructor)) void initialize() {
  const int saved = errno;
  // dlsym() must not be called in a signal handler.
  const bool found = next_read.get() && next_pread.get() && next_write.get() && next_pwrite.get() &&
                     next_preadv2.get() && next_pwritev2.get() && next_close.get() && next_fcntl.get();
  eager = std::getenv("VORTEX_PRELOAD_EAGER") != nullptr;
  const std::size_t size = kDescriptorsMax * sizeof(Descriptor);
  void* table = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (found && table != MAP_FAILED && ::madvise(table, size, MADV_WIPEONFORK) == 0)
    descriptors = static_cast<Descriptor*>(table);
  errno = saved;
}

Descriptor* find(int file) {
  return descriptors != nullptr && file >= 0 && file < kDescriptorsMax ? descriptors + file : nullptr;
}

// Transfers as much as possible with `bypass`, and the rest with `positioned`. `original` is the call of the program.
template <class Byte, class Positioned, class Original>
ssize_t run(Descriptor::Progress (Descriptor::*bypass)(const Descriptor::Transfer&, Byte*), Positioned& positioned,
            Original original, const Descriptor::Transfer& transfer, Byte* bytes) {
  Descriptor* descriptor = find(transfer.file);
  if (descriptor == nullptr || bytes == nullptr || !descriptor->is_due(transfer)) return original();
  ::pthread_testcancel();
  if (!descriptor->try_lock()) return original();
  const int saved = std::exchange(errno, 0);
  const Descriptor::Progress progress = (descriptor->*bypass)(transfer, bytes);
  descriptor->unlock();
  errno = progress.error != 0 ? progress.error : saved;
  const auto done = static_cast<ssize_t>(progress.done), size = static_cast<ssize_t>(progress.size);
  if (done == size) return done;
  const bool moved = progress.offset && !transfer.offset;
  if (progress.error == 0 && done == 0 && !moved) return original();
  ssize_t rest = -1;
  if (progress.error == 0)
    rest = positioned.get()(transfer.file, bytes + done, progress.size - progress.done, *progress.offset + done);
  const ssize_t total = rest < 0 ? done : done + rest;
  if (moved && total < size) ::lseek(transfer.file, total - size, SEEK_CUR);
  return total > 0 ? total : rest;
}

ssize_t read_bytes(int file, void* bytes, std::size_t size, std::optional<off_t> offset, auto original) {
  if (size < kReadMin && !eager) return original();
  return run(&Descriptor::read, next_pread, original, {file, size, offset, eager}, static_cast<std::uint8_t*>(bytes));
}

ssize_t write_bytes(int file, const void* bytes, std::size_t size, std::optional<off_t> offset, auto original) {
  return run(&Descriptor::write, next_pwrite, original, {file, size, offset, eager},
             static_cast<const std::uint8_t*>(bytes));
}

// True if a call of preadv2() or pwritev2() is the same as one of pread() or pwrite().
bool is_simple(const iovec* parts, int count, off_t offset, int flags) {
  return parts != nullptr && count == 1 && offset >= 0 && flags == 0;
}

// True if the kernel counts from the end of the file, in this call of fcntl() or in later writes.
bool uses_end(int command, void* argument) {
  if (command == F_SETFL) return (reinterpret_cast<std::uintptr_t>(argument) & O_APPEND) != 0;
  const bool locks = command == F_GETLK || command == F_SETLK || command == F_SETLKW || command == F_OFD_GETLK ||
                     command == F_OFD_SETLK || command == F_OFD_SETLKW;
  return locks && argument != nullptr && static_cast<const struct flock*>(argument)->l_whence == SEEK_END;
}

int close_file(int file) {
  Descriptor* descriptor = find(file);
  if (descriptor != nullptr && descriptor->try_lock()) {
    descriptor->reset();
    descriptor->unlock();
  }
  return next_close.get()(file);
}

}  // namespace

}  // namespace vnetfs::preload

#pragma GCC visibility push(default)
extern "C" {

using namespace vnetfs::preload;

ssize_t read(int file, void* bytes, size_t size) {
  return read_bytes(file, bytes, size, std::nullopt, [=] { return next_read.get()(file, bytes, size); });
}
ssize_t pread(int file, void* bytes, size_t size, off_t offset) {
  return read_bytes(file, bytes, size, offset, [=] { return next_pread.get()(file, bytes, size, offset); });
}
ssize_t preadv2(int file, const iovec* parts, int count, off_t offset, int flags) {
  auto original = [=] { return next_preadv2.get()(file, parts, count, offset, flags); };
  if (!is_simple(parts, count, offset, flags)) return original();
  return read_bytes(file, parts->iov_base, parts->iov_len, offset, original);
}

ssize_t write(int file, const void* bytes, size_t size) {
  return write_bytes(file, bytes, size, std::nullopt, [=] { return next_write.get()(file, bytes, size); });
}
ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return write_bytes(file, bytes, size, offset, [=] { return next_pwrite.get()(file, bytes, size, offset); });
}
ssize_t pwritev2(int file, const iovec* parts, int count, off_t offset, int flags) {
  auto original = [=] { return next_pwritev2.get()(file, parts, count, offset, flags); };
  if ((flags & RWF_APPEND) != 0) announce_end(file);
  if (!is_simple(parts, count, offset, flags)) return original();
  return write_bytes(file, parts->iov_base, parts->iov_len, offset, original);
}

int fcntl(int file, int command, ...) {
  // Like the C library, this passes on a word whether the command has an argument or not.
  va_list rest;
  va_start(rest, command);
  void* argument = va_arg(rest, void*);
  va_end(rest);
  if (uses_end(command, argument)) announce_end(file);
  return next_fcntl.get()(file, command, argument);
}

int close(int file) { return close_file(file); }

static_assert(sizeof(off_t) == sizeof(off64_t));
[[gnu::alias("fcntl")]] int fcntl64(int, int, ...);
[[gnu::alias("pread")]] ssize_t pread64(int, void*, size_t, off_t);
[[gnu::alias("preadv2")]] ssize_t preadv64v2(int, const iovec*, int, off_t, int);
[[gnu::alias("pwrite")]] ssize_t pwrite64(int, const void*, size_t, off_t);
[[gnu::alias("pwritev2")]] ssize_t pwritev64v2(int, const iovec*, int, off_t, int);
}
#pragma GCC visibility pop
