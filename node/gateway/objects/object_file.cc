#include "node/gateway/objects/object_file.h"

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

namespace {

// A key with rights for one file cannot use its escaped path.
bool lacks_escaped(const KeyPaths& paths, const Error& error) {
  return is_absent(error) || error.is(Code::is_directory) ||
         (error.is(Code::permission_denied) && !paths.natural.empty());
}

Task<Result<bool>> remove_escaped(node::ClientParts& client, const KeyPaths& paths) {
  // Usually there is no such file. A removal could not tell that for certain after an attempt without an answer.
  const auto inode = co_await client.names.stat(paths.escaped, false, client.timeout);
  if (!inode.ok() && is_absent(inode.error())) co_return false;
  if (!inode.ok() && !inode.is(Code::permission_denied)) co_return inode.error();
  Status removed = co_await remove_with_implied(client, paths.escaped, node::Precondition());
  if (!removed.ok() && lacks_escaped(paths, removed.error())) co_return false;
  CO_RETURN_IF_ERROR(std::move(removed));
  co_return true;
}

// A file with the natural path can hide an older one with the escaped path, which must not appear in its place.
Task<Status> remove_hidden(node::ClientParts& client, const KeyPaths& paths, const ObjectFile& file) {
  auto hidden = co_await client.names.stat(paths.escaped, false, client.timeout);
  if (!hidden.ok() && !lacks_escaped(paths, hidden.error())) co_return hidden.error();
  if (!hidden.ok() || hidden->type != node::FileType::regular) co_return Status();
  // It is the object itself if that was moved meanwhile.
  auto natural = co_await client.names.stat(file.path, false, client.timeout);
  if (!natural.ok() && !is_absent(natural.error())) co_return natural.error();
  if (!natural.ok() || natural->version != file.inode.version) co_return Code::precondition_failed;
  const ObjectFile older(paths.escaped, std::move(*hidden));
  CO_RETURN_IF_ERROR(co_await remove_unchanged(client, older));
  co_await remove_implied(client, parent_of(paths.escaped));
  co_return Status();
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

Task<Result<node::OpenedFile>> open_object(node::ClientParts& client, const KeyPaths& paths) {
  if (!paths.natural.empty()) {
    auto file = co_await client.files.open(paths.natural, client.timeout);
    if (file.ok() && file->inode.type == node::FileType::regular) co_return file;
    if (!file.ok() && !is_absent(file.error()) && !file.is(Code::is_directory)) co_return file;
  }
  auto file = co_await client.files.open(paths.escaped, client.timeout);
  if (file.ok() && file->inode.type == node::FileType::regular) co_return file;
  if (!file.ok() && !lacks_escaped(paths, file.error())) co_return file;
  co_return Code::not_found;
}

Task<Status> remove_object_file(node::ClientParts& client, const KeyPaths& paths, const ObjectFile& file,
                                RemovedContent content) {
  if (file.path == paths.natural) CO_RETURN_IF_ERROR(co_await remove_hidden(client, paths, file));
  CO_RETURN_IF_ERROR(co_await remove_unchanged(client, file, content));
  co_await remove_implied(client, parent_of(file.path));
  co_return Status();
}

Task<Status> move_object_file(node::ClientParts& client, const KeyPaths& paths, const ObjectFile& file,
                              std::string to) {
  if (file.path == paths.natural) CO_RETURN_IF_ERROR(co_await remove_hidden(client, paths, file));
  CO_RETURN_IF_ERROR(co_await move_unchanged(client, file, std::move(to), node::RenameMode::no_replace));
  co_await remove_implied(client, parent_of(file.path));
  co_return Status();
}

Task<Result<bool>> remove_object_files(node::ClientParts& client, const KeyPaths& paths) {
  if (paths.natural.empty()) co_return co_await remove_escaped(client, paths);
  node::Precondition hides_none;
  hides_none.other_name = paths.other_name(paths.natural);
  Status removed = co_await remove_with_implied(client, paths.natural, std::move(hides_none));
  bool escaped = false;
  if (removed.is(Code::exists)) {
    CO_ASSIGN_OR_RETURN(escaped, co_await remove_escaped(client, paths));
    removed = co_await remove_with_implied(client, paths.natural, node::Precondition());
  }
  if (removed.ok()) co_return true;
  if (!is_absent(removed.error()) && !removed.is(Code::is_directory)) co_return removed.error();
  if (escaped) co_return true;
  co_return co_await remove_escaped(client, paths);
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
