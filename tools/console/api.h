// Requests and replies of the console's API, whose objects and errors are those of the commands with --json.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/objects/versioned_tree.h"
#include "tools/console/authenticator.h"

namespace vnetfs::console {

// The timeout of one request to the cluster. People are waiting, so it is shorter than that of other clients.
inline constexpr Duration kApiTimeout = seconds(10);

struct ApiRequest {
  // Empty if there is none.
  std::string parameter(std::string_view name) const { return head.parameter_text(name); }

  gateway::HttpConnection& http;
  const http::HttpRequest& head;
  const Viewer& viewer;
  node::ClientParts& client;  // with the rights of the viewer's key
  gateway::VersionedTree& tree;
};

// The parameter `expires`, such as "12h", from one second to a week.
Result<Duration> requested_life(const http::HttpRequest& request, const char* fallback);

// "a=1&b=2", encoded.
std::string query_text(const http::HttpFields& fields);

// One line. Bytes of names that are not UTF-8 are replaced.
std::string json_text(const nlohmann::json& value);
gateway::Reply json_reply(std::string text, unsigned status = 200);
unsigned http_status(Code code);
std::string error_text(const Error& error);
gateway::Reply error_reply(const Error& error);
// Turns a refusal of the gateway into an error of the API.
gateway::Reply with_json_error(gateway::Reply reply);

}  // namespace vnetfs::console
