// Tells whether the files at a path have versions.
#pragma once

#include "base/lru_cache.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

class Tree;

class BucketVersioning {
 public:
  // A node relies on the state of a bucket for this time after it began to read it. A change waits for longer.
  static constexpr Duration kKnownFor = milliseconds(400);

  explicit BucketVersioning(Tree& tree) : tree_(tree) {}

  enum class Source { cache, records };
  // `off` outside of buckets, and for the parts of uploads and the noncurrent versions themselves.
  Task<Result<Versioning>> at(const ChangeTarget& target, Source source, Duration timeout);

 private:
  struct Known {
    Id bucket;  // zero if there is none
    Versioning state = Versioning::off;
    Instant until;
  };
  Task<Result<Id>> find_bucket(const Path& path, Duration timeout);

  static constexpr std::size_t kBucketsKnownMax = 4096;
  Tree& tree_;
  LruCache<std::string, Known> known_{kBucketsKnownMax};  // by path
};

// The number of names in the path of its bucket. It may have fewer itself.
std::size_t bucket_depth(const Path& path);

}  // namespace vnetfs::node
