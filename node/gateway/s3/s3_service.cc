#include "node/gateway/s3/s3_service.h"

#include <algorithm>

#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/signature.h"
#include "node/gateway/s3/signature_v2.h"
#include "node/gateway/s3/upload_form.h"
#include "node/model/access/access_key.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

using Operation = Task<Reply> (*)(S3Request&);

// Everything belongs to one owner.
constexpr std::string_view kOwner = "vortex";
// Of clients without credentials, at the same time: requests, large downloads among them, and buckets.
constexpr std::size_t kAnonymousRequestsMax = 256, kAnonymousDownloadsMax = 16, kAnonymousKeysMax = 24;

Task<Reply> not_implemented(S3Request&) { co_return refuse(s3::kNotImplemented); }
Task<Reply> invalid_version(S3Request&) { co_return refuse(s3::kInvalidArgument, "this is not the id of a version"); }
Task<Reply> not_allowed(S3Request&) { co_return refuse(s3::kMethodNotAllowed); }
Task<Reply> belongs_to_another(S3Request&) { co_return refuse(s3::kAccessDenied, "the bucket has another owner"); }

Operation bucket_operation(const HttpRequest& request) {
  auto asks = [&request](std::string_view name) { return request.parameter(name) != nullptr; };
  const std::string& method = request.method;
  if (method == "GET" && asks("uploads")) return list_uploads;
  if (method == "GET") return list_objects;
  if (method == "PUT") return create_bucket;
  if (method == "HEAD") return head_bucket;
  if (method == "DELETE") return delete_bucket;
  if (method == "POST" && asks("delete")) return delete_objects;
  return method == "POST" ? not_implemented : not_allowed;
}

// Whether a PUT request means something else than to replace the object with its body.
bool appends_or_renames(const HttpRequest& request) {
  for (const char* name : {"content-range", "x-amz-write-offset-bytes", "x-amz-rename-source"})
    if (!request.header(name).empty()) return true;
  return request.parameter("append") || request.parameter("renameObject");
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
  if (method == "PUT" && appends_or_renames(request)) return not_implemented;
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

Operation operation_for(const HttpRequest& request, const ObjectName& name) {
  const std::string* version = request.parameter("versionId");
  if (version && !is_version_id(*version)) return invalid_version;
  if (names_setting(request)) return setting_operation(request.method);
  // With "events", clients of MinIO wait for notifications.
  if (request.parameter("events")) return not_implemented;
  const std::string_view owner = request.header("x-amz-expected-bucket-owner");
  if (!owner.empty() && owner != kOwner) return belongs_to_another;
  if (name.bucket.empty()) return request.method == "GET" ? list_buckets : not_allowed;
  return name.key.empty() ? bucket_operation(request) : object_operation(request);
}

Reply refuse_signature(const Error& error, bool presigned) {
  if (error.is(Code::busy)) return refuse(s3::kSlowDown, error);
  if (error.is(Code::invalid_argument)) return refuse(s3::kAuthorizationMalformed, error);
  if (error.is(Code::unauthenticated)) return refuse(s3::kSignatureDoesNotMatch, error);
  if (error.is(Code::expired) && !presigned) return refuse(s3::kRequestTimeTooSkewed, error);
  return refuse(s3::kAccessDenied, error);
}

// What the reader of a public bucket may ask for: current objects and their list.
bool is_public_operation(const HttpRequest& request, Operation operation) {
  const bool reads = operation == get_object || operation == list_objects || operation == head_bucket;
  return reads && !request.parameter("versionId") && !request.parameter("versions") &&
         !request.parameter("version-id-marker");
}

// Whether the key may write to the bucket, or to a part of it.
bool may_change_bucket(const net::AccessKey& key, const std::string& bucket) {
  const auto* rights = dynamic_cast<const node::Rights*>(key.rights.get());
  if (!rights) return false;
  const std::string path = "/" + bucket;
  auto writes_inside = [rights, &path](const node::AccessRule& rule) {
    return rule.prefix.starts_with(path + "/") && rights->allow(node::Permission::create, rule.prefix);
  };
  return rights->allow(node::Permission::create, path) || std::ranges::any_of(rights->rules(), writes_inside);
}

}  // namespace

S3Service::S3Service(Env& env, KeyClients& keys, TransferLimits& limits, BucketCache& buckets, std::string domain)
    : env_(env),
      keys_(keys),
      limits_(limits),
      buckets_(buckets),
      domain_(std::move(domain)),
      anonymous_limits_(env.loop()),
      anonymous_requests_(env.loop(), kAnonymousRequestsMax) {
  anonymous_limits_.downloads.set_limit(kAnonymousDownloadsMax);
}

S3Service::DerivedKey S3Service::derive(const std::string& id, const net::AccessKey& key, const std::string& scope) {
  DerivedKey& known = derived_[id];
  const bool same = known.of == key.secret && !known.secret.empty();
  if (same && known.scope == scope) return known;
  if (!same) known.secret = node::s3_secret_of(key);
  known.of = key.secret;
  known.scope = scope;
  known.signing = signing_key(known.secret, scope);
  return known;
}

Task<Reply> S3Service::perform(HttpConnection& http, Caller caller, TransferLimits& limits, Handler handler) {
  ObjectName name = object_in(http.request(), domain_);
  // The nodes would refuse, too, but possibly after many steps, which depend on the settings of the bucket.
  const bool changes = http.request().method != "GET" && http.request().method != "HEAD";
  if (changes && !name.bucket.empty() && !may_change_bucket(caller.key, name.bucket))
    co_return refuse(s3::kAccessDenied, "the access key does not permit to change this bucket");
  CO_ASSIGN_OR_EXPLAIN(auto client, co_await keys_.client(caller.id, caller.key.secret), s3::kInvalidAccessKeyId);
  CO_ASSIGN_OR_EXPLAIN(auto settings, co_await buckets_.find(name.bucket), s3::kNoSuchBucket);
  http.set_user(caller.id);
  S3Request request{.http = http,
                    .head = http.request(),
                    .client = client->parts,
                    .limits = limits,
                    .buckets = buckets_,
                    .sync_metadata = sync_metadata_,
                    .settings = std::move(settings),
                    .signer = std::move(caller.id),
                    .access = std::move(caller.key),
                    .bucket = std::move(name.bucket),
                    .key = std::move(name.key)};
  CO_RETURN_IF_REFUSED(read_encryption(request, request.head));
  if (changes && !request.key.empty()) CO_RETURN_IF_REFUSED(read_lock(request, request.head));
  // Deletions check each of their keys. An upload can still be aborted.
  if (changes && http.request().method != "DELETE")
    CO_EXPLAIN_IF_ERROR(co_await check_outside_snapshots(request, request.key), s3::kNoSuchBucket);
  co_return co_await handler(request);
}

Task<Reply> S3Service::answer_signed(HttpConnection& http) {
  const HttpRequest& request = http.request();
  auto signature = read_signature(request);
  if (signature.is(Code::expired)) co_return refuse(s3::kAccessDenied, signature.error());
  if (!signature.ok()) co_return refuse(s3::kAuthorizationMalformed, signature.error());
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(signature->key, http.stream().peer().host),
                       s3::kInvalidAccessKeyId);
  const DerivedKey derived = derive(signature->key, key, signature->scope);
  const std::int64_t now_s = env_.clock().wall_now().time_since_epoch() / seconds(1);
  Status valid = verify(request, *signature, derived.signing, now_s);
  valid = keys_.limit_attempts(key, http.stream().peer().host, std::move(valid));
  if (!valid.ok()) co_return refuse_signature(valid.error(), signature->valid_s.has_value());
  http.set_authenticated(net::share_of(key.rights.get(), signature->key), is_administrator(key));
  http.add_request_headers(headers_in_query(request));
  const Operation operation = operation_for(request, object_in(request, domain_));
  Handler handler = [&derived, &signature, operation](S3Request& verified) {
    verified.signatures = {derived.signing, signature->time, signature->scope, signature->value};
    return operation(verified);
  };
  co_return co_await perform(http, Caller(signature->key, std::move(key)), limits_, std::move(handler));
}

Task<Reply> S3Service::answer_signed_v2(HttpConnection& http) {
  const HttpRequest& request = http.request();
  const auto signature = read_signature_v2(request);
  if (!signature.ok()) co_return refuse(s3::kInvalidArgument, signature.error());
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(signature->key, http.stream().peer().host),
                       s3::kInvalidAccessKeyId);
  // They are signed as headers.
  if (signature->presigned) http.add_request_headers(headers_in_query(request));
  const std::int64_t now_s = env_.clock().wall_now().time_since_epoch() / seconds(1);
  Status valid = verify_v2(request, *signature, node::s3_secret_of(key), bucket_of_host(request, domain_), now_s);
  valid = keys_.limit_attempts(key, http.stream().peer().host, std::move(valid));
  if (!valid.ok()) co_return refuse_signature(valid.error(), signature->presigned);
  http.set_authenticated(net::share_of(key.rights.get(), signature->key), is_administrator(key));
  Handler handler = operation_for(request, object_in(request, domain_));
  co_return co_await perform(http, Caller(signature->key, std::move(key)), limits_, std::move(handler));
}

bool S3Service::is_form(const HttpRequest& request) const {
  if (request.method != "POST" || !form_boundary(request.header("content-type"))) return false;
  const ObjectName name = object_in(request, domain_);
  return !name.bucket.empty() && name.key.empty();
}

Task<Reply> S3Service::answer_form(HttpConnection& http) {
  UploadForm form(http, *form_boundary(http.request().header("content-type")));
  Status read = co_await form.read_fields();
  if (!read.ok()) co_return refuse(s3::kMalformedForm, read.error());
  const std::string id = form.signer();
  if (id.empty()) co_return refuse(s3::kAccessDenied, "the form is not signed");
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(id, http.stream().peer().host), s3::kInvalidAccessKeyId);
  Status valid = form.verify(node::s3_secret_of(key));
  valid = keys_.limit_attempts(key, http.stream().peer().host, std::move(valid));
  if (valid.is(Code::busy)) co_return refuse(s3::kSlowDown, valid.error());
  if (valid.is(Code::unauthenticated)) co_return refuse(s3::kSignatureDoesNotMatch);
  if (!valid.ok()) co_return refuse(s3::kInvalidArgument, valid.error());
  http.set_authenticated(net::share_of(key.rights.get(), id), is_administrator(key));
  Handler handler = [&form](S3Request& request) { return form.store(request); };
  co_return co_await perform(http, Caller(id, std::move(key)), limits_, std::move(handler));
}

Task<Result<S3Service::Caller>> S3Service::find_publisher(HttpConnection& http, std::string bucket, Publication kind) {
  CO_ASSIGN_OR_RETURN(const BucketCache::Settings settings, co_await buckets_.find(bucket));
  std::string id = published_key(settings->directory, kind);
  if (id.empty()) co_return Code::permission_denied;
  auto key = co_await keys_.find(id, http.stream().peer().host);
  if (!key.ok() && !key.is(Code::not_found)) co_return key.error();
  if (!key.ok() || !is_key_of_publication(*key, bucket, settings->directory, kind)) co_return Code::permission_denied;
  co_return Caller(std::move(id), std::move(*key));
}

Task<Reply> S3Service::answer_anonymous(HttpConnection& http) {
  const ObjectName name = object_in(http.request(), domain_);
  const Operation operation = operation_for(http.request(), name);
  if (!is_public_operation(http.request(), operation)) co_return refuse(s3::kAccessDenied);
  Publication kind = operation == get_object ? Publication::policy : Publication::listing;
  Result<Caller> caller = co_await find_publisher(http, name.bucket, kind);
  if (caller.is(Code::permission_denied)) {
    kind = Publication::acl;
    caller = co_await find_publisher(http, name.bucket, kind);
  }
  if (!caller.ok()) co_return explain(caller.error(), s3::kAccessDenied);
  const std::string id = caller->id;
  const std::optional<Permit> place = anonymous_requests_.try_acquire(1);
  if (!place || (anonymous_keys_.size() >= kAnonymousKeysMax && !anonymous_keys_.contains(id)))
    co_return refuse(s3::kSlowDown);
  ++anonymous_keys_[id];
  Handler handler = [operation, kind](S3Request& request) {
    request.anonymous = true;
    request.only_public_objects = kind == Publication::acl;
    return operation(request);
  };
  Reply reply = co_await perform(http, std::move(*caller), anonymous_limits_, std::move(handler));
  if (--anonymous_keys_[id] == 0) anonymous_keys_.erase(id);
  // Errors of the nodes name paths and keys.
  if (reply.error == &s3::kAccessDenied) reply.message = reply.error->message;
  co_return reply;
}

Task<void> S3Service::serve(HttpConnection& http) {
  Task<Reply> answer = is_signed_v2(http.request()) ? answer_signed_v2(http)
                       : is_signed(http.request())  ? answer_signed(http)
                       : is_form(http.request())    ? answer_form(http)
                                                    : answer_anonymous(http);
  Reply reply = co_await std::move(answer);
  co_await send(http, std::move(reply));
}

Task<bool> S3Service::serve_if_public(HttpConnection& http) {
  Reply reply = co_await answer_anonymous(http);
  if (reply.error == &s3::kAccessDenied) co_return false;
  co_await send(http, std::move(reply));
  co_return true;
}

Task<void> S3Service::send(HttpConnection& http, Reply reply) {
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
