// Cross-origin resource sharing: which web pages may use a bucket from a browser. The browser enforces it; requests
// need their normal credentials nevertheless.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct CorsRule {
  std::string id;
  std::vector<std::string> origins, methods, headers;  // origins and headers may contain one "*"
  std::vector<std::string> exposed;                    // headers of responses
  std::optional<std::uint32_t> max_age_s;
};

// The body of a request that sets the rules of a bucket. `bad_message` if it is malformed, `invalid_argument` if a rule
// is not possible.
Result<std::vector<CorsRule>> read_cors_rules(std::string_view xml);
std::string cors_xml(const std::vector<CorsRule>& rules);

// What a browser asks before or with a request.
struct CorsQuestion {
  std::string origin, method;
  std::vector<std::string> headers;  // in lower case
};
// Nothing if the request does not come from a web page of another origin.
std::optional<CorsQuestion> cors_question(const HttpRequest& request);
// The headers of the response by the first rule that allows the request; empty if there is none.
HttpFields cors_answer(const std::vector<CorsRule>& rules, const CorsQuestion& question);
// For a preflight: permits to send any request, without cookies or remembered passwords, but not to read its response.
HttpFields cors_answer_for_all(const CorsQuestion& question);

}  // namespace vnetfs::gateway
