#include "node/gateway/s3/upload_form.h"

#include <algorithm>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kFormBuffer = 2 * kFormFieldsMax;
constexpr std::string_view kFileNameVariable = "${filename}", kChecksumField = "x-amz-checksum-";

// The fields as the headers of a request that stores the same object.
Result<HttpRequest> as_headers(const HttpFields& fields) {
  HttpRequest request;
  for (HttpField field : fields) {
    if (field.name == "tagging") {
      ASSIGN_OR_RETURN(const HttpFields tags, read_tag_set(field.value));
      field.value = tags_text(tags);
    }
    if (field.name == "tagging" || field.name == "acl") field.name.insert(0, "x-amz-");
    request.headers.push_back(std::move(field));
  }
  return request;
}

// Nothing if there are several, or its algorithm is unknown.
std::optional<ObjectChecksum> checksum_among(const HttpFields& fields) {
  ObjectChecksum checksum;
  for (const HttpField& field : fields) {
    if (!is_checksum(field.name)) continue;
    if (!make_checksum(field.name) || !checksum.algorithm.empty()) return std::nullopt;
    checksum.algorithm = field.name.substr(kChecksumField.size());
    checksum.value = field.value;
  }
  return checksum;
}

}  // namespace

UploadForm::UploadForm(HttpConnection& http, const std::string& boundary)
    : http_(http), parser_(boundary), buffer_(kFormBuffer) {}

Task<Status> UploadForm::advance() {
  CO_ASSIGN_OR_RETURN(const FormParser::Step step, parser_.parse(ByteView(buffer_).subspan(begin_, end_ - begin_)));
  begin_ += step.used;
  content_ = step.data;
  if (step.used > 0) co_return Status();
  std::shift_left(buffer_.data(), buffer_.data() + end_, static_cast<std::ptrdiff_t>(begin_));
  end_ -= std::exchange(begin_, 0);
  CO_ASSIGN_OR_RETURN(const std::size_t count, co_await http_.read_body(MutableBytes(buffer_).subspan(end_)));
  end_ += count;
  if (count > 0) co_return Status();
  refused_ = &s3::kMalformedForm;
  co_return Error(Code::bad_message, "the form is malformed: its end is missing");
}

Task<Status> UploadForm::read_fields() {
  while (!parser_.has_fields()) CO_RETURN_IF_ERROR(co_await advance());
  co_return Status();
}

Task<Result<node::Piece>> UploadForm::read(MutableBytes into) {
  while (content_.empty() && !parser_.ended()) CO_RETURN_IF_ERROR(co_await advance());
  node::Piece piece{.bytes = std::min(into.size(), content_.size())};
  std::copy_n(content_.begin(), piece.bytes, into.begin());
  content_ = content_.subspan(piece.bytes);
  size_ += piece.bytes;
  if (size_ > sizes_.most) refused_ = &s3::kEntityTooLarge;
  if (piece.bytes == 0 && size_ < sizes_.least) refused_ = &s3::kFormFileTooSmall;
  if (refused_) co_return Error(Code::invalid_argument, refused_->message);
  co_return piece;
}

std::string UploadForm::field(std::string_view name) const {
  const auto found = std::ranges::find(parser_.fields(), name, &HttpField::name);
  return found == parser_.fields().end() ? std::string() : found->value;
}

std::string UploadForm::signer() const {
  const std::string credential = field("x-amz-credential");
  return credential.empty() ? field("awsaccesskeyid") : credential.substr(0, credential.find('/'));
}

// Libraries still sign forms with version 2 unless they are told otherwise.
Status UploadForm::verify(const std::string& secret) const {
  const std::string policy = field("policy"), credential = field("x-amz-credential");
  const std::string sent = field(credential.empty() ? "signature" : "x-amz-signature");
  if (policy.empty() || sent.empty()) return Error(Code::invalid_argument, "the form has no policy or no signature");
  std::string right;
  if (credential.empty()) {
    right = to_base64(hmac_sha1(as_bytes(secret), as_bytes(policy)));
  } else {
    Signature signature{.time = field("x-amz-date")};
    RETURN_IF_ERROR(read_credential(credential, signature));
    right = to_hex(hmac_sha256(signing_key(secret, signature.scope).bytes, as_bytes(policy)).bytes);
  }
  if (equal_constant_time(as_bytes(right), as_bytes(sent))) return Status();
  return Error(Code::unauthenticated, "the signature of the policy does not match");
}

Reply UploadForm::success(const S3Request& request, const std::string& etag) const {
  const std::string quoted = "\"" + etag + "\"", status = field("success_action_status");
  std::string location = field("success_action_redirect");
  Reply reply(status == "200" ? 200 : 204);
  if (!location.empty()) {
    reply.head.status = 303;
    location.append(!location.contains('?') ? "?" : "&");
    location.append("bucket=" + uri_encode(request.bucket_name, Slashes::encode) +
                    "&key=" + uri_encode(request.key, Slashes::encode));
    location.append("&etag=" + uri_encode(quoted, Slashes::encode));
  } else {
    const std::string& path = request.head.path;
    location = uri_encode(path + (path.ends_with('/') ? "" : "/") + request.key, Slashes::keep);
  }
  if (status == "201" && reply.head.status != 303) {
    XmlWriter xml("PostResponse", std::string_view());
    reply = xml_reply(xml.add("Location", location)
                          .add("Bucket", request.bucket_name)
                          .add("Key", request.key)
                          .add("ETag", quoted)
                          .finish());
    reply.head.status = 201;
  }
  reply.head.add("Location", std::move(location));
  return reply;
}

std::string UploadForm::key() const {
  std::string key = field("key");
  if (const std::size_t name = key.find(kFileNameVariable); name != std::string::npos)
    key.replace(name, kFileNameVariable.size(), parser_.file_name());
  return key;
}

Result<HttpRequest> UploadForm::headers() const { return as_headers(parser_.fields()); }

Task<Reply> UploadForm::store(S3Request& request) {
  HttpFields fields = parser_.fields();
  std::erase_if(fields, [](const HttpField& one) { return one.name == "bucket" || one.name == "key"; });
  fields.push_back(HttpField{"bucket", request.bucket_name});
  fields.push_back(HttpField{"key", request.key});
  const ByteVector policy = from_base64(field("policy")).value_or(ByteVector());
  Result<SizeLimits> sizes = sizes_;
  if (!signer().empty())
    sizes = check_form_policy(as_text(policy), fields,
                              request.client.env.clock().wall_now().time_since_epoch() / seconds(1));
  if (sizes.is(Code::bad_message)) co_return refuse(s3::kInvalidPolicyDocument, sizes.error());
  if (!sizes.ok()) co_return explain(sizes.error(), s3::kNoSuchBucket);
  sizes_ = *sizes;
  const auto headers = as_headers(fields);
  if (!headers.ok()) co_return refuse(s3::kMalformedXml);
  CO_RETURN_IF_REFUSED(read_lock(request, *headers));
  auto metadata = metadata_in(*headers);
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  CO_RETURN_IF_REFUSED(read_encryption(request, *headers));
  CO_RETURN_IF_REFUSED(apply_sse_s3(request, *metadata));
  CO_ASSIGN_OR_EXPLAIN(auto paths, paths_of_new(request), s3::kNoSuchBucket);
  node::StoreOptions options = object_options(request.client, request.head.length);
  options.attributes.xattrs = std::move(*metadata);
  options.attributes.object.emplace().origin = node::ObjectOrigin::post;
  const auto checksum = checksum_among(fields);
  if (!checksum) co_return refuse(s3::kUnverifiableChecksum);
  HashedSource hashed(request.client.env, *this, *checksum);
  ObjectTarget target = target_of(request, std::move(paths), ObjectConditions());
  ObjectWriter writer(request.client, request.memory, [&hashed] { return hashed.labels(); });
  writer.use_target(target);
  writer.use_cipher(new_cipher(request));
  auto stored = co_await writer.store(target.path(), hashed, std::move(options));
  if (refused_) co_return refuse(*refused_);
  if (stored.is(Code::damaged)) co_return refuse(s3::kBadDigest);
  if (!stored.ok()) co_return explain_store(stored.error(), target);
  Reply reply = success(request, writer.labels().etag);
  describe(writer.labels(), reply.head);
  describe_stored(request, target, *stored, reply.head);
  co_return reply;
}

}  // namespace vnetfs::gateway
