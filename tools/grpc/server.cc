#include "tools/grpc/server.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>

namespace vnetfs::rpc {

namespace {

// The memory for what clients have sent and no handler has read. Beyond it, the library ends the calls of any client,
// so it is more than a message and a window for each call that is admitted.
constexpr std::size_t kTransportMemoryPerCall = 3 * kMiB;
constexpr auto kStopTimeout = std::chrono::seconds(5);
constexpr int kCallsAcceptedAtOnce = 16;

constexpr std::pair<const char*, int> kTransportSettings[] = {
    {GRPC_ARG_MAX_CONCURRENT_STREAMS, 512},
    // A fixed window. The library would let it grow to many MiB, also for calls that wait.
    {GRPC_ARG_HTTP2_BDP_PROBE, 0},
    {GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 512 * kKiB},
    {GRPC_ARG_HTTP2_MAX_FRAME_SIZE, 512 * kKiB},
    // It would decompress a message before it checks the size, even with an algorithm that is disabled.
    {GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0},
    {GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, 20'000},
    {GRPC_ARG_MAX_CONNECTION_IDLE_MS, 60'000},
    // Releases the locks of a client that has vanished.
    {GRPC_ARG_KEEPALIVE_TIME_MS, 10'000},
    {GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 20'000},
    {GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0},
    // Lets clients notice a node that has.
    {GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 5'000},
};

}  // namespace

Server::Server(Env& env, Dispatcher& dispatcher, const ServerLimits& limits)
    : env_(env), dispatcher_(dispatcher), calls_(env.loop()) {
  grpc::ServerBuilder builder;
  for (const auto& [name, value] : kTransportSettings) builder.AddChannelArgument(name, value);
  builder.SetMaxReceiveMessageSize(kMessageBytesMax);
  builder.SetResourceQuota(grpc::ResourceQuota().Resize(limits.calls * kTransportMemoryPerCall));
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_GZIP, false);
  builder.SetCompressionAlgorithmSupportStatus(GRPC_COMPRESS_DEFLATE, false);
  builder.RegisterAsyncGenericService(&service_);
  queue_ = builder.AddCompletionQueue();
  acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, grpc::InsecureServerCredentials());
  server_ = builder.BuildAndStart();
  CHECK(server_ != nullptr);
  poller_ = std::jthread([this] { poll(); });
  for (int i = 0; i < kCallsAcceptedAtOnce; ++i) calls_.spawn(accept_calls());
}

void Server::add_connection(int socket) {
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
  connection.listener_fd = kListenerDescriptor;
  connection.fd = socket;
  acceptor_->HandleNewConnection(&connection);
}

void Server::poll() {
  void* tag = nullptr;
  bool ok = false;
  while (queue_->Next(&tag, &ok))
    asio::post(env_.loop().context(), [tag, ok] { static_cast<Completion*>(tag)->complete(ok); });
}

Task<void> Server::accept_calls() {
  while (true) {
    auto call = std::make_unique<Call>(env_);
    const bool accepted = co_await call->accept(service_, *queue_);
    if (!accepted) co_return;
    calls_.spawn(dispatcher_.serve(std::move(call)));
  }
}

Task<void> Server::stop() {
  // Shutdown() blocks until the loop has ended all calls.
  std::jthread stopping([this] { server_->Shutdown(std::chrono::system_clock::now() + kStopTimeout); });
  co_await calls_.join();
  stopping.join();
  queue_->Shutdown();
}

}  // namespace vnetfs::rpc
