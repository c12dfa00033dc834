#include "tools/vortex-node/node_process.h"

#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <ostream>
#include <string_view>

#include "base/prometheus.h"
#include "base/real/descriptors.h"
#include "base/real/host.h"
#include "base/real/runner.h"
#include "base/real/signals.h"
#include "base/task_group.h"
#include "node/node.h"
#include "tools/cli/version.h"
#include "tools/console/console.h"
#include "tools/vortex-node/credentials.h"
#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/gateways.h"
#include "tools/vortex-node/grpc_process.h"
#include "tools/vortex-node/huge_pages.h"
#include "tools/vortex-node/log_file.h"
#include "tools/vortex-node/own_address.h"
#include "tools/vortex-node/peer_wait.h"
#include "tools/vortex-node/settings.h"
#include "tools/vortex-node/standalone.h"

namespace vnetfs {

namespace {

constexpr int kSignals[] = {SIGINT, SIGTERM, SIGHUP};

// Descriptors reserved for files; half of all if the limit is below twice this number.
constexpr std::size_t kOpenFiles = 1024;
// Every gateway connects to every node for each access key in use. So half of any further descriptors are for more
// clients, up to this many connections, and the others for the connections of this node's own gateway.
constexpr std::size_t kClientConnectionsMax = 16'384, kDescriptorsUseful = 131'072;
constexpr Duration kSpareTokenCheckEvery = seconds(2);

// Each metadata replica has several tables. A quarter of any further descriptors keeps more of them open.
constexpr std::size_t kMoreMetadataFilesMax = 16'384;

// The basic limits for clients suit a node with this much memory. Far above them, its one thread is the limit.
constexpr std::size_t kBasicNodeMemory = 2 * kGiB, kLimitScaleMax = 8;
// A burst fills the limits for bytes in flight, so they get only a small part of the memory.
constexpr std::size_t kMemoryPerLoadScale = 32 * kNodeBytesMax;

net::ConnectionLimits raise_descriptor_limit(Log& log, std::size_t scale, std::size_t& metadata_files_max) {
  net::ConnectionLimits limits;
  std::size_t wanted = limits.total() + kOpenFiles;
  std::size_t descriptors = raise_descriptors_max(scale * kDescriptorsUseful);
  metadata_files_max = std::min(metadata_files_max, descriptors / 4);
  if (descriptors >= wanted) {
    const std::size_t more_files = std::min((descriptors - wanted) / 4, kMoreMetadataFilesMax);
    metadata_files_max += more_files;
    wanted += more_files;
    const std::size_t more = std::min((descriptors - wanted) / 2, scale * kClientConnectionsMax - limits.guests);
    limits.guests += more;
    limits.accepted += more;
    log.debug("node", "the limit of open files is sufficient", Field("descriptors", descriptors),
              Field("clients", limits.guests));
    return limits;
  }
  limits = net::ConnectionLimits::within(descriptors - std::min(kOpenFiles, descriptors / 2));
  log.warn("node", "accepting fewer connections, because the limit of open files is low",
           Field("descriptors", descriptors), Field("wanted", wanted), Field("connections", limits.total()));
  return limits;
}

// Creates join tokens for the other disks of the machine.
Task<void> provide_tokens(Env& env, node::Node& node, Signals& requests, ProcessChannel channel) {
  while (true) {
    const auto request = co_await requests.next();
    if (!request.ok()) co_return;
    const auto token = co_await node.create_join_token();
    if (token.is(Code::cancelled)) co_return;
    if (!token.ok())
      env.log().warn("machine", "cannot create a join token for a new disk", Field("error", token.error()));
    channel.send(ProcessChannel::Kind::token, token.ok() ? *token : std::string());
  }
}

// Asks the cluster once per start, so that a revoked token is not replaced at once.
Task<void> keep_spare_token(Env& env, node::Node& node, std::string file, UserKeys keys) {
  std::string saved = read_spare_token(file, keys);
  bool has_current_key = keys.empty();
  Result<std::string> token = Code::not_found;
  Status slept;
  bool warned = false;
  while (slept.ok()) {
    if (!token.ok()) token = co_await node.provide_spare_token(saved);
    if (token.is(Code::cancelled)) co_return;
    if (token.ok()) token = node.with_current_addresses(*token);
    if (token.ok() && (*token != saved || !has_current_key)) {
      if (read_spare_token(file, keys) != saved) co_return;  // another disk has become the first
      const Status written = save_spare_token(file, *token, keys);
      has_current_key = has_current_key || written.ok();
      if (written.ok()) saved = *token;
      if (!written.ok() && !std::exchange(warned, true))
        env.log().warn("machine", "cannot save the spare join token", Field("error", written.error()));
    }
    slept = co_await sleep_for(env, kSpareTokenCheckEvery);
  }
}

Task<void> publish_metrics(Env& env, const Supervision& supervision, std::string name) {
  Status slept;
  while (slept.ok()) {
    supervision.http->metrics.publish(supervision.slot, name, prometheus_text(env.metrics()));
    slept = co_await routine_pause(env, seconds(1));
  }
}

// Copies new credentials to the state directory, where they are easy to find and outlive the disk. An encrypted node
// does not: that directory may be on the same disk as its data, whatever the paths are.
Task<void> export_credential(Log& log, const NodeSettings& settings, node::Node& node, std::string name) {
  const std::string& directory = settings.state_dir.empty() ? settings.node.data : settings.state_dir;
  if (node.is_encrypted()) {
    log.info("node", "credentials of the cluster; print them with 'vortex-node unseal'",
             Field("file", settings.node.data + "/" + name + kSealedSuffix));
    co_return;
  }
  const std::string path = directory + "/" + name;
  const auto text = co_await node.read_credential(name);
  if (!text.ok()) co_return;
  std::error_code ignored;  // saving reports it
  std::filesystem::create_directories(directory, ignored);
  const Status saved = directory == settings.node.data ? Status() : save_text_file(path, *text);
  if (saved.ok()) log.info("node", "credentials of the cluster", Field("file", path));
  if (!saved.ok()) log.warn("node", name + " is only in " + settings.node.data, Field("error", saved.error()));
}

// Waits for a signal to stop. SIGHUP reopens the log files and reads the certificate for HTTP again.
Task<void> wait_for_stop_signal(Env& env, Signals& signals, LogFiles& logs, Gateways* http) {
  while (true) {
    auto number = co_await signals.next();
    if (!number.ok()) co_return;
    if (*number != SIGHUP) {
      env.log().info("node", "shutting down; repeat the signal to exit immediately", Field("signal", *number));
      co_return;
    }
    Status reloaded;
    if (http) reloaded = http->reload_certificate();
    if (!reloaded.ok()) env.log().error("http", "the old certificate stays in use", Field("error", reloaded.error()));
    logs.reopen(env.log());
  }
}

// Exits at the second signal. This is safe: acknowledged data does not depend on a graceful shutdown.
Task<void> exit_on_second_signal(Signals& signals) {
  while (true) {
    auto number = co_await signals.next();
    if (!number.ok()) co_return;
    if (*number != SIGHUP) ::_exit(128 + *number);
  }
}

Task<void> manage_memory(Env& env) {
  Status slept;
  while (slept.ok()) {
    adapt_huge_pages();
    release_memory_after_work();
    slept = co_await routine_pause(env, seconds(1));
  }
}

// Tells the administrator why the node does not take part in its cluster yet.
Task<void> report_waits(Env& env, const node::Node& node, bool supervised, std::ostream& err) {
  std::string reported;
  Status slept;
  while (slept.ok()) {
    const std::string& reason = node.waits_for();
    const bool is_new = reason != reported && !reason.empty();
    if (is_new && supervised) env.log().warn("node", "not taking part in the cluster yet", Field("reason", reason));
    if (is_new && !supervised)
      err << "vortex-node: this node does not take part in the cluster yet: " << reason << std::endl;
    if (reason != reported) notify_service_manager("STATUS=" + (reason.empty() ? "in service" : "waiting: " + reason));
    reported = reason;
    slept = co_await routine_pause(env, seconds(1));
  }
}

// The HTTP server of this node, which is a client of it.
std::unique_ptr<Gateways> make_gateway(Env& env, node::Node& node, const NodeSettings& settings,
                                       const RealOptions& real, const LogFiles& logs, const Supervision* supervision) {
  if (settings.http.host.empty()) return nullptr;
  gateway::GatewayOptions options{.listen = settings.http,
                                  .certificate = settings.http_certificate,
                                  .key = settings.http_key,
                                  .domain = settings.http_domain,
                                  .website_domain = settings.http_website_domain,
                                  .lifecycle_day = settings.http_lifecycle_day,
                                  .node = local_address(settings.node.listen)};
  if (options.node.port == 0) options.node.port = node.address().port;
  options.transport = settings.node.transport;
  options.proxies = gateway::TrustedProxies::parse(settings.http_trusted_proxies).value();
  options.real = real;
  if (logs.access) options.access_log = [&logs](std::string_view line) { logs.access->append(line); };
  // Browsers share cookies between the ports of a host, so each cluster has a name of its own for them.
  console::ConsoleOptions pages{.node = node.id(),
                                .address = node.address(),
                                .metrics = &env.metrics(),
                                .cookie = "vortex-" + node.cluster().short_hex(),
                                .encrypted = !options.certificate.empty(),
                                .oidc = settings.oidc};
  if (supervision) {
    SharedHttp* shared = supervision->http;
    options.real.listener = &shared->listener;
    options.metrics_text = [shared] { return shared->metrics.text(); };
    options.gateways = supervision->nodes;
  }
  options.pages = std::bind_front(console::pages, std::move(pages));
  const std::size_t threads = http_threads(settings.http_threads, options.gateways);
  return std::make_unique<Gateways>(env, node, std::move(options), threads);
}

// The configured token is usually the one that the machine has used up long ago, so the spare one goes first.
Task<Result<std::unique_ptr<node::Node>>> start_with_any_token(Env& env, const node::NodeOptions& options,
                                                               const Supervision* supervision) {
  if (supervision && !supervision->spare_token.empty()) {
    node::NodeOptions with_spare = options;
    with_spare.join = supervision->spare_token;
    auto started = co_await node::Node::start(env, with_spare);
    if (started.ok() || options.join.empty()) co_return std::move(started);
    env.log().warn("machine", "cannot join with the spare token; trying the configured one",
                   Field("error", started.error()));
    // A used token must not turn a passing failure into one after which the service is not restarted.
    auto second = co_await node::Node::start(env, options);
    if (second.ok() || started.is(Code::expired)) co_return std::move(second);
    co_return std::move(started);
  }
  co_return co_await node::Node::start(env, options);
}

struct RunningNode {
  std::unique_ptr<node::Node> node;
  std::unique_ptr<Gateways> gateway;  // may be null
  std::unique_ptr<GrpcProcess> grpc;  // may be null
  std::string ready;                  // the line that announces it, and any text for people
};

Task<Result<RunningNode>> start_node(Env& env, const NodeSettings& settings, const RealOptions& real,
                                     const LogFiles& logs, const Supervision* supervision, PeerWait& wait) {
  RunningNode running;
  auto started = co_await start_with_any_token(env, settings.node, supervision);
  co_await wait.stop();
  CO_ASSIGN_OR_RETURN(running.node, std::move(started));
  const bool created = running.node->has_created_cluster();
  if (created || settings.node.new_root_key) co_await export_credential(env.log(), settings, *running.node, "root.key");
  if (created) co_await export_credential(env.log(), settings, *running.node, "join.token");
  if (created && settings.standalone)
    env.log().warn("node", "found no data, and created a new cluster", Field("directory", settings.node.data));
  leave_client_config(env.log(), settings, *running.node);
  running.ready = "ready id=" + running.node->id().hex() + " listen=" + running.node->address().to_string();
  if (settings.grpc_socket >= 0) {
    running.grpc = std::make_unique<GrpcProcess>(env, *running.node, settings, supervision ? supervision->nodes : 1);
    Status serves = co_await running.grpc->start();
    if (!serves.ok()) {
      co_await running.node->stop();
      co_return std::move(serves).error().with_context("cannot serve gRPC");
    }
    running.ready += " grpc=" + settings.grpc.to_string();
  }
  running.gateway = make_gateway(env, *running.node, settings, real, logs, supervision);
  if (running.gateway) {
    auto http = co_await running.gateway->start();
    if (!http.ok()) {
      if (running.grpc) co_await running.grpc->stop();
      co_await running.node->stop();
      co_return std::move(http).error().with_context("cannot serve HTTP");
    }
    running.ready += " http=" + http->to_string();
    if (settings.standalone && settings.log_format == LogFormat::text) {
      const std::size_t own_nodes = supervision ? supervision->nodes : 1;
      const std::string description = co_await describe_server(settings, *running.node, *http, own_nodes);
      running.ready += description;
    }
  }
  co_return running;
}

Task<int> run_node(Env& env, NodeSettings settings, RealOptions real, LogFiles& logs, const Supervision* supervision,
                   std::ostream& out, std::ostream& err) {
  Signals signals(env.loop(), {kSignals[0], kSignals[1], kSignals[2]});
  Signals token_requests(env.loop(), {kTokenSignal});
  settings.node.version = cli::version().version;
  if (is_wildcard(settings.node.listen.host) && settings.node.advertise.host.empty()) {
    settings.node.advertise = settings.node.listen;
    settings.node.advertise.host = own_address();
  }
  PeerWait wait(env, settings, signals, logs, supervision);
  settings.node.peers.on_waiting = [&wait](const std::string& reason) { wait.report(reason); };
  auto started = co_await start_node(env, settings, real, logs, supervision, wait);
  if (!started.ok() && supervision) co_return supervision->channel.fail(started.error());
  if (!started.ok()) {
    err << "vortex-node: " << started.error().message() << std::endl;
    co_return code_info(started.error().code()).exit_status;
  }
  const RunningNode running = std::move(*started);
  TaskGroup watching(env.loop());
  if (supervision) {
    watching.spawn(provide_tokens(env, *running.node, token_requests, supervision->channel));
    if (!supervision->spare_file.empty())
      watching.spawn(keep_spare_token(env, *running.node, supervision->spare_file, settings.node.encryption.keys));
    if (supervision->http) watching.spawn(publish_metrics(env, *supervision, settings.node_name()));
    supervision->channel.send(ProcessChannel::Kind::ready, running.ready);
  } else {
    out << running.ready << std::endl;
    notify_service_manager("READY=1");
  }
  watching.spawn(manage_memory(env));
  watching.spawn(report_waits(env, *running.node, supervision != nullptr, err));
  co_await wait_for_stop_signal(env, signals, logs, running.gateway.get());
  notify_service_manager("STOPPING=1");
  co_await watching.stop();
  TaskGroup second_signal(env.loop());
  second_signal.spawn(exit_on_second_signal(signals));
  if (running.grpc) co_await running.grpc->stop();
  if (running.gateway) co_await running.gateway->stop();
  co_await running.node->stop();
  co_await second_signal.stop();
  co_return 0;
}

}  // namespace

void notify_service_manager(std::string_view state) {
  const char* name = std::getenv("NOTIFY_SOCKET");
  if (name == nullptr) return;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::size_t length = std::strlen(name);
  if (length < 2 || length >= sizeof(address.sun_path)) return;
  std::memcpy(address.sun_path, name, length);
  if (address.sun_path[0] == '@') address.sun_path[0] = 0;  // in the abstract namespace
  int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return;
  auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  (void)::sendto(socket, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<sockaddr*>(&address), size);
  ::close(socket);
}

int run_node_process(NodeSettings settings, LogFiles& logs, const Supervision* supervision, std::ostream& out,
                     std::ostream& err) {
  SourceLogSink sink(logs, settings.log_format, supervision ? settings.node_name() : "");
  RealOptions real;
  real.log_sink = &sink;
  real.log_level = settings.log_level;
  if (supervision) real.pool_threads = (usable_cores() + supervision->nodes - 1) / supervision->nodes;
  Runner runner(real);
  const std::size_t memory = usable_memory() / (supervision ? supervision->nodes : 1);
  settings.node.limit_scale = std::clamp<std::size_t>(memory / kBasicNodeMemory, 1, kLimitScaleMax);
  settings.node.load_scale = std::clamp<std::size_t>(memory / kMemoryPerLoadScale, 1, kLimitScaleMax);
  settings.node.connections =
      raise_descriptor_limit(runner.env().log(), settings.node.limit_scale, settings.node.metadata_files_max);
  int status = runner.run_without_signals(run_node(runner.env(), settings, real, logs, supervision, out, err));
  runner.env().log().flush_suppressed();
  return status;
}

}  // namespace vnetfs
