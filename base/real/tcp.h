// TCP through Asio's epoll reactor.
#pragma once

#include <memory>

#include "base/clock.h"
#include "base/loop.h"
#include "base/network.h"
#include "base/real/resolver.h"
#include "base/real/shared_listener.h"

namespace vnetfs {

class TcpNetwork final : public Network {
 public:
  TcpNetwork(Loop& loop, Clock& clock, SharedListener* shared = nullptr, std::size_t transfer_threads = 1);

  // If a name has several addresses, they are tried one after another, all but the last for at most kAttemptMax.
  Task<Result<std::unique_ptr<Connection>>> connect(Address to) override;
  // "*" or "" means all addresses of this machine. A name is resolved synchronously: use this at program start.
  Result<std::unique_ptr<Listener>> listen(const Address& at) override;
  MachineTraffic traffic() const override;

 private:
  Task<Result<std::unique_ptr<Connection>>> connect_one(Address to, Address endpoint, bool last);

  Loop& loop_;
  Clock& clock_;
  Resolver resolver_;
  SharedListener* const shared_;
  // Shared with the connections. In Env::pool(), their heartbeats could wait behind seconds of hashing.
  const std::shared_ptr<Pool> transfer_threads_;
};

// Takes ownership of a connected stream socket, also if it fails. The addresses have a meaning only for TCP.
Result<std::unique_ptr<Connection>> adopt_socket(Loop& loop, int descriptor);

// For a SharedListener. The caller owns the descriptor.
Result<int> open_listening_socket(Loop& loop, const Address& at);

}  // namespace vnetfs
