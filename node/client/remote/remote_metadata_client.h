// Metadata operations over the network.
#pragma once

#include "base/env.h"
#include "net/peers.h"
#include "node/client/remote/direct_places.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/metadata_client.h"
#include "node/model/protocol/token_cache.h"
#include "node/model/protocol/upload_messages.h"

namespace vnetfs::node {

// How long a change with an unknown outcome is repeated. Members keep the records of operations much longer, which
// allows for clocks that run at different speeds.
inline constexpr Duration kRetryTimeMax = std::chrono::minutes(5);
static_assert(2 * kRetryTimeMax < kOperationsKept);

// The timeout of a request that waits out an outage (RemoteMetadataClient::wait_out_outages()).
inline constexpr Duration kUntilAvailable = std::chrono::hours(24 * 365);

// The request may have been executed.
inline bool in_doubt(const Error& error) {
  return error.is(Code::closed) || error.is(Code::timed_out) || error.is(Code::outcome_unknown);
}
// The request was not executed, and may succeed later or elsewhere.
inline bool is_transient_refusal(const Error& error) {
  return error.is(Code::unreachable) || error.is(Code::busy) || error.is(Code::not_leader);
}
// The same request may succeed later, or may have succeeded: only an answer to its repetition tells.
inline bool may_succeed(const Error& error) {
  return code_info(error.code()).retry_may_help || error.is(Code::outcome_unknown);
}
// Whether the same change could succeed after another client has created, removed or renamed something. That can also
// take a symbolic link out of its way, or free space.
bool depends_on_names(const Error& refusal);

template <class Request>
std::vector<Change*> changes_in(Request& request) {
  std::vector<Change*> changes;
  if constexpr (std::is_same_v<Request, net::ChangeFilesRequest>)
    for (FileChange& change : request.changes) changes.push_back(&change.options);
  return changes;
}

// The name that a request concerns, or the directory with a slash. Empty if its leader should not get the request,
// because most of the work is other than reading and committing records.
std::string route_of(const net::ChangeFilesRequest& request);
std::string route_of(const net::LookUpFileRequest& request);
std::string route_of(const net::OpenUploadRequest& request);
std::string route_of(const net::ListFilesRequest& request);
std::string route_of(const net::ListTreeRequest& request);
std::string route_of(const net::ListObjectsRequest& request);
std::string route_of(const net::ReadSmallFilesRequest& request);
std::string route_of(const net::FindObjectRequest& request);
std::string route_of(const auto&) { return std::string(); }

template <class T>
Task<Status> without_response(Task<Result<T>> call) {
  CO_RETURN_IF_ERROR(co_await std::move(call));
  co_return Status();
}

// Selects the member for each request, and learns which ones fail.
class NodeSelector {
 public:
  virtual ~NodeSelector() = default;
  virtual net::Target next() = 0;
  // Called once for each next(), also after a failure.
  virtual void ended(const net::Target&) {}
  struct Route {
    std::optional<net::Target> leader;       // if one is known and can be used at once
    std::optional<std::uint16_t> partition;  // as in CallOptions
  };
  // Where a request with this route_of() should go.
  virtual Route route_for(std::string_view) { return {}; }
  virtual void failed(const net::Target& target, const Error& error) = 0;
  // As in ChunkLocator. The request may outlast the client that has asked for it.
  virtual void renew_read_hold(const Id&) {}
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
  const net::LinkMeter& link() const { return peers_.link_meter(); }

  Task<Result<OpenedFile>> open(std::string path, Duration timeout) override;
  Task<Result<OpenedFile>> open_again(std::string path, ChunkId refused, Duration timeout) override;
  Task<Status> report_scattered(std::string path, Duration timeout) override;
  void renew_read_hold(const Id& file) override { selector_.renew_read_hold(file); }
  Task<Result<Inode>> store_small(std::string path, ByteVector content, Attributes attributes, Change change) override;
  Task<Result<OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) override;
  Task<Result<OpenedUpload>> open_direct(std::string path, UploadKind kind, bool fresh, Duration timeout) override;
  Task<Status> renew_upload(UploadKey upload, Duration timeout) override;
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) override;
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) override;
  Task<Result<Inode>> commit(std::string path, CommitRequest request, Change change) override;
  Task<Result<Inode>> edit(std::string path, EditRequest request, Change change) override;
  Task<Status> abort_upload(UploadKey upload, Duration timeout) override;
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                    Duration timeout) override;

  // Like open_upload(), for a part in this directory or the object that they become. The upload may be a shared one.
  Task<Result<OpenedUpload>> open_shared(std::string path, std::string parts_in, Duration timeout);

  // `member`: as for call().
  Task<Result<ChangeResult>> apply(FileChange change, std::optional<net::Target>* member = nullptr);
  // These two call apply() and return only the inode, or only the status.
  Task<Result<Inode>> apply_for_inode(std::string path, FileOperation operation, Change change);
  Task<Status> apply_for_status(std::string path, FileOperation operation, Change change);
  // Returns a result for each change, in their order, or an error when the whole request has failed.
  Task<Result<std::vector<Result<Inode>>>> apply_batch(std::vector<FileChange> changes, Duration timeout);
  Task<Result<net::LocateFileResponse>> locate(std::string path, Duration timeout);

  // These two keep the tokens of the response. `into` gets the inode and the content, if there are any.
  Task<Result<net::ObjectState>> find_object(net::FindObjectRequest request, OpenedFile& into, Duration timeout);
  Task<Result<net::LookUpFileResponse>> look_up(net::LookUpFileRequest request, Duration timeout,
                                                std::optional<net::Target>* member = nullptr);

  // Sends any message of the file service. `repeatable`: it may be sent again when the outcome is unknown; the request
  // is marked as a retry then. `member`: asked first if it has a value; receives the member that was asked last.
  template <class Method>
  Task<Result<typename Method::Response>> call(typename Method::Request request, bool repeatable, Duration timeout,
                                               std::optional<net::Target>* member = nullptr);

  // While this is on, requests with the timeout kUntilAvailable are repeated for as long as the cluster cannot serve
  // them. Otherwise they end like those with an ordinary timeout, also if they have begun already.
  void wait_out_outages(bool on) { waits_out_outages_ = on; }
  bool waits_out_outages() const { return waits_out_outages_; }
  // True if that is on, and the error is one of an outage.
  bool waits_out(const Error& error) const;

 private:
  // `changes`: the options of the changes in the request.
  Task<Status> send(const net::Exchange& exchange, std::vector<Change*> changes, std::string route, bool repeatable,
                    Duration timeout, std::optional<net::Target>* member);
  // One for each chunk, or none: an administrator needs none.
  std::vector<net::ChunkToken> tokens_for(const std::vector<ChunkId>& chunks);
  Task<Result<OpenedUpload>> open_recorded(net::OpenUploadRequest request, Duration timeout);
  Task<Result<OpenedFile>> open_at(std::string path, std::optional<net::Target> first, Duration timeout);

  Env& env_;
  net::Peers& peers_;
  NodeSelector& selector_;
  DirectPlaces places_;
  bool waits_out_outages_ = false;
};

template <class Method>
Task<Result<typename Method::Response>> RemoteMetadataClient::call(typename Method::Request request, bool repeatable,
                                                                   Duration timeout,
                                                                   std::optional<net::Target>* member) {
  net::Reply<Method> reply;
  const net::Exchange exchange(request, reply);
  CO_RETURN_IF_ERROR(co_await send(exchange, changes_in(request), route_of(request), repeatable, timeout, member));
  if constexpr (std::is_same_v<Method, net::LookUpFile> || std::is_same_v<Method, net::FindObject>) {
    if (!reply.payload.empty()) reply.response.content = to_vector(reply.payload.view());
  }
  co_return std::move(reply.response);
}

}  // namespace vnetfs::node
