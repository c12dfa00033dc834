#include "node/gateway/s3/s3_encryption.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {

constexpr const char* kSseHeader = "x-amz-server-side-encryption";
constexpr const char* kCustomerHeaders = "x-amz-server-side-encryption-customer-";
constexpr const char* kSourceCustomerHeaders = "x-amz-copy-source-server-side-encryption-customer-";

// Any client can claim to be a proxy, but that exposes only its own key.
bool is_confidential(const HttpConnection& http) {
  std::string_view protocols = http.request().header("x-forwarded-proto");
  if (!protocols.empty()) return lower_case(trimmed(take_until(protocols, ','))) == "https";
  return http.uses_tls() || http.stream().peer().is_loopback();
}

Reply read_customer_key(const HttpConnection& http, const HttpRequest& headers, const std::string& prefix,
                        std::optional<SecretKey>& into) {
  if (!headers.has_header_with(prefix)) return Reply();
  if (!is_confidential(http))
    return refuse(s3::kInvalidRequest,
                  "an encryption key must not be sent over plain HTTP; use HTTPS (vortex-node --http-cert), or a proxy "
                  "that sets X-Forwarded-Proto: https");
  if (headers.header(prefix + "algorithm") != kAes256)
    return refuse(s3::kInvalidArgument, prefix + "algorithm must be AES256");
  const auto key = from_base64(headers.header(prefix + "key"));
  if (!key || key->size() != SecretKey::kSize)
    return refuse(s3::kInvalidArgument, prefix + "key must be 32 bytes in Base64");
  const auto md5 = make_md5();
  md5->update(*key);
  if (headers.header(prefix + "key-md5") != to_base64(md5->finish()))
    return refuse(s3::kInvalidArgument, prefix + "key-MD5 must be the MD5 of the key in Base64");
  std::array<std::uint8_t, SecretKey::kSize> bytes;
  std::copy_n(key->begin(), bytes.size(), bytes.begin());
  into.emplace(bytes);
  return Reply();
}

}  // namespace

Reply read_encryption(S3Request& request, const HttpRequest& headers) {
  RequestedEncryption& wanted = request.encryption;
  Reply read = read_customer_key(request.http, headers, kSourceCustomerHeaders, wanted.source_key);
  if (!read.error) read = read_customer_key(request.http, headers, kCustomerHeaders, wanted.key);
  if (read.error || !headers.has_header_with(kSseHeader)) return read;
  const std::string_view algorithm = headers.header(kSseHeader);
  if (headers.has_header_with("x-amz-server-side-encryption-aws-kms") && !algorithm.starts_with("aws:kms"))
    return refuse(s3::kInvalidArgument, "a key of KMS requires x-amz-server-side-encryption: aws:kms");
  if (algorithm.empty()) {
    for (const char* suffix : {"algorithm", "key-MD5"}) {
      const std::string name = std::string(kCustomerHeaders) + suffix, value(headers.header(lower_case(name)));
      if (!value.empty()) request.http.add_response_headers({{name, value}});
    }
    return Reply();
  }
  if (wanted.key) return refuse(s3::kInvalidArgument, "send either x-amz-server-side-encryption or a key, not both");
  if (headers.method == "GET" || headers.method == "HEAD")
    return refuse(s3::kInvalidArgument, "x-amz-server-side-encryption is only for requests that store an object");
  wanted.sse_s3 = true;
  return check_sse_s3(request, algorithm);
}

Reply check_sse_s3(const S3Request& request, std::string_view algorithm) {
  if (algorithm.starts_with("aws:kms")) return refuse(s3::kNotImplemented, "there is no KMS; use AES256");
  if (algorithm != kAes256) return refuse(s3::kInvalidArgument, "the algorithm of the encryption must be AES256");
  if (request.settings->cluster_encrypted) return Reply();
  return refuse(s3::kInvalidRequest,
                "server-side encryption (SSE-S3) is not available, since the cluster admits nodes that do not encrypt "
                "their disks; encrypt all nodes, and run `vortex cluster set require-encryption=on`");
}

Reply apply_sse_s3(S3Request& request, std::vector<node::Xattr>& metadata) {
  const bool by_default = own_settings(request.settings->directory).encryption;
  if (request.encryption.key || !(request.encryption.sse_s3 || by_default)) return Reply();
  set_attribute(metadata, text_attribute(kSseS3Attribute, kAes256));
  confirm_sse_s3(request, metadata);
  return check_sse_s3(request, kAes256);
}

void confirm_sse_s3(S3Request& request, const std::vector<node::Xattr>& attributes) {
  // The mark may come from a backup of another cluster.
  if (request.settings->cluster_encrypted && !request.encryption.key && text_in(attributes, kSseS3Attribute) == kAes256)
    request.http.add_response_headers({{kSseHeader, std::string(kAes256)}});
}

std::optional<ObjectCipher> new_cipher(const S3Request& request) {
  if (!request.encryption.key) return std::nullopt;
  return ObjectCipher::create(*request.encryption.key, request.client.env.random());
}

Reply unlock(const std::optional<SecretKey>& key, const std::optional<EncryptedLayout>& layout,
             std::optional<ObjectCipher>& into) {
  if (!key && !layout) return Reply();
  if (!layout) return refuse(s3::kInvalidRequest, "the object is not encrypted with a client's key (SSE-C); send none");
  if (!key) return refuse(s3::kInvalidRequest, "the object is encrypted with a client's key (SSE-C); send that key");
  into = ObjectCipher::open(*key, *layout);
  return into ? Reply() : refuse(s3::kInvalidArgument, "the object is encrypted with another key");
}

Reply unlock_object(const std::optional<SecretKey>& key, node::Inode& file, std::optional<ObjectCipher>& into) {
  // Clients also send their key for directories, which have nothing to encrypt.
  if (file.size == 0) return Reply();
  const auto layout = encrypted_layout_of(file);
  if (!layout && node::needs_customer_key(file))
    return refuse(s3::kInvalidRequest, "cannot decrypt the object: its content does not match its description");
  Reply reply = unlock(key, layout, into);
  if (into) into->reveal_checksums(file.attributes);
  return reply;
}

}  // namespace vnetfs::gateway
