#include "tools/remote/local_io.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/limits.h"
#include "base/real/system_error.h"
#include "tools/remote/local_attributes.h"

namespace vnetfs::remote {

namespace {

// A thread of the pool cannot be interrupted while it reads from a pipe or terminal. It waits for input in steps of
// this time, so that a command can be cancelled.
constexpr int kInputStepMs = 100;

bool input_ready(int descriptor) {
  pollfd input{descriptor, POLLIN, 0};
  return ::poll(&input, 1, kInputStepMs) != 0;
}

Status write_all(const Descriptor& descriptor, ByteView bytes) {
  while (!bytes.empty()) {
    ssize_t written = ::write(descriptor.number(), bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return local_error(errno, "write", descriptor.name());
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return Status();
}

}  // namespace

Status write_all_at(const Descriptor& descriptor, std::uint64_t offset, ByteView bytes) {
  while (!bytes.empty()) {
    ssize_t written = ::pwrite(descriptor.number(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return local_error(errno, "write", descriptor.name());
    bytes = bytes.subspan(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  return Status();
}

std::string local_file(const std::string& path) { return "local file " + path; }

Error local_error(int number, std::string_view action, std::string_view object) {
  std::string text("cannot ");
  text.append(action).append(" ").append(object).append(": ").append(std::generic_category().message(number));
  return Error(code_of_file_errno(number), std::move(text));
}

Descriptor::Descriptor(Descriptor&& other) noexcept
    : number_(std::exchange(other.number_, -1)),
      owned_(std::exchange(other.owned_, false)),
      name_(std::move(other.name_)) {}

Descriptor::~Descriptor() {
  if (owned_) ::close(number_);
}

Result<Descriptor> open_to_read(const std::string& path) {
  if (path == "-") return Descriptor(STDIN_FILENO, false, "standard input");
  int number = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (number < 0) return local_error(errno, "read", local_file(path));
  Descriptor descriptor(number, true, local_file(path));
  struct stat about{};
  if (::fstat(number, &about) == 0 && S_ISDIR(about.st_mode)) return local_error(EISDIR, "read", descriptor.name());
  return descriptor;
}

DescriptorSource::DescriptorSource(Env& env, Descriptor descriptor) : env_(env), descriptor_(std::move(descriptor)) {
  struct stat about{};
  if (::fstat(descriptor_.number(), &about) != 0 || !S_ISREG(about.st_mode)) return;
  regular_ = true;
  size_ = static_cast<std::uint64_t>(about.st_size);
  // A file with fewer allocated than logical bytes has holes.
  sparse_ = static_cast<std::uint64_t>(about.st_blocks) * 512 < size_;
  off_t here = ::lseek(descriptor_.number(), 0, SEEK_CUR);
  offset_ = here > 0 ? static_cast<std::uint64_t>(here) : 0;
}

Task<Result<node::Piece>> DescriptorSource::read(MutableBytes into) {
  auto job = [this, into]() -> std::optional<Result<node::Piece>> {
    if (!regular_ && !input_ready(descriptor_.number())) return std::nullopt;
    return read_now(into);
  };
  while (true) {
    auto piece = co_await env_.pool().run(job);
    if (piece) co_return std::move(*piece);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(1)));
  }
}

Result<node::Piece> DescriptorSource::read_now(MutableBytes into) {
  node::Piece piece;
  if (sparse_ && offset_ < size_) {
    off_t data = ::lseek(descriptor_.number(), static_cast<off_t>(offset_), SEEK_DATA);
    std::uint64_t next = data >= 0 ? static_cast<std::uint64_t>(data) : size_;
    if (data < 0 && errno != ENXIO) next = offset_;
    if (next > offset_) {
      piece.hole = next - offset_;
      offset_ = next;
      ::lseek(descriptor_.number(), static_cast<off_t>(offset_), SEEK_SET);
      return piece;
    }
    off_t hole = ::lseek(descriptor_.number(), static_cast<off_t>(offset_), SEEK_HOLE);
    if (hole > static_cast<off_t>(offset_)) {
      std::uint64_t until_hole = static_cast<std::uint64_t>(hole) - offset_;
      into = into.first(static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), until_hole)));
    }
    ::lseek(descriptor_.number(), static_cast<off_t>(offset_), SEEK_SET);
  }
  ssize_t got;
  do {
    got = ::read(descriptor_.number(), into.data(), into.size());
  } while (got < 0 && errno == EINTR);
  if (got < 0) return local_error(errno, "read", descriptor_.name());
  piece.bytes = static_cast<std::size_t>(got);
  offset_ += piece.bytes;
  return piece;
}

Task<Status> PipeSink::write(std::uint64_t, Buffer bytes) {
  auto job = [this, view = bytes.view()] { return write_all(descriptor_, view); };
  co_return co_await env_.pool().run(job);
}

Task<Status> PipeSink::hole(std::uint64_t, std::uint64_t length) {
  const ByteVector zeros(64 * kKiB);
  while (length > 0) {
    std::size_t part = static_cast<std::size_t>(std::min<std::uint64_t>(length, zeros.size()));
    auto job = [this, view = ByteView(zeros).first(part)] { return write_all(descriptor_, view); };
    CO_RETURN_IF_ERROR(co_await env_.pool().run(job));
    length -= part;
  }
  co_return Status();
}

FileSink::FileSink(Env& env, std::string path, std::string temporary, Descriptor descriptor)
    : env_(env), path_(std::move(path)), temporary_(std::move(temporary)), descriptor_(std::move(descriptor)) {}

Result<std::unique_ptr<FileSink>> FileSink::create(Env& env, std::string path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode))
    return local_error(EISDIR, "write", local_file(path));
  // The temporary name is not derived from the file name, which may already have the maximum length.
  std::string temporary = path.substr(0, path.rfind('/') + 1) + ".vortex-XXXXXX";
  int number = ::mkostemp(temporary.data(), O_CLOEXEC);
  if (number < 0) return local_error(errno, "write", local_file(path));
  Descriptor descriptor(number, true, local_file(path));
  return std::unique_ptr<FileSink>(new FileSink(env, std::move(path), std::move(temporary), std::move(descriptor)));
}

Result<std::unique_ptr<FileSink>> FileSink::resume(Env& env, std::string path, std::string partial) {
  int number = ::open(partial.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (number < 0) return local_error(errno, "write", local_file(path));
  Descriptor descriptor(number, true, local_file(path));
  if (::flock(number, LOCK_EX | LOCK_NB) != 0)
    return Error(Code::in_use, "cannot write " + local_file(path) + ": another process fetches it");
  struct stat about{};
  if (::fstat(number, &about) != 0) return local_error(errno, "write", local_file(path));
  std::unique_ptr<FileSink> sink(new FileSink(env, std::move(path), std::move(partial), std::move(descriptor)));
  sink->end_ = static_cast<std::uint64_t>(about.st_size);
  sink->keep_ = true;
  return sink;
}

FileSink::~FileSink() {
  if (!finished_ && !keep_) ::unlink(temporary_.c_str());
}

Task<Status> FileSink::write(std::uint64_t offset, Buffer bytes) {
  std::uint64_t at = offset - base_;
  auto job = [this, at, view = bytes.view()] { return write_all_at(descriptor_, at, view); };
  CO_RETURN_IF_ERROR(co_await env_.pool().run(job));
  end_ = std::max(end_, at + bytes.size());
  co_return Status();
}

Task<Status> FileSink::hole(std::uint64_t offset, std::uint64_t length) {
  end_ = std::max(end_, offset - base_ + length);
  co_return Status();
}

Status FileSink::write_whole(ByteView bytes) {
  end_ = bytes.size();
  return write_all_at(descriptor_, 0, bytes);
}

Status FileSink::finish(const node::Attributes& attributes, std::uint64_t& incomplete) {
  if (::ftruncate(descriptor_.number(), static_cast<off_t>(end_)) != 0)
    return local_error(errno, "write", descriptor_.name());
  RETURN_IF_ERROR(set_attributes(temporary_, attributes, incomplete));
  if (::rename(temporary_.c_str(), path_.c_str()) != 0) return local_error(errno, "write", descriptor_.name());
  finished_ = true;
  return Status();
}

}  // namespace vnetfs::remote
