#include "node/server/disks/watched_disk.h"

#include "base/limits.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kLargeReadMin = 1 * kMiB;
// In a stream, some read ends this often: a hard disk needs half as long for a chunk and a seek. None takes longer than
// the second limit, although it waits for those before it.
constexpr Duration kStreamGapMax = milliseconds(100), kStreamReadMax = seconds(1);
}  // namespace

template <class T>
Task<T> WatchedDisk::other(Task<T> access) {
  ++others_;
  T result = co_await std::move(access);
  --others_;
  interrupted_ = env_.now();
  co_return result;
}

class WatchedDisk::WatchedFile final : public File {
 public:
  WatchedFile(WatchedDisk& disk, std::unique_ptr<File> file) : disk_(disk), file_(std::move(file)) {}

  Task<Result<std::size_t>> read_at(std::uint64_t offset, MutableBytes into) override {
    return into.size() >= kLargeReadMin ? disk_.read_large(*file_, offset, into)
                                        : disk_.other(file_->read_at(offset, into));
  }
  Result<std::size_t> read_cached(std::uint64_t offset, MutableBytes into) override {
    return file_->read_cached(offset, into);
  }
  Task<Status> write_at(std::uint64_t offset, std::span<const ByteView> pieces) override {
    return disk_.other(file_->write_at(offset, pieces));
  }
  Task<Status> sync() override { return disk_.other(file_->sync()); }
  Task<Status> write_durable(std::uint64_t offset, std::span<const ByteView> pieces) override {
    return disk_.other(file_->write_durable(offset, pieces));
  }
  Task<Status> allocate(std::uint64_t offset, std::uint64_t length) override {
    return disk_.other(file_->allocate(offset, length));
  }
  // It cannot fail, and belongs to a write.
  Task<void> preallocate(std::uint64_t end) override { return file_->preallocate(end); }
  Task<Status> truncate(std::uint64_t size) override { return disk_.other(file_->truncate(size)); }
  Task<Result<std::uint64_t>> size() override { return file_->size(); }

 private:
  WatchedDisk& disk_;
  const std::unique_ptr<File> file_;
};

bool WatchedDisk::only_streams(Instant since) const {
  const Instant now = env_.now();
  const bool stuck = !reads_.empty() && now > *reads_.begin() + kStreamReadMax;
  return others_ == 0 && interrupted_ <= since && now <= progressed_ + kStreamGapMax && !stuck;
}

Task<Result<std::size_t>> WatchedDisk::read_large(File& file, std::uint64_t offset, MutableBytes into) {
  if (reads_.empty()) progressed_ = env_.now();
  const auto begun = reads_.insert(env_.now());
  Result<std::size_t> read = co_await file.read_at(offset, into);
  if (!read.ok() || env_.now() > std::min(progressed_ + kStreamGapMax, *begun + kStreamReadMax))
    interrupted_ = env_.now();
  reads_.erase(begun);
  progressed_ = env_.now();
  co_return read;
}

Task<Result<std::unique_ptr<File>>> WatchedDisk::open(std::string path, OpenOptions options) {
  ++others_;
  auto file = co_await env_.disk().open(std::move(path), options);
  --others_;
  // A stream opens one segment after another.
  if (!file.ok() || options.create || options.truncate) interrupted_ = env_.now();
  if (!file.ok()) co_return file;
  co_return std::make_unique<WatchedFile>(*this, std::move(*file));
}

Task<Status> WatchedDisk::rename(std::string from, std::string to) {
  return other(env_.disk().rename(std::move(from), std::move(to)));
}

Task<Status> WatchedDisk::remove(std::string path) { return other(env_.disk().remove(std::move(path))); }

Task<Status> WatchedDisk::make_directories(std::string path) {
  return other(env_.disk().make_directories(std::move(path)));
}

Task<Status> WatchedDisk::sync_directory(std::string path) {
  return other(env_.disk().sync_directory(std::move(path)));
}

Task<Result<std::vector<DirectoryEntry>>> WatchedDisk::list(std::string path) {
  return other(env_.disk().list(std::move(path)));
}

}  // namespace vnetfs::node
