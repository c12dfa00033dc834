// A client of any S3 server: plain HTTP, buckets in the path, and Signature Version 4 without signed bodies.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/env.h"
#include "node/gateway/s3/signature.h"
#include "tools/s3_client/response.h"

namespace vnetfs::s3_client {

struct Credentials {
  std::string key, secret, region;
};

// Reads "http://HOST[:PORT]". Fails with `invalid_argument`.
Result<Address> parse_endpoint(std::string_view url);

struct Request {
  std::string method;
  std::string path;  // "/bucket/key", not encoded
  gateway::HttpFields query;
  std::uint64_t length = 0;  // of the body
  // Fills in a part of the body. It may be asked for a part again.
  std::function<void(MutableBytes into, std::uint64_t offset)> source;
  // Takes the body of a successful response, instead of Response::text.
  std::function<Status(ByteView bytes, std::uint64_t offset)> sink;

  void set_body(std::string text);
};

// One connection, for one request at a time. It connects when necessary.
class Client {
 public:
  // A request fails with `timed_out` if the server neither takes nor sends data for `timeout`.
  Client(Env& env, Address server, Credentials credentials, Duration timeout);
  ~Client() { env_.clock().cancel(timer_); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // A status from 300 on is an error, such as `not_found` or `permission_denied`. Errors name the request.
  Task<Result<Response>> send(const Request& request);

 private:
  std::string signed_header(const Request& request);
  Task<Result<Response>> exchange(const Request& request);
  Task<Status> write(const Request& request);
  Task<Result<Response>> read(const Request& request);
  void watch();

  Env& env_;
  const Address server_;
  const Credentials credentials_;
  const Duration timeout_;
  std::unique_ptr<Connection> connection_;
  Buffer buffer_;
  gateway::Signature signature_;  // its time is `signed_s_`, and `key_` belongs to its scope
  std::int64_t signed_s_ = 0;
  Id key_;
  TimerId timer_ = kNoTimer;  // outlasts a request, since a timer for each one would cost more than the signature
  std::optional<Instant> deadline_;  // during a request
  bool timed_out_ = false, answered_ = false;
};

}  // namespace vnetfs::s3_client
