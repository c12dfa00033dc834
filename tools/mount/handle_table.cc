#include "tools/mount/handle_table.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <span>

#include "base/endian.h"

namespace vnetfs::mount {

namespace {

constexpr std::string_view kHandleTableMagic = "vortex handles 1\n";
// Each level has four times the buckets of the one before: 1.3 GiB in all, for 35 million names of 20 bytes.
constexpr unsigned kHandleLevels = 6;
constexpr std::uint64_t kFirstLevelBuckets = 256;

Error handle_table_error() { return Error(Code::io_error, std::strerror(errno)); }

// A page of the file. Its entries are addressed by their offsets, and the oldest is first.
class HandleBucket {
 public:
  Status read(int file, unsigned level, std::uint64_t number) {
    const std::uint64_t buckets = kFirstLevelBuckets << (2 * level), before = (buckets - kFirstLevelBuckets) / 3;
    offset_ = static_cast<off_t>((1 + before + number % buckets) * kSize);
    bytes_.fill(0);
    if (::pread(file, bytes_.data(), kSize, offset_) < 0) return handle_table_error();
    used_ = 0;
    while (used_ + kNameAt < kSize && bytes_[used_ + kLengthAt] != 0 && next(used_) <= kSize) used_ = next(used_);
    return Status();
  }
  Status write(int file) {
    std::fill(bytes_.begin() + used_, bytes_.end(), 0);
    errno = ENOSPC;  // for a short write
    if (::pwrite(file, bytes_.data(), kSize, offset_) != std::ssize(bytes_)) return handle_table_error();
    return Status();
  }

  std::optional<std::size_t> find(std::uint64_t number, std::size_t from = 0) const {
    for (std::size_t at = from; at < used_; at = next(at))
      if (load_le<std::uint64_t>(&bytes_[at]) == number) return at;
    return std::nullopt;
  }
  HandleTable::Locations locations(std::uint64_t number) const {
    HandleTable::Locations all;
    for (auto at = find(number); at; at = find(number, next(*at)))
      all.push_back({load_le<std::uint64_t>(&bytes_[*at + kDirectoryAt]),
                     std::string(bytes_.begin() + *at + kNameAt, bytes_.begin() + next(*at))});
    return all;
  }
  void remove(std::size_t at) {
    const std::size_t end = next(at);
    std::copy(bytes_.begin() + end, bytes_.begin() + used_, bytes_.begin() + at);
    used_ -= end - at;
  }
  // False if it had no entry.
  bool forget(std::uint64_t number) {
    const std::size_t before = used_;
    while (const auto at = find(number)) remove(*at);
    return used_ < before;
  }
  bool fits(std::span<const HandleTable::Location> locations) const {
    std::size_t end = used_;
    for (const HandleTable::Location& location : locations) end += kNameAt + location.name.size();
    return end <= kSize;
  }
  void add(std::uint64_t number, const HandleTable::Location& location) {
    CHECK(!location.name.empty() && location.name.size() <= UINT8_MAX);
    while (!fits(std::span(&location, 1))) remove(0);
    store_le(&bytes_[used_], number);
    store_le(&bytes_[used_ + kDirectoryAt], location.directory);
    bytes_[used_ + kLengthAt] = static_cast<std::uint8_t>(location.name.size());
    std::ranges::copy(location.name, &bytes_[used_ + kNameAt]);
    used_ = next(used_);
  }

 private:
  static constexpr std::size_t kSize = 4096, kDirectoryAt = 8, kLengthAt = 16, kNameAt = 17;
  std::size_t next(std::size_t at) const { return at + kNameAt + bytes_[at + kLengthAt]; }

  std::array<std::uint8_t, kSize> bytes_;
  std::size_t used_ = 0;
  off_t offset_ = 0;
};

}  // namespace

HandleTable::~HandleTable() {
  if (is_open()) ::close(file_);
}

Status HandleTable::open(const std::string& path) {
  CHECK(!is_open());
  const std::string what = "cannot keep file handles in " + path + ": ";
  file_ = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  std::string magic(kHandleTableMagic);
  ssize_t size = is_open() ? ::pread(file_, magic.data(), magic.size(), 0) : -1;
  if (size == 0) size = ::pwrite(file_, magic.data(), magic.size(), 0);
  if (size < 0 || ::fsync(file_) != 0) return Error(Code::io_error, what + std::strerror(errno));
  if (size != std::ssize(magic) || magic != kHandleTableMagic)
    return Error(Code::invalid_argument, what + "the file has other content (name a new one)");
  (void)::posix_fadvise(file_, 0, 0, POSIX_FADV_RANDOM);
  return Status();
}

Result<HandleTable::Locations> HandleTable::find(std::uint64_t number) const {
  HandleBucket bucket;
  Locations found;
  for (unsigned level = 0; is_open() && level < kHandleLevels && found.empty(); ++level) {
    RETURN_IF_ERROR(bucket.read(file_, level, number));
    found = bucket.locations(number);
  }
  return found;
}

Status HandleTable::set(std::uint64_t number, Locations locations) {
  if (locations.size() > kLocationsMax) locations.erase(locations.begin(), locations.end() - kLocationsMax);
  HandleBucket bucket;
  // The new entries are written before the old ones are removed, so that a failure in between leaves some.
  unsigned written = kHandleLevels;
  for (unsigned level = 0; !locations.empty() && written == kHandleLevels; ++level) {
    RETURN_IF_ERROR(bucket.read(file_, level, number));
    bucket.forget(number);
    if (!bucket.fits(locations) && level + 1 < kHandleLevels) continue;
    for (const Location& location : locations) bucket.add(number, location);
    RETURN_IF_ERROR(bucket.write(file_));
    written = level;
  }
  for (unsigned level = 0; level < kHandleLevels; ++level) {
    RETURN_IF_ERROR(bucket.read(file_, level, number));
    if (level != written && bucket.forget(number)) RETURN_IF_ERROR(bucket.write(file_));
  }
  return Status();
}

}  // namespace vnetfs::mount
