// Accepts HTTP connections and passes their requests to a handler.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/metrics.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

class HttpServer {
 public:
  // Answers the current request of the connection.
  using Handler = std::function<Task<void>(HttpConnection&)>;
  // Requests are counted in `metrics`, which must outlive the server.
  HttpServer(Env& env, Metrics& metrics, Handler handler);

  // New connections are encrypted from now on.
  void use_certificate(std::shared_ptr<const TlsCertificate> certificate) { certificate_ = std::move(certificate); }
  // At the limit, a new connection replaces one of the client that has the most.
  void limit_connections(std::size_t count) { slots_.set_limit(count); }
  void trust(TrustedProxies proxies) { proxies_ = std::move(proxies); }
  // `write` gets a line of the access log for each request.
  void log_requests(std::function<void(std::string_view)> write) { write_log_ = std::move(write); }
  // Returns the address with the actual port.
  Result<Address> listen(const Address& at);
  void accept_from(std::unique_ptr<Listener> listener);
  // Requests in progress are finished if that does not take long.
  Task<void> stop();

 private:
  // The metrics of requests with one interface, method and status.
  struct Series {
    Counter &received, &sent, &requests;
    Histogram& duration;
  };
  Task<void> accept();
  Task<void> serve(std::unique_ptr<Connection> stream, Permit permit);
  Task<void> serve_requests(HttpConnection& connection);
  void record(const HttpConnection& connection, Instant begun);

  Env& env_;
  Metrics& metrics_;
  const Handler handler_;
  std::function<void(std::string_view)> write_log_;  // may be empty
  std::shared_ptr<const TlsCertificate> certificate_;
  std::unique_ptr<Listener> listener_;
  TrustedProxies proxies_;
  Semaphore slots_;
  std::set<HttpConnection*> connections_;
  std::map<std::tuple<std::string, std::string, int>, Series> series_;
  bool stopping_ = false;
  TaskGroup accepting_;
  TaskGroup serving_;
};

}  // namespace vnetfs::gateway
