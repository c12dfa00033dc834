#include "node/gateway/s3/s3_service.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_operations.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/signature_v2.h"
#include "node/gateway/s3/storage_classes.h"
#include "node/gateway/s3/upload_form.h"
#include "node/gateway/s3/website.h"
#include "node/model/access/access_key.h"
#include "node/model/access/rights.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::gateway {

namespace {

// A page of 1,000 keys with their XML, or of events.
constexpr std::size_t kListingMemory = 2 * kMiB;

Reply refuse_signature(const Error& error, bool presigned) {
  if (error.is(Code::busy)) return refuse(s3::kSlowDown, error);
  if (error.is(Code::invalid_argument)) return refuse(s3::kAuthorizationMalformed, error);
  if (error.is(Code::unauthenticated)) return refuse(s3::kSignatureDoesNotMatch, error);
  if (error.is(Code::expired) && !presigned) return refuse(s3::kRequestTimeTooSkewed, error);
  return refuse(s3::kAccessDenied, error);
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

// What any operation requires of a request that is permitted.
Task<Reply> prepare_request(S3Request& request, const HttpRequest& headers, bool changes) {
  const std::string_view owner = headers.header("x-amz-expected-bucket-owner");
  if (!owner.empty() && owner != owner_of(request, request.settings->directory.attributes.uid))
    co_return refuse(s3::kAccessDenied, "the bucket has another owner");
  CO_RETURN_IF_REFUSED(read_encryption(request, request.head));
  if (!changes) co_return Reply();
  const node::BucketAccess* access = request.settings->access;
  if (access && access->record.block && access->record.block->block_acls &&
      node::is_public_acl(headers.header("x-amz-acl")))
    co_return refuse(s3::kAccessDenied, "the public access block of the bucket forbids this access control list");
  if (!request.key.empty() && &headers == &request.head) CO_RETURN_IF_REFUSED(read_lock(request, headers));
  if (const std::string name(headers.header(kStorageClassHeader)); !name.empty() && !is_class_of_aws(name))
    CO_RETURN_IF_REFUSED(co_await check_storage_class(request.client, name));
  // Deletions check each of their keys. An upload can still be aborted.
  if (request.head.method != "DELETE")
    CO_EXPLAIN_IF_ERROR(co_await check_outside_snapshots(request, request.key), s3::kNoSuchBucket);
  co_return Reply();
}

// The preflight has permitted everything. What a policy grants to a network is not for any page that is read there.
Reply apply_concealed_cors(HttpConnection& http, const std::string& bucket, const BucketSettings& settings,
                           Verdict verdict) {
  const auto question = cors_question(http.request());
  if (!question || !settings.is_concealed(bucket)) return Reply();
  HttpFields permission = cors_answer(settings.cors, *question);
  if (permission.empty() && verdict == Verdict::as_anonymous) return refuse(s3::kAccessDenied);
  http.add_response_headers(std::move(permission));
  return Reply();
}

// `label`: see suspected_bucket().
Task<Reply> check_host_is_no_bucket(BucketCache& buckets, const node::Rights& rights, std::string label) {
  const std::string bucket = bucket_named(label, rights.identity().tenant);
  if (!rights.allow_traversal("/" + bucket)) co_return Reply();
  CO_ASSIGN_OR_EXPLAIN(const auto settings, co_await buckets.find(bucket), s3::kNoSuchBucket);
  if (settings->directory.type != node::FileType::directory) co_return Reply();
  co_return refuse(s3::kInvalidRequest,
                   Error(Code::invalid_argument,
                         "the host name begins with the bucket " + label +
                             ", so this request may be in virtual-hosted style. Start the nodes with --http-domain and "
                             "the host name of the endpoint, or use path style with another host name"));
}

// The visitors of a bucket count as one user of its tenant.
LoopClient payer_of(const node::Rights* rights, const BucketSettings& bucket) {
  if (rights) return net::loop_client_of(rights, rights->identity().key);
  if (!bucket.access || !bucket.access->public_key) return {.party = "anonymous"};
  return net::loop_client_of(bucket.access->public_key->rights.get(), bucket.access->record.public_key);
}

Reply refuse_bucket_name(bool creates) {
  return creates ? refuse(s3::kInvalidBucketName, "this name is reserved, or cannot be that of a bucket")
                 : refuse(s3::kNoSuchBucket);
}

}  // namespace

struct S3Service::Call {
  HttpConnection& http;
  const HttpRequest& headers;  // for a form: its fields
  ObjectName name;
  Operation operation;
  Handler handler = operation;
  bool of_website = false;
  std::string signer;
  std::optional<net::AccessKey> key;  // nothing without credentials
  std::string bucket;
};

S3Service::S3Service(Env& env, Metrics& metrics, KeyClients& keys, SharedLimit& memory, BucketCache& buckets,
                     std::string domain)
    : env_(env),
      keys_(keys),
      memory_(memory),
      buckets_(buckets),
      domain_(std::move(domain)),
      denials_(metrics.counter("vortex_s3_policy_denials_total",
                               "requests to S3 that a statement of a bucket policy denied")) {}

const S3Service::DerivedKey& S3Service::derive(const std::string& id, const net::AccessKey& key,
                                               const std::string& scope) {
  DerivedKey& known = derived_[id];
  const bool same = known.of == key.secret && !known.secret.empty();
  if (same && known.scope == scope) return known;
  if (!same) known.secret = node::s3_secret_of(key);
  known.of = key.secret;
  known.scope = scope;
  known.signing = signing_key(known.secret, scope);
  known.prepared = HmacKey(known.signing.bytes);
  return known;
}

S3Service::Call S3Service::call_in(HttpConnection& http) const {
  const ObjectName name = object_in(http.request(), domain_);
  return Call{http, http.request(), name, operation_for(http.request(), name)};
}

Task<Reply> S3Service::perform(Call call) {
  const node::Rights* rights = call.key ? &rights_of(*call.key) : nullptr;
  const std::string tenant = rights ? rights->identity().tenant : std::string();
  call.bucket = bucket_named(call.name.bucket, tenant);
  if (rights && !call.name.bucket.empty() && !path_of_bucket(call.bucket).ok())
    co_return refuse_bucket_name(call.operation == create_bucket);
  if (const std::string label = suspected_bucket(call.http.request(), call.name);
      rights && domain_.empty() && !label.empty())
    CO_RETURN_IF_REFUSED(co_await check_host_is_no_bucket(buckets_, *rights, label));
  Authorization authorization(call.http, call.headers, env_.clock().wall_now().time_since_epoch() / seconds(1));
  for (Act& act : acts_of(call.headers, call.operation, call.name, tenant)) {
    CO_ASSIGN_OR_EXPLAIN(auto settings, co_await buckets_.find(act.bucket), s3::kNoSuchBucket);
    authorization.add(std::move(act), std::move(settings));
  }
  const LoopCharge charge(env_.loop(), payer_of(rights, *authorization.settings()));
  CO_EXPLAIN_IF_ERROR(co_await next_turn(env_.loop()), s3::kNoSuchBucket);
  const Verdict verdict = authorization.decide(call.key);
  const bool knows_bucket = rights && rights->allow_traversal("/" + call.bucket);
  const bool of_tenant = rights && !call.key->expired && tenant == node::tenant_of_path("/" + call.bucket);
  if (!call.of_website && (knows_bucket || of_tenant || verdict == Verdict::as_anonymous))
    CO_RETURN_IF_REFUSED(apply_concealed_cors(call.http, call.bucket, *authorization.settings(), verdict));
  if (verdict == Verdict::as_key) co_return co_await run(call, authorization);
  if (verdict == Verdict::as_anonymous) co_return co_await run_anonymously(call, authorization);
  if (verdict == Verdict::denied) denials_.add();
  if (verdict == Verdict::denied && knows_bucket)
    co_return refuse(s3::kAccessDenied, "the bucket policy denies this request");
  co_return refuse(s3::kAccessDenied);
}

Task<Reply> S3Service::run(Call& call, const Authorization& authorization) {
  HttpConnection& http = call.http;
  const net::AccessKey key = authorization.key();
  // The nodes would refuse, too, but possibly after many steps, which depend on the settings of the bucket.
  const bool changes = http.request().method != "GET" && http.request().method != "HEAD";
  const bool manages =
      names_setting(http.request()) && rights_of(key).allow(node::Permission::manage, "/" + call.bucket);
  if (changes && !call.bucket.empty() && !manages && !may_change_bucket(key, call.bucket))
    co_return refuse(s3::kAccessDenied, "the access key does not permit to change this bucket");
  CO_ASSIGN_OR_EXPLAIN(auto client, co_await authorization.client(keys_, call.signer), s3::kInvalidAccessKeyId);
  http.set_user(call.signer);
  client->parts.anonymous = authorization.anonymous();
  S3Request request{.http = http,
                    .head = http.request(),
                    .client = client->parts,
                    .keys = keys_,
                    .memory = RequestMemory(memory_, http.client_address()),
                    .buckets = buckets_,
                    .sync_metadata = sync_metadata_,
                    .settings = authorization.settings(),
                    .signer = call.signer,
                    .access = key,
                    .authorization = authorization,
                    .anonymous = authorization.anonymous(),
                    .tenant = call.key ? rights_of(*call.key).identity().tenant : std::string(),
                    .bucket_name = call.name.bucket,
                    .bucket = call.bucket,
                    .key = call.name.key};
  CO_RETURN_IF_REFUSED(co_await prepare_request(request, call.headers, changes));
  if (http.request().method != "GET" || !call.name.key.empty()) co_return co_await call.handler(request);
  CO_ASSIGN_OR_EXPLAIN(KeyPermit listing, co_await request.memory.acquire(client->parts, kListingMemory),
                       s3::kNoSuchBucket);
  Reply reply = co_await call.handler(request);
  listing.shrink_to(reply.body.size());
  http.keep_until_answered(std::move(listing));
  co_return reply;
}

Task<Reply> S3Service::run_anonymously(Call& call, const Authorization& authorization) {
  const node::BucketAccess& bucket = *authorization.settings()->access;
  call.signer = bucket.record.public_key;
  if (!call.key) call.http.set_authenticated("anonymous " + std::string(node::tenant_of_path(bucket.path)), false);
  Reply reply = co_await run(call, authorization);
  // Errors of the nodes name paths and keys.
  if (reply.error == &s3::kAccessDenied) reply.message = reply.error->message;
  co_return reply;
}

Task<std::string> S3Service::claimed_bucket(HttpConnection& http) {
  const HttpRequest& request = http.request();
  std::string id, tenant;
  if (const auto signature = read_signature(request); signature.ok()) id = signature->key;
  if (is_signed_v2(request))
    if (const auto signature = read_signature_v2(request); signature.ok()) id = signature->key;
  if (!id.empty()) {
    const auto key = co_await keys_.find(id, http.client_address());
    if (key.ok()) tenant = rights_of(*key).identity().tenant;
  }
  co_return bucket_named(object_in(request, domain_).bucket, tenant);
}

Task<Reply> S3Service::answer_signed(HttpConnection& http) {
  const HttpRequest& request = http.request();
  auto signature = read_signature(request);
  if (signature.is(Code::expired)) co_return refuse(s3::kAccessDenied, signature.error());
  if (!signature.ok()) co_return refuse(s3::kAuthorizationMalformed, signature.error());
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(signature->key, http.client_address()), s3::kInvalidAccessKeyId);
  const DerivedKey& derived = derive(signature->key, key, signature->scope);
  const Id signing = derived.signing;
  const std::int64_t now_s = env_.clock().wall_now().time_since_epoch() / seconds(1);
  Status valid = verify(request, *signature, derived.prepared, now_s);
  valid = keys_.limit_attempts(key, http.client_address(), std::move(valid));
  if (!valid.ok()) co_return refuse_signature(valid.error(), signature->valid_s.has_value());
  http.set_authenticated(net::share_of(key.rights.get(), signature->key), is_administrator(key));
  http.add_request_headers(headers_in_query(request));
  Call call = call_in(http);
  call.handler = [&signing, &signature, operation = call.operation](S3Request& verified) {
    verified.signatures = {signing, signature->time, signature->scope, signature->value};
    return operation(verified);
  };
  call.signer = signature->key;
  call.key = std::move(key);
  co_return co_await perform(std::move(call));
}

Task<Reply> S3Service::answer_signed_v2(HttpConnection& http) {
  const HttpRequest& request = http.request();
  const auto signature = read_signature_v2(request);
  if (!signature.ok()) co_return refuse(s3::kInvalidArgument, signature.error());
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(signature->key, http.client_address()), s3::kInvalidAccessKeyId);
  // They are signed as headers.
  if (signature->presigned) http.add_request_headers(headers_in_query(request));
  const std::int64_t now_s = env_.clock().wall_now().time_since_epoch() / seconds(1);
  Status valid = verify_v2(request, *signature, node::s3_secret_of(key), bucket_of_host(request, domain_), now_s);
  valid = keys_.limit_attempts(key, http.client_address(), std::move(valid));
  if (!valid.ok()) co_return refuse_signature(valid.error(), signature->presigned);
  http.set_authenticated(net::share_of(key.rights.get(), signature->key), is_administrator(key));
  Call call = call_in(http);
  call.signer = signature->key;
  call.key = std::move(key);
  co_return co_await perform(std::move(call));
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
  const auto headers = form.headers();
  if (!headers.ok()) co_return refuse(s3::kMalformedXml);
  Call call{http, *headers, object_in(http.request(), domain_), put_object};
  call.name.key = form.key();
  if (call.name.key.empty()) co_return refuse(s3::kInvalidArgument, "the form has no field \"key\"");
  call.handler = [&form](S3Request& request) { return form.store(request); };
  if (id.empty()) co_return co_await perform(std::move(call));
  CO_ASSIGN_OR_EXPLAIN(auto key, co_await keys_.find(id, http.client_address()), s3::kInvalidAccessKeyId);
  Status valid = form.verify(node::s3_secret_of(key));
  valid = keys_.limit_attempts(key, http.client_address(), std::move(valid));
  if (valid.is(Code::busy)) co_return refuse(s3::kSlowDown, valid.error());
  if (valid.is(Code::unauthenticated)) co_return refuse(s3::kSignatureDoesNotMatch);
  if (!valid.ok()) co_return refuse(s3::kInvalidArgument, valid.error());
  http.set_authenticated(net::share_of(key.rights.get(), id), is_administrator(key));
  call.signer = id;
  call.key = std::move(key);
  co_return co_await perform(std::move(call));
}

Task<Reply> S3Service::answer_anonymous(HttpConnection& http) { return perform(call_in(http)); }

Task<void> S3Service::serve_website(HttpConnection& http, WebsiteAddress address) {
  // The query belongs to the page, and must not select versions.
  const HttpRequest headers{.method = "GET", .headers = http.request().headers};
  WithPublicObject with_object = [&](std::string key, Handler handler) {
    return perform(
        Call{http, headers, ObjectName{address.bucket, std::move(key)}, get_object, std::move(handler), true});
  };
  Reply reply = co_await answer_website(http, buckets_, address, std::move(with_object));
  co_await send(http, std::move(reply));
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
