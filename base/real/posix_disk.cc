#include "base/real/posix_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <string>

#include "base/real/direct_reader.h"
#include "base/real/direct_writer.h"
#include "base/real/disk_hardware.h"
#include "base/real/read_ahead.h"
#include "base/real/system_error.h"
#include "base/yield.h"

namespace vnetfs {

namespace {
constexpr std::size_t kInlineCallsPerTurn = 256;
constexpr std::size_t kInlineBytesPerTurn = 4 << 20;

// Larger operations would block the loop for too long. Switching to a thread costs about as much as copying this many
// bytes.
constexpr std::size_t kInlineBytesMax = 256 << 10;
constexpr std::size_t kPiecesPerCall = 256;
// For larger writes the page cache allocates large blocks, for which the host of a virtual machine may have to find
// memory first: up to ten times slower than copying.
constexpr std::size_t kCachedBytesPerCall = 256 << 10;
// Smaller pieces gain little without the cache, and their first readers lose a third of their speed.
constexpr std::size_t kStreamedPieceMin = 2 << 20;

iovec vector_of(ByteView bytes) { return {const_cast<std::uint8_t*>(bytes.data()), bytes.size()}; }

std::size_t total(std::span<const ByteView> pieces) {
  std::size_t sum = 0;
  for (ByteView piece : pieces) sum += piece.size();
  return sum;
}

class PosixLock final : public FileLock {
 public:
  PosixLock(int descriptor, std::shared_ptr<const void> directory)
      : descriptor_(descriptor), directory_(std::move(directory)) {}
  ~PosixLock() override { ::close(descriptor_); }

 private:
  const int descriptor_;
  const std::shared_ptr<const void> directory_;
};

}  // namespace

class PosixFile final : public File {
 public:
  struct Opened {
    int descriptor = -1;
    bool direct = false;                          // O_DIRECT is in effect
    bool streamed = false;                        // as in OpenOptions, for a file on a device
    bool device = false;                          // a block device
    bool in_memory = false;                       // tmpfs or ramfs: no operation waits for a device
    std::unique_ptr<DirectReader> direct_reader;  // of a device; may be null
  };

  // Blocks.
  static Result<Opened> open_now(const std::string& path, const OpenOptions& options) {
    int flags = O_CLOEXEC | (options.read_only ? O_RDONLY : O_RDWR);
    if (options.create) flags |= O_CREAT;
    if (options.exclusive) flags |= O_EXCL;
    if (options.truncate && !options.read_only) flags |= O_TRUNC;
    Opened opened;
    opened.direct = options.direct;
    opened.descriptor = ::open(path.c_str(), flags | (options.direct ? O_DIRECT : 0), 0600);
    if (opened.descriptor < 0 && errno == EINVAL && options.direct) {
      opened.direct = false;
      opened.descriptor = ::open(path.c_str(), flags & ~O_EXCL, 0600);  // the first attempt may have created it
    }
    if (opened.descriptor < 0 && errno == EBUSY)
      return Error(Code::in_use, path + " is mounted, or in use by a node or another program");
    if (opened.descriptor < 0) return file_error(errno, "open", path);
    struct stat status = {};
    if (::fstat(opened.descriptor, &status) == 0 && S_ISDIR(status.st_mode)) {
      ::close(opened.descriptor);
      return file_error(EISDIR, "open", path);
    }
    opened.device = S_ISBLK(status.st_mode);
    if (opened.device && !opened.direct && DirectReader::is_worthwhile())
      opened.direct_reader = std::make_unique<DirectReader>(opened.descriptor);
    if (opened.device) return opened;  // /dev is a tmpfs, but its devices are not in memory
    // Updating the access time waits for the disk even with RWF_NOWAIT, and would block the loop. Only owners may do
    // this.
    ::fcntl(opened.descriptor, F_SETFL, O_NOATIME | (opened.direct ? O_DIRECT : 0));
    struct statfs system;
    opened.in_memory =
        ::fstatfs(opened.descriptor, &system) == 0 && (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
    opened.streamed = options.streamed && !opened.in_memory;
    return opened;
  }

  PosixFile(PosixDisk& disk, std::string path, Opened opened)
      : disk_(disk), path_(std::move(path)), descriptor_(opened.descriptor), opened_(std::move(opened)) {}

  // Closing the last descriptor of a removed file frees its space, which takes a while.
  ~PosixFile() override {
    if (opened_.device) {
      ::close(descriptor_);  // at once, so that it can be claimed again
      return;
    }
    struct Close final : Workers::Job {
      explicit Close(int d) : descriptor(d) {}
      void work() override { ::close(descriptor); }
      void done() override { delete this; }
      int descriptor;
    };
    disk_.workers_.submit(*new Close(descriptor_));
  }

  Task<Result<std::size_t>> read_at(std::uint64_t offset, MutableBytes into) override {
    if (into.size() <= kInlineBytesMax) {
      if (disk_.must_yield(into.size())) co_await yield(disk_.loop_);
      auto cached = read_cached(offset, into);
      if (!cached.is(Code::busy)) co_return cached;
    }
    auto call = [this, offset, into] { return read_now(offset, into); };
    co_return co_await disk_.workers_.run(call);
  }

  Result<std::size_t> read_cached(std::uint64_t offset, MutableBytes into) override {
    if (opened_.in_memory) return read_now(offset, into);
    if (opened_.direct || !cache_can_be_asked_) return Code::busy;
    std::size_t done = 0;
    while (done < into.size()) {
      iovec vector = vector_of(into.subspan(done));
      ssize_t got = ::preadv2(descriptor_, &vector, 1, static_cast<off_t>(offset + done), RWF_NOWAIT);
      if (got < 0 && errno == EINTR) continue;
      if (got < 0 && errno == EAGAIN) return Code::busy;
      if (got < 0 && errno == EOPNOTSUPP) {
        cache_can_be_asked_ = false;
        return Code::busy;
      }
      if (got < 0) return failure("read");
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    return done;
  }

  Task<Status> write_at(std::uint64_t offset, std::span<const ByteView> pieces) override {
    std::size_t bytes = total(pieces);
    if (opened_.in_memory && bytes <= kInlineBytesMax) {
      if (disk_.must_yield(bytes)) co_await yield(disk_.loop_);
      co_return write_now(offset, pieces);
    }
    auto call = [this, offset, pieces] { return write_now(offset, pieces); };
    co_return co_await disk_.workers_.run(call);
  }

  Task<Status> sync() override {
    if (opened_.in_memory) co_return Status();
    auto call = [this] { return sync_now(); };
    co_return co_await disk_.workers_.run(call);
  }

  Task<Status> write_durable(std::uint64_t offset, std::span<const ByteView> pieces) override {
    if (opened_.in_memory) co_return co_await write_at(offset, pieces);
    auto call = [this, offset, pieces]() -> Status {
      RETURN_IF_ERROR(write_now(offset, pieces));
      Status synced = sync_now();
      // The space was reserved for this write and is missing at the sync, so other data may be lost too.
      if (synced.is(Code::no_space)) return Error(Code::io_error, std::string(synced.error().message()));
      return synced;
    };
    co_return co_await disk_.workers_.run(call);
  }

  Task<Status> allocate(std::uint64_t offset, std::uint64_t length) override {
    return disk_.workers_.run([this, offset, length]() -> Status {
      auto from = static_cast<off_t>(offset), bytes = static_cast<off_t>(length);
      while (::fallocate(descriptor_, 0, from, bytes) != 0) {
        if (errno == EINTR) continue;
        if (errno != EOPNOTSUPP) return failure("allocate");
        int number = ::posix_fallocate(descriptor_, from, bytes);
        if (number != 0) return file_error(number, "allocate", path_);
        break;
      }
      return Status();
    });
  }

  Task<void> preallocate(std::uint64_t end) override {
    if (opened_.device || opened_.in_memory) co_return;
    auto call = [this, end] { return preallocate_now(static_cast<off_t>(end)); };
    (void)co_await disk_.workers_.run(call);
  }

  Task<Status> truncate(std::uint64_t size) override {
    return disk_.workers_.run([this, size] {
      return ::ftruncate(descriptor_, static_cast<off_t>(size)) == 0 ? Status() : failure("truncate");
    });
  }

  // The attributes of an open file are in memory.
  Task<Result<std::uint64_t>> size() override {
    if (std::uint64_t bytes = 0; opened_.device) {
      if (::ioctl(descriptor_, BLKGETSIZE64, &bytes) != 0) co_return failure("get the size of");
      co_return bytes;
    }
    struct stat status;
    if (::fstat(descriptor_, &status) != 0) co_return failure("get the size of");
    co_return static_cast<std::uint64_t>(status.st_size);
  }

 private:
  // Functions whose names end with `_now` block.
  Result<std::size_t> read_now(std::uint64_t offset, MutableBytes into) const {
    if (opened_.direct_reader && opened_.direct_reader->try_read(offset, into)) return into.size();
    if (opened_.direct || opened_.in_memory) return read_pieces_now(offset, into, into.size());
    const auto begun = std::chrono::steady_clock::now();
    auto got = read_pieces_now(offset, into, read_ahead_.begin(descriptor_, offset, into.size()));
    if (got.ok()) read_ahead_.end(*got, std::chrono::steady_clock::now() - begun);
    return got;
  }

  Result<std::size_t> read_pieces_now(std::uint64_t offset, MutableBytes into, std::size_t piece_max) const {
    std::size_t done = 0;
    while (done < into.size()) {
      const std::size_t size = std::min(into.size() - done, piece_max);
      ssize_t got = ::pread(descriptor_, into.data() + done, size, static_cast<off_t>(offset + done));
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return failure("read");
      if (got == 0) break;
      done += static_cast<std::size_t>(got);
    }
    return done;
  }

  // The small pieces of a streamed file stay in the cache. They are headers, which are read again soon.
  Status write_now(std::uint64_t offset, std::span<const ByteView> pieces) const {
    auto is_large = [](ByteView piece) { return piece.size() >= kStreamedPieceMin; };
    while (opened_.streamed) {
      const std::span<const ByteView> small(pieces.begin(), std::ranges::find_if(pieces, is_large));
      if (small.size() == pieces.size()) break;
      RETURN_IF_ERROR(write_pieces_now(offset, small));
      offset += total(small);
      RETURN_IF_ERROR(write_past_cache_now(offset, pieces[small.size()]));
      offset += pieces[small.size()].size();
      pieces = pieces.subspan(small.size() + 1);
    }
    return write_pieces_now(offset, pieces);
  }

  Status write_past_cache_now(std::uint64_t offset, ByteView bytes) const {
    const PagedWrite write(offset, bytes);
    RETURN_IF_ERROR(write_pieces_now(write.head.offset, {&write.head.bytes, 1}));
    // The pages before these are complete now. Left to the sync, each of them would cost a hard disk a seek.
    if (write.pages.offset > 0)
      ::sync_file_range(descriptor_, 0, static_cast<off_t>(write.pages.offset), SYNC_FILE_RANGE_WRITE);
    const int error = write_direct(descriptor_, write.pages);
    if (error != 0 && error != ENOTSUP) return file_error(error, "write", path_);
    if (error != 0) RETURN_IF_ERROR(write_pieces_now(write.pages.offset, {&write.pages.bytes, 1}));
    return write_pieces_now(write.tail.offset, {&write.tail.bytes, 1});
  }

  Status write_pieces_now(std::uint64_t offset, std::span<const ByteView> pieces) const {
    std::array<iovec, kPiecesPerCall> vectors;
    const std::size_t bytes_per_call = opened_.direct ? SIZE_MAX : kCachedBytesPerCall;
    std::size_t piece = 0, skip = 0;  // where the next call begins
    while (piece < pieces.size()) {
      // Calls end between pages: a block device reads a page before it changes a part of it.
      std::size_t count = 0, bytes_left = bytes_per_call - offset % bytes_per_call;
      while (bytes_left > 0 && count < kPiecesPerCall && piece + count < pieces.size()) {
        ByteView next = pieces[piece + count].subspan(count == 0 ? skip : 0);
        next = next.first(std::min(next.size(), bytes_left));
        bytes_left -= next.size();
        vectors[count++] = vector_of(next);
      }
      ssize_t wrote = ::pwritev(descriptor_, vectors.data(), static_cast<int>(count), static_cast<off_t>(offset));
      if (wrote < 0 && errno == EINTR) continue;
      if (wrote < 0) return failure("write");
      auto bytes = static_cast<std::size_t>(wrote);
      offset += bytes;
      skip += bytes;
      while (piece < pieces.size() && skip >= pieces[piece].size()) skip -= pieces[piece++].size();
    }
    // A sync waits for all writes to a device, so large ones start at once. It also reports their errors.
    if (const std::size_t bytes = total(pieces); opened_.device && bytes >= kCachedBytesPerCall)
      ::sync_file_range(descriptor_, static_cast<off_t>(offset - bytes), static_cast<off_t>(bytes),
                        SYNC_FILE_RANGE_WRITE);
    return Status();
  }

  // Returns false if the file system has refused.
  bool preallocate_now(off_t end) const {
    struct stat status;
    if (::fstat(descriptor_, &status) != 0) return false;
    if (end <= status.st_size) return ::ftruncate(descriptor_, status.st_size) == 0;
    return ::fallocate(descriptor_, FALLOC_FL_KEEP_SIZE, status.st_size, end - status.st_size) == 0;
  }

  Status sync_now() const { return ::fdatasync(descriptor_) == 0 ? Status() : failure("sync"); }

  Error failure(const char* action) const { return file_error(errno, action, path_); }

  PosixDisk& disk_;
  const std::string path_;
  const int descriptor_;
  const Opened opened_;
  mutable ReadAhead read_ahead_;
  bool cache_can_be_asked_ = true;  // the file system supports RWF_NOWAIT
};

bool PosixDisk::must_yield(std::size_t bytes) {
  ++inline_calls_;
  inline_bytes_ += bytes;
  if (inline_calls_ < kInlineCallsPerTurn && inline_bytes_ < kInlineBytesPerTurn) return false;
  inline_calls_ = 0;
  inline_bytes_ = 0;
  return true;
}

struct PosixDisk::LockedDirectory {
  std::string path;  // ends with a slash
  struct stat status = {};

  // Blocks.
  Status check() const {
    struct stat now;
    const bool found = ::stat(path.c_str(), &now) == 0;
    if (!found && errno != ENOENT) return Error(Code::io_error, path + ": " + std::generic_category().message(errno));
    if (found && now.st_dev == status.st_dev && now.st_ino == status.st_ino) return Status();
    return Error(Code::io_error, path + " was unmounted, removed or replaced");
  }
};

template <class Call>
Task<std::invoke_result_t<Call&>> PosixDisk::run_at(const std::string& path, Call call) {
  std::shared_ptr<const LockedDirectory> around;
  for (const auto& each : locked_)
    if (auto directory = each.lock(); directory && (path + "/").starts_with(directory->path)) around = directory;
  return workers_.run([around, call]() -> std::invoke_result_t<Call&> {
    if (around) RETURN_IF_ERROR(around->check());
    return call();
  });
}

Task<Result<std::unique_ptr<File>>> PosixDisk::open(std::string path, OpenOptions options) {
  auto call = [&path, &options] { return PosixFile::open_now(path, options); };
  CO_ASSIGN_OR_RETURN(PosixFile::Opened opened, co_await run_at(path, call));
  co_return std::make_unique<PosixFile>(*this, std::move(path), std::move(opened));
}

Task<Status> PosixDisk::rename(std::string from, std::string to) {
  return run_at(to, [from, to]() -> Status {
    if (::rename(from.c_str(), to.c_str()) != 0) return file_error(errno, "rename", from + " to " + to);
    return Status();
  });
}

Task<Status> PosixDisk::remove(std::string path) {
  return run_at(path, [path] { return std::remove(path.c_str()) == 0 ? Status() : file_error(errno, "remove", path); });
}

Task<Status> PosixDisk::make_directories(std::string path) {
  return run_at(path, [path]() -> Status {
    for (std::size_t end = 1; end <= path.size(); ++end) {
      if (end < path.size() && path[end] != '/') continue;
      std::string part = path.substr(0, end);
      if (::mkdir(part.c_str(), 0700) == 0) continue;
      // An existing parent may be read-only; mkdir then fails with EROFS or EACCES.
      int number = errno;
      struct stat status;
      if (::stat(part.c_str(), &status) != 0) return file_error(number, "create directory", part);
      if (!S_ISDIR(status.st_mode)) return file_error(ENOTDIR, "create directory", part);
    }
    return Status();
  });
}

Task<Status> PosixDisk::sync_directory(std::string path) {
  return run_at(path, [path]() -> Status {
    int descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return file_error(errno, "open directory", path);
    int failed = ::fsync(descriptor), number = errno;
    ::close(descriptor);
    // Some file systems do not support this and return EINVAL.
    if (failed != 0 && number != EINVAL) return file_error(number, "sync directory", path);
    return Status();
  });
}

Task<Result<std::vector<DirectoryEntry>>> PosixDisk::list(std::string path) {
  return run_at(path, [path]() -> Result<std::vector<DirectoryEntry>> {
    std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(path.c_str()), &::closedir);
    if (!directory) return file_error(errno, "list", path);
    std::vector<DirectoryEntry> entries;
    while (true) {
      errno = 0;
      const dirent* found = ::readdir(directory.get());
      if (found == nullptr && errno != 0) return file_error(errno, "list", path);
      if (found == nullptr) break;
      DirectoryEntry entry{.name = found->d_name};
      if (entry.name == "." || entry.name == "..") continue;
      struct stat status;
      if (::fstatat(::dirfd(directory.get()), found->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
        if (errno == ENOENT) continue;  // removed in the meantime
        return file_error(errno, "list", path);
      }
      entry.directory = S_ISDIR(status.st_mode);
      entry.size = entry.directory ? 0 : static_cast<std::uint64_t>(status.st_size);
      entries.push_back(std::move(entry));
    }
    std::ranges::sort(entries, {}, &DirectoryEntry::name);
    return entries;
  });
}

Task<Result<DiskSpace>> PosixDisk::space(std::string path) {
  return run_at(path, [path]() -> Result<DiskSpace> {
    struct statvfs status;
    if (::statvfs(path.c_str(), &status) != 0) return file_error(errno, "get the free space of", path);
    const std::uint64_t block = status.f_frsize;
    // Without inodes, free blocks are of no use. File systems that make inodes as needed report none at all.
    constexpr std::uint64_t kInodesMin = 16;
    const bool has_inodes = status.f_files == 0 || status.f_favail >= kInodesMin;
    return DiskSpace{.total = status.f_blocks * block, .available = has_inodes ? status.f_bavail * block : 0};
  });
}

Task<Result<DiskHardware>> PosixDisk::hardware(std::string path) {
  return run_at(path, [path] { return hardware_below(path); });
}

// flock() belongs to the open file, so a second lock by this process fails too.
Task<Result<std::unique_ptr<FileLock>>> PosixDisk::lock(std::string path) {
  auto directory = std::make_shared<LockedDirectory>();
  auto call = [&path, &directory]() -> Result<std::unique_ptr<FileLock>> {
    int descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (descriptor < 0) return file_error(errno, "open", path);
    directory->path = path.substr(0, path.rfind('/') + 1);
    if (::stat(directory->path.c_str(), &directory->status) != 0) directory.reset();
    if (::flock(descriptor, LOCK_EX | LOCK_NB) == 0) return std::make_unique<PosixLock>(descriptor, directory);
    int number = errno;
    ::close(descriptor);
    if (number == EWOULDBLOCK) return Error(Code::in_use, path + " is in use by another process");
    return file_error(number, "lock", path);
  };
  auto taken = co_await run_at(path, call);
  std::erase_if(locked_, [](const auto& each) { return each.expired(); });
  if (taken.ok()) locked_.push_back(directory);
  co_return taken;
}

}  // namespace vnetfs
