// The network of a gateway: connections to its own node are pipes, which need neither a socket nor TLS.
#pragma once

#include <algorithm>
#include <functional>
#include <vector>

#include "base/delegating_env.h"
#include "base/real/pipe.h"

namespace vnetfs::gateway {

class LocalNetworkEnv final : public DelegatingEnv, private Network {
 public:
  // Hands the other end of a pipe to the node.
  using Adopt = std::function<void(std::unique_ptr<Connection>)>;
  // `addresses`: those of the node, which runs on `node_loop`.
  LocalNetworkEnv(Env& inner, Loop& node_loop, std::vector<Address> addresses, Adopt adopt)
      : DelegatingEnv(inner),
        outer_(inner.network()),
        node_loop_(node_loop),
        addresses_(std::move(addresses)),
        adopt_(std::move(adopt)) {}
  Network& network() override { return *this; }

 private:
  Task<Result<std::unique_ptr<Connection>>> connect(Address to) override {
    if (std::ranges::count(addresses_, to) == 0) co_return co_await outer_.connect(std::move(to));
    auto ends = make_pipe(loop(), node_loop_, addresses_.front());
    adopt_(std::move(ends.second));
    co_return std::move(ends.first);
  }
  Result<std::unique_ptr<Listener>> listen(const Address& at) override { return outer_.listen(at); }
  MachineTraffic traffic() const override { return outer_.traffic(); }

  Network& outer_;
  Loop& node_loop_;
  const std::vector<Address> addresses_;
  const Adopt adopt_;
};

}  // namespace vnetfs::gateway
