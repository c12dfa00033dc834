// A client that sends any request about chunks to any node, whatever its access key allows.
#pragma once

#include "node/model/protocol/chunk_read_messages.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim {

inline constexpr Duration kAccessTimeout = seconds(20);

// Nothing if the request succeeded.
using Refusal = std::optional<Code>;

template <class T>
Refusal refusal_in(const Result<T>& response) {
  if (response.ok()) return std::nullopt;
  return response.error().code();
}

struct LimitedClient {
  LimitedClient(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key) : end(env, plan, key) {}

  template <class Method>
  Task<Result<typename Method::Response>> ask(NodeId node, typename Method::Request request, Buffer payload) {
    net::CallOptions options(kAccessTimeout, std::move(payload));
    auto reply = co_await end.session.peers().call<Method>(end.session.target(node), request, std::move(options));
    if (!reply.ok()) co_return reply.error();
    co_return std::move(reply->response);
  }
  // Returns the reason of a refusal.
  Task<Refusal> read(NodeId node, ChunkId chunk, std::optional<net::ChunkToken> token) {
    net::ReadChunkRequest request{.id = chunk, .length = kChunkStoredMax, .token = token.value_or(net::ChunkToken())};
    auto read = co_await ask<net::ReadChunk>(node, std::move(request), Buffer());
    co_return refusal_in(read);
  }

  FullClient end;
};

}  // namespace vnetfs::sim
