// Requests to an identity provider, each on a connection of its own.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "base/env.h"
#include "net/http/https_stream.h"

namespace vnetfs::console {

using TrustedCertificates = std::shared_ptr<const http::TlsCertificate>;

struct WebRequest {
  std::string url;
  std::string authorization;  // the value of that header; may be empty
  std::string form;           // is sent with POST, unless it is empty
};

// Returns the object in the response. Fails with `unauthenticated` if the server sends an error of OAuth, and otherwise
// with `unreachable`. Of the request, errors contain only the URL.
Task<Result<nlohmann::json>> fetch_json(Env& env, TrustedCertificates trusted, WebRequest request);

// The code of an error of OAuth, such as "access_denied", as far as it is safe to show.
std::string oauth_error_code(std::string_view text);

}  // namespace vnetfs::console
