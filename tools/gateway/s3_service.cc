#include "tools/gateway/s3_service.h"

#include <algorithm>

#include "node/access/s3_secret.h"
#include "tools/gateway/signature.h"

namespace vnetfs::gateway {

namespace {

using Operation = Task<Reply> (*)(S3Request&);

// Everything belongs to one owner.
constexpr std::string_view kOwner = "vortex";
constexpr std::size_t kDerivedMax = 1024;

Task<Reply> not_implemented(S3Request&) { co_return refuse(s3::kNotImplemented); }
Task<Reply> no_such_version(S3Request&) { co_return refuse(s3::kNoSuchVersion); }
Task<Reply> not_allowed(S3Request&) { co_return refuse(s3::kMethodNotAllowed); }
Task<Reply> belongs_to_another(S3Request&) { co_return refuse(s3::kAccessDenied, "the bucket has another owner"); }

Operation bucket_operation(const HttpRequest& request) {
  auto asks = [&request](std::string_view name) { return request.parameter(name) != nullptr; };
  const std::string& method = request.method;
  if (method == "GET" && asks("uploads")) return list_uploads;
  if (method == "GET" && asks("versions")) return list_objects;
  if (method == "GET") return list_objects;
  if (method == "PUT") return create_bucket;
  if (method == "HEAD") return head_bucket;
  if (method == "DELETE") return delete_bucket;
  if (method == "POST" && asks("delete")) return delete_objects;
  return method == "POST" ? not_implemented : not_allowed;
}

Operation object_operation(const HttpRequest& request) {
  auto asks = [&request](std::string_view name) { return request.parameter(name) != nullptr; };
  const std::string& method = request.method;
  const bool copies = !request.header("x-amz-copy-source").empty();
  if (asks("uploadId")) {
    if (method == "PUT") return put_part;
    if (method == "POST") return complete_upload;
    if (method == "DELETE") return abort_upload;
    return method == "GET" ? list_parts : not_allowed;
  }
  if (method == "GET" || method == "HEAD") return get_object;
  if (method == "PUT") return copies ? copy_object : put_object;
  if (method == "DELETE") return delete_object;
  if (method == "POST" && asks("uploads")) return create_upload;
  return not_allowed;
}

Operation setting_operation(const std::string& method) {
  if (method == "GET") return get_setting;
  if (method == "PUT") return put_setting;
  return method == "DELETE" ? delete_setting : not_implemented;
}

Operation operation_for(const S3Request& at) {
  const HttpRequest& request = at.request;
  // The only version of an object is called "null".
  const std::string* version = request.parameter("versionId");
  if (version && *version != "null") return no_such_version;
  if (names_setting(request)) return setting_operation(request.method);
  // What the client relies on must not be ignored.
  for (const HttpField& field : request.headers)
    if (field.name.starts_with("x-amz-server-side-encryption") || field.name.starts_with("x-amz-object-lock"))
      return not_implemented;
  const std::string_view owner = request.header("x-amz-expected-bucket-owner");
  if (!owner.empty() && owner != kOwner) return belongs_to_another;
  if (at.bucket.empty()) return request.method == "GET" ? list_buckets : not_allowed;
  return at.key.empty() ? bucket_operation(request) : object_operation(request);
}

Reply refuse_signature(const Error& error, const Signature& signature) {
  std::string message(error.message());
  if (error.is(Code::invalid_argument)) return refuse(s3::kAuthorizationMalformed, std::move(message));
  if (error.is(Code::unauthenticated)) return refuse(s3::kSignatureDoesNotMatch, std::move(message));
  if (error.is(Code::expired) && !signature.valid_s) return refuse(s3::kRequestTimeTooSkewed, std::move(message));
  return refuse(s3::kAccessDenied, std::move(message));
}

}  // namespace

S3Service::DerivedKey S3Service::derive(const std::string& id, const net::Secret& secret, const std::string& scope) {
  if (derived_.size() >= kDerivedMax && !derived_.contains(id)) derived_.clear();
  DerivedKey& known = derived_[id];
  const bool same = known.of == secret && !known.secret.empty();
  if (same && known.scope == scope) return known;
  if (!same) known.secret = node::s3_secret_of(secret);
  known.of = secret;
  known.scope = scope;
  known.signing = signing_key(known.secret, scope);
  return known;
}

Task<Reply> S3Service::answer(HttpConnection& http) {
  const HttpRequest& request = http.request();
  if (!is_signed(request)) co_return refuse(s3::kAccessDenied);
  auto signature = read_signature(request);
  if (!signature.ok()) co_return refuse(s3::kAuthorizationMalformed, std::string(signature.error().message()));
  auto key = co_await keys_.find(signature->key, http.stream().peer().host);
  if (!key.ok()) co_return explain(key.error(), s3::kInvalidAccessKeyId);
  const DerivedKey derived = derive(signature->key, key->secret, signature->scope);
  const std::int64_t now_s = env_.clock().wall_now().time_since_epoch() / seconds(1);
  Status valid = verify(request, *signature, derived.signing, now_s);
  if (!valid.ok()) co_return refuse_signature(valid.error(), *signature);
  http.set_authenticated();
  auto client = co_await keys_.client(signature->key, key->secret);
  if (!client.ok()) co_return explain(client.error(), s3::kInvalidAccessKeyId);
  ObjectName name = object_in(request, domain_);
  http.add_request_headers(headers_in_query(request));
  S3Request at(http, (*client)->parts, limits_);
  at.rights = key->rights;
  at.bucket = std::move(name.bucket);
  at.key = std::move(name.key);
  at.signatures.key = derived.signing;
  at.signatures.time = signature->time;
  at.signatures.scope = signature->scope;
  at.signatures.previous = signature->value;
  const Operation operation = operation_for(at);
  co_return co_await operation(at);
}

Task<void> S3Service::serve(HttpConnection& http) {
  Reply reply = co_await answer(http);
  if (reply.sent) co_return;
  const std::string id = to_hex(ByteView(env_.random().id().bytes).first(8));
  if (reply.error) {
    reply.head.add("Content-Type", "application/xml");
    reply.body = error_xml(reply, http.request().path, id);
  }
  reply.head.add("x-amz-request-id", id);
  Status sent = co_await http.respond(std::move(reply.head), std::move(reply.body));
  if (!sent.ok()) http.close();
}

}  // namespace vnetfs::gateway
