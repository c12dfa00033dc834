#include "node/gateway/webhdfs/webhdfs_service.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/hash.h"
#include "base/units.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/webhdfs/delegation_token.h"
#include "node/gateway/webhdfs/operations.h"
#include "node/model/access/access_key.h"
#include "node/model/schema/quota.h"

namespace vnetfs::gateway::webhdfs {

namespace {

constexpr std::string_view kPathPrefix = "/webhdfs/v1";
constexpr Duration kTokenLifeMax = std::chrono::hours(365 * 24);

bool is_encrypted(const HttpConnection& http) {
  return http.uses_tls() || http.request().header("x-forwarded-proto") == "https";
}

std::uint64_t epoch_ms(WallTime time) { return static_cast<std::uint64_t>(time.time_since_epoch() / milliseconds(1)); }

// A token ends with the password for which it was issued.
Id signature_of(const DelegationToken& token, const net::AccessKey& key) {
  const Id secret = hmac_sha256(key.secret.view(), as_bytes("webhdfs " + key.login.password));
  return hmac_sha256(secret.bytes, as_bytes(token.identifier()));
}

Answer get_delegation_token(Call& call) {
  const Parameters& given = call.parameters;
  if (!given.text("delegation").empty()) co_return Error(Code::permission_denied, "a new token needs the access key");
  const auto life = parse_duration(given.text("expires").empty() ? "168h" : given.text("expires"));
  if (!life.ok() || *life < seconds(1) || *life > kTokenLifeMax)
    co_return Error(Code::invalid_argument, "invalid value for the parameter expires: must be from 1s to 365d");
  const WallTime now = call.client.env.clock().wall_now();
  DelegationToken token{.key = node::AccessKeyText::id_of(call.caller.key.secret),
                        .issued_ms = epoch_ms(now),
                        .expires_ms = epoch_ms(now + *life),
                        .kind = given.text("kind"),
                        .service = given.text("service")};
  if (token.kind.empty()) token.kind = is_encrypted(call.http) ? "SWEBHDFS delegation" : "WEBHDFS delegation";
  if (token.service.empty()) token.service = call.http.request().header("host");
  token.signature = signature_of(token, call.caller.key);
  const nlohmann::json fields = {{"urlString", token.to_text()}};
  co_return json_reply("Token", fields);
}

struct Route {
  std::string_view method, name;
  Answer (*run)(Call&);
};
constexpr Route kRoutes[] = {
    {"GET", "open", open},
    {"GET", "getfilestatus", get_file_status},
    {"GET", "getfilelinkstatus", get_link_status},
    {"GET", "liststatus", list_status},
    {"GET", "liststatus_batch", list_status_batch},
    {"GET", "getfileblocklocations", get_block_locations},
    {"GET", "get_block_locations", get_located_blocks},
    {"GET", "getfilechecksum", get_file_checksum},
    {"GET", "getcontentsummary", get_content_summary},
    {"GET", "getquotausage", get_quota_usage},
    {"GET", "getstatus", get_space},
    {"GET", "getserverdefaults", get_server_defaults},
    {"GET", "gethomedirectory", get_home_directory},
    {"GET", "gettrashroot", get_trash_root},
    {"GET", "getdelegationtoken", get_delegation_token},
    {"GET", "checkaccess", check_access},
    {"GET", "getxattrs", get_xattrs},
    {"GET", "listxattrs", list_xattrs},
    {"PUT", "create", create},
    {"PUT", "mkdirs", make_directories},
    {"PUT", "rename", rename},
    {"PUT", "createsymlink", create_symlink},
    {"PUT", "createsnapshot", create_snapshot},
    {"PUT", "setpermission", set_permission},
    {"PUT", "setowner", set_owner},
    {"PUT", "settimes", set_times},
    {"PUT", "setreplication", set_replication},
    {"PUT", "setxattr", set_xattr},
    {"PUT", "removexattr", remove_xattr},
    {"POST", "append", append},
    {"POST", "truncate", truncate},
    {"POST", "concat", concat},
    {"DELETE", "delete", remove},
    {"DELETE", "deletesnapshot", delete_snapshot},
};

// The status, and the class. A client repeats its request after the last two: later, or at the next node.
std::pair<unsigned, std::string> exception_for(const Error& error) {
  if (node::is_quota_exceeded(error)) return {403, "org.apache.hadoop.hdfs.protocol.DSQuotaExceededException"};
  switch (error.code()) {
    case Code::not_found:
    case Code::is_directory:
      return {404, "java.io.FileNotFoundException"};
    case Code::exists:
      return {403, "org.apache.hadoop.fs.FileAlreadyExistsException"};
    case Code::not_directory:
      return {403, "org.apache.hadoop.fs.ParentNotDirectoryException"};
    case Code::not_empty:
      return {403, "org.apache.hadoop.fs.PathIsNotEmptyDirectoryException"};
    // Hadoop would not show the message of a 401.
    case Code::unauthenticated:
    case Code::permission_denied:
    case Code::expired:
      return {403, "org.apache.hadoop.security.AccessControlException"};
    case Code::invalid_argument:
    case Code::invalid_path:
    case Code::too_large:
      return {400, "java.lang.IllegalArgumentException"};
    case Code::unsupported:
      return {400, "java.lang.UnsupportedOperationException"};
    case Code::end_of_stream:
      return {403, "java.io.EOFException"};
    case Code::failed:
    case Code::in_use:
    case Code::no_space:
    case Code::precondition_failed:
      return {403, "java.io.IOException"};
    case Code::busy:
      return {503, "org.apache.hadoop.ipc.RetriableException"};
    default:
      if (code_info(error.code()).retry_may_help || error.is(Code::outcome_unknown) || error.is(Code::cancelled))
        return {503, "org.apache.hadoop.ipc.StandbyException"};
      return {500, "java.io.IOException"};
  }
}

Reply exception_reply(const Error& error, const std::string& path) {
  const auto [status, name] = exception_for(error);
  Reply reply = json_reply("RemoteException", {{"exception", name.substr(name.rfind('.') + 1)},
                                               {"javaClassName", name},
                                               {"message", path + ": " + std::string(error.message())}});
  reply.head.status = status;
  return reply;
}

}  // namespace

std::string json_text(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Reply json_reply(const char* name, nlohmann::json value) {
  Reply reply;
  reply.head.add("Content-Type", "application/json");
  reply.body = json_text({{name, std::move(value)}}) + "\n";
  return reply;
}

Status Call::require(node::Permission permission, const std::string& at) const {
  if (rights.allow(permission, at)) return Status();
  return Error(Code::permission_denied, "permission denied: the access key may not change " + at);
}

Reply Call::redirect() const {
  const HttpRequest& request = http.request();
  std::string location = is_encrypted(http) ? "https://" : "http://";
  location.append(request.header("host")).append(uri_encode(request.path, Slashes::keep));
  location.append(request.target.substr(request.target.find('?'))).append("&data=true");
  if (parameters.noredirect) return json_reply("Location", location);
  Reply reply(307);
  reply.head.add("Location", std::move(location));
  return reply;
}

bool is_request(const HttpRequest& request) {
  const std::string& path = request.path;
  return path.starts_with(kPathPrefix) && (path == kPathPrefix || path[kPathPrefix.size()] == '/') &&
         std::ranges::any_of(request.query, [](const HttpField& field) { return lower_case(field.name) == "op"; });
}

Task<Result<Authenticated>> Service::authenticate(HttpConnection& http, std::string delegation) {
  if (delegation.empty()) {
    // A browser would add the password that it remembers to the form of any web page.
    if (!http.request().header("origin").empty())
      co_return Error(Code::unauthenticated, "a web page needs a delegation token");
    auto caller = co_await authenticate_request(keys_, http);
    if (!caller.is(Code::permission_denied)) co_return caller;
    co_return Error(Code::unauthenticated,
                    "the request has no valid access key; for Hadoop, set HADOOP_TOKEN to a delegation token whose "
                    "service matches the address of the file system");
  }
  const Error invalid(Code::unauthenticated, "the delegation token is invalid, or its access key has ended");
  const auto token = DelegationToken::parse(delegation);
  if (!token) co_return invalid;
  auto key = co_await keys_.find(token->key, http.client_address());
  if (!key.ok() && !key.is(Code::not_found)) co_return key.error();
  if (!key.ok() || key->expired || !equal_constant_time(token->signature.bytes, signature_of(*token, *key).bytes))
    co_return invalid;
  if (token->expires_ms <= epoch_ms(http.env().clock().wall_now()))
    co_return Error(Code::unauthenticated, "the delegation token has expired; get a new one");
  Authenticated caller{token->key, std::move(*key)};
  co_return caller;
}

Task<Result<Reply>> Service::answer(HttpConnection& http, std::string path, RetryCacheEntry& retries) {
  const HttpRequest& request = http.request();
  CO_ASSIGN_OR_RETURN(const Parameters parameters, Parameters::parse(request.query));
  CO_ASSIGN_OR_RETURN(const Authenticated caller, co_await authenticate(http, parameters.text("delegation")));
  const auto* rights = dynamic_cast<const node::Rights*>(caller.key.rights.get());
  if (!rights) co_return Code::permission_denied;
  if (!parameters.text("doas").empty()) co_return Error(Code::permission_denied, "a key cannot act for another user");
  const std::string name = parameters.text("op");
  const Route* route = std::ranges::find(kRoutes, lower_case(name), &Route::name);
  if (route == std::end(kRoutes)) co_return Error(Code::unsupported, "the operation " + name + " is not supported");
  if (route->method != request.method)
    co_return Error(Code::invalid_argument, "the operation " + name + " needs " + std::string(route->method));
  CO_ASSIGN_OR_RETURN(path, normalized(path));
  CO_ASSIGN_OR_RETURN(const auto client, co_await admit_request(keys_, http, caller));
  const LoopCharge charge(client->parts.env.loop(), net::loop_client_of(caller.key.rights.get(), caller.id));
  VersionedTree tree(client->parts, std::bind_front(&BucketCache::versioning, &buckets_));
  Call call{http, caller, *rights, client->parts, tree, memory_, buckets_, retries, path, parameters};
  if (request.method != "GET") CO_RETURN_IF_ERROR(call.require(node::Permission::create, path));
  auto reply = co_await route->run(call);
  // For a reader, there is nothing below a file.
  if (request.method == "GET" && reply.is(Code::not_directory)) co_return Code::not_found;
  co_return reply;
}

Task<void> Service::serve(HttpConnection& http) {
  http.set_interface("webhdfs");
  HttpFields always = {{"Cache-Control", "no-store"}};
  http.add_response_headers(std::move(always));
  std::string path = http.request().path.substr(kPathPrefix.size());
  if (path.empty()) path.push_back('/');
  RetryCacheEntry retries(http.env(), commit_);
  auto reply = co_await answer(http, path, retries);
  // The client notices that the end of the response is missing.
  if (!reply.ok() && http.status() != 0) co_return http.close();
  if (!reply.ok()) reply = exception_reply(reply.error(), path);
  if (reply->sent) co_return;
  const bool will_be_repeated = reply->head.status == 503;
  const Status sent = co_await http.respond(std::move(reply->head), std::move(reply->body));
  if (!sent.ok()) co_return http.close();
  if (!will_be_repeated) co_await retries.end();
}

}  // namespace vnetfs::gateway::webhdfs
