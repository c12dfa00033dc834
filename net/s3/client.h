// A client of any S3 server: buckets in the path, and Signature Version 4.
#pragma once

#include <string>
#include <string_view>

#include "base/backoff.h"
#include "net/http/client.h"
#include "net/http/signature.h"
#include "net/s3/location.h"

namespace vnetfs::s3_client {

using http::Response;

// Reads "http[s]://HOST[:PORT]". Fails with `invalid_argument`.
Result<http::Url> parse_endpoint(std::string_view url);

struct Request : http::Payload {
  std::string method;
  std::string path;  // "/bucket/key", not encoded
  http::HttpFields query;
  http::HttpFields headers;  // names in lower case
};

struct ClientOptions : http::ClientOptions {
  // For so long, a request is repeated after a failure of the connection or the server.
  Duration retry_for = seconds(60);
  // The signature covers the body, which is read once more for that.
  bool signs_bodies = false;
};

// Calls may overlap. When the server asks one of them to wait, all do.
//
// A status from 300 on is an error: `not_found`, `bad_config` (no such bucket), `permission_denied`, `busy`, and so on.
// Errors name the request, but no credentials.
class Client {
 public:
  Client(Env& env, http::Url endpoint, Credentials credentials, ClientOptions options);

  Task<Result<Response>> send(const Request& request);
  // Returns when the header of the response has arrived.
  Task<Result<http::Exchange>> open(const Request& request);
  Instant last_progress() const { return http_.last_progress(); }

 private:
  http::Request signed_request(const Request& request);
  Task<Result<http::Exchange>> attempt(const Request& request, bool with_body);
  Task<Result<http::Exchange>> with_retries(const Request& request, bool with_body);

  Env& env_;
  const Credentials credentials_;
  const Duration retry_for_;
  const bool signs_bodies_;
  http::Client http_;
  http::Signature signature_;  // its time is `signed_s_`, and `key_` belongs to its scope
  std::int64_t signed_s_ = 0;
  Id key_;
  Instant paused_until_;
};

}  // namespace vnetfs::s3_client
