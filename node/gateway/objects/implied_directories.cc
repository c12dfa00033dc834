#include "node/gateway/objects/implied_directories.h"

#include <algorithm>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"

namespace vnetfs::gateway {

namespace {

std::string bucket_in(const std::string& path) { return std::string(node::bucket_of_path(path)); }

// Frees the name for a directory, if an object has it.
Task<Status> move_aside(node::ClientParts& client, std::string path) {
  auto inode = co_await client.names.stat(path, false, client.timeout);
  if (inode.is(Code::not_found) || (inode.ok() && inode->type == node::FileType::directory)) co_return Status();
  if (!inode.ok()) co_return inode.error();
  const std::string key = path.substr(bucket_in(path).size() + 1) + "/";
  if (inode->type != node::FileType::regular || natural_directories(key) != key)
    co_return Error(Code::invalid_path, path + " is neither a directory nor an object");
  const std::string to = escaped_path_of(path);
  CO_RETURN_IF_ERROR(co_await make_directories_above(client, to));
  const ObjectFile file(std::move(path), std::move(*inode));
  Status moved = co_await move_unchanged(client, file, to);
  if (moved.is(Code::precondition_failed)) co_return Status();
  co_return moved;
}

// Succeeds if the directory exists. `not_found` if another client has interfered.
Task<Result<node::Inode>> make_one_directory(node::ClientParts& client, std::string path,
                                             std::vector<node::Xattr> xattrs) {
  node::Attributes attributes{.mode = 0755, .xattrs = std::move(xattrs)};
  auto made = co_await client.names.make_directory(path, true, attributes, client.timeout);
  if (!made.is(Code::exists) && !made.is(Code::not_directory)) co_return made;
  CO_RETURN_IF_ERROR(co_await move_aside(client, path));
  made = co_await client.names.make_directory(path, true, attributes, client.timeout);
  if (made.is(Code::exists) || made.is(Code::not_directory)) co_return Code::not_found;
  co_return made;
}

// Gives a directory the attributes that S3 keeps, if it does not have them yet.
Task<Result<node::Inode>> set_metadata(node::ClientParts& client, std::string path, node::Inode directory,
                                       std::vector<node::Xattr> wanted) {
  const std::vector<node::Xattr>& known = directory.attributes.xattrs;
  node::AttributeChange change;
  for (const node::Xattr& xattr : known) {
    const bool kept = std::ranges::contains(wanted, xattr.name, &node::Xattr::name);
    if (xattr.name.starts_with("user.s3.") && !kept) change.xattrs_gone.push_back(xattr.name);
  }
  for (node::Xattr& xattr : wanted)
    if (!std::ranges::contains(known, xattr)) change.xattrs.push_back(std::move(xattr));
  if (change.xattrs.empty() && change.xattrs_gone.empty()) co_return directory;
  co_return co_await client.names.set(std::move(path), true, std::move(change), client.timeout);
}

Task<Result<Id>> identify_directory(node::ClientParts& client, std::string path) {
  const net::IdentifyFileRequest request{.path = path + "/"};
  const auto inode = co_await client.names.stat(request.path, true, client.timeout);
  if (inode.ok()) co_return inode->id;
  if (!inode.is(Code::permission_denied)) co_return inode.error();
  // This needs only the right to create files there.
  CO_ASSIGN_OR_RETURN(const auto named, co_await client.files.call<net::IdentifyFile>(request, true, client.timeout));
  if (named.leaders.empty()) co_return Code::not_directory;
  co_return named.file;
}

}  // namespace

Task<Status> make_directories_above(node::ClientParts& client, std::string path, ConflictLoop* loop) {
  if (loop) CO_RETURN_IF_ERROR(co_await loop->next("other clients remove the directory; try again"));
  const std::string directory = parent_of(path), bucket = bucket_in(path);
  if (directory.size() > bucket.size()) {
    // The node marks the missing parents as implied, too, and does not create the bucket.
    const node::Attributes attributes{.mode = 0755, .xattrs = implied_directory()};
    const auto last = co_await client.names.make_directory(directory, true, attributes, client.timeout);
    if (last.ok()) co_return Status();
  }
  auto there = co_await client.names.stat(bucket, true, client.timeout);
  if (there.is(Code::permission_denied)) {
    // A key that may only write can still learn whether the bucket exists.
    const net::IdentifyFileRequest request{.path = bucket + "/"};
    const auto named = co_await client.files.call<net::IdentifyFile>(request, true, client.timeout);
    if (named.is(Code::not_found)) co_return named.error();
  }
  // A key may have rights for a part of the bucket only.
  if (!there.ok() && !there.is(Code::permission_denied)) co_return there.error();
  if (there.ok() && there->type != node::FileType::directory) co_return Code::not_found;
  // One after another, since an object may have the name of any of them.
  for (std::size_t end = bucket.size(); end < directory.size();) {
    end = std::min(directory.find('/', end + 1), directory.size());
    auto made = co_await make_one_directory(client, directory.substr(0, end), implied_directory());
    // One of them was removed again; so the operation will fail, and be repeated.
    if (made.is(Code::not_found)) break;
    const bool above_rights = made.is(Code::permission_denied) && end < directory.size();
    if (!made.ok() && !above_rights) co_return made.error();
  }
  co_return Status();
}

Task<Result<Id>> provide_directory(node::ClientParts& client, std::string path) {
  for (ConflictLoop loop(client.env, ConflictLoop::kBrief);;) {
    const Result<Id> found = co_await identify_directory(client, path);
    if (!found.is(Code::not_found) && !found.is(Code::not_directory)) co_return found;
    CO_RETURN_IF_ERROR(co_await make_directories_above(client, path + "/", &loop));
  }
}

Task<void> remove_implied(node::ClientParts& client, std::string directory) {
  if (node::is_bucket_path(directory)) co_return;
  (void)(co_await client.names.remove(std::move(directory), node::RemoveWhat::implied_directories, client.timeout))
      .ok();
}

Task<Result<node::Inode>> make_directory_key(node::ClientParts& client, std::string path,
                                             std::vector<node::Xattr> metadata) {
  for (ConflictLoop loop(client.env, ConflictLoop::kBrief);;) {
    CO_RETURN_IF_ERROR(co_await make_directories_above(client, path, &loop));
    auto made = co_await make_one_directory(client, path, metadata);
    if (made.ok()) made = co_await set_metadata(client, path, std::move(*made), metadata);
    if (!made.is(Code::not_found)) co_return made;
  }
}

Task<Status> remove_directory_key(node::ClientParts& client, std::string path) {
  auto inode = co_await client.names.stat(path, false, client.timeout);
  if (!inode.ok() || inode->type != node::FileType::directory || is_implied(*inode)) {
    if (inode.ok() || inode.is(Code::not_found) || inode.is(Code::not_directory)) co_return Status();
    co_return inode.error();
  }
  node::AttributeChange change;
  change.xattrs = implied_directory();
  CO_RETURN_IF_ERROR(co_await client.names.set(path, false, std::move(change), client.timeout));
  co_await remove_implied(client, std::move(path));
  co_return Status();
}

Task<Status> remove_empty_bucket(node::ClientParts& client, std::string path) {
  node::DirectoryCursor cursor(client.names, path, client.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (const node::ListedInode& named : page) {
      if (named.inode.type != node::FileType::directory) co_return Code::not_empty;
      const std::string below = path + "/" + named.name;
      if (node::is_uploads_directory(path) && node::is_upload_id(named.name)) {
        CO_RETURN_IF_ERROR(co_await client.names.remove_tree(below, client.timeout));
      } else {
        CO_RETURN_IF_ERROR(co_await remove_empty_bucket(client, below));
      }
    }
  }
  co_return co_await client.names.remove(std::move(path), node::RemoveWhat::directory, client.timeout);
}

}  // namespace vnetfs::gateway
