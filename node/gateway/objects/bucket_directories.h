// Reads the directories of a bucket for listings.
#pragma once

#include <string>

#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

// Paths are relative to the bucket: "", "a/" or "a/b/".
class BucketDirectories {
 public:
  using Listing = node::DetailedListing;
  virtual ~BucketDirectories() = default;
  virtual Task<Result<Listing>> list(std::string directory, std::string after, std::uint32_t max) = 0;
  virtual Task<Result<node::Inode>> find(std::string path) = 0;
};

class BucketReader final : public BucketDirectories {
 public:
  // `root`: the path of the bucket. After `reads_max` reads, all others fail with `busy`.
  BucketReader(node::ClientParts& client, std::string root, std::size_t reads_max = SIZE_MAX)
      : client_(client), root_(std::move(root)), reads_left_(reads_max) {}
  Task<Result<Listing>> list(std::string directory, std::string after, std::uint32_t max) override;
  Task<Result<node::Inode>> find(std::string path) override;

 private:
  Status count_read();

  node::ClientParts& client_;
  const std::string root_;
  std::size_t reads_left_;
};

// True for errors that say that nothing has this path.
inline bool is_absent(const Error& error) {
  return error.is(Code::not_found) || error.is(Code::not_directory) || error.is(Code::invalid_path);
}

}  // namespace vnetfs::gateway
