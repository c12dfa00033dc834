#include "tools/grpc/relay.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/deadline.h"
#include "base/limits.h"
#include "base/real/system_error.h"
#include "base/real/tcp.h"

namespace vnetfs::rpc {

namespace {

constexpr std::size_t kRelayedAtOnce = 256 * kKiB;
constexpr Duration kFirstBytesTimeout = seconds(20);
// The limit for bytes from a connection that has not shown a key.
constexpr std::uint64_t kAnonymousBytesMax = 32 * kMiB;

}  // namespace

Relay::Relay(Env& env, std::unique_ptr<Connection> client, CallLimit& streams)
    : env_(env),
      client_(std::move(client)),
      host_(client_->peer().host),
      used_(env.now()),
      streams_(&streams),
      party_(host_),
      responding_(env.loop()) {}

Task<void> Relay::run(Serve serve) {
  const Status ended = co_await pass_requests(std::move(serve));
  if (!ended.ok()) close();
  co_await responding_.join();
}

void Relay::close() {
  client_->close();
  if (library_) library_->close();
}

void Relay::authenticate(CallLimit& streams, const std::string& party) {
  used_ = env_.now();
  if (!std::exchange(anonymous_, false)) return;
  slots_.clear();
  streams_ = &streams;
  party_ = party;
  if (!count_streams().ok()) close();
}

void Relay::forget_resets() {
  filter_.forget_resets();
  slots_.resize(std::min(slots_.size(), filter_.streams()));
}

Status Relay::count_streams() {
  while (slots_.size() < filter_.streams()) {
    ASSIGN_OR_RETURN(CallLimit::Slot slot, streams_->admit(party_));
    slots_.push_back(std::move(slot));
  }
  slots_.resize(filter_.streams());
  return Status();
}

Status Relay::connect_library(const Serve& serve) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
    return system_error(errno, "serve", host_);
  const int buffer = kRelayedAtOnce;
  for (const int end : ends) ::setsockopt(end, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof(buffer));
  // The kernel chooses an unused name. No process can connect to it.
  sockaddr_un name{.sun_family = AF_UNIX};
  auto* address = reinterpret_cast<sockaddr*>(&name);
  socklen_t size = sizeof(name);
  const bool named = ::bind(ends[0], address, sizeof(sa_family_t)) == 0 && ::getsockname(ends[0], address, &size) == 0;
  auto own = adopt_socket(env_.loop(), ends[0]);
  if (!named || !own.ok()) {
    ::close(ends[1]);
    return Code::io_error;
  }
  library_ = std::move(*own);
  serve(ends[1], std::string("unix-abstract:") + (name.sun_path + 1));
  return Status();
}

// Succeeds if the library has ended the connection. The client still gets its last responses then.
Task<Status> Relay::pass_requests(Serve serve) {
  Buffer buffer = Buffer::allocate(kRelayedAtOnce);
  // The first read makes the handshake of TLS, before which nothing can be sent.
  CO_ASSIGN_OR_RETURN(std::size_t count,
                      co_await with_timeout(env_, kFirstBytesTimeout, client_->read_some(buffer.writable())));
  CO_RETURN_IF_ERROR(connect_library(serve));
  responding_.spawn(pass_responses());
  for (std::uint64_t received = count; !anonymous_ || received <= kAnonymousBytesMax; received += count) {
    if (!filter_.from_client(buffer.writable().first(count))) co_return Code::bad_message;
    CO_RETURN_IF_ERROR(count_streams());
    const ByteView bytes = buffer.view().first(count);
    const Status written = co_await library_->write(std::span(&bytes, 1));
    if (!written.ok()) co_return Status();
    CO_ASSIGN_OR_RETURN(count, co_await client_->read_some(buffer.writable()));
  }
  co_return Code::too_large;
}

Task<void> Relay::pass_responses() {
  Buffer buffer = Buffer::allocate(kRelayedAtOnce);
  for (Status written; written.ok();) {
    const auto count = co_await library_->read_some(buffer.writable());
    if (!count.ok()) break;
    const ByteView bytes = buffer.view().first(*count);
    filter_.from_server(bytes);
    written = co_await client_->write(std::span(&bytes, 1));
  }
  close();
}

}  // namespace vnetfs::rpc
