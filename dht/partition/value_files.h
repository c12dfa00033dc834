// Stores the large values of a replica in append-only files. A file is deleted when no record refers to it any more; if
// only few values in a file are in use, the next checkpoint moves them to another file.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/cipher.h"
#include "base/env.h"
#include "base/limits.h"
#include "base/lru_cache.h"

namespace vnetfs::dht {

// Larger values are moved to files.
inline constexpr std::size_t kValueInMemoryMax = 1 * kKiB;
// A new file is started at this size.
inline constexpr std::uint64_t kValueFileSize = 64 * kMiB;

// For Cipher::seal().
inline constexpr std::string_view kValueContext = "record value";

// Size and checksum are those of the bytes in the file, which may be encrypted.
struct ValueLocation {
  std::uint32_t size = 0;
  std::uint32_t file = 0;
  std::uint64_t offset = 0;
  std::uint64_t sum = 0;  // XXH3 of the value
  VORTEX_FIELDS(size, file, offset, sum)
};

// A cache of open files, shared by all partitions of a node.
class OpenFiles {
 public:
  OpenFiles(Env& env, std::size_t limit, const Cipher* cipher = nullptr) : env_(env), cipher_(cipher), files_(limit) {}
  Task<Result<std::shared_ptr<File>>> open(std::string path, bool create);
  void forget(const std::string& path) { files_.erase(path); }
  const Cipher* cipher() const { return cipher_; }

 private:
  Env& env_;
  const Cipher* const cipher_;
  LruCache<std::string, std::shared_ptr<File>> files_;  // by path
};

class ValueFiles {
 public:
  // A file is kept as long as there are references to it.
  struct ValueFile {
    std::uint32_t number = 0;
    std::uint64_t size = 0;
    std::uint64_t live = 0;  // bytes in use at the latest count
    bool counted = false;
    bool moving = false;  // the next checkpoint moves its remaining values
    bool writable = true;
  };
  using Held = std::vector<std::shared_ptr<const ValueFile>>;

  ValueFiles(Env& env, OpenFiles& open, std::string directory)
      : env_(env), open_(open), directory_(std::move(directory)) {}

  // Lists the existing files.
  Task<Status> load();
  // Appends the values; they are durable after sync().
  Task<Result<std::vector<ValueLocation>>> append(std::span<const ByteView> values);
  Task<Status> sync();
  // undo_appends() removes all values that were appended since begin_appends(). Nothing may refer to them.
  void begin_appends();
  Task<void> undo_appends();
  // `not_found` if the file was removed, `damaged` if the content does not match the checksum.
  Task<Result<ByteVector>> read(ValueLocation location);

  // References to all current files, which are not removed as long as the result exists.
  Held hold() const;
  bool knows(const ValueLocation& location) const;
  bool moving(const ValueLocation& location) const;
  // Sets the bytes in use by file, as referenced by a checkpoint, and chooses a file whose values should move.
  void count(const std::map<std::uint32_t, std::uint64_t>& live);
  // Removes files without values in use, unless they are referenced.
  Task<void> remove_dead();
  std::uint64_t bytes() const;

 private:
  std::string path(std::uint32_t number) const;
  Task<Result<std::shared_ptr<ValueFile>>> writable();
  // False if the task was cancelled.
  Task<bool> remove(std::vector<std::uint32_t> numbers);
  Task<Status> truncate(std::uint32_t number, std::uint64_t size);

  Env& env_;
  OpenFiles& open_;
  const std::string directory_;
  std::map<std::uint32_t, std::shared_ptr<ValueFile>> files_;
  // Files with data that is not synced, kept open until then.
  std::map<std::uint32_t, std::shared_ptr<File>> dirty_;
  bool names_dirty_ = false;
  // The last file and its size at begin_appends().
  std::uint32_t last_before_ = 0;
  std::uint64_t size_before_ = 0;
};

}  // namespace vnetfs::dht
