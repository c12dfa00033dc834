// The snapshot index tells which snapshots contain a file that lists an upload (docs/design/snapshots.md).
#pragma once

#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Uploads are told apart by the first eight bytes of their ids, which a series has in common. The content records
// with one partition key count as one upload, whose id is that key.
using UploadPrefix = std::uint64_t;

inline constexpr std::size_t kIndexShards = 64;
constexpr std::size_t index_shard_of(UploadPrefix upload) { return upload % kIndexShards; }

// Both ends are included.
struct EpochRange {
  static constexpr dht::SnapshotEpoch kOpen = UINT64_MAX;
  dht::SnapshotEpoch first = 0, last = 0;

  bool contains(dht::SnapshotEpoch epoch) const { return first <= epoch && epoch <= last; }
  bool operator==(const EpochRange&) const = default;
  VORTEX_FIELDS(first, last)
};

// Stored under both of its keys, which are in one partition.
struct IndexedUpload {
  static constexpr std::uint8_t kFormat = 1;
  UploadPrefix upload = 0;
  Id directory;
  EpochRange epochs;             // contains those of all indexed snapshots of the directory that have the upload
  std::uint64_t recoveries = 0;  // their digest when this was written; a later one may have lost one of the two records

  dht::Key key_by_upload() const;
  dht::Key key_by_directory() const;
  bool operator==(const IndexedUpload&) const = default;
  VORTEX_FIELDS(upload, directory, epochs, recoveries)
};

// Reads a part of the index, page by page.
class IndexReader {
 public:
  // The records of all directories for one upload.
  IndexReader(dht::Records& records, UploadPrefix upload);
  // The records of one directory in one shard, in the order of their uploads.
  IndexReader(dht::Records& records, const Id& directory, std::size_t shard);

  bool done() const { return next_.name.empty(); }
  Task<Result<std::vector<IndexedUpload>>> next(Duration timeout);

 private:
  dht::Records& records_;
  dht::Key next_;
  ByteVector end_;
};

}  // namespace vnetfs::node
