#include "node/gateway/http/http_server.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/join_or_cancel.h"
#include "base/log.h"
#include "base/time.h"
#include "net/member_hosts.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kConnectionsDefault = 1024;
constexpr Duration kStopTimeout = seconds(10);
// Pause after a failed accept, for example without free file descriptors.
constexpr Duration kAcceptPause = milliseconds(100);

// The status for a request that could not be parsed; 0 if the client is gone.
unsigned refusal(const Error& error) {
  if (error.is(Code::too_large)) return 431;
  return error.is(Code::bad_message) ? 400 : 0;
}

using HttpConnections = std::vector<HttpConnection*>;

template <class Name>
HttpConnections largest_group(const HttpConnections& connections, Name name_of) {
  std::map<std::string, HttpConnections> groups;
  for (HttpConnection* each : connections) groups[std::invoke(name_of, each)].push_back(each);
  return std::ranges::max_element(groups, {}, [](const auto& group) { return group.second.size(); })->second;
}

// Closes connections without an authenticated request: the oldest ones of the address that has the most. But if access
// keys leave less than an eighth for these and for administrators, the key with the most requests loses the latest one
// of its busiest address.
void make_room(const std::set<HttpConnection*>& connections) {
  HttpConnections of_keys, others;
  for (HttpConnection* each : connections) {
    if (each->replaceable()) others.push_back(each);
    if (!each->limited_key().empty()) of_keys.push_back(each);
  }
  auto address_of = [](const HttpConnection* each) { return net::host_key(each->client_address()); };
  if (of_keys.size() > connections.size() - connections.size() / 8) {
    of_keys = largest_group(largest_group(of_keys, &HttpConnection::limited_key), address_of);
    std::ranges::max(of_keys, {}, &HttpConnection::idle_since)->close();
  } else if (!others.empty()) {
    others = largest_group(others, address_of);
    std::ranges::sort(others, {}, &HttpConnection::idle_since);
    // Several, so that not every connection of a flood causes this search.
    others.resize(1 + others.size() / 16);
    for (HttpConnection* each : others) each->close();
  }
}

// The status that is logged for a request whose client has gone, as in nginx.
constexpr unsigned kNoResponse = 499;
// The logged length of each text that the client chooses.
constexpr std::size_t kLoggedTextMax = 4096;
constexpr std::array<std::string_view, 17> kLoggedParameters = {
    "delimiter",   "encoding-type", "key-marker",    "list-type", "marker",      "max-keys",
    "max-uploads", "partNumber",    "path",          "prefix",    "start-after", "uploadId",
    "versionId",   "x-id",          "X-Amz-Expires", "op",        "destination"};

std::string log_field(std::string_view text) {
  std::string field = "\"";
  for (const char c : text.empty() ? "-" : text.substr(0, kLoggedTextMax)) {
    if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
      field.push_back(c);
    } else {
      field.append("\\x").append(to_hex(as_bytes(std::string_view(&c, 1))));
    }
  }
  return field.append("\"");
}

std::string logged_request(const HttpRequest& request) {
  if (request.method.empty()) return std::string();
  std::string text = request.method + " " + uri_encode(request.path, Slashes::keep);
  const char* separator = "?";
  for (const HttpField& field : request.query) {
    text.append(separator).append(uri_encode(field.name, Slashes::encode));
    separator = "&";
    if (field.value.empty()) continue;
    const bool shown = std::ranges::count(kLoggedParameters, field.name) > 0;
    text.append("=").append(shown ? uri_encode(field.value, Slashes::keep) : "-");
  }
  const std::string_view version = request.takes_chunks ? " HTTP/1.1" : " HTTP/1.0";
  text.resize(std::min(text.size(), kLoggedTextMax - version.size()));
  return text.append(version);
}

// A line in the Combined Log Format of Apache and nginx, followed by the host and the duration. It is one line whatever
// the request contains, and has no passwords or signatures: of the query, only the values of known parameters are
// shown, and of the referrer nothing behind its path.
std::string access_log_line(const HttpConnection& http, WallTime ended, Duration duration) {
  const HttpRequest& request = http.request();
  const std::int64_t begun_ns = (ended.time_since_epoch() - duration).count();
  const std::string_view referrer = request.header("referer");
  const auto ms = duration / milliseconds(1);
  std::string line = http.client_address() + " - " + (http.user().empty() ? "-" : http.user());
  line.append(" [").append(log_date(begun_ns)).append("] ").append(log_field(logged_request(request)));
  line.append(" ").append(std::to_string(http.status() == 0 ? kNoResponse : http.status()));
  line.append(" ").append(std::to_string(http.bytes_out()));
  line.append(" ").append(log_field(referrer.substr(0, referrer.find_first_of("?#"))));
  line.append(" ").append(log_field(request.header("user-agent")));
  line.append(" ").append(log_field(request.header("host")));
  line.append(" ").append(std::to_string(ms / 1000)).append(".").append(std::to_string(1000 + ms % 1000).substr(1));
  return line.append("\n");
}

}  // namespace

HttpServer::HttpServer(Env& env, Metrics& metrics, Handler handler)
    : env_(env),
      metrics_(metrics),
      handler_(std::move(handler)),
      slots_(env.loop(), kConnectionsDefault),
      accepting_(env.loop()),
      serving_(env.loop()) {}

Result<Address> HttpServer::listen(const Address& at) {
  ASSIGN_OR_RETURN(auto listener, env_.network().listen(at));
  accept_from(std::move(listener));
  return listener_->local();
}

void HttpServer::accept_from(std::unique_ptr<Listener> listener) {
  listener_ = std::move(listener);
  accepting_.spawn(accept());
}

Task<void> HttpServer::accept() {
  while (true) {
    auto stream = co_await listener_->accept();
    if (stream.is(Code::closed) || stream.is(Code::cancelled)) co_return;
    if (stream.ok()) {
      if (slots_.used() >= slots_.limit()) make_room(connections_);
      auto permit = co_await slots_.acquire(1);
      if (!permit.ok()) co_return;
      serving_.spawn(serve(std::move(*stream), std::move(*permit)));
      continue;
    }
    env_.log().warn("http", "cannot accept a connection", Field("error", stream.error()));
    Status slept = co_await sleep_for(env_, kAcceptPause);
    if (!slept.ok()) co_return;
  }
}

Task<void> HttpServer::serve(std::unique_ptr<Connection> stream, Permit) {
  // Keeps a replaced certificate while connections use it.
  const std::shared_ptr<const TlsCertificate> certificate = certificate_;
  if (certificate) stream = std::make_unique<HttpsStream>(env_.loop(), *certificate, std::move(stream));
  HttpConnection connection(env_, std::move(stream), certificate != nullptr);
  connections_.insert(&connection);
  co_await serve_requests(connection);
  connections_.erase(&connection);
  connection.close();
}

Task<void> HttpServer::serve_requests(HttpConnection& connection) {
  bool again = true;
  while (again && !stopping_) {
    Status received = co_await connection.receive(proxies_);
    const Instant begun = env_.now();
    if (received.ok()) {
      if (stopping_) connection.close_soon();
      co_await handler_(connection);
    } else {
      const unsigned status = refusal(received.error());
      if (status == 0) co_return;
      connection.close_soon();
      HttpResponse response(status);
      std::string text(received.error().message());
      Status told = co_await connection.respond(std::move(response), text.append("\n"));
      if (!told.ok()) co_return;
    }
    record(connection, begun);
    if (write_log_) write_log_(access_log_line(connection, env_.clock().wall_now(), env_.now() - begun));
    // Without a response, the client must see that the connection ends.
    if (connection.status() == 0) co_return;
    again = co_await connection.finish();
    // A new connection waits for this slot.
    if (slots_.waiting() > 0) co_return;
  }
}

void HttpServer::record(const HttpConnection& connection, Instant begun) {
  std::string method = connection.request().method;
  // Any other text would be a new series.
  const bool known = method == "GET" || method == "HEAD" || method == "PUT" || method == "POST" || method == "DELETE";
  if (!known) method = "other";
  std::tuple<std::string, std::string, int> key(connection.interface(), method, connection.status());
  auto series = series_.find(key);
  if (series == series_.end()) {
    Labels labels = {{"interface", connection.interface()}};
    Counter& received =
        metrics_.counter("vortex_http_received_bytes_total", "bytes of bodies received over HTTP", labels);
    Counter& sent = metrics_.counter("vortex_http_sent_bytes_total", "bytes sent over HTTP", labels);
    labels.emplace_back("method", method);
    Histogram& duration = metrics_.histogram("vortex_http_request_seconds", "duration of HTTP requests", labels);
    labels.emplace_back("status", std::to_string(connection.status()));
    Counter& requests = metrics_.counter("vortex_http_requests_total", "HTTP requests", std::move(labels));
    series = series_.emplace(std::move(key), Series{received, sent, requests, duration}).first;
  }
  series->second.received.add(connection.bytes_in());
  series->second.sent.add(connection.bytes_out());
  series->second.requests.add();
  series->second.duration.record(env_.now() - begun);
}

Task<void> HttpServer::stop() {
  stopping_ = true;
  if (listener_) listener_->close();
  co_await accepting_.stop();
  for (HttpConnection* connection : connections_) {
    connection->close_soon();
    if (connection->idle()) connection->close();
  }
  const TimerId timer = env_.clock().call_at(env_.now() + kStopTimeout, [this] { serving_.cancel(); });
  co_await join_or_cancel(serving_);
  env_.clock().cancel(timer);
}

}  // namespace vnetfs::gateway
