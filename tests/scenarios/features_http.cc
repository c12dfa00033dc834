#include "tests/scenarios/features_http.h"

#include "net/http/dates.h"
#include "net/http/digest.h"
#include "net/http/signature.h"
#include "net/http/uri.h"
#include "node/model/access/access_key.h"

namespace vnetfs::sim::features {

namespace {

constexpr std::uint16_t kGatewayPort = 8080;
constexpr unsigned kAbortTries = 10;
// Where rclone keeps the MD5 of what it uploads.
const std::string kContentHashHeader = "x-amz-meta-md5chksum";

ByteVector md5_of(const std::string& content) {
  const auto digest = http::make_md5();
  digest->update(as_bytes(content));
  return digest->finish();
}

Code code_of_status(std::uint64_t status) {
  if (status == 401 || status == 403) return Code::permission_denied;
  if (status == 404) return Code::not_found;
  if (status == 503) return Code::outcome_unknown;
  if (status == 507) return Code::no_space;
  return status < 500 ? Code::invalid_argument : Code::internal;
}

Task<Result<net::AccessKey>> find_key_in(const KeyRecords& records, std::string id) {
  if (!records.keys.contains(id)) co_return Code::not_found;
  co_return records.keys.at(id);
}

Task<Result<node::SharedPolicies>> policies_in(const KeyRecords& records) { co_return records.policies; }

Task<Result<gateway::BucketCache::Confirmation>> confirm_settings_at(node::Node& node) {
  co_return node.confirm_settings();
}

}  // namespace

SimulatedGateway::SimulatedGateway(Env& env, node::SessionOptions options, gateway::KeyClients::FindKey find_key,
                                   gateway::FindFile find_file, gateway::BucketCache::ReadPolicies policies)
    : find_file_(std::move(find_file)),
      clients_(env, std::move(find_key), std::move(options)),
      buckets_(env, find_file_, std::move(policies)),
      service_(env, env.metrics(), clients_, buckets_, find_file_, std::string()),
      server_(env, env.metrics(), std::bind_front(&gateway::HttpService::serve, &service_)) {}

SimulatedGateway::SimulatedGateway(Env& env, node::SessionOptions options, const KeyRecords& keys, FullClient& admin)
    : SimulatedGateway(
          env, std::move(options), std::bind_front(find_key_in, std::cref(keys)),
          [&admin](std::string path) { return admin.names.stat(std::move(path), false, kActorTimeout); },
          std::bind_front(policies_in, std::cref(keys))) {}

SimulatedGateway::SimulatedGateway(Env& env, node::SessionOptions options, node::Node& node)
    : SimulatedGateway(env, std::move(options), std::bind_front(&node::Node::find_access_key, &node),
                       std::bind_front(&node::Node::find_file, &node),
                       std::bind_front(&node::Node::bucket_policies, &node)) {
  clients_.recall_with(std::bind_front(&node::Node::recall_access_key, &node));
  buckets_.confirm_with(std::bind_front(confirm_settings_at, std::ref(node)));
}

Result<Address> SimulatedGateway::listen(const std::string& host) {
  RETURN_IF_ERROR(server_.listen(Address{"0.0.0.0", kGatewayPort}));
  return Address{host, kGatewayPort};
}

Task<void> SimulatedGateway::stop() {
  co_await server_.stop();
  co_await clients_.stop();
}

HttpActor::HttpActor(std::string interface, Key key, std::set<Operation> operations, Env& env, Address gateway)
    : Actor(std::move(interface), key, std::move(operations)), env_(env), gateway_(std::move(gateway)) {}

http::HttpRequest HttpActor::request_for(std::string method, std::string target) {
  http::HttpRequest request;
  request.method = std::move(method);
  request.target = std::move(target);
  CHECK(http::parse_target(request).ok());
  request.headers.push_back({"host", "gateway"});
  return request;
}

Task<Result<std::string>> HttpActor::exchange(std::string request) {
  CO_ASSIGN_OR_RETURN(const std::unique_ptr<Connection> stream, co_await env_.network().connect(gateway_));
  const bool slow = slow_rate > 0 && env_.random().below(2) == 0;
  const Duration per_byte = slow ? Duration(seconds(1)) / slow_rate : Duration(0);
  const std::size_t step = slow ? 64 * kKiB : request.size();
  for (std::size_t at = 0; at < request.size(); at += step) {
    const std::vector<ByteView> pieces(1, as_bytes(std::string_view(request).substr(at, step)));
    CO_RETURN_IF_ERROR(co_await stream->write(pieces));
    if (slow) CO_RETURN_IF_ERROR(co_await sleep_for(env_, per_byte * std::ssize(pieces[0])));
  }
  std::string response;
  ByteVector buffer(8 * kKiB);
  while (true) {
    auto count = co_await stream->read_some(buffer);
    if (count.is(Code::end_of_stream)) co_return response;
    if (!count.ok()) co_return count.error();
    response += as_text(ByteView(buffer).first(*count));
    if (slow) CO_RETURN_IF_ERROR(co_await sleep_for(env_, per_byte * static_cast<std::int64_t>(*count)));
  }
}

Task<Result<HttpActor::Response>> HttpActor::send(http::HttpRequest request, std::string body) {
  authorize(request);
  std::string text = request.method + " " + request.target + " HTTP/1.1\r\nconnection: close\r\n";
  for (const http::HttpField& field : request.headers) text += field.name + ": " + field.value + "\r\n";
  text += "content-length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
  CO_ASSIGN_OR_RETURN(text, co_await exchange(text));
  const std::size_t end = text.find("\r\n\r\n");
  if (end == std::string::npos) co_return Code::closed;
  Response response;
  response.body = text.substr(end + 4);
  for (std::string_view line : http::split_at(std::string_view(text).substr(0, end + 1), '\n')) {
    const std::size_t colon = line.find(": ");
    if (colon == std::string_view::npos) continue;
    response.headers[http::lower_case(line.substr(0, colon))] = line.substr(colon + 2, line.size() - colon - 3);
  }
  const std::uint64_t length = http::parse_number(response.headers["content-length"]).value_or(0);
  if (request.method != "HEAD" && length > response.body.size()) co_return Code::closed;
  const std::uint64_t status = http::parse_number(text.substr(text.find(' ') + 1, 3)).value_or(500);
  const Reason reason = response.body.contains("quota exceeded") ? Reason::quota_exceeded : Reason::none;
  if (status >= 300) co_return Error(code_of_status(status), reason, std::to_string(status) + " " + response.body);
  last_version_ = response.headers["x-amz-version-id"];
  co_return response;
}

Task<Result<Found>> HttpActor::read(std::string path) {
  CO_ASSIGN_OR_RETURN(Response response, co_await send(request_for("GET", path), std::string()));
  const ByteVector md5 = md5_of(response.body);
  const std::string &etag = response.headers["etag"], &hash = response.headers[kContentHashHeader];
  if (!etag.contains('-') && etag != "\"" + to_hex(md5) + "\"")
    co_return violation(name() + " gets the ETag of another content for " + path);
  if (!hash.empty() && hash != to_base64(md5))
    co_return violation(name() + " gets the metadata of another content for " + path);
  Found found;
  found.content = std::move(response.body);
  co_return found;
}

http::HttpRequest HttpActor::request_to_store(std::string method, std::string target, const std::string& content) {
  http::HttpRequest request = request_for(std::move(method), std::move(target));
  request.headers.push_back({kContentHashHeader, to_base64(md5_of(content))});
  return request;
}

Task<Status> HttpActor::store(std::string path, std::string content) {
  http::HttpRequest request = request_to_store("PUT", std::move(path), content);
  return without_value(send(std::move(request), std::move(content)));
}

Task<Status> HttpActor::remove(std::string path) {
  return without_value(send(request_for("DELETE", std::move(path)), std::string()));
}

S3Actor::S3Actor(Env& env, Address gateway, Key key, const node::AccessKeyText& text)
    : S3Actor("S3", {Operation::read, Operation::store, Operation::copy, Operation::remove}, env, std::move(gateway),
              key, text) {}

S3Actor::S3Actor(std::string interface, std::set<Operation> operations, Env& env, Address gateway, Key key,
                 const node::AccessKeyText& text)
    : HttpActor(std::move(interface), key, std::move(operations), env, std::move(gateway)), text_(text) {}

void S3Actor::authorize(http::HttpRequest& request) const {
  http::Signature signature;
  std::string time = http::iso_date(env_.clock().wall_now().time_since_epoch().count());
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  signature.time = time.substr(0, time.find('.')) + "Z";
  signature.scope = time.substr(0, time.find('T')) + "/us-east-1/s3/aws4_request";
  request.headers.push_back({"x-amz-date", signature.time});
  if (request.header("x-amz-content-sha256").empty())
    request.headers.push_back({"x-amz-content-sha256", "UNSIGNED-PAYLOAD"});
  signature.payload = request.header("x-amz-content-sha256");
  std::ranges::sort(request.headers, {}, &http::HttpField::name);
  std::string names;
  for (const http::HttpField& field : request.headers) {
    signature.headers.push_back(field.name);
    names += (names.empty() ? "" : ";") + field.name;
  }
  const Id key = http::signing_key(node::s3_secret_of(text_.secret), signature.scope);
  const std::string value = "AWS4-HMAC-SHA256 Credential=" + text_.id() + "/" + signature.scope +
                            ", SignedHeaders=" + names + ", Signature=" + http::sign(request, signature, key);
  request.headers.push_back({"authorization", value});
}

Task<Status> S3Actor::copy(std::string from, std::string to) {
  http::HttpRequest request = request_for("PUT", std::move(to));
  request.headers.push_back({"x-amz-copy-source", std::move(from)});
  return without_value(send(std::move(request), std::string()));
}

Task<Status> S3Actor::enable_versions(std::string bucket) {
  return without_value(send(request_for("PUT", bucket + "?versioning"),
                            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"));
}

Task<Status> S3Actor::publish(std::string bucket) {
  return without_value(
      send(request_for("PUT", bucket + "?policy"),
           R"({"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"*"}})"));
}

MultipartActor::MultipartActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text)
    : S3Actor("S3 in parts", {Operation::store}, env, std::move(gateway), key, text) {
  caller_.uploads_in_parts = true;
}

Task<Status> MultipartActor::store(std::string path, std::string content) {
  CO_ASSIGN_OR_RETURN(const Response begun,
                      co_await send(request_to_store("POST", path + "?uploads", content), std::string()));
  const std::size_t id = begun.body.find('>', begun.body.find("<UploadId")) + 1;
  const std::string upload = path + "?uploadId=" + begun.body.substr(id, begun.body.find('<', id) - id);
  const Status stored = co_await complete(upload, std::move(content));
  const std::string version = last_version_;
  // A fault may have kept the gateway from removing the parts, which count towards the quota.
  Status aborted = Code::outcome_unknown;
  for (unsigned tries = 0; tries < kAbortTries && aborted.is(Code::outcome_unknown); ++tries)
    aborted = co_await remove(upload);
  last_version_ = version;
  if (!aborted.ok() && !aborted.is(Code::not_found)) co_return aborted;
  co_return stored;
}

Task<Status> MultipartActor::complete(std::string upload, std::string content) {
  CO_ASSIGN_OR_RETURN(Response part, co_await send(request_for("PUT", upload + "&partNumber=1"), std::move(content)));
  const std::string list = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + part.headers["etag"] +
                           "</ETag></Part></CompleteMultipartUpload>";
  co_return co_await without_value(send(request_for("POST", upload), list));
}

Task<Result<Found>> PublicActor::read(std::string path) {
  auto found = co_await HttpActor::read(path);
  // For this client, such a key is an ordinary one.
  if (found.is(Code::not_found) && is_in_snapshot(path)) co_return Code::permission_denied;
  co_return found;
}

WebDavActor::WebDavActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text)
    : HttpActor("WebDAV", key,
                {Operation::read, Operation::store, Operation::copy, Operation::rename, Operation::remove}, env,
                std::move(gateway)),
      text_(text) {
  caller_.copies_to_new_file = true;
}

void WebDavActor::authorize(http::HttpRequest& request) const {
  request.headers.push_back({"authorization", "Bearer " + text_.to_text()});
}

Task<Status> WebDavActor::transfer(std::string method, std::string from, std::string to) {
  http::HttpRequest request = request_for(std::move(method), std::move(from));
  request.headers.push_back({"destination", std::move(to)});
  return without_value(send(std::move(request), std::string()));
}

WebHdfsActor::WebHdfsActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text)
    : HttpActor("WebHDFS", key, {Operation::read, Operation::store, Operation::rename, Operation::remove}, env,
                std::move(gateway)),
      text_(text) {}

void WebHdfsActor::authorize(http::HttpRequest& request) const {
  request.headers.push_back({"authorization", "Bearer " + text_.to_text()});
}

Task<Result<HttpActor::Response>> WebHdfsActor::call(std::string method, std::string path, std::string operation,
                                                     std::string body) {
  auto response = co_await send(request_for(method, "/webhdfs/v1" + path + "?data=true&op=" + operation), body);
  if (!response.ok() && response.error().message().contains("QuotaExceededException"))
    co_return Error(Code::no_space, Reason::quota_exceeded, std::string(response.error().message()));
  co_return response;
}

Task<Result<Found>> WebHdfsActor::read(std::string path) {
  CO_ASSIGN_OR_RETURN(Response response, co_await call("GET", path, "OPEN", std::string()));
  Found found;
  found.content = std::move(response.body);
  co_return found;
}

Task<Status> WebHdfsActor::store(std::string path, std::string content) {
  return without_value(call("PUT", path, "CREATE&overwrite=true&createparent=false", std::move(content)));
}

Task<Status> WebHdfsActor::rename(std::string from, std::string to) {
  return without_value(call("PUT", from, "RENAME&renameoptions=OVERWRITE&destination=" + to, std::string()));
}

Task<Status> WebHdfsActor::remove(std::string path) {
  return without_value(call("DELETE", path, "DELETE", std::string()));
}

}  // namespace vnetfs::sim::features
