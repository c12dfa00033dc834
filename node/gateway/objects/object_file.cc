#include "node/gateway/objects/object_file.h"

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

namespace {

// A key with rights for one file cannot use its escaped path.
bool lacks_escaped(const KeyPaths& paths, const Error& error) {
  return is_absent(error) || error.is(Code::is_directory) ||
         (error.is(Code::permission_denied) && !paths.natural.empty());
}

}  // namespace

// Files move from the natural path to the escaped one, and never back; so they are looked for in this order.
Task<Result<ObjectLocation>> locate_object(node::ClientParts& client, const KeyPaths& paths, SymbolicLinks links) {
  ObjectLocation place{.path = paths.escaped};
  if (!paths.natural.empty()) {
    auto inode = co_await client.names.stat(paths.natural, links == SymbolicLinks::follow, client.timeout);
    if (!inode.ok() && !is_absent(inode.error())) co_return inode.error();
    if (!inode.ok() || inode->type != node::FileType::directory) place.path = paths.natural;
    if (inode.ok() && inode->type != node::FileType::directory) {
      if (inode->type != node::FileType::regular)
        co_return Error(Code::invalid_path, paths.natural + " is a symbolic link or a special file");
      place.file.emplace(place.path, std::move(*inode));
      co_return place;
    }
  }
  auto inode = co_await client.names.stat(paths.escaped, false, client.timeout);
  if (!inode.ok() && !lacks_escaped(paths, inode.error())) co_return inode.error();
  if (!inode.ok() || inode->type != node::FileType::regular) co_return place;
  place.path = paths.escaped;
  place.file.emplace(place.path, std::move(*inode));
  co_return place;
}

Status ObjectConditions::check(const node::Inode& file) const {
  const std::string etag = etag_of(file);
  const bool holds = (match.empty() || lists_etag(match, etag)) &&
                     (none_match.empty() || !lists_etag(none_match, etag)) && (!size || *size == object_size(file)) &&
                     (!modified_s || *modified_s == file.attributes.modified / 1'000'000'000) &&
                     (!file_version || *file_version == file.version);
  return holds ? Status() : Error(Code::precondition_failed, "a condition of the request does not hold");
}

}  // namespace vnetfs::gateway
