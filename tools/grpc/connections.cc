#include "tools/grpc/connections.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "base/limits.h"
#include "base/real/readable.h"

namespace vnetfs::rpc {

namespace {

// As over HTTP.
constexpr std::size_t kConnectionsMax = 1024, kPeerConnectionsMax = 256;
constexpr Duration kAcceptPause = milliseconds(100), kCheckEvery = milliseconds(100);
// From a connection that has not shown a key. The library checks the size of a message only when it has all of it.
constexpr std::uint64_t kAnonymousBytesMax = 32 * kMiB;

// As the library names it: without a scope, and IPv4 in its own form.
Address address_of(const sockaddr* peer, socklen_t size) {
  constexpr std::string_view kMapped = "::ffff:";
  char name[NI_MAXHOST] = "", port[NI_MAXSERV] = "";
  ::getnameinfo(peer, size, name, sizeof(name), port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
  std::string_view host = name;
  if (host.starts_with(kMapped)) host.remove_prefix(kMapped.size());
  return {std::string(host.substr(0, host.find('%'))), static_cast<std::uint16_t>(std::atoi(port))};
}

}  // namespace

// A second descriptor, since the library does not tell when it closes its own.
struct Connections::Socket {
  Socket(int original, Instant now) : descriptor(::dup(original)), used(now) {}
  ~Socket() { ::close(descriptor); }
  bool closed() const {
    pollfd state{descriptor, POLLRDHUP, 0};
    return ::poll(&state, 1, 0) > 0;
  }
  std::uint64_t received() const {
    // The kernel has more fields than the struct of the C library.
    constexpr std::size_t kBytesReceived = 16;
    std::uint64_t info[kBytesReceived + 1] = {};
    socklen_t size = sizeof(info);
    ::getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, info, &size);
    return info[kBytesReceived];
  }

  const int descriptor;
  bool anonymous = true;
  Instant used;
};

Task<void> Connections::accept(int listener, std::function<void(int)> serve) {
  Readable readable(env_.loop(), listener);
  while (true) {
    const Status waited = co_await readable.wait();
    if (!waited.ok()) co_return;
    sockaddr_storage storage;
    auto* from = reinterpret_cast<sockaddr*>(&storage);
    socklen_t size = sizeof(storage);
    const int socket = ::accept4(listener, from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (socket < 0) {
      if (errno != EAGAIN) (void)co_await sleep_for(env_, kAcceptPause);
      continue;
    }
    const Address peer = address_of(from, size);
    auto own = std::make_shared<Socket>(socket, env_.now());
    if (own->descriptor < 0 || !make_space_for(peer.host)) {
      ::close(socket);
      continue;
    }
    const int on = 1;
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    sockets_.emplace(std::pair(peer.host, peer.port), std::move(own));
    serve(socket);
  }
}

// Closes the connection that has been without an authenticated call for the longest time.
bool Connections::make_space_for(const std::string& host) {
  auto first = sockets_.lower_bound({host, 0}), last = sockets_.upper_bound({host, UINT16_MAX});
  if (std::cmp_less(std::distance(first, last), kPeerConnectionsMax)) {
    if (sockets_.size() < kConnectionsMax) return true;
    first = sockets_.begin();
    last = sockets_.end();
  }
  const auto oldest = std::ranges::min_element(
      first, last, {}, [](const auto& each) { return std::pair(each.second.use_count(), each.second->used); });
  if (oldest->second.use_count() > 1) return false;
  ::shutdown(oldest->second->descriptor, SHUT_RDWR);
  sockets_.erase(oldest);
  return true;
}

Task<void> Connections::watch() {
  for (Status slept; slept.ok();) {
    for (const auto& [peer, socket] : sockets_)
      if (socket->anonymous && socket->received() > kAnonymousBytesMax) ::shutdown(socket->descriptor, SHUT_RDWR);
    std::erase_if(sockets_, [](const auto& each) { return each.second->closed(); });
    slept = co_await sleep_for(env_, kCheckEvery);
  }
}

std::shared_ptr<void> Connections::protect(const Address& peer) {
  const auto [first, last] = sockets_.equal_range({peer.host, peer.port});
  if (first == last) return nullptr;
  const std::shared_ptr<Socket>& latest = std::prev(last)->second;
  latest->used = env_.now();
  latest->anonymous = false;
  return latest;
}

}  // namespace vnetfs::rpc
