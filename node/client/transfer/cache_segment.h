// One segment of a disk cache: encrypted ranges in a data file, and an index file that says where they are. Both only
// grow. Nothing that is read from them is trusted. docs/formats/disk-cache.md specifies them.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "base/codec.h"
#include "base/env.h"
#include "base/keys.h"

namespace vnetfs::node {

// What is derived from the key of a cache for one content, such as a chunk.
struct ContentKey {
  ContentKey(const SecretKey& cache_key, const Id& content);
  SecretKey secret;
  std::uint64_t name;  // stands for the content in the index, and reveals nothing about it
};

// A record of the index.
struct CachedRange {
  static constexpr std::size_t kEncodedSize = 32;
  std::uint64_t name = 0, offset = 0;
  std::uint32_t length = 0;
  std::uint32_t salt = 0;
  std::uint64_t position = 0;  // in the data file

  std::uint64_t end() const { return offset + length; }
  bool operator<(const CachedRange& other) const { return std::tie(name, offset) < std::tie(other.name, other.offset); }
  VORTEX_FIELDS(name, offset, length, salt, position)
};

class CacheSegment {
 public:
  static constexpr std::string_view kDataSuffix = ".data", kIndexSuffix = ".index";
  struct Size {
    std::uint64_t data_bytes = 0, records = 0;

    std::uint64_t bytes() const { return data_bytes + records * CachedRange::kEncodedSize; }
    // What a range of this length adds.
    static Size of_range(std::uint64_t length);
  };

  // `path`: of its files, without their suffixes.
  CacheSegment(Env& env, std::string path, Size size) : env_(env), path_(std::move(path)), size_(size) {}
  // Creates the files, or reads the index. Records that cannot be right are left out.
  Task<Status> open();
  // Reads in progress are not affected.
  Task<Status> remove_files();

  // Of the ranges that contain this byte, the one that ends last. Null if there is none.
  const CachedRange* find(std::uint64_t name, std::uint64_t offset) const;
  // Fills `into` with the bytes from `offset` on, which the range must contain. After a failure, the range is not found
  // again.
  Task<Status> read(const ContentKey& key, CachedRange range, std::uint64_t offset, MutableBytes into);
  // One call at a time.
  Task<Status> append(const ContentKey& key, std::uint64_t offset, ByteView bytes);
  Size size() const { return size_; }

 private:
  void insert(const CachedRange& range);

  Env& env_;
  const std::string path_;
  Size size_;
  std::unique_ptr<File> data_, index_;
  std::set<CachedRange> ranges_;  // none contains another
};

}  // namespace vnetfs::node
