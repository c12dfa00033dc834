#include "tools/vortex-node/peer_wait.h"

#include <unistd.h>

#include <utility>

#include "tools/cli/text.h"

namespace vnetfs {

namespace {

// The client is not authenticated, so it does not learn the names of the peers.
Task<void> answer_while_waiting(gateway::HttpConnection& http) {
  const std::string& path = http.request().path;
  const bool liveness = path == "/_/health" || path == "/minio/health/live";
  http::HttpResponse response;
  response.status = liveness ? 200 : 503;
  response.add("Content-Type", "text/plain");
  std::string body = liveness ? "ok\n" : "this node waits for its peers; its log names them\n";
  const Status sent = co_await http.respond(std::move(response), std::move(body));
  if (!sent.ok()) http.close();
}

}  // namespace

Status load_peers_secret(node::PeerOptions& peers) {
  if (peers.secret_file.empty()) return Status();
  const auto text = cli::read_text_file(peers.secret_file);
  if (!text.ok())
    return Error(Code::bad_config, "setting \"cluster-secret-file\": " + std::string(text.error().message()));
  ASSIGN_OR_RETURN(peers.secret, node::parse_peers_secret(*text));
  return Status();
}

PeerWait::PeerWait(Env& env, const NodeSettings& settings, Signals& signals, LogFiles& logs,
                   const Supervision* supervision)
    : env_(env),
      settings_(settings),
      signals_(signals),
      logs_(logs),
      shared_(supervision && supervision->http ? &supervision->http->listener : nullptr),
      server_(env, env.metrics(), answer_while_waiting),
      tasks_(env.loop()) {}

void PeerWait::report(const std::string& reason) {
  notify_service_manager("STATUS=" + reason);
  if (std::exchange(waiting_, true)) return;
  tasks_.spawn(handle_signals());
  const Status listening = listen();
  if (!listening.ok()) env_.log().error("http", "cannot answer health checks", Field("error", listening.error()));
}

Status PeerWait::listen() {
  if (settings_.http.host.empty()) return Status();
  if (!settings_.http_certificate.empty()) {
    ASSIGN_OR_RETURN(auto certificate, http::TlsCertificate::load(settings_.http_certificate, settings_.http_key));
    server_.use_certificate(std::move(certificate));
  }
  ASSIGN_OR_RETURN(auto listener, TcpNetwork(env_.loop(), env_.clock(), shared_).listen(settings_.http));
  server_.accept_from(std::move(listener));
  return Status();
}

// A node that has not started has nothing to hand over.
Task<void> PeerWait::handle_signals() {
  while (true) {
    const auto number = co_await signals_.next();
    if (!number.ok()) co_return;
    if (*number != SIGHUP) ::_exit(0);
    logs_.reopen(env_.log());
  }
}

Task<void> PeerWait::stop() {
  if (!waiting_) co_return;
  notify_service_manager("STATUS=");
  co_await tasks_.stop();
  co_await server_.stop();
}

}  // namespace vnetfs
