// AWS Signature Version 2. It protects neither the body nor all parameters, but libraries such as boto3 still use it
// for presigned URLs unless they are told otherwise.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct SignatureV2 {
  std::string key;    // id of the access key
  std::string value;  // Base64
  bool presigned = false;
};

bool is_signed_v2(const HttpRequest& request);
// Fails with `invalid_argument`.
Result<SignatureV2> read_signature_v2(const HttpRequest& request);
// `host_bucket`: the bucket that the host name stands for, if any. The request must have the headers that its presigned
// URL contains. Fails with `permission_denied` without a valid time or if the URL has expired, `expired` if the time is
// too far away, and `unauthenticated` if the signature is wrong.
Status verify_v2(const HttpRequest& request, const SignatureV2& signature, std::string_view secret,
                 const std::string& host_bucket, std::int64_t now_s);

}  // namespace vnetfs::gateway
