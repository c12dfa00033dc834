#include "node/gateway/rest_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "node/client/remote/client_parts.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/authentication.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/webdav/webdav.h"
#include "node/model/access/rights.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway {

namespace {

// The path in its only spelling. A slash at the end stays: it names a directory.
Result<std::string> plain_path(const std::string& text) {
  ASSIGN_OR_RETURN(const node::Path path, node::Path::parse(text));
  return path.to_string() + (path.directory && !path.root() ? "/" : "");
}

Reply ask_for_credentials() {
  Reply reply(401);
  reply.head.add("WWW-Authenticate", "Basic realm=\"VortexNetFS\", charset=\"UTF-8\"");
  reply.body = "sign in with the name and password of an enabled user, or with the id and S3 secret of an access key\n";
  return reply;
}

// Reads the headers with conditions. What they say about an existing file becomes a condition on its version. Returns
// an error if a condition does not hold already.
Task<Reply> read_store_conditions(const HttpRequest& request, node::ClientParts& client, std::string path,
                                  node::Precondition& into) {
  const std::string_view match = request.header("if-match"), none_match = request.header("if-none-match");
  into.absent = none_match == "*";
  if (!has_conditions(request) || (match.empty() && into.absent)) co_return Reply();
  auto there = co_await client.names.stat(std::move(path), true, client.timeout);
  if (there.is(Code::not_found) && match.empty()) {
    into.absent = true;
    co_return Reply();
  }
  if (!there.ok()) co_return explain(there.error(), s3::kNoSuchKey);
  if (!conditions_hold(request, *there)) co_return refuse(s3::kPreconditionFailed);
  into.version = there->version;
  co_return Reply();
}

Task<Reply> remove_path(const HttpRequest& request, VersionedTree& tree, DavGuard& guard, std::string path) {
  node::ClientParts& client = tree.client();
  if (path == "/") co_return refuse(s3::kMethodNotAllowed);
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::name));
  if (path.ends_with('/')) {
    CO_RETURN_IF_REFUSED(co_await guard.check_below(path));
    if (has_conditions(request)) {
      CO_ASSIGN_OR_EXPLAIN(auto directory, co_await client.names.stat(path, true, client.timeout), s3::kNoSuchKey);
      if (!conditions_hold(request, directory)) co_return refuse(s3::kPreconditionFailed);
    }
    CO_EXPLAIN_IF_ERROR(co_await tree.remove_directory(std::move(path), true), s3::kNoSuchKey);
    co_return Reply(204);
  }
  node::Precondition only_if;
  CO_RETURN_IF_REFUSED(co_await read_store_conditions(request, client, path, only_if));
  Status removed = co_await tree.remove(std::move(path), std::move(only_if));
  if (removed.is(Code::is_directory))
    co_return refuse(s3::kInvalidRequest, "this is a directory: add a slash to remove it with all its contents");
  if (!removed.ok()) co_return explain(removed.error(), s3::kNoSuchKey);
  co_return Reply(204);
}

std::string html_escaped(const std::string& text) {
  std::string out;
  escape_xml(text, out);
  return out;
}

std::string html_begin(const std::string& path) {
  const std::string title = html_escaped(path);
  return "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>" + title +
         "</title><style>body{font:16px sans-serif;margin:2em}td{padding:.2em 1.5em .2em 0}"
         "td:nth-child(2){text-align:right}</style></head>\n<body><h1>" +
         title + "</h1>\n<table>\n" + (path == "/" ? "" : "<tr><td><a href=\"../\">../</a></td></tr>\n");
}

std::string html_row(const node::ListedInode& named) {
  const bool directory = named.inode.type == node::FileType::directory;
  const std::string slash = directory ? "/" : "";
  return "<tr><td><a href=\"./" + uri_encode(named.name, Slashes::encode) + slash + "\">" + html_escaped(named.name) +
         slash + "</a></td><td>" + (directory ? "" : std::to_string(named.inode.size)) + "</td><td>" +
         node::time_text(named.inode.attributes.modified) + "</td></tr>\n";
}

std::string json_row(const std::string& path, const node::Inode& inode) {
  // JSON cannot contain names that are not UTF-8 as they are.
  return node::file_json(path, inode).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Sends a page for browsers, or JSON if the client accepts that but not HTML. `path` ends with a slash.
Task<Reply> send_directory(HttpConnection& http, VersionedTree& tree, std::string path) {
  node::ClientParts& client = tree.client();
  const std::string_view accepted = http.request().header("accept");
  const bool json = accepted.contains("application/json") && !accepted.contains("text/html");
  node::DirectoryCursor cursor(client.names, path, client.timeout);
  auto page = co_await tree.next_page(cursor, path);
  if (!page.ok()) co_return explain(page.error(), s3::kNoSuchKey);
  if (page->empty()) CO_EXPLAIN_IF_ERROR(co_await tree.stat(path, true), s3::kNoSuchKey);
  HttpResponse response;
  response.add("Content-Type", json ? "application/json" : "text/html; charset=utf-8");
  // In a sandbox, the page could not start downloads.
  response.add(kContentPolicy, "default-src 'none'; style-src 'unsafe-inline'");
  if (http.request().method == "HEAD") {
    Reply reply;
    reply.head = std::move(response);
    co_return reply;
  }
  Status sent = co_await http.begin_response(std::move(response), std::nullopt);
  std::string text = json ? "{\"entries\":[" : html_begin(path);
  const char* separator = "";
  while (sent.ok()) {
    for (const auto& named : *page) {
      text.append(json ? separator : "").append(json ? json_row(path + named.name, named.inode) : html_row(named));
      separator = ",\n";
    }
    const bool more = cursor.more();
    if (!more) text.append(json ? "]}\n" : "</table></body></html>\n");
    sent = co_await http.write(as_bytes(text));
    if (!sent.ok() || !more) break;
    text.clear();
    page = co_await tree.next_page(cursor, path);
    // The client notices that the end is missing.
    if (!page.ok()) sent = page.error();
  }
  if (sent.ok()) sent = co_await http.end_body();
  if (!sent.ok()) http.close();
  co_return already_sent();
}

Task<Reply> send_attributes(VersionedTree& tree, std::string path) {
  CO_ASSIGN_OR_EXPLAIN(const node::Inode inode, co_await tree.stat(path, false), s3::kNoSuchKey);
  Reply reply;
  reply.head.add("Content-Type", "application/json");
  reply.body = json_row(path, inode) + "\n";
  co_return reply;
}

// `action`: append, offset or size, with its value.
Task<Reply> edit_in_place(HttpConnection& http, VersionedTree& tree, SharedLimit& memory, std::string path,
                          HttpField action) {
  const bool appends = action.name == "append";
  const auto number = parse_number(action.value);
  if (appends && !action.value.empty() && action.value != "true")
    co_return refuse(s3::kInvalidRequest, "append must be true or left out");
  if (!appends && (!number || *number > chunker::kFileSizeMax))
    co_return refuse(s3::kInvalidRequest, action.name + " must be a number of bytes, up to the maximum file size");
  ObjectBody body(http);
  node::StoreOptions options = object_options(tree.client(), body.size());
  CO_RETURN_IF_REFUSED(co_await read_store_conditions(http.request(), tree.client(), path, options.change.only_if));
  ObjectWriter writer(tree.client(), memory, nullptr);
  const node::EditRequest resizing{.size = number};
  auto change = action.name == "size" ? tree.edit(path, resizing, options.change)
                                      : writer.write(path, number.value_or(node::Storer::kAtEnd), body, options);
  const auto changed = co_await std::move(change);
  if (body.refused()) co_return refuse(*body.refused());
  if (!changed.ok()) co_return explain(changed.error(), s3::kNoSuchKey);
  Reply reply(204);
  reply.head.add("ETag", "\"" + etag_of(*changed) + "\"");
  reply.head.add("X-Vortex-Size", std::to_string(changed->size));
  co_return reply;
}

// These changes do not use POST, which any web page can make a browser send with the credentials that it remembers.
Task<Reply> patch_path(HttpConnection& http, VersionedTree& tree, SharedLimit& memory, DavGuard& guard,
                       std::string path) {
  const HttpRequest& request = http.request();
  const HttpField action = request.query.size() == 1 ? request.query.front() : HttpField();
  const bool writes = action.name == "append" || action.name == "offset", moves = action.name == "move-to";
  if (!writes && !moves && action.name != "copy-to" && action.name != "size")
    co_return refuse(s3::kInvalidRequest,
                     "PATCH needs exactly one parameter: append, offset, size, move-to or copy-to");
  if (!writes && request.length != 0) co_return refuse(s3::kInvalidRequest, action.name + " takes no body");
  if (moves || action.name == "copy-to")
    co_return co_await move_or_copy(request, tree, guard, path, action.value, moves);
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::content));
  co_return co_await edit_in_place(http, tree, memory, std::move(path), action);
}

}  // namespace

Task<Reply> RestService::get(HttpConnection& http, VersionedTree& tree, std::string path) {
  node::ClientParts& client = tree.client();
  if (http.request().parameter("stat") && http.request().parameter_text("stat") != "false")
    co_return co_await send_attributes(tree, std::move(path));
  auto file = co_await client.files.open(path, client.timeout);
  const bool directory = file.is(Code::is_directory) || (file.ok() && file->inode.type == node::FileType::directory);
  if (directory && path.ends_with('/')) co_return co_await send_directory(http, tree, std::move(path));
  if (directory) {
    Reply reply(301);
    reply.head.add("Location", uri_encode(path, Slashes::keep) + "/");
    co_return reply;
  }
  if (!file.ok()) co_return explain(file.error(), s3::kNoSuchKey);
  if (file->inode.type != node::FileType::regular) co_return refuse(s3::kInvalidRequest, "this is not a regular file");
  HttpResponse response;
  describe(file->inode, response);
  guess_type(path, response);
  const DownloadOptions options{.plain_http = true};
  co_return co_await send_file(http, client, memory_, std::move(*file), std::move(response), options);
}

Task<Reply> RestService::put(HttpConnection& http, VersionedTree& tree, DavGuard& guard, std::string path) {
  node::ClientParts& client = tree.client();
  // A client that resumes an upload would replace the file with its end.
  if (!http.request().header("content-range").empty())
    co_return refuse(s3::kInvalidRequest, "a file can only be stored as a whole, without Content-Range; use PATCH");
  if (http.request().has_header_with("x-amz-server-side-encryption"))
    co_return refuse(s3::kInvalidRequest, "server-side encryption requires a request with a signature of S3");
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::content));
  ObjectBody body(http);
  node::StoreOptions options = object_options(client, body.size());
  CO_RETURN_IF_REFUSED(co_await read_store_conditions(http.request(), client, path, options.change.only_if));
  auto metadata = metadata_in(http.request());
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  options.attributes.xattrs = std::move(*metadata);
  ObjectWriter writer(client, memory_, [&body] { return body.labels(); });
  writer.keep_attributes(guard.preserved_attributes(path));
  auto stored = co_await writer.store(std::move(path), body, std::move(options));
  if (body.refused()) co_return refuse(*body.refused());
  if (!stored.ok()) co_return explain(stored.error(), s3::kNoParent);
  const bool created = stored->attributes.born == stored->attributes.changed;
  Reply reply(created ? 201 : 204);
  reply.head.add("ETag", "\"" + body.labels().etag + "\"");
  co_return reply;
}

Task<Reply> RestService::store_body(HttpConnection& http, node::ClientParts& client, net::AccessKey key,
                                    std::string path) {
  const auto plain = plain_path(path);
  if (!plain.ok()) co_return refuse(s3::kInvalidRequest, plain.error());
  DavGuard guard(client, find_, key.rights, IfHeader());
  VersionedTree tree(client, versioning_);
  co_return co_await put(http, tree, guard, *plain);
}

Task<bool> RestService::may_read_everything(HttpConnection& http) {
  auto caller = co_await authenticate_request(keys_, http);
  if (!caller.ok()) co_return false;
  const auto* rights = dynamic_cast<const node::Rights*>(caller->key.rights.get());
  co_return rights && rights->allow(node::Permission::read, "/");
}

Task<Reply> RestService::answer(HttpConnection& http) {
  const HttpRequest& request = http.request();
  auto caller = co_await authenticate_request(keys_, http);
  if (caller.is(Code::permission_denied)) co_return ask_for_credentials();
  if (!caller.ok()) co_return explain(caller.error(), s3::kInvalidAccessKeyId);
  CO_ASSIGN_OR_EXPLAIN(auto client, co_await admit_request(keys_, http, *caller), s3::kInvalidAccessKeyId);
  const LoopCharge charge(client->parts.env.loop(), net::loop_client_of(caller->key.rights.get(), caller->id));
  VersionedTree tree(client->parts, versioning_);
  const auto path = plain_path(request.path);
  if (!path.ok()) co_return refuse(s3::kInvalidRequest, path.error());
  if (request.method == "GET" || request.method == "HEAD") co_return co_await get(http, tree, *path);
  auto condition = parse_if(request.header("if"));
  if (!condition.ok()) co_return refuse(s3::kInvalidRequest, condition.error());
  DavGuard guard(client->parts, find_, caller->key.rights, std::move(*condition));
  if (request.method == "PUT") co_return co_await put(http, tree, guard, *path);
  if (request.method == "PATCH") co_return co_await patch_path(http, tree, memory_, guard, *path);
  if (request.method == "DELETE") co_return co_await remove_path(request, tree, guard, *path);
  if (is_webdav(request.method)) co_return co_await answer_webdav(http, tree, memory_, guard, *path);
  co_return refuse(s3::kMethodNotAllowed);
}

Task<void> RestService::serve(HttpConnection& http) {
  Reply reply = co_await answer(http);
  if (reply.sent) co_return;
  if (reply.error) reply.body = reply.message + "\n";
  const bool typed = std::ranges::contains(reply.head.headers, "Content-Type", &HttpField::name);
  if (!reply.body.empty() && !typed) reply.head.add("Content-Type", "text/plain; charset=utf-8");
  Status sent = co_await http.respond(std::move(reply.head), std::move(reply.body));
  if (!sent.ok()) http.close();
}

}  // namespace vnetfs::gateway
