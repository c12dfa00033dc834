#include "node/gateway/objects/file_changes.h"

namespace vnetfs::gateway {

namespace {

// Sends a request that depends on what the caller has read. Whatever shows that this has changed is one error.
Task<Status> send_change(node::ClientParts& client, std::string path, node::FileOperation operation,
                         node::Change change) {
  const Status done = co_await client.files.apply_for_status(std::move(path), std::move(operation), std::move(change));
  if (done.ok()) co_return Status();
  for (Code code : {Code::not_found, Code::exists, Code::is_directory, Code::not_directory})
    if (done.is(code)) co_return Error(Code::precondition_failed, "another client has changed the object");
  co_return done.error();
}

node::Change if_unchanged(node::ClientParts& client, const ObjectFile& file) {
  node::Change change = client.names.change(client.timeout);
  change.only_if.version = file.inode.version;
  change.interface = node::Interface::versions;
  return change;
}

}  // namespace

Task<Status> ConflictLoop::next(const char* message) {
  if (++calls_ < 3) co_return Status();
  if (calls_ == 3) backoff_.emplace(env_, env_.now() + limit_, milliseconds(4), milliseconds(200));
  constexpr unsigned kAttemptsMin = 10;  // also if a slow cluster needs longer for them
  if (calls_ > kAttemptsMin && backoff_->expired()) co_return Error(Code::busy, message);
  co_return co_await backoff_->pause();
}

Task<Status> remove_unchanged(node::ClientParts& client, const ObjectFile& file) {
  return send_change(client, file.path, node::op::Remove(), if_unchanged(client, file));
}

Task<Status> set_unchanged(node::ClientParts& client, const ObjectFile& file, node::AttributeChange attributes,
                           bool contended) {
  node::Change change = if_unchanged(client, file);
  change.contended = contended;
  return send_change(client, file.path, node::op::SetAttributes{std::move(attributes)}, std::move(change));
}

Task<Status> move_unchanged(node::ClientParts& client, const ObjectFile& file, std::string to) {
  return send_change(client, file.path, node::op::Rename{std::move(to)}, if_unchanged(client, file));
}

}  // namespace vnetfs::gateway
