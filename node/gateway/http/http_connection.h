// The server's end of an HTTP/1.1 connection: requests one after another, with bodies of any length in both directions.
// Nothing is read or written faster than the other side of the gateway takes it.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/env.h"
#include "node/gateway/http/http_parser.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/http/trusted_proxies.h"

namespace vnetfs::gateway {

class HttpConnection {
 public:
  HttpConnection(Env& env, std::unique_ptr<Connection> stream, bool uses_tls = false);
  ~HttpConnection();

  Env& env() const { return env_; }
  // Waits for the next request. Fails with `end_of_stream` or `closed` when there is none, and with `bad_message` or
  // `too_large` if the client should be told so.
  Task<Status> receive(const TrustedProxies& proxies);
  const HttpRequest& request() const { return request_; }
  // Adds headers that came in another way. Those that the request has already are ignored.
  void add_request_headers(HttpFields headers);
  // Adds headers to the response to the current request, unless they were added before.
  void add_response_headers(HttpFields headers);
  // For metrics: which interface answers the current request. `name` must be a literal.
  void set_interface(const char* name) { interface_ = name; }
  const char* interface() const { return interface_; }
  // For the access log: the id of the access key with which the current request is served.
  void set_user(std::string id) { user_ = std::move(id); }
  const std::string& user() const { return user_; }
  // True while no request has begun to arrive, since idle_since().
  bool idle() const { return idle_; }
  Instant idle_since() const { return idle_since_; }
  // The current request has proven an access key. Until then the connection may be closed to make room for another.
  void set_authenticated(const std::string& key, bool administrator) {
    replaceable_ = false;
    if (!administrator) limited_key_ = key;
  }
  bool replaceable() const { return replaceable_; }
  // The id of that key, unless it is an administrator's, or the connection is closed.
  const std::string& limited_key() const { return limited_key_; }
  // The client may pause for this long within the body of the current request.
  void allow_pauses(Duration length) { reading_.timeout = reading_.timeout_max = length; }
  // The next bytes of the body; 0 at its end.
  Task<Result<std::size_t>> read_body(MutableBytes into);

  // For the memory of a response that a slow client has not received yet.
  void keep_until_answered(KeyPermit memory) { response_memory_ = std::move(memory); }
  // Sends a complete response. To a HEAD request only its header is sent.
  Task<Status> respond(HttpResponse response, std::string body);
  // Sends a header, together with the beginning of the body if there is one. Then exactly `length` bytes must follow
  // or, without it, any number, and end_body().
  Task<Status> begin_response(HttpResponse response, std::optional<std::uint64_t> length);
  Task<Status> write(ByteView bytes);
  Task<Status> end_body();
  unsigned status() const { return status_; }  // of the last response; 0 if the request has not got one
  std::uint64_t bytes_in() const { return reading_.bytes; }
  std::uint64_t bytes_out() const { return bytes_out_; }

  // Reads what is left of the request's body. False if the connection cannot be used for another request.
  Task<bool> finish();
  // After the current response the connection is closed.
  void close_soon() { keep_alive_ = false, closes_soon_ = true; }
  bool closes_soon() const { return closes_soon_; }
  void close();
  const Connection& stream() const { return *stream_; }
  // These describe the client of the current request, also behind trusted proxies.
  const std::string& client_address() const { return origin_.address; }
  bool uses_tls() const { return origin_.uses_tls; }

 private:
  // How the client keeps up with sending a request.
  struct Pace {
    std::uint64_t bytes = 0;
    Duration timeout;  // how much longer the client may make the request wait
    Duration timeout_max;
    Pace();
    void record(std::uint64_t transferred, Duration waited);
  };
  Task<Result<std::size_t>> read_some(MutableBytes into, Pace& pace);
  Task<Status> write_pieces(std::span<const ByteView> pieces);
  Task<Status> send_continue();
  Task<Status> write_part(ByteView bytes);
  // Reads more bytes behind the unparsed ones.
  Task<Status> fill(Pace& pace);
  Task<Result<std::size_t>> read_chunks(MutableBytes into);
  bool body_ended() const;
  bool body_is_near_its_end() const;
  std::string header_text(const HttpResponse& response, std::optional<std::uint64_t> length);
  ByteView unparsed() const { return ByteView(buffer_).subspan(begin_, end_ - begin_); }
  // The connection is closed at this time unless the limit is lifted before.
  void limit(Duration timeout);
  void lift_limit() { deadline_ = Instant::max(); }
  void check_limit();

  Env& env_;
  const std::unique_ptr<Connection> stream_;
  const RequestOrigin peer_;
  RequestOrigin origin_ = peer_;
  ByteVector buffer_;  // bytes [begin_, end_) have not been parsed
  std::size_t begin_ = 0, end_ = 0;
  std::unique_ptr<HttpParser> parser_;
  HttpRequest request_;
  HttpFields added_;    // to the response
  std::string header_;  // of the response, until it is sent with the first bytes of the body
  bool idle_ = true;
  bool replaceable_ = true;
  std::string limited_key_;
  Instant idle_since_;
  ByteView chunk_;               // decoded bytes in the buffer that were not read yet
  std::uint64_t body_left_ = 0;  // of a body that is not sent in chunks
  bool continued_ = false;       // the client does not wait for permission to send the body
  bool keep_alive_ = true, closes_soon_ = false;
  bool chunked_response_ = false;
  unsigned status_ = 0;
  const char* interface_ = "";
  std::string user_;
  KeyPermit response_memory_;
  Pace reading_;
  Duration write_timeout_{};  // for a write that delivers next to nothing
  bool is_writing_ = false;
  std::uint64_t bytes_out_ = 0;
  std::uint64_t delivered_ = 0;  // by the stream, when a time limit was last reached
  Instant deadline_ = Instant::max(), timer_at_ = Instant::max();
  TimerId timer_ = kNoTimer;
};

}  // namespace vnetfs::gateway
