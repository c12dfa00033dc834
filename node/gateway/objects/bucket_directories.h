// Reads the directories of a bucket for listings.
#pragma once

#include <map>
#include <string>

#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

// Paths are relative to the bucket: "", "a/" or "a/b/".
class BucketDirectories {
 public:
  using Listing = node::DetailedListing;
  virtual ~BucketDirectories() = default;
  // A first page may have more entries than `max`.
  virtual Task<Result<Listing>> list(std::string directory, std::string after, std::uint32_t max) = 0;
  virtual Task<Result<node::Inode>> find(std::string path) = 0;
};

// What the caller will need of the directories below those that it lists.
struct ReadAhead {
  node::Below below = node::Below::nothing;
  std::string prefix;  // of the keys
  bool versions = false;
  ReadAhead() {}
};

// One request reads a directory and those below it, which are kept until they are asked for.
class BucketReader final : public BucketDirectories {
 public:
  // `root`: the path of the bucket. After `reads_max` reads of directories and names, all others fail with `busy`. As
  // many directories are read ahead.
  BucketReader(node::ClientParts& client, std::string root, ReadAhead ahead = ReadAhead(),
               std::size_t reads_max = SIZE_MAX)
      : client_(client), root_(std::move(root)), ahead_(std::move(ahead)), reads_left_(reads_max) {}
  Task<Result<Listing>> list(std::string directory, std::string after, std::uint32_t max) override;
  Task<Result<node::Inode>> find(std::string path) override;

 private:
  Status count_read();
  node::TreeQuery query_for(const std::string& directory, std::string after, std::uint32_t max) const;
  // Returns the entries of the directory itself, and keeps the others.
  Result<Listing> divide(const std::string& directory, node::TreePage page);

  node::ClientParts& client_;
  const std::string root_;
  const ReadAhead ahead_;
  std::size_t reads_left_, reads_ahead_left_ = reads_left_;
  std::map<std::string, Listing> read_ahead_;  // the first pages of directories
  std::size_t entries_ahead_ = 0;              // these directories and their entries
};

// True for errors that say that nothing has this path.
inline bool is_absent(const Error& error) {
  return error.is(Code::not_found) || error.is(Code::not_directory) || error.is(Code::invalid_path);
}

}  // namespace vnetfs::gateway
