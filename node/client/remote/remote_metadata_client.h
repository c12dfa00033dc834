// Metadata operations over the network.
#pragma once

#include <functional>

#include "base/env.h"
#include "net/messages/access.h"
#include "net/messages/files.h"
#include "net/peers.h"
#include "node/model/protocol/metadata_client.h"
#include "node/model/protocol/token_cache.h"

namespace vnetfs::node {

// How long a change with an unknown outcome is repeated. Members keep the records of operations much longer, which
// allows for clocks that run at different speeds.
inline constexpr Duration kRetryTimeMax = std::chrono::minutes(5);
static_assert(2 * kRetryTimeMax < kOperationsKept);

// Whether the same change could succeed after another client has created, removed or renamed something.
inline bool depends_on_names(const Error& refusal) {
  return refusal.is(Code::exists) || refusal.is(Code::not_found) || refusal.is(Code::not_empty) ||
         refusal.is(Code::is_directory) || refusal.is(Code::not_directory);
}

// Selects the member for each request, and learns which ones fail.
class NodeSelector {
 public:
  virtual ~NodeSelector() = default;
  virtual net::Target next() = 0;
  // Called once for each next(), also after a failure.
  virtual void ended(const net::Target&) {}
  virtual void failed(const net::Target& target, const Error& error) = 0;
  // Where the tokens of opened files are kept, if they are needed.
  virtual TokenCache* tokens() { return nullptr; }
  // The member considers the token for this chunk expired.
  virtual void refused_token(const ChunkId&, const net::Target&) {}
  // The last member that did, until this is called. Its clock may be ahead of those of the others: they accept the
  // tokens that it issues.
  virtual std::optional<net::Target> take_refuser(const ChunkId&) { return std::nullopt; }
};

// Retries requests with other members when that is safe: for reads, and for changes with an operation id.
class RemoteMetadataClient final : public MetadataClient {
 public:
  RemoteMetadataClient(Env& env, net::Peers& peers, NodeSelector& selector)
      : env_(env), peers_(peers), selector_(selector) {}

  Task<Result<OpenedFile>> open(std::string path, Duration timeout) override;
  Task<Result<OpenedFile>> open_again(std::string path, ChunkId refused, Duration timeout) override;
  Task<Result<Inode>> store_small(std::string path, ByteVector content, Attributes attributes, Change change) override;
  Task<Result<OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) override;
  Task<Status> renew_upload(UploadKey upload, Duration timeout) override;
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) override;
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) override;
  Task<Result<Inode>> commit(std::string path, CommitOrder order, Change change) override;
  Task<Result<Inode>> edit(std::string path, EditOrder order, Change change) override;
  Task<Status> abort_upload(UploadKey upload, Duration timeout) override;
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                    Duration timeout) override;

  // Stores several small files in one request. Returns a result for each file, in their order, or an error when the
  // whole request failed.
  struct SmallFile {
    std::string path;
    ByteVector content;
    Attributes attributes;
    Change change;
  };
  Task<Result<std::vector<Result<Inode>>>> store_many(std::vector<SmallFile> files, Duration timeout);
  Task<Result<net::LocateFileResponse>> locate(std::string path, Duration timeout);

  // Keeps the tokens of the response.
  Task<Result<net::LookUpFileResponse>> look_up(net::LookUpFileRequest request, Duration timeout) {
    return look_up(std::move(request), std::nullopt, timeout);
  }

  // Sends any message of the file service. `repeatable`: it may be sent again when the outcome is unknown; the request
  // is marked as a retry then. `member`: asked first if it has a value; receives the member that was asked last.
  template <class Method>
  Task<Result<typename Method::Response>> call(typename Method::Request request, bool repeatable, Duration timeout,
                                               std::optional<net::Target>* member = nullptr);

 private:
  // One for each chunk, or none: an administrator needs none.
  std::vector<net::ChunkToken> tokens_for(const std::vector<ChunkId>& chunks);
  Task<Result<net::LookUpFileResponse>> look_up(net::LookUpFileRequest request, std::optional<net::Target> first,
                                                Duration timeout);
  Task<Result<OpenedFile>> open_at(std::string path, std::optional<net::Target> first, Duration timeout);

  Env& env_;
  net::Peers& peers_;
  NodeSelector& selector_;
};

namespace detail {
template <class Request>
void mark_again(Request& request) {
  if constexpr (requires { request.conditions.is_retry; }) request.conditions.is_retry = true;
  if constexpr (requires { request.files.front().conditions.is_retry; })
    for (auto& file : request.files) file.conditions.is_retry = true;
}

// Whether an earlier attempt, which may still be on its way, could succeed although this one was refused: the names
// may change again before it arrives. Versions never return.
template <class Request>
bool may_succeed_later(const Request& request, const Error& refusal) {
  if constexpr (requires { request.conditions.is_retry; }) {
    return refusal.is(Code::precondition_failed) ? !request.conditions.version : depends_on_names(refusal);
  }
  return false;
}
}  // namespace detail

template <class Method>
Task<Result<typename Method::Response>> RemoteMetadataClient::call(typename Method::Request request, bool repeatable,
                                                                   Duration timeout,
                                                                   std::optional<net::Target>* member) {
  const Instant begun = env_.now(), deadline = begun + timeout;
  bool unknown = false;
  std::optional<Error> isolation;  // says more than the errors of nodes that are down
  for (unsigned tries = 0;; ++tries) {
    const bool chosen = tries == 0 && member && *member;
    net::Target target = chosen ? **member : selector_.next();
    if (member) *member = target;
    net::CallOptions options(std::max<Duration>(deadline - env_.now(), milliseconds(1)));
    auto reply = co_await peers_.call<Method>(target, request, std::move(options));
    if (!chosen) selector_.ended(target);
    if (reply.ok()) co_return std::move(reply->response);
    const Code code = reply.error().code();
    bool lost = code == Code::closed || code == Code::timed_out || code == Code::outcome_unknown;
    // This node cannot serve the client at the moment, because it has no contact to a majority.
    const bool isolated = code == Code::too_few_nodes && reply.error().retry_after_ms() > 0;
    bool refused = code == Code::unreachable || code == Code::busy || code == Code::not_leader || isolated;
    if (lost || code == Code::unreachable || isolated) selector_.failed(target, reply.error());
    if (isolated) isolation = reply.error();
    unknown = unknown || (lost && !Method::kInfo.idempotent);
    bool may = refused || (lost && (repeatable || Method::kInfo.idempotent));
    // Members keep operation records for a limited time only.
    if (unknown && env_.now() - begun >= kRetryTimeMax) may = false;
    if (!may || env_.now() >= deadline) {
      bool in_doubt = unknown && (lost || refused || detail::may_succeed_later(request, reply.error()));
      if (in_doubt) co_return Code::outcome_unknown;
      if (isolation && code == Code::unreachable) co_return std::move(*isolation);
      co_return std::move(reply).error();
    }
    if (unknown) detail::mark_again(request);
    Duration wait = std::min<Duration>(milliseconds(5) * (1 << std::min(tries, 6u)), milliseconds(200));
    Status slept = co_await sleep_for(env_, wait);
    if (!slept.ok()) co_return slept.error();
  }
}

}  // namespace vnetfs::node
