#include "node/gateway/objects/file_changes.h"

#include "net/messages/names.h"
#include "node/gateway/objects/version_label.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/protocol/wire.h"

namespace vnetfs::gateway {

namespace {

// Sends a request that depends on what the caller has read. Whatever shows that this has changed is one error.
template <class Method>
Task<Status> send_change(node::ClientParts& client, typename Method::Request request, Duration timeout) {
  request.conditions.operation = client.names.change(timeout).operation;
  auto done = co_await client.files.call<Method>(std::move(request), true, timeout);
  if (done.ok()) co_return Status();
  for (Code code : {Code::not_found, Code::exists, Code::is_directory, Code::not_directory})
    if (done.is(code)) co_return Error(Code::precondition_failed, "another client has changed the object");
  co_return done.error();
}

template <class Request>
Request request_for(const ObjectFile& file) {
  Request request;
  request.path = file.path;
  request.conditions.version = file.inode.version;
  return request;
}

}  // namespace

Task<Status> remove_file(node::ClientParts& client, std::string path, node::Precondition only_if) {
  node::Change change = client.names.change(client.timeout);
  change.only_if = std::move(only_if);
  net::RemoveFileRequest request;
  request.path = std::move(path);
  request.conditions = node::terms_of(change);
  auto removed = co_await client.files.call<net::RemoveFile>(std::move(request), true, client.timeout);
  if (!removed.ok()) co_return removed.error();
  co_return Status();
}

Task<Status> remove_unchanged(node::ClientParts& client, const ObjectFile& file, RemovedContent content) {
  auto request = request_for<net::RemoveFileRequest>(file);
  // Nor must a restored marker hide an object again.
  if (content == RemovedContent::kept_as_version || is_delete_marker(file.inode))
    request.what = net::RemoveWhat::file_without_trash;
  return send_change<net::RemoveFile>(client, std::move(request), client.timeout);
}

Task<Status> set_unchanged(node::ClientParts& client, const ObjectFile& file, node::AttributeChange attributes) {
  auto request = request_for<net::SetAttributesRequest>(file);
  request.change = encode(attributes);
  return send_change<net::SetAttributes>(client, std::move(request), client.timeout);
}

Task<Status> move_unchanged(node::ClientParts& client, const ObjectFile& file, std::string to, MoveKind kind) {
  if (kind == MoveKind::exchange) {
    auto request = request_for<net::ExchangeNamesRequest>(file);
    request.to = std::move(to);
    return send_change<net::ExchangeNames>(client, std::move(request), client.timeout);
  }
  auto request = request_for<net::RenameFileRequest>(file);
  request.to = std::move(to);
  request.no_replace = kind == MoveKind::to_free_name;
  return send_change<net::RenameFile>(client, std::move(request), client.timeout);
}

Task<Status> move_unless_named(node::ClientParts& client, const ObjectFile& file, std::string to,
                               std::string other_name) {
  auto request = request_for<net::RenameToFreeNameRequest>(file);
  request.to = std::move(to);
  request.other_name = std::move(other_name);
  return send_change<net::RenameToFreeName>(client, std::move(request), client.timeout);
}

Task<Status> copy_to_free_name(node::ClientParts& client, const ObjectFile& file, std::string to) {
  net::CopyFileRequest request;
  request.path = file.path;
  request.to = std::move(to);
  request.conditions.absent = true;
  const Duration more = file.inode.manifest ? node::time_to_refer(*file.inode.manifest) : Duration(0);
  return send_change<net::CopyFile>(client, std::move(request), client.timeout + more);
}

}  // namespace vnetfs::gateway
