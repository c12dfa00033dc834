// The directory with the noncurrent versions and delete markers of one key. An entry counts only if its name is that in
// its label: see "Versions" in README.md.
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
  // Returns the versions from the latest to the earliest. There can be a copy of the current one among them.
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
    // Removes the entries that do not count, which interrupted operations have left, as it passes them.
    void remove_leftovers() { removes_ = true; }
    // Nothing at the end.
    Task<Result<std::optional<StoredVersion>>> next();

   private:
    const NoncurrentVersions& versions_;
    node::DirectoryCursor cursor_;
    std::uint32_t page_size_;
    std::vector<node::ListedInode> page_;
    std::size_t at_ = 0;
    bool more_ = true, removes_ = false;
  };

  NoncurrentVersions(node::ClientParts& client, std::string directory)
      : client_(client), directory_(std::move(directory)) {}

  // The latest version that is not a copy of the file `except`.
  Task<Result<std::optional<StoredVersion>>> latest(const node::Inode* except = nullptr) const;
  // `after`: only versions behind this name.
  Task<Result<std::optional<StoredVersion>>> find(std::string id, std::string after) const;
  // Whether the id of the current file belongs to a version with other content. Then the file counts as one without a
  // label: it is the null version.
  Task<Result<bool>> has_original_of(const node::Inode& current) const;

  // Makes sure that there is a copy of the file, which has this label, with its content and attributes. Fails with
  // `precondition_failed` if the caller has to read the file again, and with `exists` if other content has this label.
  Task<Status> keep(const ObjectFile& file, VersionLabel label) const;
  Task<Status> add_marker(VersionLabel label, node::FileTime time = 0) const;
  // Removes the null versions that are earlier than this one, if the client may.
  Task<Status> remove_nulls_before(VersionLabel label) const;
  // Removes the directory if no version is left in it.
  Task<void> remove_if_empty() const;

 private:
  std::string path_of(const VersionLabel& label) const { return directory_ + "/" + label.name(); }
  Task<Result<std::optional<StoredVersion>>> find_imported(std::string id) const;
  Task<Status> make_directory() const;
  Task<Status> copy_attributes(const ObjectFile& file, const ObjectFile& copy) const;

  node::ClientParts& client_;
  const std::string directory_;
};

}  // namespace vnetfs::gateway
