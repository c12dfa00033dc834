#include "tools/console/api.h"

#include <nlohmann/json.hpp>

#include "base/units.h"
#include "net/http/uri.h"

namespace vnetfs::console {

namespace {

// S3 does not accept links that are valid for longer.
constexpr Duration kLifeMax = std::chrono::hours(7 * 24);

Code code_of_status(unsigned status) {
  switch (status) {
    case 403:
      return Code::permission_denied;
    case 404:
    case 409:
      return Code::not_found;
    case 412:
      return Code::precondition_failed;
    case 423:
      return Code::in_use;
    case 503:
      return Code::busy;
    case 507:
      return Code::no_space;
    default:
      return status < 500 ? Code::invalid_argument : Code::internal;
  }
}

}  // namespace

Result<Duration> requested_life(const http::HttpRequest& request, const char* fallback) {
  const std::string* text = request.parameter("expires");
  ASSIGN_OR_RETURN(const Duration life, parse_duration(text ? *text : std::string(fallback)));
  if (life < seconds(1) || life > kLifeMax)
    return Error(Code::invalid_argument, "invalid value for expires: must be from 1s to 168h");
  return life;
}

std::string query_text(const http::HttpFields& fields) {
  std::string text;
  for (const auto& [name, value] : fields)
    text += (text.empty() ? "" : "&") + http::uri_encode(name, http::Slashes::encode) + "=" +
            http::uri_encode(value, http::Slashes::encode);
  return text;
}

std::string json_text(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

gateway::Reply json_reply(std::string text, unsigned status) {
  gateway::Reply reply(status);
  reply.head.add("Content-Type", "application/json");
  reply.head.add("Cache-Control", "no-store");
  reply.body = std::move(text);
  return reply;
}

unsigned http_status(Code code) {
  switch (code) {
    case Code::unauthenticated:
      return 401;
    case Code::permission_denied:
      return 403;
    case Code::not_found:
      return 404;
    case Code::invalid_argument:
    case Code::invalid_path:
    case Code::bad_config:
    case Code::too_large:
      return 400;
    case Code::no_space:
      return 507;
    case Code::internal:
    case Code::io_error:
    case Code::damaged:
      return 500;
    case Code::cancelled:
    case Code::outcome_unknown:
      return 503;
    default:
      return code_info(code).retry_may_help ? 503 : 409;
  }
}

std::string error_text(const Error& error) {
  return json_text({{"error", {{"code", code_info(error.code()).name}, {"message", error.message()}}}});
}

gateway::Reply error_reply(const Error& error) { return json_reply(error_text(error), http_status(error.code())); }

gateway::Reply with_json_error(gateway::Reply reply) {
  if (!reply.error) return reply;
  const unsigned status = reply.head.status;
  gateway::Reply json = json_reply(error_text(Error(code_of_status(status), reply.message)), status);
  for (http::HttpField& field : reply.head.headers) json.head.headers.push_back(std::move(field));
  return json;
}

}  // namespace vnetfs::console
