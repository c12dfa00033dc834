#include "node/gateway/webdav/webdav.h"

#include <algorithm>
#include <array>

#include "node/client/remote/copy_tree.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/uri.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/objects/store_conditions.h"
#include "node/gateway/webdav/dav_properties.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::gateway {

namespace {

constexpr std::array<std::string_view, 8> kDavMethods = {"COPY",    "LOCK",     "MKCOL",     "MOVE",
                                                         "OPTIONS", "PROPFIND", "PROPPATCH", "UNLOCK"};

Reply text_reply(unsigned status, std::string text) {
  Reply reply(status);
  reply.body = std::move(text) + "\n";
  return reply;
}

Task<Reply> make_collection(HttpConnection& http, node::ClientParts& client, std::string path) {
  if (http.request().length != 0) co_return text_reply(415, "a new directory has no body");
  node::Attributes attributes{.mode = 0755};
  auto made = co_await client.names.make_directory(path, false, std::move(attributes), client.timeout);
  if (made.is(Code::exists)) co_return text_reply(405, "the name exists");
  if (!made.ok()) co_return explain(made.error(), s3::kNoParent);
  co_return Reply(201);
}

// Without `deep`, a directory is copied without its contents.
Task<Status> copy_resource(node::ClientParts& client, ObjectFile from, std::string to, bool deep) {
  if (!deep && is_collection(from.inode)) {
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(to, false, from.inode.attributes, client.timeout));
    co_return Status();
  }
  node::CopyTreeOptions options;
  options.timeout = client.timeout;
  options.at_once = 1;  // the limits of the gateway count requests
  options.archive = false;
  auto copied = co_await node::copy_tree(client.env, client.names, from.path, from.inode, to, options);
  if (copied.ok()) co_return Status();
  if (node::is_copy_into_itself(copied.error()))
    co_return Error(Code::permission_denied, "one path contains the other");
  co_return copied.error();
}

Task<Status> remove_any(node::ClientParts& client, std::string path, const node::Inode& inode) {
  if (!is_collection(inode)) co_return co_await client.names.remove(path, node::RemoveWhat::file, client.timeout);
  CO_RETURN_IF_ERROR(co_await client.names.remove_tree(path, client.timeout));
  co_return Status();
}

// `in_use` if this directory or one below it has snapshots, which keep it from being removed.
Task<Status> check_no_snapshots(node::ClientParts& client, std::string directory) {
  const std::string snapshots = directory + "/" + std::string(node::kSnapshotsName);
  auto taken = co_await client.names.list(snapshots, std::string(), 1, client.timeout);
  if (!taken.ok()) co_return is_absent(taken.error()) ? Status() : taken.error();
  if (!taken->entries.empty()) co_return Error(Code::in_use, directory + " has snapshots; delete them first");
  node::DirectoryCursor cursor(client.names, directory, client.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (const auto& named : page)
      if (is_collection(named.inode))
        CO_RETURN_IF_ERROR(co_await check_no_snapshots(client, directory + "/" + named.name));
  }
  co_return Status();
}

// Gives a file or directory another name. What it replaces is removed last, so that a failure does not lose anything.
// Returns whether there was something; `exists` if there is and `overwrite` is false.
Task<Result<bool>> move_to(node::ClientParts& client, std::string from, std::string to, bool overwrite) {
  Status moved = co_await client.names.rename(from, to, true, client.timeout);
  if (moved.ok()) co_return false;
  if (!moved.is(Code::exists) || !overwrite) co_return moved.error();
  // A file replaces another one in a single step.
  moved = co_await client.names.rename(from, to, false, client.timeout);
  if (moved.ok()) co_return true;
  const bool directory = moved.is(Code::is_directory) || moved.is(Code::not_directory) || moved.is(Code::not_empty);
  if (!directory && !moved.is(Code::precondition_failed)) co_return moved.error();
  CO_ASSIGN_OR_RETURN(const node::Inode replaced, co_await client.names.stat(to, false, client.timeout));
  if (is_collection(replaced)) CO_RETURN_IF_ERROR(co_await check_no_snapshots(client, to));
  CO_RETURN_IF_ERROR(co_await client.names.exchange(from, to, client.timeout));
  CO_ASSIGN_OR_RETURN(node::Inode old, co_await client.names.stat(from, false, client.timeout));
  Status removed = co_await remove_any(client, from, old);
  // This must not look like a refusal.
  if (!removed.ok())
    co_return Error(Code::outcome_unknown, "the destination was replaced, but its former content stays in " + from +
                                               ": " + std::string(removed.error().message()));
  co_return true;
}

// Copies to a temporary name beside the destination first, so that a failure leaves the destination as it was.
Task<Result<bool>> copy_to(node::ClientParts& client, ObjectFile from, std::string to, bool deep, bool overwrite) {
  const std::string id = to_hex(ByteView(client.env.random().id().bytes).first(8));
  const std::string copy = to.substr(0, to.rfind('/') + 1) + ".vortex-copy-" + id;
  Result<bool> moved = false;
  Status copied = co_await copy_resource(client, std::move(from), copy, deep);
  if (copied.ok()) {
    moved = co_await move_to(client, copy, std::move(to), overwrite);
  } else {
    moved = copied.error();
  }
  if (moved.ok()) co_return moved;
  auto left = co_await client.names.stat(copy, false, client.timeout);
  if (left.ok()) (void)(co_await remove_any(client, copy, *left)).ok();
  co_return moved;
}

// A file that is moved, replaced or removed, with everything below it.
Task<Reply> check_tree(DavGuard& guard, std::string path) {
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::name));
  co_return co_await guard.check_below(std::move(path));
}

// MOVE and COPY.
Task<Reply> transfer(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path) {
  HttpRequest target{.target = std::string(http.request().header("destination"))};
  if (!parse_target(target).ok()) co_return text_reply(400, "the header Destination must be an address on this server");
  const auto from = node::Path::parse(path), to = node::Path::parse(target.path);
  if (!from.ok() || !to.ok()) co_return text_reply(400, "the path is invalid");
  if (from->covers(*to) || to->covers(*from)) co_return text_reply(403, "one path contains the other");
  const std::string source = from->to_string(), destination = to->to_string();
  auto original = co_await client.names.stat(source, true, client.timeout);
  const bool moves = http.request().method == "MOVE";
  // A symbolic link that leads nowhere can be moved.
  if (!original.ok() && moves) original = co_await client.names.stat(source, false, client.timeout);
  if (!original.ok()) co_return explain(original.error(), s3::kNoSuchKey);
  if (!conditions_hold(http.request(), *original)) co_return refuse(s3::kPreconditionFailed);
  // A symbolic link would replace the file to which it leads.
  auto target_file = co_await client.names.stat(destination, false, client.timeout);
  const bool same = moves && target_file.ok() && target_file->id == original->id;
  if (same) co_return text_reply(403, "both paths name the same file");
  const bool overwrite = http.request().header("overwrite") != "F", deep = http.request().header("depth") != "0";
  CO_RETURN_IF_REFUSED(co_await check_tree(guard, destination));
  if (moves) CO_RETURN_IF_REFUSED(co_await check_tree(guard, source));
  Result<bool> replaced = false;
  if (moves) {
    replaced = co_await move_to(client, source, destination, overwrite);
  } else {
    const ObjectFile file(source, std::move(*original));
    replaced = co_await copy_to(client, file, destination, deep, overwrite);
  }
  if (replaced.is(Code::exists)) co_return text_reply(412, "the destination exists");
  if (replaced.is(Code::in_use)) co_return text_reply(409, std::string(replaced.error().message()));
  if (!replaced.ok()) co_return explain(replaced.error(), s3::kNoParent);
  co_return Reply(*replaced ? 204 : 201);
}

Reply list_methods() {
  Reply reply;
  reply.head.add("DAV", "1, 2");
  // Windows does not use the directory otherwise.
  reply.head.add("MS-Author-Via", "DAV");
  reply.head.add("Allow", "COPY, DELETE, GET, HEAD, LOCK, MKCOL, MOVE, OPTIONS, PROPFIND, PROPPATCH, PUT, UNLOCK");
  return reply;
}

}  // namespace

bool is_webdav(const std::string& method) { return std::ranges::find(kDavMethods, method) != kDavMethods.end(); }

Task<Reply> answer_webdav(HttpConnection& http, node::ClientParts& client, TransferLimits& limits, DavGuard& guard,
                          std::string path) {
  const std::string& method = http.request().method;
  if (method == "OPTIONS") co_return list_methods();
  if (method == "PROPFIND") co_return co_await find_properties(http, client, limits, std::move(path));
  if (method == "LOCK") co_return co_await lock_resource(http, client, guard, std::move(path));
  if (method == "UNLOCK") co_return co_await unlock_resource(http, client, guard, std::move(path));
  if (method == "COPY" || method == "MOVE") co_return co_await transfer(http, client, guard, std::move(path));
  const DavChange change = method == "MKCOL" ? DavChange::name : DavChange::content;
  CO_RETURN_IF_REFUSED(co_await guard.check(path, change));
  if (method == "MKCOL") co_return co_await make_collection(http, client, std::move(path));
  co_return co_await change_properties(http, client, limits, std::move(path));
}

}  // namespace vnetfs::gateway
