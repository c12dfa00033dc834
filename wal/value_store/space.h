// Tracks free disk space without asking the disk for every value.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "base/env.h"
#include "wal/value_store/catalog.h"
#include "wal/value_store/options.h"

namespace vnetfs::wal::values {

class Space {
 public:
  Space(Env& env, std::string directory, const ValueStoreOptions& options, const Catalog& catalog)
      : env_(env), directory_(std::move(directory)), options_(options), catalog_(catalog) {}

  // Space reserved for a write that has not reached the disk; released on destruction.
  class Claim {
   public:
    Claim() = default;
    Claim(Claim&& other) noexcept
        : space_(std::exchange(other.space_, nullptr)), bytes_(std::exchange(other.bytes_, 0)) {}
    Claim& operator=(Claim&& other) noexcept {
      std::swap(space_, other.space_);
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~Claim() {
      if (space_) space_->claimed_ -= bytes_;
    }
    explicit operator bool() const { return space_ != nullptr; }

   private:
    friend class Space;
    Claim(Space* space, std::uint64_t bytes) : space_(space), bytes_(bytes) { space->claimed_ += bytes; }
    Space* space_ = nullptr;
    std::uint64_t bytes_ = 0;
  };

  // Asks the disk for its free space.
  Task<Status> refresh();
  // Reserves space. Returns `no_space` if the free space would fall below the reserve, or the store would exceed its
  // capacity. The reserve includes the next index checkpoint, without which nothing could be reclaimed. Asks the disk
  // from time to time.
  Task<Result<Claim>> claim(std::uint64_t bytes);
  // The same without asking the disk. Returns an empty claim unless there is certainly enough space.
  Claim try_claim(std::uint64_t bytes);
  // `no_space` if the index has no room for another value.
  Status check_index() {
    return index_full() ? refuse("the index of chunks has reached --metadata-memory", Reason::index_full) : Status();
  }
  void wrote(std::uint64_t bytes) { written_ += bytes; }
  // Size of the current index checkpoint.
  void set_index_bytes(std::uint64_t bytes) { index_file_bytes_ = bytes; }
  // Estimated free space.
  std::uint64_t left() const { return last_.available > taken() ? last_.available - taken() : 0; }
  // Space is scarce: the disk is nearly full, or the store has nearly reached its capacity.
  bool scarce() const {
    const std::uint64_t margin = 2 * options_.reserve_bytes;
    const bool disk_scarce = left() < margin + needed_by_others();
    return known_ && (disk_scarce || over_capacity(std::min(options_.capacity_bytes / 8, margin)));
  }
  // Values were refused, and space is still scarce; or the index is full.
  bool full() const { return index_full() || (refused_ && scarce()); }
  DiskSpace last() const { return last_; }

 private:
  static constexpr std::uint64_t kRefreshBytes = 64 * kMiB;
  Error refuse(const char* why, Reason reason = Reason::none) {
    refused_ = true;
    return Error(Code::no_space, reason, why);
  }
  bool index_full() const { return catalog_.index().size() >= options_.index_bytes_max / sizeof(ValueIndex::Entry); }
  std::uint64_t needed_by_others() const { return options_.needed_by_others ? options_.needed_by_others() : 0; }
  std::uint64_t unseen() const { return written_ - seen_; }
  std::uint64_t taken() const { return unseen() + claimed_; }
  // The new index checkpoint is written before the old one is deleted.
  bool fits(std::uint64_t bytes) const {
    const std::uint64_t next = catalog_.checkpoint_bytes();
    const std::uint64_t reserve = options_.reserve_bytes + needed_by_others();
    return left() >= reserve + next + (next - std::min(next, index_file_bytes_)) + bytes;
  }
  bool over_capacity(std::uint64_t bytes) const {
    const std::uint64_t others = options_.capacity_used_by_others ? options_.capacity_used_by_others() : 0;
    return options_.capacity_bytes != 0 &&
           catalog_.stored_bytes() + others + claimed_ + bytes > options_.capacity_bytes;
  }

  Env& env_;
  std::string directory_;
  const ValueStoreOptions& options_;
  const Catalog& catalog_;
  DiskSpace last_;
  std::uint64_t written_ = 0;  // since the store was opened
  std::uint64_t seen_ = 0;     // included in the last answer of the disk
  std::uint64_t claimed_ = 0;
  std::uint64_t index_file_bytes_ = 0;
  bool refused_ = false;  // a value was refused since space was last plentiful
  bool known_ = false;
};

}  // namespace vnetfs::wal::values
