#include "tools/vortex-node/grpc_process.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "base/deadline.h"
#include "base/metrics.h"
#include "base/real/tcp.h"
#include "tools/cli/version.h"
#include "tools/vortex-node/own_address.h"

namespace vnetfs {

namespace {

constexpr Duration kGrpcStartTimeout = seconds(60), kGrpcStopTimeout = seconds(10), kGrpcRestartPause = seconds(1);
// A server that has ended counts as a problem until the next one has run for this long.
constexpr Duration kGrpcStableAfter = seconds(60);

}  // namespace

Result<std::string> find_grpc_program() {
  std::error_code ignored;
  const std::string path = std::filesystem::read_symlink("/proc/self/exe", ignored).replace_filename("vortex-grpc");
  if (path.starts_with('/') && ::access(path.c_str(), X_OK) == 0) return path;
  return Error(Code::bad_config,
               "setting \"grpc\": this installation is without gRPC: " + path +
                   " is missing. Copy it from the archive of this release, or build it after 'scripts/setup grpc'");
}

Status listen_for_grpc(NodeSettings& settings) {
  if (settings.grpc.host.empty()) return Status();
  RETURN_IF_ERROR(find_grpc_program());
  asio::io_context context;
  Loop loop(context);
  auto socket = open_listening_socket(loop, settings.grpc);
  if (!socket.ok()) return std::move(socket).error().with_context("cannot serve gRPC");
  // Above the descriptors that spawn() assigns.
  settings.grpc_socket = ::fcntl(*socket, F_DUPFD_CLOEXEC, rpc::kListenerDescriptor + 1);
  ::close(*socket);
  ::fcntl(settings.grpc_socket, F_SETFL, O_NONBLOCK);
  sockaddr_in6 local{};  // IPv4 has its port in the same place
  socklen_t size = sizeof(local);
  ::getsockname(settings.grpc_socket, reinterpret_cast<sockaddr*>(&local), &size);
  settings.grpc.port = ntohs(local.sin6_port);
  return Status();
}

GrpcProcess::GrpcProcess(Env& env, node::Node& node, const NodeSettings& settings, std::size_t nodes)
    : env_(env), node_(node), listener_(settings.grpc_socket), supervising_(env.loop()) {
  Address local = local_address(settings.node.listen);
  if (local.port == 0) local.port = node.address().port;
  options_ = {.node = local.to_string(),
              .cluster = node.cluster(),
              .plain = settings.node.transport == net::Transport::plain,
              .certificate = settings.http_certificate,
              .key = settings.http_key,
              .servers = nodes,
              .trusted_proxies = settings.http_trusted_proxies};
}

Task<Status> GrpcProcess::start() {
  CO_RETURN_IF_ERROR(co_await launch());
  supervising_.spawn(supervise());
  co_return Status();
}

Task<void> GrpcProcess::stop() {
  stopping_ = true;
  if (link_) ::kill(pid_, SIGTERM);
  const TimerId timer = env_.clock().call_at(env_.now() + kGrpcStopTimeout, [this] { supervising_.cancel(); });
  co_await supervising_.join();
  env_.clock().cancel(timer);
}

Status GrpcProcess::spawn() {
  ASSIGN_OR_RETURN(std::string program, find_grpc_program());
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
    return Error(Code::failed, "cannot start " + program + ": " + std::strerror(errno));
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, ends[1], rpc::kLinkDescriptor);
  ::posix_spawn_file_actions_adddup2(&files, listener_, rpc::kListenerDescriptor);
  ::posix_spawn_file_actions_addclosefrom_np(&files, rpc::kListenerDescriptor + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);  // Ctrl-C must arrive through the node
  std::string flag = "--node-version", version = cli::version().version;
  char* arguments[] = {program.data(), flag.data(), version.data(), nullptr};
  const int error = ::posix_spawn(&pid_, program.c_str(), &files, &attributes, arguments, environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  ::close(ends[1]);
  if (error != 0) {
    ::close(ends[0]);
    return Error(Code::failed, "cannot start " + program + ": " + std::strerror(error));
  }
  socket_ = ends[0];
  link_.emplace(env_.loop(), socket_);
  return Status();
}

int GrpcProcess::reap() {
  int status = 0;
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, &status, 0) < 0 && errno == EINTR) continue;
  link_.reset();
  ::close(socket_);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

Task<Status> GrpcProcess::launch() {
  CO_RETURN_IF_ERROR(spawn());
  link_->send(options_);
  const auto refusal = co_await with_timeout(env_, kGrpcStartTimeout, link_->receive<std::string>());
  if (refusal.ok() && refusal->empty()) co_return Status();
  const int status = reap();
  if (refusal.ok()) co_return Error(Code::bad_config, *refusal);
  co_return Error(Code::failed, "vortex-grpc ended with status " + std::to_string(status));
}

Task<void> GrpcProcess::supervise() {
  const net::ReportProblems report = node_.problems_of("grpc");
  for (Status running;;) {
    if (running.ok()) {
      const TimerId stable = env_.clock().call_at(env_.now() + kGrpcStableAfter, [&report] { report({}); });
      co_await serve_link();
      env_.clock().cancel(stable);
      running = Error(Code::failed, "vortex-grpc ended with status " + std::to_string(reap()));
    }
    // A service manager may have sent its signal to both processes.
    if (!stopping_) (void)co_await sleep_for(env_, kGrpcRestartPause);
    if (stopping_) co_return;
    env_.log().error("grpc", "starting the server again", Field("error", running.error()));
    report({{"the gRPC server has failed: " + std::string(running.error().message()),
             "it is started again; if this repeats, set GRPC_VERBOSITY=error for the node and read its log"}});
    running = co_await launch();
  }
}

Task<void> GrpcProcess::serve_link() {
  TaskGroup answering(env_.loop());
  while (true) {
    const auto question = co_await link_->receive<rpc::Question>();
    if (!question.ok()) break;
    for (const rpc::CallCounts& counts : question->counts) count(counts);
    answering.spawn(answer(*question));
  }
  co_await answering.stop();
}

Task<void> GrpcProcess::answer(rpc::Question question) {
  rpc::Answer reply{.number = question.number};
  if (question.key.empty() && !node_.impairment().empty()) {
    reply.code = static_cast<std::uint16_t>(Code::busy);
  } else if (question.key.empty()) {
    const auto root = co_await node_.find_file("/");
    if (!root.ok()) reply.code = static_cast<std::uint16_t>(root.error().code());
  } else {
    const auto key = co_await node_.find_access_key(question.key);
    if (key.ok() && !key->expired && key->rights) {
      reply.secret = key->secret;
      reply.administrator = key->rights->administrator();
      reply.tenant = key->rights->tenant();
    } else {
      reply.code = static_cast<std::uint16_t>(key.ok() ? Code::not_found : key.error().code());
    }
  }
  link_->send(reply);
}

void GrpcProcess::count(const rpc::CallCounts& counts) {
  Metrics& metrics = env_.metrics();
  const Labels labels = {{"method", counts.method}, {"result", counts.result}};
  metrics.counter("vortex_grpc_calls_total", "gRPC calls", labels).add(counts.calls);
  metrics.counter("vortex_grpc_received_bytes_total", "bytes of messages received over gRPC").add(counts.received);
  metrics.counter("vortex_grpc_sent_bytes_total", "bytes of messages sent over gRPC").add(counts.sent);
}

}  // namespace vnetfs
