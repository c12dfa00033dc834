// Reads the directory with the noncurrent versions and delete markers of one key.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/version_label.h"

namespace vnetfs::gateway {

struct StoredVersion {
  ObjectFile file;
  VersionLabel label;
};

class NoncurrentVersions {
 public:
  // Returns the versions from the latest to the earliest. An interrupted mirror or import can have left a copy of
  // the current one among them.
  class Reader {
   public:
    // `after`: the name of a version, or empty.
    Reader(const NoncurrentVersions& versions, std::string after, std::uint32_t page)
        : versions_(versions),
          cursor_(versions.client_.names, versions.directory_, versions.client_.timeout, std::move(after)),
          page_size_(page) {}
    // Begins with this page, which the caller has read.
    Reader(const NoncurrentVersions& versions, node::DetailedListing first, std::uint32_t page)
        : Reader(versions, first.entries.empty() ? std::string() : first.entries.back().name, page) {
      page_ = std::move(first.entries);
      more_ = first.more;
    }
    // Returns this version before those in the directory, and only once if it moves there meanwhile.
    void begin_with(StoredVersion version) {
      first_label_ = version.label;
      first_ = std::move(version);
    }
    // Nothing at the end.
    Task<Result<std::optional<StoredVersion>>> next();

   private:
    const NoncurrentVersions& versions_;
    node::DirectoryCursor cursor_;
    std::uint32_t page_size_;
    std::vector<node::ListedInode> page_;
    std::size_t at_ = 0;
    bool more_ = true;
    std::optional<StoredVersion> first_;
    std::optional<VersionLabel> first_label_;
  };

  NoncurrentVersions(node::ClientParts& client, std::string directory)
      : client_(client), directory_(std::move(directory)) {}

  Task<Result<std::optional<StoredVersion>>> latest() const;
  Task<Result<std::optional<StoredVersion>>> find(std::string id) const;
  // Removes the directory if no version is left in it.
  Task<void> remove_if_empty() const;

 private:
  node::ClientParts& client_;
  const std::string directory_;
};

}  // namespace vnetfs::gateway
