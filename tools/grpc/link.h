// What a node and its vortex-grpc tell each other, as packets on a socket pair. Both have the same version.
#pragma once

#include <sys/socket.h>

#include <cerrno>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/real/readable.h"
#include "net/messages/secret.h"

namespace vnetfs::rpc {

inline constexpr int kLinkDescriptor = 3, kListenerDescriptor = 4;

// The node's first packet. The server answers with a string: why it cannot start, or an empty one.
struct ServerOptions {
  std::string node;  // where it accepts clients
  ClusterId cluster;
  bool plain = false;            // the transport of the cluster
  std::string certificate, key;  // PEM files; empty: without TLS
  std::uint64_t servers = 1;     // on this machine
  std::string trusted_proxies;   // valid
  VORTEX_FIELDS(node, cluster, plain, certificate, key, servers, trusted_proxies)
};

// Counts the gRPC calls that have ended since the previous Question was sent to the node.
struct CallCounts {
  std::string method, result;
  std::uint64_t calls = 0, received = 0, sent = 0;
  VORTEX_FIELDS(method, result, calls, received, sent)
};

struct Question {
  std::uint64_t number = 0;
  std::string key;  // the id of an access key; empty: whether the node can read the metadata
  std::vector<CallCounts> counts;
  VORTEX_FIELDS(number, key, counts)
};

struct Answer {
  std::uint64_t number = 0;
  std::uint16_t code = 0;  // of the error; 0: none
  net::Secret secret;
  bool administrator = false;
  std::string tenant;
  VORTEX_FIELDS(number, code, secret, administrator, tenant)
};

class Link {
 public:
  // The caller closes the socket, after this object is destroyed.
  Link(Loop& loop, int socket) : socket_(socket), readable_(loop, socket) {}

  // The packet is lost if the peer has stopped reading.
  template <class T>
  void send(const T& message) {
    const ByteVector packet = encode(message);
    (void)::send(socket_, packet.data(), packet.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  }

  // `closed` when the peer has ended.
  template <class T>
  Task<Result<T>> receive() {
    ssize_t size = 0;
    while ((size = ::recv(socket_, nullptr, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT)) < 0 && errno == EAGAIN)
      CO_RETURN_IF_ERROR(co_await readable_.wait());
    if (size <= 0) co_return Code::closed;
    ByteVector packet(static_cast<std::size_t>(size));
    if (::recv(socket_, packet.data(), packet.size(), MSG_DONTWAIT) != size) co_return Code::closed;
    co_return decode<T>(packet);
  }

 private:
  const int socket_;
  Readable readable_;
};

}  // namespace vnetfs::rpc
