#include "tools/grpc/connections.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>

#include "base/real/readable.h"
#include "base/real/tcp.h"
#include "net/member_hosts.h"
#include "tools/grpc/call.h"

namespace vnetfs::rpc {

namespace {

constexpr unsigned kStalledClientTimeoutMs = 60'000;
// Far above the limits of calls, so that only a flood gets no answer.
constexpr std::size_t kStreamsPerCall = 8;
constexpr Duration kAcceptPause = milliseconds(100), kResetsCountFor = milliseconds(250);
constexpr Duration kLoadCertificateEvery = seconds(5), kLastResponsesTimeout = seconds(1);

int select_http2(SSL*, const unsigned char** out, unsigned char* size, const unsigned char* offered, unsigned length,
                 void*) {
  static constexpr unsigned char kOwn[] = {2, 'h', '2'};
  const int found = SSL_select_next_proto(const_cast<unsigned char**>(out), size, kOwn, sizeof(kOwn), offered, length);
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

}  // namespace

Connections::Connections(Env& env, const ServerOptions& options, const ServerLimits& limits)
    : env_(env),
      options_(options),
      proxies_(gateway::TrustedProxies::parse(options.trusted_proxies).value()),
      connections_max_(limits.connections),
      anonymous_streams_(kStreamsPerCall * limits.calls, "streams"),
      authenticated_streams_(kStreamsPerCall * limits.calls, "streams"),
      relaying_(env.loop()) {}

Status Connections::load_certificate() {
  if (options_.certificate.empty()) return Status();
  ASSIGN_OR_RETURN(certificate_, http::TlsCertificate::load(options_.certificate, options_.key));
  SSL_CTX_set_alpn_select_cb(certificate_->context(), select_http2, nullptr);
  return Status();
}

Task<void> Connections::accept(int listener, std::function<void(int)> serve) {
  Readable readable(env_.loop(), listener);
  while (true) {
    const Status waited = co_await readable.wait();
    if (!waited.ok()) co_return;
    const int socket = ::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (socket < 0) {
      if (errno != EAGAIN) (void)co_await sleep_for(env_, kAcceptPause);
      continue;
    }
    ::setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &kStalledClientTimeoutMs, sizeof(kStalledClientTimeoutMs));
    auto client = adopt_socket(env_.loop(), socket);
    if (client.ok() && make_space()) relaying_.spawn(relay(std::move(*client), serve));
  }
}

Task<void> Connections::relay(std::unique_ptr<Connection> client, std::function<void(int)> serve) {
  if (certificate_) client = std::make_unique<http::HttpsStream>(env_.loop(), *certificate_, std::move(client));
  const auto own = std::make_shared<Relay>(env_, std::move(client), anonymous_streams_);
  const std::pair entry(net::host_key(own->host()), ++accepted_);
  by_host_.emplace(entry, own);
  std::string peer;
  Relay::Serve name_and_serve = [&](int socket, const std::string& name) {
    peer = name;
    by_peer_[name] = own;
    serve(socket);
  };
  co_await own->run(std::move(name_and_serve));
  by_host_.erase(entry);
  // A later connection may have got the same name.
  if (const auto named = by_peer_.find(peer); named != by_peer_.end() && named->second.lock() == own)
    by_peer_.erase(named);
  // Closing a connection resets its streams.
  if (own->has_streams()) (void)co_await sleep_for(env_, kResetsCountFor);
}

// Closes connections without an authenticated call: the longest unused ones of the address that has the most.
bool Connections::make_space() {
  if (by_host_.size() < connections_max_) return true;
  std::map<std::string_view, std::vector<decltype(by_host_)::iterator>> unused;
  for (auto each = by_host_.begin(); each != by_host_.end(); ++each)
    if (each->second.use_count() == 1) unused[each->first.first].push_back(each);
  if (unused.empty()) return false;
  auto& most = std::ranges::max_element(unused, {}, [](const auto& host) { return host.second.size(); })->second;
  std::ranges::sort(most, {}, [](const auto& each) { return each->second.lock()->used(); });
  // Several, so that not every connection of a flood causes this search.
  most.resize(1 + most.size() / 16);
  for (const auto& each : most) by_host_.extract(each).mapped().lock()->close();
  return true;
}

Task<void> Connections::watch() {
  Instant loaded = env_.now();
  for (Status slept; slept.ok();) {
    for (const auto& each : by_host_) each.second.lock()->forget_resets();
    if (env_.now() - loaded >= kLoadCertificateEvery) {
      (void)load_certificate();
      loaded = env_.now();
    }
    slept = co_await sleep_for(env_, kResetsCountFor);
  }
}

Task<void> Connections::stop() {
  auto close_all = [this] {
    for (const auto& each : std::exchange(by_host_, {})) each.second.lock()->close();
  };
  const TimerId timer = env_.clock().call_at(env_.now() + kLastResponsesTimeout, close_all);
  co_await relaying_.join();
  env_.clock().cancel(timer);
}

Result<gateway::RequestOrigin> Connections::origin_of(const Call& call) const {
  const auto found = by_peer_.find(call.peer());
  if (found == by_peer_.end()) return Code::closed;
  http::HttpRequest request;
  for (const char* name : {"x-forwarded-for", "x-forwarded-proto"})
    for (std::string& value : call.headers(name)) request.headers.push_back({name, std::move(value)});
  return proxies_.origin_of(request, {.address = found->second.lock()->host(), .uses_tls = certificate_ != nullptr});
}

std::shared_ptr<void> Connections::protect(const std::string& peer, const std::string& party) {
  const auto found = by_peer_.find(peer);
  if (found == by_peer_.end()) return nullptr;
  const std::shared_ptr<Relay> connection = found->second.lock();
  connection->authenticate(authenticated_streams_, party);
  return connection;
}

}  // namespace vnetfs::rpc
