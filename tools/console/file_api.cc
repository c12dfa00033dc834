#include "tools/console/file_api.h"

#include <deque>
#include <nlohmann/json.hpp>
#include <utility>

#include "net/http/dates.h"
#include "net/http/signature.h"
#include "net/http/uri.h"
#include "node/client/remote/change_feed.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/access/access_key.h"
#include "node/model/access/tenant_names.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"
#include "tools/commands/change_json.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs::console {

namespace {

using gateway::Reply;
using remote::Attempt;

constexpr std::uint32_t kListed = 500;
constexpr std::size_t kFoundMax = 200, kSearchedMax = 50'000, kDirectoriesWaitingMax = 2000;
constexpr Duration kSearchTime = seconds(10), kPresignedLife = std::chrono::minutes(15);

constexpr std::string_view kPdf = "application/pdf";
constexpr std::pair<std::string_view, std::string_view> kShownTypes[] = {
    {".avif", "image/avif"}, {".flac", "audio/flac"}, {".gif", "image/gif"},   {".jpeg", "image/jpeg"},
    {".jpg", "image/jpeg"},  {".mov", "video/mp4"},   {".mp3", "audio/mpeg"},  {".mp4", "video/mp4"},
    {".ogg", "audio/ogg"},   {".pdf", kPdf},          {".png", "image/png"},   {".svg", "image/svg+xml"},
    {".wav", "audio/wav"},   {".webm", "video/webm"}, {".webp", "image/webp"},
};

// Empty if browsers must not show the file.
std::string_view shown_type(const std::string& path) {
  const std::string lower = http::lower_case(path);
  for (const auto& [ending, type] : kShownTypes)
    if (lower.ends_with(ending)) return type;
  return std::string_view();
}

Reply file_error(ApiRequest& request, Attempt attempt, const std::string& path, const Error& error) {
  return error_reply(remote::Remote(request.client, kApiTimeout).failed(attempt, path, error));
}

Reply entries_reply(nlohmann::json entries, bool more) {
  return json_reply(json_text({{"entries", std::move(entries)}, {"more", more}}));
}

Error not_a_file(const std::string& path) { return Error(Code::invalid_argument, path + " is not a regular file"); }

// "/BUCKET/KEY" for a path of the cluster. Outside of its tenant, a bucket has the name TENANT:BUCKET.
Result<std::string> s3_path_of(const Viewer& viewer, const std::string& text) {
  ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(text));
  const std::string path = parsed.to_string(), tenant(node::tenant_of_path(path));
  if (!viewer.tenant().empty() && tenant != viewer.tenant()) return Code::permission_denied;
  const std::string inside = tenant.empty() ? path : path.substr(node::tenant_root(tenant).size());
  if (inside.size() <= 1 || (inside + "/").starts_with("/_/"))
    return Error(Code::invalid_argument, path + " is in no bucket of S3");
  const bool ambiguous = inside.find(':') < inside.find('/', 1);
  return tenant == viewer.tenant() && !ambiguous ? inside : "/" + tenant + ":" + inside.substr(1);
}

// The path and query of a presigned URL.
std::string presign(const ApiRequest& request, http::HttpRequest s3, std::int64_t now_ns, Duration life) {
  http::Signature signature;
  signature.time = http::basic_date(now_ns);
  signature.scope = signature.time.substr(0, signature.time.find('T')) + "/us-east-1/s3/aws4_request";
  signature.headers = {"host"};
  signature.payload = "UNSIGNED-PAYLOAD";
  s3.headers = {{"host", std::string(request.head.header("host"))}};
  s3.query.insert(s3.query.end(), {{"X-Amz-Algorithm", "AWS4-HMAC-SHA256"},
                                   {"X-Amz-Credential", request.viewer.key_id + "/" + signature.scope},
                                   {"X-Amz-Date", signature.time},
                                   {"X-Amz-Expires", std::to_string(life / seconds(1))},
                                   {"X-Amz-SignedHeaders", "host"}});
  const Id key = http::signing_key(node::s3_secret_of(request.viewer.key), signature.scope);
  return http::uri_encode(s3.path, http::Slashes::keep) + "?" + query_text(s3.query) +
         "&X-Amz-Signature=" + http::sign(s3, signature, key);
}

}  // namespace

Task<Reply> list_files(ApiRequest& request) {
  const std::string path = request.parameter("path");
  node::DirectoryCursor cursor(request.client.names, path, kApiTimeout, request.parameter("after"));
  nlohmann::json entries = nlohmann::json::array();
  while (entries.empty() && cursor.more()) {
    const auto page = co_await cursor.next(kListed);
    if (!page.ok()) co_return file_error(request, Attempt::list, path, page.error());
    for (const auto& entry : *page) {
      const std::string below = remote::below(path, entry.name);
      const auto deleted = co_await request.tree.is_deleted(below, entry.inode);
      if (!deleted.ok()) co_return file_error(request, Attempt::list, path, deleted.error());
      if (!*deleted) entries.push_back(node::file_json(below, entry.inode));
    }
  }
  co_return entries_reply(std::move(entries), cursor.more());
}

Task<Reply> list_changes(ApiRequest& request) {
  node::ChangeFeed feed(request.client.env, request.client.files, kApiTimeout);
  const auto page = co_await feed.read(request.parameter("path"), request.parameter("since"));
  if (!page.ok()) co_return error_reply(page.error());
  nlohmann::json result = {{"changes", nlohmann::json::array()}, {"cursor", page->cursor}, {"more", page->more}};
  for (const node::FeedChange& change : page->changes) result["changes"].push_back(change_json(change));
  co_return json_reply(json_text(result));
}

Task<Reply> search_files(ApiRequest& request) {
  const std::string top = request.parameter("path"), wanted = http::lower_case(request.parameter("name"));
  const Instant deadline = request.client.env.now() + kSearchTime;
  nlohmann::json found = nlohmann::json::array();
  std::deque<std::string> waiting(1, top);
  std::optional<node::DirectoryCursor> cursor;  // in the first of `waiting`
  bool skipped = false;
  for (std::size_t searched = 0; !waiting.empty();) {
    if (searched >= kSearchedMax || found.size() >= kFoundMax || request.client.env.now() >= deadline) break;
    const std::string directory = waiting.front();
    if (!cursor) cursor.emplace(request.client.names, directory, kApiTimeout);
    auto page = co_await cursor->next(kListed);
    // Directories can be removed meanwhile.
    const bool gone = page.is(Code::not_found) && directory != top;
    if (!page.ok() && !gone) co_return file_error(request, Attempt::list, directory, page.error());
    if (gone || !cursor->more()) {
      cursor.reset();
      waiting.pop_front();
    }
    if (gone) continue;
    searched += page->size();
    for (const auto& entry : *page) {
      const std::string path = remote::below(directory, entry.name);
      if (http::lower_case(entry.name).contains(wanted)) found.push_back(node::file_json(path, entry.inode));
      if (entry.inode.type != node::FileType::directory) continue;
      if (waiting.size() < kDirectoriesWaitingMax) {
        waiting.push_back(path);
      } else {
        skipped = true;
      }
    }
  }
  co_return entries_reply(std::move(found), skipped || !waiting.empty());
}

Task<Reply> send_content(ApiRequest& request, gateway::SharedLimit& memory) {
  const std::string path = request.parameter("path");
  auto file = co_await request.client.files.open(path, kApiTimeout);
  if (!file.ok()) co_return file_error(request, Attempt::read, path, file.error());
  if (file->inode.type != node::FileType::regular) co_return error_reply(not_a_file(path));
  const std::string_view type = request.head.parameter("download") ? std::string_view() : shown_type(path);
  const std::string name = http::uri_encode(remote::last_name(path), http::Slashes::encode);
  http::HttpResponse response;
  response.add("Content-Type", type.empty() ? "application/octet-stream" : std::string(type));
  response.add("Content-Disposition", (type.empty() ? "attachment" : "inline") + ("; filename*=UTF-8''" + name));
  // Browsers do not show PDF in a sandbox. Their viewers keep documents away from the origin.
  const std::string sandbox = type == kPdf ? "" : "sandbox; ";
  response.add(http::kContentPolicy,
               sandbox + "default-src 'none'; media-src 'self'; style-src 'unsafe-inline'; frame-ancestors 'self'");
  response.add("ETag", "\"" + gateway::etag_of(file->inode) + "\"");
  response.add("Accept-Ranges", "bytes");
  response.add("Cache-Control", "no-store");
  const gateway::DownloadOptions options;
  Reply reply =
      co_await gateway::send_file(request.http, request.client, memory, std::move(*file), std::move(response), options);
  co_return with_json_error(std::move(reply));
}

Task<Reply> share_file(ApiRequest& request) {
  const auto life = requested_life(request.head, "24h");
  if (!life.ok()) co_return error_reply(life.error());
  const auto parsed = node::Path::parse(request.parameter("path"));
  if (!parsed.ok()) co_return error_reply(parsed.error());
  const std::string path = parsed->to_string();
  auto file = co_await request.client.names.stat(path, true, kApiTimeout);
  if (!file.ok()) co_return file_error(request, Attempt::read, path, file.error());
  if (file->type != node::FileType::regular) co_return error_reply(not_a_file(path));
  const auto object = s3_path_of(request.viewer, path);
  if (!object.ok() || object->rfind('/') == 0)
    co_return error_reply(Error(Code::invalid_argument, "cannot share " + path + ": it is in no bucket of S3"));
  const std::int64_t now_ns = request.client.env.clock().wall_now().time_since_epoch().count();
  const http::HttpRequest get{.method = "GET", .path = *object};
  const nlohmann::json shared = {{"link", presign(request, get, now_ns, *life)},
                                 {"expires", node::time_text(now_ns + life->count())}};
  co_return json_reply(json_text(shared));
}

Reply presign_request(ApiRequest& request) {
  const auto path = s3_path_of(request.viewer, request.parameter("path"));
  if (!path.ok()) return error_reply(path.error());
  http::HttpRequest s3{.method = request.parameter("method"), .path = *path};
  auto extends_life = [](const http::HttpField& field) { return field.name.starts_with("X-Amz-"); };
  if (!http::parse_query(request.parameter("query"), s3.query).ok() || std::ranges::any_of(s3.query, extends_life))
    return error_reply(Error(Code::invalid_argument, "invalid value for query"));
  const std::int64_t now_ns = request.client.env.clock().wall_now().time_since_epoch().count();
  return json_reply(json_text({{"link", presign(request, std::move(s3), now_ns, kPresignedLife)}}));
}

}  // namespace vnetfs::console
