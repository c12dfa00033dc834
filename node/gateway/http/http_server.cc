#include "node/gateway/http/http_server.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/join_or_cancel.h"
#include "base/log.h"
#include "node/gateway/http/access_log.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kConnectionsMax = 1024;
// From one address, which can be that of a proxy.
constexpr std::size_t kPeerConnectionsMax = 256;
constexpr Duration kStopTimeout = seconds(10);
// Pause after a failed accept, for example without free file descriptors.
constexpr Duration kAcceptPause = milliseconds(100);

// The status for a request that could not be parsed; 0 if the client is gone.
unsigned refusal(const Error& error) {
  if (error.is(Code::too_large)) return 431;
  return error.is(Code::bad_message) ? 400 : 0;
}

// Closes the connection that has been without an authenticated request for the longest time. But if access keys leave
// less than an eighth for these and for administrators, the key with the most requests loses its latest one.
bool close_one(const std::vector<HttpConnection*>& connections) {
  std::map<std::string_view, std::vector<HttpConnection*>> by_key;
  std::size_t of_keys = 0;
  HttpConnection* chosen = nullptr;
  for (HttpConnection* each : connections) {
    if (each->replaceable() && (!chosen || each->idle_since() < chosen->idle_since())) chosen = each;
    if (each->limited_key().empty()) continue;
    by_key[each->limited_key()].push_back(each);
    ++of_keys;
  }
  if (of_keys > connections.size() - connections.size() / 8) {
    const auto largest = std::ranges::max_element(by_key, {}, [](const auto& key) { return key.second.size(); });
    chosen = std::ranges::max(largest->second, {}, &HttpConnection::idle_since);
  }
  if (chosen) chosen->close();
  return chosen != nullptr;
}

}  // namespace

HttpServer::HttpServer(Env& env, Metrics& metrics, Handler handler)
    : env_(env),
      metrics_(metrics),
      handler_(std::move(handler)),
      places_(env.loop(), kConnectionsMax),
      accepting_(env.loop()),
      serving_(env.loop()) {}

Result<Address> HttpServer::listen(const Address& at) {
  ASSIGN_OR_RETURN(listener_, env_.network().listen(at));
  accepting_.spawn(accept());
  return listener_->local();
}

Task<void> HttpServer::accept() {
  while (true) {
    auto stream = co_await listener_->accept();
    if (stream.is(Code::closed) || stream.is(Code::cancelled)) co_return;
    if (stream.ok()) {
      if (!make_space_for((*stream)->peer().host)) continue;
      auto permit = co_await places_.acquire(1);
      if (!permit.ok()) co_return;
      serving_.spawn(serve(std::move(*stream), std::move(*permit)));
      continue;
    }
    env_.log().warn("http", "cannot accept a connection", Field("error", stream.error()));
    Status slept = co_await sleep_for(env_, kAcceptPause);
    if (!slept.ok()) co_return;
  }
}

bool HttpServer::make_space_for(const std::string& peer) {
  std::vector<HttpConnection*> of_peer;
  for (HttpConnection* connection : connections_)
    if (connection->stream().peer().host == peer) of_peer.push_back(connection);
  if (of_peer.size() >= kPeerConnectionsMax) return close_one(of_peer);
  if (places_.used() == places_.limit()) close_one({connections_.begin(), connections_.end()});
  return true;
}

Task<void> HttpServer::serve(std::unique_ptr<Connection> stream, Permit) {
  // Keeps a replaced certificate while connections use it.
  const std::shared_ptr<const TlsCertificate> certificate = certificate_;
  if (certificate) stream = std::make_unique<TlsServerStream>(env_.loop(), *certificate, std::move(stream));
  HttpConnection connection(env_, std::move(stream));
  connections_.insert(&connection);
  co_await serve_requests(connection);
  connections_.erase(&connection);
  connection.close();
}

Task<void> HttpServer::serve_requests(HttpConnection& connection) {
  const std::string peer = connection.stream().peer().host;
  bool again = true;
  while (again && !stopping_) {
    Status received = co_await connection.receive();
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
    if (write_log_) log(connection, peer, begun);
    // Without a response, the client must see that the connection ends.
    if (connection.status() == 0) co_return;
    again = co_await connection.finish();
    // A new connection waits for this place.
    if (places_.waiting() > 0) co_return;
  }
}

void HttpServer::record(const HttpConnection& connection, Instant begun) {
  const std::string status = std::to_string(connection.status());
  std::string method = connection.request().method;
  // Any other text would be a new series.
  const bool known = method == "GET" || method == "HEAD" || method == "PUT" || method == "POST" || method == "DELETE";
  if (!known) method = "other";
  Labels labels = {{"interface", connection.interface()}};
  metrics_.counter("vortex_http_received_bytes_total", "bytes of bodies received over HTTP", labels)
      .add(connection.bytes_in());
  metrics_.counter("vortex_http_sent_bytes_total", "bytes sent over HTTP", labels).add(connection.bytes_out());
  labels.emplace_back("method", method);
  metrics_.histogram("vortex_http_request_seconds", "duration of HTTP requests", labels).record(env_.now() - begun);
  labels.emplace_back("status", status);
  metrics_.counter("vortex_http_requests_total", "HTTP requests", std::move(labels)).add();
}

void HttpServer::log(const HttpConnection& connection, const std::string& peer, Instant begun) {
  AccessRecord access;
  access.peer = peer;
  access.user = connection.user();
  access.duration = env_.now() - begun;
  access.begun_ns = (env_.clock().wall_now().time_since_epoch() - access.duration).count();
  access.status = connection.status();
  access.bytes_sent = connection.bytes_out();
  write_log_(access_log_line(connection.request(), access));
}

Task<void> HttpServer::stop() {
  stopping_ = true;
  if (listener_) listener_->close();
  co_await accepting_.stop();
  for (HttpConnection* connection : connections_) {
    connection->close_soon();
    if (connection->idle()) connection->close();
  }
  const TimerId timer =
      env_.clock().call_at(env_.now() + kStopTimeout, UniqueFunction<void()>([this] { serving_.cancel(); }));
  co_await join_or_cancel(serving_);
  env_.clock().cancel(timer);
}

}  // namespace vnetfs::gateway
