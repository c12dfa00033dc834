// AWS Signature Version 4, as S3 uses it:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/hmac_key.h"
#include "base/id.h"
#include "base/result.h"
#include "net/http/http_message.h"

namespace vnetfs::http {

// What a request says about its signature.
struct Signature {
  std::string key;                       // id of the access key
  std::string time;                      // 20261222T084500Z
  std::string scope;                     // 20261222/us-east-1/s3/aws4_request
  std::vector<std::string> headers;      // names of those that are signed
  std::string value;                     // hexadecimal
  std::string payload;                   // digest of the body, or how it is signed
  std::optional<std::uint64_t> valid_s;  // of a presigned URL
};

// True if the request has a signature of any version, so that it is meant for S3.
bool is_signed(const HttpRequest& request);
// Reads "KEY/20261222/us-east-1/s3/aws4_request" for a signature that has its time. Fails with `invalid_argument`.
Status read_credential(const std::string& credential, Signature& into);
// Fails with `invalid_argument` if the signature is malformed, and with `expired` if a URL cannot be valid so long.
Result<Signature> read_signature(const HttpRequest& request);
// Headers that a presigned URL contains in its query, except those that belong to the signature. Valid if the signature
// is.
HttpFields headers_in_query(const HttpRequest& request);
// The key for everything that is signed in this scope.
Id signing_key(std::string_view secret, std::string_view scope);
// The signature that the request should have.
std::string sign(const HttpRequest& request, const Signature& signature, const Id& key);
// Fails with `expired` if the time is too far away or the URL has expired, `permission_denied` if a header that must be
// signed is not, and `unauthenticated` if the signature is wrong.
Status verify(const HttpRequest& request, const Signature& signature, const HmacKey& key, std::int64_t now_s);

}  // namespace vnetfs::http
