#include "net/http/client.h"

#include <algorithm>
#include <array>

#include "base/deadline.h"
#include "base/units.h"

namespace vnetfs::http {

namespace {

constexpr std::size_t kClientBufferSize = 256 * kKiB;
constexpr std::size_t kIdleConnectionsMax = 128;
// Firewalls forget idle connections without a notice.
constexpr Duration kIdleTimeMax = seconds(20);
// Less than a packet, and more than most responses without a body.
constexpr std::size_t kLargeReadMin = 1200;
constexpr Duration kDeliveryCheckedEvery = seconds(1);
// TCP can starve a connection for long while others fill a slow link. A transfer then gets so many timeouts.
constexpr int kStarvedTimeouts = 4;

Result<std::string> request_header(const Url& server, const Request& request) {
  std::string text = request.method + " " + request.target + " HTTP/1.1\r\nhost: " + server.authority +
                     "\r\nuser-agent: VortexNetFS\r\n";
  for (const HttpField& field : request.headers) {
    if (field.value.contains('\r') || field.value.contains('\n'))
      return Error(Code::invalid_argument, "the header " + field.name + " contains a line break");
    text.append(field.name).append(": ").append(field.value) += "\r\n";
  }
  if (request.method == "PUT" || request.method == "POST")
    text += "content-length: " + std::to_string(request.length) + "\r\n";
  return std::move(text) + "\r\n";
}

}  // namespace

// A connection whose reads and writes fail after a time without progress.
class ClientConnection {
 public:
  ClientConnection(Env& env, std::unique_ptr<Connection> stream, Duration timeout, Instant& any_progress)
      : env_(env), stream_(std::move(stream)), timeout_(timeout), any_progress_(any_progress) {}
  ~ClientConnection() { env_.clock().cancel(timer_); }

  // That of the last request.
  Traffic traffic() const { return traffic_; }

  Task<Status> write(std::string header, const Payload& payload) {
    traffic_ = payload.traffic;
    transfers_ = payload.length >= kLargeReadMin;
    for (std::uint64_t offset = 0; !header.empty() || offset < payload.length; header.clear()) {
      const MutableBytes piece =
          buffer_.writable().first(std::min<std::uint64_t>(buffer_.size(), payload.length - offset));
      if (!piece.empty()) payload.source(piece, offset);
      const std::array<ByteView, 2> pieces = {as_bytes(header), piece};
      start_timeout();
      CO_RETURN_IF_ERROR(co_await stream_->write(pieces));
      offset += piece.size();
      if (offset > kClientBufferSize) any_progress_ = env_.now();
    }
    co_return Status();
  }

  Task<Result<ByteView>> read() {
    start_timeout();
    const Result<std::size_t> got = co_await stream_->read_some(buffer_.writable());
    deadline_.reset();
    if (timed_out_) co_return Error(Code::timed_out, "the server has not responded for " + format_duration(timeout_));
    if (!got.ok()) co_return got.error();
    if (*got >= kLargeReadMin) {
      transfers_ = true;
      any_progress_ = env_.now();
    }
    co_return buffer_.view().first(*got);
  }

 private:
  void start_timeout() {
    deadline_ = env_.now() + timeout_;
    delivered_.reset();
    if (timer_ == kNoTimer) watch_until(*deadline_);
  }
  void watch_until(Instant deadline) {
    timer_ = env_.clock().call_at(std::min(deadline, env_.now() + kDeliveryCheckedEvery), [this] { watch(); });
  }
  void watch() {
    timer_ = kNoTimer;
    if (!deadline_ || timed_out_) return;
    // The buffer of the socket can hold more than a slow link carries within the timeout.
    const std::uint64_t delivered = stream_->bytes_delivered();
    if (std::exchange(delivered_, delivered).value_or(delivered) != delivered && transfers_) {
      any_progress_ = env_.now();
      deadline_ = env_.now() + timeout_;
    }
    const Instant latest = transfers_ ? *deadline_ + (kStarvedTimeouts - 1) * timeout_ : *deadline_;
    const Instant deadline = std::clamp(any_progress_ + timeout_, *deadline_, latest);
    timed_out_ = env_.now() >= deadline;
    if (timed_out_) return stream_->close();
    watch_until(deadline);
  }

  Env& env_;
  const std::unique_ptr<Connection> stream_;
  const Duration timeout_;
  Instant& any_progress_;  // of all connections of the client
  Buffer buffer_ = Buffer::allocate(kClientBufferSize);
  TimerId timer_ = kNoTimer;  // outlasts a request, since a timer for each one would cost more than its signature
  std::optional<Instant> deadline_;
  std::optional<std::uint64_t> delivered_;  // at the last check
  bool transfers_ = false;                  // the request or its response is large
  bool timed_out_ = false;
  Traffic traffic_ = Traffic::general;
};

void Payload::set_body(std::string text) {
  length = text.size();
  source = [body = std::move(text)](MutableBytes into, std::uint64_t offset) {
    std::copy_n(body.data() + offset, into.size(), into.data());
  };
}

Exchange::Exchange(Client& client, std::unique_ptr<ClientConnection> connection, bool answers_head)
    : client_(client), connection_(std::move(connection)), parser_(answers_head) {}

Exchange::Exchange(Exchange&&) noexcept = default;

Exchange::~Exchange() {
  const bool reusable = connection_ && sent_ && parser_.ended() && response().keep_alive && unparsed_.empty();
  if (!reusable) return;
  if (client_.idle_.size() == kIdleConnectionsMax) client_.idle_.erase(client_.idle_.begin());
  client_.idle_.push_back({std::move(connection_), client_.env_.now()});
}

Task<Status> Exchange::receive() {
  const Result<ByteView> got = co_await connection_->read();
  if (got.is(Code::end_of_stream)) parser_.close();
  if (parser_.ended()) co_return Status();
  if (got.is(Code::end_of_stream)) co_return Error(Code::closed, "the server has closed the connection too early");
  CO_ASSIGN_OR_RETURN(unparsed_, got);
  answered_ = true;
  co_return Status();
}

Task<Status> Exchange::begin(std::string header, const Payload& payload) {
  // A server that refuses a request may close the connection without reading the body. Its response says why.
  const Status written = co_await connection_->write(std::move(header), payload);
  if (written.is(Code::cancelled)) co_return written;
  sent_ = written.ok();
  while (!parser_.has_header()) {
    if (unparsed_.empty()) CO_RETURN_IF_ERROR(co_await receive());
    CO_RETURN_IF_ERROR(parser_.parse(unparsed_));
  }
  co_return response().status < 300 ? written : Status();
}

Task<Result<ByteView>> Exchange::read() {
  while (!parser_.ended()) {
    if (unparsed_.empty()) {
      CO_RETURN_IF_ERROR(co_await receive());
      continue;
    }
    CO_ASSIGN_OR_RETURN(const ByteView data, parser_.parse(unparsed_));
    if (!data.empty()) co_return data;
  }
  co_return ByteView();
}

Task<Status> Exchange::read_all(const Payload& payload) {
  const bool successful = response().status < 300;
  const std::size_t text_max = successful ? payload.text_max : std::max(payload.text_max, kResponseLinesMax);
  for (std::uint64_t offset = 0; !parser_.ended();) {
    CO_ASSIGN_OR_RETURN(const ByteView data, co_await read());
    if (data.empty()) break;
    if (payload.sink && successful) {
      CO_RETURN_IF_ERROR(payload.sink(data, offset));
    } else if (response().text.append(as_text(data)).size() > text_max) {
      co_return Error(Code::too_large, "the response has more than " + format_size(text_max));
    }
    offset += data.size();
  }
  co_return Status();
}

Client::Client(Env& env, Url server, ClientOptions options)
    : env_(env), server_(std::move(server)), options_(std::move(options)) {}

Client::~Client() = default;

Task<Result<std::unique_ptr<ClientConnection>>> Client::connect() {
  CO_ASSIGN_OR_RETURN(std::unique_ptr<Connection> stream, co_await env_.network().connect(server_.server));
  if (server_.encrypted) {
    if (!options_.trusted) {
      CO_ASSIGN_OR_RETURN(options_.trusted, TlsCertificate::trust(""));
    }
    auto encrypted = std::make_unique<HttpsStream>(env_.loop(), *options_.trusted, std::move(stream));
    CO_RETURN_IF_ERROR(co_await encrypted->connect(server_.server.host));
    stream = std::move(encrypted);
  }
  co_return std::make_unique<ClientConnection>(env_, std::move(stream), options_.timeout, last_progress_);
}

std::unique_ptr<ClientConnection> Client::take_idle(Traffic traffic) {
  while (!idle_.empty() && env_.now() - idle_.front().since > kIdleTimeMax) idle_.erase(idle_.begin());
  auto matches = [traffic](const Idle& idle) { return idle.connection->traffic() == traffic; };
  const auto newest = std::find_if(idle_.rbegin(), idle_.rend(), matches);
  if (newest == idle_.rend()) return nullptr;
  std::unique_ptr<ClientConnection> connection = std::move(newest->connection);
  idle_.erase(std::next(newest).base());
  return connection;
}

Task<Result<Exchange>> Client::open(const Request& request) {
  CO_ASSIGN_OR_RETURN(const std::string header, request_header(server_, request));
  std::unique_ptr<ClientConnection> connection = take_idle(request.traffic);
  for (bool reused = connection != nullptr;; reused = false) {
    if (!reused) {
      CO_ASSIGN_OR_RETURN(connection, co_await with_timeout(env_, options_.timeout, connect()));
    }
    Exchange exchange(*this, std::move(connection), request.method == "HEAD");
    const Status begun = co_await exchange.begin(header, request);
    if (begun.ok()) co_return std::move(exchange);
    // A server may close an idle connection at any time.
    if (!reused || exchange.answered_ || !begun.is(Code::closed)) co_return begun.error();
  }
}

Task<Result<Response>> Client::send(const Request& request) {
  CO_ASSIGN_OR_RETURN(Exchange exchange, co_await open(request));
  CO_RETURN_IF_ERROR(co_await exchange.read_all(request));
  co_return std::move(exchange.response());
}

}  // namespace vnetfs::http
