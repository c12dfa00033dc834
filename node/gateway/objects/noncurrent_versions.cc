#include "node/gateway/objects/noncurrent_versions.h"

#include <algorithm>

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_file.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

namespace {

// Most operations need the first entry only; pages grow from this size.
constexpr std::uint32_t kFirstVersionsPage = 4, kVersionsPageMax = 1000;

std::optional<StoredVersion> as_version(ObjectFile file) {
  const auto label = label_of(file.inode);
  if (file.inode.type != node::FileType::regular || !label || !file.path.ends_with("/" + label->name()))
    return std::nullopt;
  return StoredVersion{std::move(file), *label};
}

}  // namespace

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::Reader::next() {
  if (first_) co_return std::exchange(first_, std::nullopt);
  while (at_ < page_.size() || (more_ && cursor_.more())) {
    if (at_ == page_.size()) {
      auto listing = co_await cursor_.next(page_size_);
      if (!listing.ok() && is_absent(listing.error())) break;
      if (!listing.ok()) co_return listing.error();
      page_ = std::move(*listing);
      at_ = 0;
      page_size_ = std::min(4 * page_size_, kVersionsPageMax);
      continue;
    }
    node::ListedInode& named = page_[at_++];
    const ObjectFile file(versions_.directory_ + "/" + named.name, std::move(named.inode));
    if (auto version = as_version(file); version && version->label != first_label_) co_return version;
  }
  co_return std::nullopt;
}

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::latest() const {
  Reader reader(*this, std::string(), kFirstVersionsPage);
  co_return co_await reader.next();
}

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::find(std::string id) const {
  if (!is_version_id(id)) co_return std::nullopt;
  if (id != kNullVersion && !node::is_imported_version_id(id)) {
    std::string path = directory_ + "/" + id;
    auto inode = co_await client_.names.stat(path, false, client_.timeout);
    if (!inode.ok() && is_absent(inode.error())) co_return std::nullopt;
    if (!inode.ok()) co_return inode.error();
    co_return as_version(ObjectFile(std::move(path), std::move(*inode)));
  }
  // An imported id is no name, so a client could give it to a second file, which must not pass for a locked version.
  std::optional<StoredVersion> found;
  for (Reader reader(*this, std::string(), kVersionsPageMax);;) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version) co_return found;
    if (version->label.id() != id) continue;
    if (version->label.null) co_return version;
    if (found)
      co_return Error(Code::invalid_argument,
                      "several versions have this id; use " + found->label.name() + " or " + version->label.name());
    found = std::move(version);
  }
}

Task<void> NoncurrentVersions::remove_if_empty() const { return remove_implied(client_, directory_); }

}  // namespace vnetfs::gateway
