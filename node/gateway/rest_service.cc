#include "node/gateway/rest_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "node/client/remote/client_parts.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/webdav/webdav.h"
#include "node/http/uri.h"
#include "node/model/access/access_key.h"
#include "node/model/access/rights.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway {

namespace {

struct Credentials {
  std::string id;
  std::string password;               // the secret for S3, or the password of a user
  std::optional<net::Secret> secret;  // or that of the access key itself
};

std::optional<Credentials> credentials_in(const HttpRequest& request) {
  constexpr std::string_view kBasic = "Basic ", kBearer = "Bearer ";
  const std::string_view header = request.header("authorization");
  Credentials credentials;
  if (header.starts_with(kBearer)) {
    credentials.password = std::string(header.substr(kBearer.size()));
  } else if (header.starts_with(kBasic)) {
    const auto decoded = from_base64(header.substr(kBasic.size()));
    if (!decoded) return std::nullopt;
    std::string_view text = as_text(*decoded);
    credentials.id = take_until(text, ':');
    credentials.password = text;
  }
  if (auto key = node::AccessKeyText::parse(credentials.password); key.ok()) {
    credentials.id = key->id();
    credentials.secret = key->secret;
  }
  if (credentials.id.empty()) return std::nullopt;
  return credentials;
}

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

bool has_conditions(const HttpRequest& request) {
  return !request.header("if-match").empty() || !request.header("if-none-match").empty() ||
         !request.header("if-unmodified-since").empty();
}

// Reads these headers. What they say about an existing file becomes a condition on its version. Returns an error if a
// condition does not hold already.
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

Task<Reply> remove_path(const HttpRequest& request, node::ClientParts& client, DavGuard& guard, std::string path) {
  if (path == "/") co_return refuse(s3::kMethodNotAllowed);
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::name));
  if (path.ends_with('/')) {
    CO_RETURN_IF_REFUSED(co_await guard.check_below(path));
    if (has_conditions(request)) {
      CO_ASSIGN_OR_EXPLAIN(auto directory, co_await client.names.stat(path, true, client.timeout), s3::kNoSuchKey);
      if (!conditions_hold(request, directory)) co_return refuse(s3::kPreconditionFailed);
    }
    CO_EXPLAIN_IF_ERROR(co_await client.names.remove_tree(std::move(path), client.timeout), s3::kNoSuchKey);
    co_return Reply(204);
  }
  node::Precondition only_if;
  CO_RETURN_IF_REFUSED(co_await read_store_conditions(request, client, path, only_if));
  Status removed = co_await remove_file(client, std::move(path), std::move(only_if));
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

std::string json_row(const std::string& directory, const node::ListedInode& named) {
  // JSON cannot contain names that are not UTF-8 as they are.
  return node::file_json(directory + named.name, named.inode)
      .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Sends a page for browsers, or JSON if the client accepts that but not HTML. `path` ends with a slash.
Task<Reply> send_directory(HttpConnection& http, node::ClientParts& client, std::string path) {
  const std::string_view accepted = http.request().header("accept");
  const bool json = accepted.find("application/json") != std::string_view::npos &&
                    accepted.find("text/html") == std::string_view::npos;
  node::DirectoryCursor cursor(client.names, path, client.timeout);
  auto page = co_await cursor.next();
  if (!page.ok()) co_return explain(page.error(), s3::kNoSuchKey);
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
      text.append(json ? separator : "").append(json ? json_row(path, named) : html_row(named));
      separator = ",\n";
    }
    const bool more = cursor.more();
    if (!more) text.append(json ? "]}\n" : "</table></body></html>\n");
    sent = co_await http.write(as_bytes(text));
    if (!sent.ok() || !more) break;
    text.clear();
    page = co_await cursor.next();
    // The client notices that the end is missing.
    if (!page.ok()) sent = page.error();
  }
  if (sent.ok()) sent = co_await http.end_body();
  if (!sent.ok()) http.close();
  co_return already_sent();
}

}  // namespace

Task<Reply> RestService::get(HttpConnection& http, node::ClientParts& client, std::string path) {
  auto file = co_await client.files.open(path, client.timeout);
  const bool directory = file.is(Code::is_directory) || (file.ok() && file->inode.type == node::FileType::directory);
  if (directory && path.ends_with('/')) co_return co_await send_directory(http, client, std::move(path));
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
  co_return co_await send_file(http, client, limits_, std::move(*file), std::move(response), options);
}

Task<Reply> RestService::put(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path) {
  // A client that resumes an upload would replace the file with its end.
  if (!http.request().header("content-range").empty())
    co_return refuse(s3::kInvalidRequest, "a file can only be stored as a whole, without Content-Range");
  if (http.request().has_header_with("x-amz-server-side-encryption"))
    co_return refuse(s3::kInvalidRequest, "server-side encryption requires a request with a signature of S3");
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::content));
  ObjectBody body(http);
  node::StoreOptions options = object_options(client, body.size());
  CO_RETURN_IF_REFUSED(co_await read_store_conditions(http.request(), client, path, options.change.only_if));
  auto metadata = metadata_in(http.request());
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  options.attributes.xattrs = std::move(*metadata);
  ObjectWriter writer(client, limits_.uploads, [&body] { return body.labels(); });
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
  co_return co_await put(http, client, guard, *plain);
}

Task<Result<RestService::Authenticated>> RestService::authenticate(HttpConnection& http) {
  const auto credentials = credentials_in(http.request());
  if (!credentials) co_return Code::permission_denied;
  const std::string& peer = http.stream().peer().host;
  auto lookup = credentials->secret
                    ? keys_.find(credentials->id, peer)
                    : keys_.log_in(credentials->id, credentials->password, peer, KeyClients::DerivedSecrets::accept);
  auto key = co_await std::move(lookup);
  if (key.is(Code::not_found) || key.is(Code::unauthenticated)) co_return Code::permission_denied;
  if (!key.ok()) co_return key.error();
  if (key->expired || (credentials->secret && !(*credentials->secret == key->secret)))
    co_return Code::permission_denied;
  Authenticated caller{key->password ? node::AccessKeyText::id_of(key->secret) : credentials->id, std::move(*key)};
  co_return caller;
}

Task<bool> RestService::may_read_everything(HttpConnection& http) {
  auto caller = co_await authenticate(http);
  if (!caller.ok()) co_return false;
  const auto* rights = dynamic_cast<const node::Rights*>(caller->key.rights.get());
  co_return rights && rights->allow(node::Permission::read, "/");
}

Task<Reply> RestService::answer(HttpConnection& http) {
  const HttpRequest& request = http.request();
  auto caller = co_await authenticate(http);
  if (caller.is(Code::permission_denied)) co_return ask_for_credentials();
  if (!caller.ok()) co_return explain(caller.error(), s3::kInvalidAccessKeyId);
  http.set_authenticated(net::share_of(caller->key.rights.get(), caller->id), is_administrator(caller->key));
  CO_ASSIGN_OR_EXPLAIN(auto client, co_await keys_.client(caller->id, caller->key.secret), s3::kInvalidAccessKeyId);
  node::ClientParts& parts = client->parts;
  http.set_user(caller->id);
  const auto path = plain_path(request.path);
  if (!path.ok()) co_return refuse(s3::kInvalidRequest, path.error());
  if (request.method == "GET" || request.method == "HEAD") co_return co_await get(http, parts, *path);
  auto condition = parse_if(request.header("if"));
  if (!condition.ok()) co_return refuse(s3::kInvalidRequest, condition.error());
  DavGuard guard(parts, find_, caller->key.rights, std::move(*condition));
  if (request.method == "PUT") co_return co_await put(http, parts, guard, *path);
  if (request.method == "DELETE") co_return co_await remove_path(request, parts, guard, *path);
  if (is_webdav(request.method)) co_return co_await answer_webdav(http, parts, limits_, guard, *path);
  co_return refuse(s3::kMethodNotAllowed);
}

Task<void> RestService::serve(HttpConnection& http) {
  Reply reply = co_await answer(http);
  if (reply.sent) co_return;
  if (reply.error) reply.body = reply.message + "\n";
  const bool typed =
      std::ranges::find(reply.head.headers, "Content-Type", &HttpField::name) != reply.head.headers.end();
  if (!reply.body.empty() && !typed) reply.head.add("Content-Type", "text/plain; charset=utf-8");
  Status sent = co_await http.respond(std::move(reply.head), std::move(reply.body));
  if (!sent.ok()) http.close();
}

}  // namespace vnetfs::gateway
