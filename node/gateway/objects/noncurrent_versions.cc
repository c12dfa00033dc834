#include "node/gateway/objects/noncurrent_versions.h"

#include <algorithm>

#include "node/client/transfer/file_reader.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_file.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/schema/content_attributes.h"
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

// The copy of a small file is stored in chunks if its place demands that, and then has another inner ETag.
Task<Result<bool>> has_same_content(node::ClientParts& client, const node::Inode& file, const ObjectFile& copy) {
  if (file.size != copy.inode.size) co_return false;
  if (file.manifest || !copy.inode.manifest) co_return file.etag == copy.inode.etag;
  auto opened = co_await client.files.open(copy.path, client.timeout);
  if (!opened.ok() && !is_absent(opened.error())) co_return opened.error();
  if (!opened.ok() || opened->inode.version != copy.inode.version) co_return Code::precondition_failed;
  node::FileReader reader(client.env, client.files, client.holders, std::move(*opened));
  CO_ASSIGN_OR_RETURN(const Buffer content, co_await reader.read(0, file.size));
  co_return chunker::etag_of_inline(content.view()) == file.etag;
}

// What a copy lacks that was made before the file got its lock.
node::LockChange missing_lock(const node::Inode& file, const node::Inode& copy) {
  node::LockChange change;
  const node::ObjectLock wanted = file.lock.value_or(node::ObjectLock()),
                         present = copy.lock.value_or(node::ObjectLock());
  if (!present.retention.covers(wanted.retention)) change.retention = wanted.retention;
  if (wanted.legal_hold && !present.legal_hold) change.legal_hold = true;
  return change;
}

}  // namespace

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::Reader::next() {
  node::ClientParts& client = versions_.client_;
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
    if (auto version = as_version(file)) co_return version;
    if (removes_ && parse_version_label(named.name)) (void)(co_await remove_unchanged(client, file)).ok();
  }
  co_return std::nullopt;
}

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::latest(const node::Inode* except) const {
  Reader reader(*this, std::string(), kFirstVersionsPage);
  while (true) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version || !except || !is_same_version(*except, version->file.inode)) co_return version;
  }
}

Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::find(std::string id, std::string after) const {
  if (!is_version_id(id)) co_return std::nullopt;
  if (node::is_imported_version_id(id)) co_return co_await find_imported(std::move(id));
  if (id != kNullVersion) {
    std::string path = directory_ + "/" + id;
    auto inode = co_await client_.names.stat(path, false, client_.timeout);
    if (!inode.ok() && is_absent(inode.error())) co_return std::nullopt;
    if (!inode.ok()) co_return inode.error();
    co_return as_version(ObjectFile(std::move(path), std::move(*inode)));
  }
  Reader reader(*this, std::move(after), kVersionsPageMax);
  while (true) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version || version->label.null) co_return version;
  }
}

// Such an id is no name, so a client could give it to a second file, which must not pass for a locked version.
Task<Result<std::optional<StoredVersion>>> NoncurrentVersions::find_imported(std::string id) const {
  std::optional<StoredVersion> found;
  for (Reader reader(*this, std::string(), kVersionsPageMax);;) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version) co_return found;
    if (version->label.id() != id) continue;
    if (found)
      co_return Error(Code::invalid_argument,
                      "several versions have this id; use " + found->label.name() + " or " + version->label.name());
    found = std::move(version);
  }
}

Task<Result<bool>> NoncurrentVersions::has_original_of(const node::Inode& current) const {
  const std::string id = version_id_of(current);
  if (id == kNullVersion) co_return false;
  CO_ASSIGN_OR_RETURN(const auto version, co_await find(id, std::string()));
  if (!version || is_same_version(current, version->file.inode)) co_return false;
  const auto same = co_await has_same_content(client_, current, version->file);
  if (!same.ok() && !same.is(Code::precondition_failed)) co_return same.error();
  co_return same.ok() && !*same;
}

Task<Status> NoncurrentVersions::make_directory() const {
  auto inode = co_await client_.names.stat(directory_ + "/", true, client_.timeout);
  if (inode.ok()) co_return Status();
  if (!is_absent(inode.error())) co_return inode.error();
  co_return co_await make_directories_above(client_, directory_ + "/version");
}

Task<Status> NoncurrentVersions::copy_attributes(const ObjectFile& file, const ObjectFile& copy) const {
  CO_ASSIGN_OR_RETURN(const bool same_content, co_await has_same_content(client_, file.inode, copy));
  const node::Attributes& present = copy.inode.attributes;
  node::Attributes wanted = file.inode.attributes;
  if (file.inode.etag != copy.inode.etag)
    node::move_description(wanted.xattrs, to_hex(file.inode.etag), to_hex(copy.inode.etag));
  const bool same_xattrs = wanted.xattrs == present.xattrs && wanted.mode == present.mode;
  const node::LockChange lock = missing_lock(file.inode, copy.inode);
  if (same_content && same_xattrs && wanted.modified == present.modified && lock.empty()) co_return Status();
  // The copy is outdated only if it was read while the file had not changed.
  auto now = co_await client_.names.stat(file.path, false, client_.timeout);
  if (!now.ok() && !is_absent(now.error())) co_return now.error();
  if (!now.ok() || now->version != file.inode.version) co_return Code::precondition_failed;
  if (!same_content || !node::have_same_description(file.inode, copy.inode)) co_return Code::exists;
  node::AttributeChange change;
  change.lock = lock;
  change.modified = wanted.modified;
  change.mode = wanted.mode;
  change.xattrs = wanted.xattrs;
  for (const node::Xattr& xattr : present.xattrs)
    if (std::ranges::find(wanted.xattrs, xattr.name, &node::Xattr::name) == wanted.xattrs.end())
      change.xattrs_gone.push_back(xattr.name);
  co_return co_await set_unchanged(client_, copy, std::move(change));
}

Task<Status> NoncurrentVersions::keep(const ObjectFile& file, VersionLabel label) const {
  const std::string path = path_of(label);
  CO_RETURN_IF_ERROR(co_await make_directory());
  Status copied = co_await copy_to_free_name(client_, file, path);
  // Another attempt may have made the copy.
  if (!copied.ok() && !copied.is(Code::precondition_failed)) co_return copied;
  auto inode = co_await client_.names.stat(path, false, client_.timeout);
  if (!inode.ok() && !is_absent(inode.error())) co_return inode.error();
  if (!inode.ok()) {
    co_await remove_if_empty();
    co_return Code::precondition_failed;
  }
  const ObjectFile copy(path, std::move(*inode));
  if (as_version(copy)) co_return co_await copy_attributes(file, copy);
  CO_RETURN_IF_ERROR(co_await remove_unchanged(client_, copy));
  co_return Code::precondition_failed;
}

Task<Status> NoncurrentVersions::add_marker(VersionLabel label, node::FileTime time) const {
  node::Attributes attributes{.modified = time};
  attributes.xattrs.push_back(label.attribute());
  for (ConflictLoop loop(client_.env);;) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    CO_RETURN_IF_ERROR(co_await make_directory());
    node::Change change = client_.names.change(client_.timeout);
    change.only_if.absent = true;
    auto stored = co_await client_.files.store_small(path_of(label), ByteVector(), attributes, std::move(change));
    if (stored.ok()) co_return Status();
    if (!is_absent(stored.error())) co_return stored.error();
  }
}

Task<Status> NoncurrentVersions::remove_nulls_before(VersionLabel label) const {
  for (ConflictLoop loop(client_.env);;) {
    CO_ASSIGN_OR_RETURN(auto earlier, co_await find(std::string(kNullVersion), label.name()));
    if (!earlier) co_return Status();
    CO_RETURN_IF_ERROR(co_await loop.next());
    Status removed = co_await remove_unchanged(client_, earlier->file);
    // The later one hides it.
    if (removed.is(Code::permission_denied)) co_return Status();
    if (!removed.ok() && !removed.is(Code::precondition_failed)) co_return removed;
    co_await remove_if_empty();
  }
}

Task<void> NoncurrentVersions::remove_if_empty() const {
  Reader reader(*this, std::string(), kFirstVersionsPage);
  reader.remove_leftovers();
  auto first = co_await reader.next();
  if (first.ok() && !*first) co_await remove_implied(client_, directory_);
}

}  // namespace vnetfs::gateway
