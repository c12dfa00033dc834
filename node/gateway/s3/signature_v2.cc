#include "node/gateway/s3/signature_v2.h"

#include <algorithm>
#include <map>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kSchemeV2 = "AWS ";
constexpr std::int64_t kSkewMaxV2 = 15 * 60;
// The parameters that are signed, besides those that begin with "response-".
constexpr std::string_view kSubresources =
    "accelerate acl analytics cors delete inventory lifecycle location logging metrics notification object-lock "
    "partNumber policy replication requestPayment restore select select-type storageClass tagging torrent uploadId "
    "uploads versionId versioning versions website";

std::string signed_headers(const HttpRequest& request) {
  std::map<std::string, std::string> values;
  for (const HttpField& field : request.headers) {
    if (!field.name.starts_with("x-amz-")) continue;
    const auto [known, first] = values.emplace(field.name, trimmed(field.value));
    if (!first) known->second.append(",").append(trimmed(field.value));
  }
  std::string text;
  for (const auto& [name, value] : values) text.append(name).append(":").append(value).append("\n");
  return text;
}

std::string signed_parameters(const HttpRequest& request) {
  const std::vector<std::string_view> names = split_at(kSubresources, ' ');
  std::multimap<std::string, std::string> values;
  for (const HttpField& field : request.query)
    if (field.name.starts_with("response-") || std::ranges::count(names, field.name) > 0)
      values.emplace(field.name, field.value);
  std::string text;
  for (const auto& [name, value] : values)
    text.append(text.empty() ? "?" : "&").append(name).append(value.empty() ? "" : "=").append(value);
  return text;
}

// Returns the line of the signed text that has the time.
Result<std::string> check_time_v2(const HttpRequest& request, bool presigned, std::int64_t now_s) {
  if (presigned) {
    const std::string until = request.parameter_text("Expires");
    if (parse_number(until).value_or(0) >= static_cast<std::uint64_t>(now_s)) return until;
    return Error(Code::permission_denied, "the request has expired");
  }
  const bool own = std::ranges::count(request.headers, "x-amz-date", &HttpField::name) > 0;
  std::string date(request.header(own ? "x-amz-date" : "date"));
  if (date.ends_with("+0000")) date.replace(date.size() - 5, 5, "GMT");
  const auto time = parse_http_date(date);
  if (!time || *time < 0) return Error(Code::permission_denied, "the request has no valid date");
  if (std::abs(*time - now_s) > kSkewMaxV2) return Error(Code::expired, "the clocks differ too much");
  return std::string(own ? std::string_view() : request.header("date"));
}

}  // namespace

bool is_signed_v2(const HttpRequest& request) {
  return request.header("authorization").starts_with(kSchemeV2) || request.parameter("AWSAccessKeyId") != nullptr;
}

Result<SignatureV2> read_signature_v2(const HttpRequest& request) {
  SignatureV2 signature;
  const std::string_view header = request.header("authorization");
  signature.presigned = !header.starts_with(kSchemeV2);
  if (signature.presigned) {
    signature.key = request.parameter_text("AWSAccessKeyId");
    signature.value = request.parameter_text("Signature");
  } else if (const auto pieces = split_at(header.substr(kSchemeV2.size()), ':'); pieces.size() == 2) {
    signature.key = pieces[0];
    signature.value = pieces[1];
  }
  if (signature.key.empty() || signature.value.empty())
    return Error(Code::invalid_argument, "the signature is malformed");
  return signature;
}

Status verify_v2(const HttpRequest& request, const SignatureV2& signature, std::string_view secret,
                 const std::string& host_bucket, std::int64_t now_s) {
  ASSIGN_OR_RETURN(const std::string time, check_time_v2(request, signature.presigned, now_s));
  std::string text = request.method + "\n";
  text.append(request.header("content-md5")).append("\n").append(request.header("content-type")).append("\n");
  text.append(time).append("\n").append(signed_headers(request));
  // The path is signed as it was sent.
  const std::string path =
      (host_bucket.empty() ? "" : "/" + host_bucket) + request.target.substr(0, request.target.find('?'));
  auto matches = [&](const std::string& resource) {
    const std::string right =
        to_base64(hmac_sha1(as_bytes(secret), as_bytes(text + resource + signed_parameters(request))));
    return equal_constant_time(as_bytes(right), as_bytes(signature.value));
  };
  // Some clients sign a bucket with a slash that they do not send.
  const bool bucket = path.size() > 1 && std::ranges::count(request.path, '/') == 1 && host_bucket.empty();
  if (matches(path) || (bucket && matches(path + "/"))) return Status();
  return Error(Code::unauthenticated, "the signature does not match: check the secret key and the method of signing");
}

}  // namespace vnetfs::gateway
