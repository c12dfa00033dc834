// The signed document that says what a form may upload:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTConstructPolicy.html
#pragma once

#include <cstdint>
#include <string_view>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct SizeLimits {
  std::uint64_t least = 0, most = UINT64_MAX;
};

// Checks the fields of a form, among which "bucket" must be, and returns the sizes that its file may have. Fails with
// `bad_message` if the policy is malformed, and with `permission_denied` if it has expired or does not permit a field.
Result<SizeLimits> check_form_policy(std::string_view json, const HttpFields& fields, std::int64_t now_s);

}  // namespace vnetfs::gateway
