#include "node/gateway/http/http_connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include "net/large_transfers.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// The buffer of a connection grows when a read has filled it.
constexpr std::size_t kFirstBufferSize = 8 * kKiB, kBufferSize = 64 * kKiB;
static_assert(kBufferSize >= 2 * kHttpHeaderMax);
// Proxies keep unused connections for up to ten minutes. If the server closed one first, a request could be on its way.
constexpr Duration kIdleMax = seconds(620);
constexpr Duration kHeaderTime = seconds(20);
// A client may make a request wait for this long in each direction. What it transfers makes up for waiting at this
// rate, but not for more than this, so that a client that stalls is noticed however much it has transferred before.
constexpr Duration kSlowClientTimeout = seconds(60);
constexpr std::uint64_t kRateMin = 256;  // bytes per second
// A proxy reads nothing while a slow client empties its buffers, and has a timeout of its own for that client.
constexpr Duration kProxyTimeout = std::chrono::hours(1);
// The last packet of each write is partly empty, and costs as much as a full one.
constexpr std::size_t kWriteMax = 1 * kMiB;
// An unused body is read up to this size, so that the connection can be used again.
constexpr std::uint64_t kUnusedBodyMax = 1 * kMiB;
// Before a connection is closed, unread bytes are taken from it for a moment: otherwise the client might lose the
// response.
constexpr Duration kLingerTime = seconds(2);
constexpr std::size_t kLingerReads = 4096;

constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

bool has_body(unsigned status) { return status >= 200 && status != 204 && status != 304; }

}  // namespace

HttpConnection::HttpConnection(Env& env, std::unique_ptr<Connection> stream, bool uses_tls)
    : env_(env),
      stream_(std::move(stream)),
      peer_{stream_->peer().host, uses_tls},
      buffer_(kFirstBufferSize),
      idle_since_(env.now()) {}

HttpConnection::~HttpConnection() { env_.clock().cancel(timer_); }

HttpConnection::Pace::Pace() : timeout(kSlowClientTimeout), timeout_max(kSlowClientTimeout) {}

void HttpConnection::Pace::record(std::uint64_t transferred, Duration waited) {
  bytes += transferred;
  const Duration earned = milliseconds(static_cast<std::int64_t>(transferred * 1000 / kRateMin));
  timeout = std::min(timeout - waited + earned, timeout_max);
}

void HttpConnection::close() {
  idle_ = replaceable_ = false;
  limited_key_.clear();
  stream_->close();
}

void HttpConnection::limit(Duration timeout) {
  deadline_ = env_.now() + timeout;
  if (deadline_ >= timer_at_) return;  // check_limit() sets it again
  env_.clock().cancel(timer_);
  timer_at_ = deadline_;
  timer_ = env_.clock().call_at(deadline_, [this] { check_limit(); });
}

void HttpConnection::check_limit() {
  timer_ = kNoTimer;
  timer_at_ = Instant::max();
  if (deadline_ == Instant::max()) return;
  const Duration left = deadline_ - env_.now();
  if (left > Duration(0)) return limit(left);
  const std::uint64_t before = std::exchange(delivered_, stream_->bytes_delivered());
  if (is_writing_ && delivered_ >= before + kSlowClientTimeout / seconds(1) * kRateMin) return limit(write_timeout_);
  stream_->close();
}

Task<Result<std::size_t>> HttpConnection::read_some(MutableBytes into, Pace& pace) {
  const Instant begun = env_.now();
  limit(pace.timeout);
  auto count = co_await net::read_body_part(*stream_, into, body_left_);
  lift_limit();
  if (count.ok()) pace.record(*count, env_.now() - begun);
  co_return count;
}

Task<Status> HttpConnection::write_pieces(std::span<const ByteView> pieces) {
  limit(write_timeout_);
  is_writing_ = true;
  Status written = co_await stream_->write(pieces);
  is_writing_ = false;
  lift_limit();
  for (const ByteView& piece : pieces) bytes_out_ += piece.size();
  co_return written;
}

Task<Status> HttpConnection::fill(Pace& pace) {
  if (end_ == buffer_.size()) buffer_.resize(kBufferSize);
  std::shift_left(buffer_.data(), buffer_.data() + end_, static_cast<std::ptrdiff_t>(begin_));
  end_ -= std::exchange(begin_, 0);
  if (end_ == buffer_.size()) co_return Error(Code::too_large, "malformed HTTP request: a line is too long");
  CO_ASSIGN_OR_RETURN(std::size_t count, co_await read_some(MutableBytes(buffer_).subspan(end_), pace));
  end_ += count;
  co_return Status();
}

Task<Status> HttpConnection::receive(const TrustedProxies& proxies) {
  origin_ = peer_;
  parser_ = std::make_unique<HttpParser>();
  status_ = 0;
  interface_ = "other";
  user_.clear();
  reading_ = Pace();
  write_timeout_ = kSlowClientTimeout;
  bytes_out_ = 0;
  chunk_ = ByteView();
  request_ = HttpRequest();
  added_.clear();
  header_.clear();
  idle_ = begin_ == end_;
  replaceable_ = true;
  limited_key_.clear();
  idle_since_ = env_.now();
  // The header must arrive as a whole until then, however many bytes come at once.
  Instant until = idle_since_ + (idle_ ? kIdleMax : kHeaderTime);
  while (!parser_->has_header()) {
    CO_ASSIGN_OR_RETURN(HttpParser::Step step, parser_->parse(unparsed()));
    begin_ += step.used;
    if (parser_->has_header()) break;
    if (step.used > 0 && begin_ < end_) continue;
    const bool first = idle_;
    Pace arrival;
    arrival.timeout = until - env_.now();
    CO_RETURN_IF_ERROR(co_await fill(arrival));
    idle_ = false;
    if (first) until = env_.now() + kHeaderTime;
  }
  idle_ = false;
  CO_ASSIGN_OR_RETURN(request_, parser_->take_request());
  origin_ = proxies.origin_of(request_, peer_);
  if (origin_.forwarded) write_timeout_ = kProxyTimeout;
  body_left_ = request_.length.value_or(0);
  continued_ = !request_.expects_continue;
  keep_alive_ = keep_alive_ && request_.keep_alive;
  // Without it, botocore takes the final response for an early one, and hangs in its next request on this connection.
  if (!continued_ && body_ended()) co_return co_await send_continue();
  co_return Status();
}

Task<Status> HttpConnection::send_continue() {
  continued_ = true;
  const std::array<ByteView, 1> pieces = {as_bytes(kContinue)};
  co_return co_await write_pieces(pieces);
}

void HttpConnection::add_response_headers(HttpFields headers) {
  for (HttpField& field : headers)
    if (std::ranges::count(added_, field) == 0) added_.push_back(std::move(field));
}

void HttpConnection::add_request_headers(HttpFields headers) {
  for (HttpField& field : headers)
    if (request_.header(field.name).empty()) request_.headers.push_back(std::move(field));
}

bool HttpConnection::body_ended() const {
  if (request_.length) return body_left_ == 0;
  return parser_->ended() && chunk_.empty();
}

Task<Result<std::size_t>> HttpConnection::read_body(MutableBytes into) {
  if (into.empty() || body_ended()) co_return std::size_t(0);
  if (!continued_) CO_RETURN_IF_ERROR(co_await send_continue());
  if (!request_.length) co_return co_await read_chunks(into);
  std::size_t count = static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), body_left_));
  if (begin_ < end_) {
    count = std::min(count, end_ - begin_);
    std::copy_n(unparsed().begin(), count, into.begin());
    begin_ += count;
  } else {
    auto received = co_await read_some(into.first(count), reading_);
    if (received.is(Code::end_of_stream)) co_return Error(Code::closed, "the client closed the connection");
    if (!received.ok()) co_return received;
    count = *received;
  }
  body_left_ -= count;
  co_return count;
}

Task<Result<std::size_t>> HttpConnection::read_chunks(MutableBytes into) {
  while (chunk_.empty()) {
    if (parser_->ended()) co_return std::size_t(0);
    CO_ASSIGN_OR_RETURN(HttpParser::Step step, parser_->parse(unparsed()));
    begin_ += step.used;
    chunk_ = step.data;
    if (step.used == 0 && !parser_->ended()) CO_RETURN_IF_ERROR(co_await fill(reading_));
  }
  const std::size_t count = std::min(into.size(), chunk_.size());
  std::copy_n(chunk_.begin(), count, into.begin());
  chunk_ = chunk_.subspan(count);
  co_return count;
}

// Whether the rest of the body can be skipped. A client that waits for permission may or may not send its body after a
// response.
bool HttpConnection::body_is_near_its_end() const {
  if (body_ended()) return true;
  return continued_ && request_.length && body_left_ <= kUnusedBodyMax;
}

std::string HttpConnection::header_text(const HttpResponse& response, std::optional<std::uint64_t> length) {
  keep_alive_ = keep_alive_ && body_is_near_its_end();
  status_ = response.status;
  chunked_response_ = !length && has_body(response.status) && request_.takes_chunks;
  // Otherwise, the end of the connection is that of the body.
  keep_alive_ = keep_alive_ && (length || chunked_response_ || !has_body(response.status));
  std::string text;
  text.reserve(kKiB);
  text.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  text.append(reason_phrase(response.status)).append("\r\nServer: VortexNetFS\r\nDate: ");
  text.append(http_date(env_.clock().wall_now().time_since_epoch().count())).append("\r\n");
  text.append("X-Content-Type-Options: nosniff\r\n");
  // What clients have stored must not act with the credentials that a reader's browser remembers for this server.
  if (!std::ranges::contains(response.headers, kContentPolicy, &HttpField::name))
    text.append(kContentPolicy).append(": sandbox\r\n");
  const std::array<const HttpFields*, 2> all = {&response.headers, &added_};
  for (const HttpFields* fields : all) {
    for (const HttpField& field : *fields) {
      text.append(field.name).append(": ").append(field.value);
      // Stored values cannot add headers.
      auto ends_line = [](char c) { return c == '\r' || c == '\n' || c == '\0'; };
      std::replace_if(text.end() - std::ssize(field.value), text.end(), ends_line, ' ');
      text.append("\r\n");
    }
  }
  if (chunked_response_) text.append("Transfer-Encoding: chunked\r\n");
  if (length && has_body(response.status))
    text.append("Content-Length: ").append(std::to_string(*length)).append("\r\n");
  if (!keep_alive_) text.append("Connection: close\r\n");
  return text.append("\r\n");
}

Task<Status> HttpConnection::respond(HttpResponse response, std::string body) {
  const std::string header = header_text(response, body.size());
  const bool whole = request_.method != "HEAD" && has_body(response.status);
  const ByteView sent = as_bytes(whole ? std::string_view(body) : std::string_view());
  const std::size_t begun = std::min(sent.size(), kWriteMax);
  const std::array<ByteView, 2> pieces = {as_bytes(header), sent.first(begun)};
  CO_RETURN_IF_ERROR(co_await write_pieces(pieces));
  co_return co_await write(sent.subspan(begun));
}

Task<Status> HttpConnection::begin_response(HttpResponse response, std::optional<std::uint64_t> length) {
  header_ = header_text(response, length);
  const bool body_follows = request_.method != "HEAD" && has_body(response.status) && length != 0;
  if (body_follows) co_return Status();
  const std::string header = std::exchange(header_, std::string());
  const std::array<ByteView, 1> pieces = {as_bytes(header)};
  co_return co_await write_pieces(pieces);
}

Task<Status> HttpConnection::write(ByteView bytes) {
  while (!bytes.empty()) {
    const ByteView part = bytes.first(std::min(bytes.size(), kWriteMax));
    CO_RETURN_IF_ERROR(co_await write_part(part));
    bytes = bytes.subspan(part.size());
  }
  co_return Status();
}

Task<Status> HttpConnection::write_part(ByteView bytes) {
  const std::string header = std::exchange(header_, std::string());
  std::string size;
  std::array<ByteView, 4> pieces = {as_bytes(header), ByteView(), bytes, ByteView()};
  if (chunked_response_) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    for (std::size_t rest = bytes.size(); rest > 0; rest /= 16) size.insert(size.begin(), kDigits[rest % 16]);
    size.append("\r\n");
    pieces[1] = as_bytes(size);
    pieces[3] = as_bytes("\r\n");
  }
  co_return co_await write_pieces(pieces);
}

Task<Status> HttpConnection::end_body() {
  if (!chunked_response_ && header_.empty()) co_return Status();
  const std::string header = std::exchange(header_, std::string());
  const bool chunked = std::exchange(chunked_response_, false);
  const std::array<ByteView, 2> pieces = {as_bytes(header), as_bytes(chunked ? "0\r\n\r\n" : "")};
  co_return co_await write_pieces(pieces);
}

Task<bool> HttpConnection::finish() {
  response_memory_.release();
  if (body_ended()) co_return keep_alive_;
  ByteVector unused(kBufferSize);
  while (keep_alive_ && !body_ended()) {
    auto count = co_await read_body(unused);
    if (!count.ok()) co_return false;
  }
  if (keep_alive_) co_return true;
  limit(kLingerTime);
  const Instant until = deadline_;
  for (std::size_t reads = 0; reads < kLingerReads; ++reads) {
    auto count = co_await stream_->read_some(unused);
    if (!count.ok() || env_.now() >= until) break;
  }
  co_return false;
}

}  // namespace vnetfs::gateway
