#include "tools/vortex-node/program.h"

#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>
#include <ostream>
#include <string_view>

#include "base/real/descriptors.h"
#include "base/real/runner.h"
#include "base/real/signals.h"
#include "base/task_group.h"
#include "node/gateway/gateway.h"
#include "node/node.h"
#include "tools/cli/version.h"
#include "tools/console/console.h"
#include "tools/vortex-node/huge_pages.h"
#include "tools/vortex-node/log_file.h"
#include "tools/vortex-node/own_address.h"
#include "tools/vortex-node/settings.h"

namespace vnetfs {

namespace {

constexpr int kSignals[] = {SIGINT, SIGTERM, SIGHUP};

// Descriptors reserved for files; half of all if the limit is below twice this number.
constexpr std::size_t kOpenFiles = 1024;

// Sends a state such as "READY=1" to systemd, if that has started the process. Errors are ignored.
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

net::ConnectionLimits raise_descriptor_limit(Log& log) {
  net::ConnectionLimits limits;
  std::size_t wanted = limits.total() + kOpenFiles;
  std::size_t descriptors = raise_descriptors_max(wanted);
  if (descriptors >= wanted) {
    log.info("node", "the limit of open files is sufficient", Field("descriptors", descriptors));
    return limits;
  }
  limits = net::ConnectionLimits::within(descriptors - std::min(kOpenFiles, descriptors / 2));
  log.warn("node", "accepting fewer connections, because the limit of open files is low",
           Field("descriptors", descriptors), Field("wanted", wanted), Field("connections", limits.total()));
  return limits;
}

// Those that the settings name.
struct LogFiles {
  std::optional<LogFile> node, access;

  Status open(const NodeSettings& settings) {
    for (auto [file, path] : {std::pair(&node, settings.log_file), std::pair(&access, settings.http_access_log)}) {
      if (path.empty()) continue;
      ASSIGN_OR_RETURN(LogFile opened, LogFile::open(path));
      file->emplace(std::move(opened));
    }
    return Status();
  }
  void reopen(Log& log) {
    for (std::optional<LogFile>* file : {&node, &access}) {
      const Status reopened = *file ? (*file)->reopen() : Status();
      if (!reopened.ok()) log.error("node", "cannot reopen the log file", Field("error", reopened.error()));
    }
  }
};

// Waits for a signal to stop. SIGHUP reopens the log files and reads the certificate for HTTP again.
Task<void> wait_for_stop_signal(Env& env, Signals& signals, LogFiles& logs, gateway::Gateway* http) {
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
    slept = co_await sleep_for(env, seconds(1));
  }
}

// Tells the administrator why the node does not take part in its cluster yet.
Task<void> report_waits(Env& env, const node::Node& node, std::ostream& err) {
  std::string reported;
  Status slept;
  while (slept.ok()) {
    const std::string& reason = node.waits_for();
    if (reason != reported && !reason.empty())
      err << "vortex-node: this node does not take part in the cluster yet: " << reason << std::endl;
    if (reason != reported) notify_service_manager("STATUS=" + (reason.empty() ? "in service" : "waiting: " + reason));
    reported = reason;
    slept = co_await sleep_for(env, seconds(1));
  }
}

// The HTTP server of this node, which is a client of it.
std::unique_ptr<gateway::Gateway> make_gateway(Env& env, node::Node& node, const NodeSettings& settings,
                                               const RealOptions& real, const LogFiles& logs) {
  if (settings.http.host.empty()) return nullptr;
  gateway::GatewayOptions options{.listen = settings.http,
                                  .certificate = settings.http_certificate,
                                  .key = settings.http_key,
                                  .domain = settings.http_domain,
                                  .lifecycle_day = settings.http_lifecycle_day,
                                  .node = settings.node.listen};
  if (is_wildcard(options.node.host)) options.node.host = options.node.host == "::" ? "::1" : "127.0.0.1";
  if (options.node.port == 0) options.node.port = node.address().port;
  options.transport = settings.node.transport;
  options.real = real;
  if (logs.access) options.access_log = [&logs](std::string_view line) { logs.access->append(line); };
  options.pages = console::pages(node.id(), !options.certificate.empty());
  return std::make_unique<gateway::Gateway>(env, node, std::move(options));
}

struct RunningNode {
  std::unique_ptr<node::Node> node;
  std::unique_ptr<gateway::Gateway> gateway;  // may be null
};

Task<Result<RunningNode>> start_node(Env& env, const NodeSettings& settings, const RealOptions& real,
                                     const LogFiles& logs, std::ostream& out) {
  RunningNode running;
  CO_ASSIGN_OR_RETURN(running.node, co_await node::Node::start(env, settings.node));
  running.gateway = make_gateway(env, *running.node, settings, real, logs);
  std::string ready = "ready id=" + running.node->id().hex() + " listen=" + running.node->address().to_string();
  if (running.gateway) {
    auto http = co_await running.gateway->start();
    if (!http.ok()) {
      co_await running.node->stop();
      co_return std::move(http).error().with_context("cannot serve HTTP");
    }
    ready += " http=" + http->to_string();
  }
  out << ready << std::endl;
  co_return running;
}

Task<int> run_node(Env& env, NodeSettings settings, RealOptions real, LogFiles& logs, std::ostream& out,
                   std::ostream& err) {
  Signals signals(env.loop(), {kSignals[0], kSignals[1], kSignals[2]});
  settings.node.version = cli::version().version;
  if (is_wildcard(settings.node.listen.host) && settings.node.advertise.host.empty()) {
    settings.node.advertise = settings.node.listen;
    settings.node.advertise.host = own_address();
  }
  auto started = co_await start_node(env, settings, real, logs, out);
  if (!started.ok()) {
    err << "vortex-node: " << started.error().message() << std::endl;
    co_return code_info(started.error().code()).exit_status;
  }
  const RunningNode running = std::move(*started);
  notify_service_manager("READY=1");
  TaskGroup watching(env.loop());
  watching.spawn(manage_memory(env));
  watching.spawn(report_waits(env, *running.node, err));
  co_await wait_for_stop_signal(env, signals, logs, running.gateway.get());
  notify_service_manager("STOPPING=1");
  co_await watching.stop();
  TaskGroup second_signal(env.loop());
  second_signal.spawn(exit_on_second_signal(signals));
  if (running.gateway) co_await running.gateway->stop();
  co_await running.node->stop();
  co_await second_signal.stop();
  co_return 0;
}

}  // namespace

int run_node_program(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err) {
  auto settings = read_node_settings(arguments);
  auto fail = [&err](const Error& error) {
    err << "vortex-node: " << error.message() << std::endl;
    return code_info(error.code()).exit_status;
  };
  if (!settings.ok()) {
    const int status = fail(settings.error());
    const bool has_file = std::ranges::find(arguments, "--config") != arguments.end();
    if (!has_file) err << "hint: 'vortex-node --help' lists all options" << std::endl;
    return status;
  }
  if (settings->help) {
    out << node_help() << std::flush;
    return 0;
  }
  if (settings->version) {
    out << cli::version_line("vortex-node") << std::endl;
    return 0;
  }
  LogFiles logs;
  if (const Status opened = logs.open(*settings); !opened.ok()) return fail(opened.error());
  DescriptorLogSink sink(logs.node ? logs.node->descriptor() : STDERR_FILENO, settings->log_format);
  RealOptions real;
  real.log_sink = &sink;
  real.log_level = settings->log_level;
  Runner runner(real);
  settings->node.connections = raise_descriptor_limit(runner.env().log());
  int status = runner.run_without_signals(run_node(runner.env(), *settings, real, logs, out, err));
  runner.env().log().flush_suppressed();
  return status;
}

}  // namespace vnetfs
