#include "net/http/signature.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/hash.h"
#include "net/http/dates.h"
#include "net/http/uri.h"

namespace vnetfs::http {

namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::string_view kScopeEnd = "/s3/aws4_request";
constexpr std::int64_t kClockDifferenceMax = 15 * 60;
constexpr std::uint64_t kValidMax = 7 * 24 * 3600;
constexpr std::size_t kDateLength = 8;
constexpr std::size_t kSignedTextBytes = 1024;  // enough for most requests
constexpr std::array<std::string_view, 9> kSigningParameters = {
    "x-amz-algorithm", "x-amz-checksum-",     "x-amz-content-sha256", "x-amz-credential",   "x-amz-date",
    "x-amz-expires",   "x-amz-sdk-checksum-", "x-amz-signature",      "x-amz-signedheaders"};

Error bad_signature(const std::string& what) {
  return Error(Code::invalid_argument, "the signature is malformed: " + what);
}

std::vector<std::string> split(std::string_view text, char separator) {
  const std::vector<std::string_view> pieces = split_at(text, separator);
  return std::vector<std::string>(pieces.begin(), pieces.end());
}

// The value of "Name=value" in the Authorization header.
std::string_view part_of(std::string_view header, std::string_view name) {
  header.remove_prefix(std::min(header.size(), kAlgorithm.size()));
  while (!header.empty()) {
    std::string_view one = take_until(header, ',');
    one.remove_prefix(std::min(one.find_first_not_of(' '), one.size()));
    if (one.starts_with(name) && one.substr(name.size()).starts_with('=')) return one.substr(name.size() + 1);
  }
  return std::string_view();
}

// A header as it is signed: all values, without superfluous spaces.
void append_canonical_value(const HttpRequest& request, const std::string& name, std::string& out) {
  bool first = true;
  for (const HttpField& field : request.headers) {
    if (field.name != name) continue;
    if (!std::exchange(first, false)) out.push_back(',');
    if (!field.value.contains(' ') && !field.value.contains('\t')) {
      out.append(field.value);
      continue;
    }
    bool space = false;
    const std::size_t begin = out.size();
    for (char c : field.value) {
      const bool blank = c == ' ' || c == '\t';
      if (!blank && space && out.size() > begin) out.push_back(' ');
      if (!blank) out.push_back(c);
      space = blank;
    }
  }
}

// The values of a parameter that is repeated must be sorted, but minio-go signs them as it sends them.
enum class ValueOrder { sorted, as_sent };

std::string canonical_query(const HttpRequest& request, ValueOrder order) {
  std::vector<std::pair<std::string, std::string>> parts;
  for (const HttpField& field : request.query)
    if (field.name != "X-Amz-Signature")
      parts.emplace_back(uri_encode(field.name, Slashes::encode), uri_encode(field.value, Slashes::encode));
  if (order == ValueOrder::sorted) std::ranges::sort(parts);
  std::ranges::stable_sort(parts, {}, &std::pair<std::string, std::string>::first);
  std::string out;
  for (const auto& [name, value] : parts) out.append(out.empty() ? "" : "&").append(name).append("=").append(value);
  return out;
}

std::string canonical_request(const HttpRequest& request, const Signature& signature, ValueOrder order) {
  std::string out;
  out.reserve(kSignedTextBytes);
  out.append(request.method).append(1, '\n').append(uri_encode(request.path, Slashes::keep)).append(1, '\n');
  out.append(canonical_query(request, order)).push_back('\n');
  for (const std::string& name : signature.headers) {
    out.append(name).push_back(':');
    append_canonical_value(request, name, out);
    out.push_back('\n');
  }
  out.push_back('\n');
  const std::size_t names = out.size();
  for (const std::string& name : signature.headers) out.append(out.size() == names ? "" : ";").append(name);
  out.append(1, '\n').append(signature.payload);
  return out;
}

std::string sign_in_order(const HttpRequest& request, const Signature& signature, const HmacKey& key,
                          ValueOrder order) {
  std::string text = canonical_request(request, signature, order);
  const Id digest = sha256(as_bytes(text));
  text.assign(kAlgorithm).append(1, '\n').append(signature.time).append(1, '\n').append(signature.scope);
  text.append(1, '\n').append(to_hex(digest.bytes));
  return to_hex(key.sign(as_bytes(text)).bytes);
}

Status check_headers(const HttpRequest& request, const Signature& signature) {
  for (const HttpField& field : request.headers) {
    const bool must = field.name == "host" || field.name.starts_with("x-amz-");
    if (must && !std::ranges::contains(signature.headers, field.name))
      return Error(Code::permission_denied, "the header " + field.name + " is not signed");
  }
  return Status();
}

// The header Date in the form of x-amz-date; empty if it is malformed.
std::string time_in_date(std::string_view header) {
  const auto time = parse_http_date(std::string(header.substr(0, header.rfind(' '))) + " GMT");
  if (!time || *time < 0 || *time > INT64_MAX / 1'000'000'000) return std::string();
  return basic_date(*time * 1'000'000'000);
}

}  // namespace

Status read_credential(const std::string& credential, Signature& into) {
  const std::size_t end = credential.find('/');
  if (end == std::string::npos) return bad_signature("the credential has no scope");
  into.key = credential.substr(0, end);
  into.scope = credential.substr(end + 1);
  const bool complete = into.scope.ends_with(kScopeEnd) && std::ranges::count(into.scope, '/') == 3;
  if (!complete || into.scope.find('/') != kDateLength)
    return bad_signature("the scope is not that of a request to S3");
  if (!into.time.starts_with(into.scope.substr(0, kDateLength)))
    return bad_signature("the date of the credential is not that of the request");
  return Status();
}

bool is_signed(const HttpRequest& request) {
  const std::string_view header = request.header("authorization");
  return header.starts_with("AWS") || request.parameter("X-Amz-Algorithm") != nullptr ||
         request.parameter("AWSAccessKeyId") != nullptr;
}

Result<Signature> read_signature(const HttpRequest& request) {
  Signature signature;
  const std::string* algorithm = request.parameter("X-Amz-Algorithm");
  const std::string_view header = request.header("authorization");
  if (algorithm) {
    if (*algorithm != kAlgorithm) return bad_signature("the only algorithm is " + std::string(kAlgorithm));
    signature.time = request.parameter_text("X-Amz-Date");
    signature.headers = split(request.parameter_text("X-Amz-SignedHeaders"), ';');
    signature.value = request.parameter_text("X-Amz-Signature");
    signature.valid_s = parse_number(request.parameter_text("X-Amz-Expires"));
    if (!signature.valid_s || *signature.valid_s > kValidMax)
      return Error(Code::expired, "X-Amz-Expires must be a number of seconds, at most " + std::to_string(kValidMax));
    signature.payload = std::string(request.header("x-amz-content-sha256"));
    if (signature.payload.empty()) signature.payload = "UNSIGNED-PAYLOAD";
    RETURN_IF_ERROR(read_credential(request.parameter_text("X-Amz-Credential"), signature));
  } else {
    if (!header.starts_with(kAlgorithm)) return bad_signature("the only algorithm is " + std::string(kAlgorithm));
    signature.time = std::string(request.header("x-amz-date"));
    if (signature.time.empty()) signature.time = time_in_date(request.header("date"));
    signature.headers = split(part_of(header, "SignedHeaders"), ';');
    signature.value = part_of(header, "Signature");
    signature.payload = std::string(request.header("x-amz-content-sha256"));
    if (signature.payload.empty()) return bad_signature("the header x-amz-content-sha256 is missing");
    RETURN_IF_ERROR(read_credential(std::string(part_of(header, "Credential")), signature));
  }
  return signature;
}

HttpFields headers_in_query(const HttpRequest& request) {
  HttpFields headers;
  for (const HttpField& field : request.query) {
    const std::string name = lower_case(field.name);
    auto begins = [&name](std::string_view beginning) { return name.starts_with(beginning); };
    // Checksums in a URL are those of the empty body with which it was signed.
    if (begins("x-amz-") && std::ranges::none_of(kSigningParameters, begins)) headers.push_back({name, field.value});
  }
  return headers;
}

Id signing_key(std::string_view secret, std::string_view scope) {
  ByteVector key = to_vector(as_bytes(std::string("AWS4").append(secret)));
  Id derived;
  for (const std::string& part : split(scope, '/')) {
    derived = hmac_sha256(key, as_bytes(part));
    key.assign(derived.bytes.begin(), derived.bytes.end());
  }
  return derived;
}

std::string sign(const HttpRequest& request, const Signature& signature, const Id& key) {
  return sign_in_order(request, signature, HmacKey(key.bytes), ValueOrder::sorted);
}

Status verify(const HttpRequest& request, const Signature& signature, const HmacKey& key, std::int64_t now_s) {
  const auto time = parse_basic_date(signature.time);
  if (!time) return bad_signature("the time of the request is missing");
  if (now_s < *time - kClockDifferenceMax) return Error(Code::expired, "the request is from the future");
  const std::int64_t valid = signature.valid_s ? static_cast<std::int64_t>(*signature.valid_s) : kClockDifferenceMax;
  if (now_s > *time + valid || valid == 0) return Error(Code::expired, "the request has expired");
  RETURN_IF_ERROR(check_headers(request, signature));
  for (const ValueOrder order : {ValueOrder::sorted, ValueOrder::as_sent}) {
    const std::string right = sign_in_order(request, signature, key, order);
    if (equal_constant_time(as_bytes(right), as_bytes(signature.value))) return Status();
  }
  return Error(Code::unauthenticated, "the signature does not match: check the secret key and the method of signing");
}

}  // namespace vnetfs::http
