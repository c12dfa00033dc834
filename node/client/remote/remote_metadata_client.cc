#include "node/client/remote/remote_metadata_client.h"

#include <utility>

#include "base/backoff.h"
#include "base/log.h"
#include "dht/partition/key_space.h"
#include "node/model/access/file_handle.h"
#include "node/model/protocol/refer_time.h"

namespace vnetfs::node {

namespace {

constexpr Duration kRetryPauseMin = milliseconds(8), kRetryPauseMax = milliseconds(250);
constexpr Duration kOrdinaryTimeout = seconds(30);
// Longer than a failover takes.
constexpr Duration kOutageReportedAfter = seconds(10);

// What applies to each attempt, and to errors that are not waited out. Callers add time for large changes, and subtract
// what has passed.
Duration ordinary_timeout(Duration timeout) {
  if (timeout < kUntilAvailable / 2) return timeout;
  return kOrdinaryTimeout + std::max(timeout - kUntilAvailable, Duration(0));
}

// Whether an earlier attempt, which may still be on its way, could succeed although this one was refused: the names
// may change again before it arrives. Versions never return.
bool may_succeed_later(const Change& change, const Error& refusal) {
  if (refusal.is(Code::forgotten)) return true;
  return refusal.is(Code::precondition_failed) ? !change.only_if.version : depends_on_names(refusal);
}

bool is_repeatable(const FileChange& change) {
  const auto* directory = std::get_if<op::MakeDirectory>(&change.operation);
  return change.options.operation || (directory && directory->parents);
}

Error wrong_number_of_results() { return Error(Code::bad_message, "the response has a wrong number of results"); }

std::string directory_route(const std::string& path) {
  std::string route = FileHandles::without_handle(path);
  if (!route.ends_with('/')) route += '/';
  return route;
}

}  // namespace

std::string route_of(const net::ChangeFilesRequest& request) {
  if (request.changes.size() != 1) return std::string();
  const FileChange& change = request.changes.front();
  // An edit that has its bytes with it mostly reads and writes the records beside the inode.
  const auto* edit = std::get_if<EditRequest>(&change.operation);
  const bool heavy = (edit && edit->bytes.empty()) || std::holds_alternative<op::RemoveTree>(change.operation);
  return heavy ? std::string() : FileHandles::without_handle(change.path);
}
std::string route_of(const net::LookUpFileRequest& request) { return FileHandles::without_handle(request.path); }
std::string route_of(const net::FindObjectRequest& request) { return request.path; }
std::string route_of(const net::OpenUploadRequest& request) { return FileHandles::without_handle(request.path); }
std::string route_of(const net::ListFilesRequest& request) { return directory_route(request.path); }
std::string route_of(const net::ListTreeRequest& request) { return directory_route(request.path); }
std::string route_of(const net::ListObjectsRequest& request) { return directory_route(request.path); }
std::string route_of(const net::ReadSmallFilesRequest& request) { return directory_route(request.directory); }

bool depends_on_names(const Error& refusal) {
  constexpr std::array kCodes = {Code::exists,       Code::not_found,        Code::not_empty,
                                 Code::is_directory, Code::not_directory,    Code::permission_denied,
                                 Code::invalid_path, Code::invalid_argument, Code::in_use,
                                 Code::no_space};
  return std::ranges::count(kCodes, refusal.code()) > 0;
}

bool RemoteMetadataClient::waits_out(const Error& error) const {
  const bool outage = in_doubt(error) || is_transient_refusal(error) || error.is(Code::too_few_nodes);
  return waits_out_outages_ && outage && !error.is(Reason::tenant_overuse);
}

Task<Status> RemoteMetadataClient::send(const net::Exchange& exchange, std::vector<Change*> changes, std::string route,
                                        bool repeatable, Duration timeout, std::optional<net::Target>* member) {
  const Instant begun = env_.now();
  const Duration ordinary = ordinary_timeout(timeout);
  Backoff backoff(env_, begun + timeout, kRetryPauseMin, kRetryPauseMax);
  bool unknown = false, met_stranger = false, reported = false;
  std::optional<Error> isolation;  // says more than the errors of nodes that are down
  NodeSelector::Route first = member && *member ? NodeSelector::Route{*member} : selector_.route_for(route);
  for (std::optional<net::Target>& chosen = first.leader;; chosen.reset()) {
    net::Target target = chosen ? *chosen : selector_.next();
    if (member) *member = target;
    net::CallOptions options(std::max<Duration>(std::min(backoff.left(), ordinary), milliseconds(1)));
    options.partition = std::exchange(first.partition, std::nullopt);
    const Status sent = co_await peers_.send(target, exchange, std::move(options));
    if (!chosen) selector_.ended(target);
    if (sent.ok() && reported) env_.log().info("client", "the cluster answers again");
    if (sent.ok()) co_return sent;
    const Error& error = sent.error();
    // This node cannot serve the client at the moment, because it has no contact to a majority.
    const bool isolated = error.is(Code::too_few_nodes) && error.retry_after_ms() > 0;
    // A node of another cluster has taken the address of a member. After a second such refusal the cluster is gone.
    const bool stranger = error.is(Code::wrong_cluster), replaced = stranger && std::exchange(met_stranger, true);
    const bool lost = in_doubt(error), refused = is_transient_refusal(error) || isolated || stranger;
    if (lost || error.is(Code::unreachable) || isolated || stranger) selector_.failed(target, error);
    if (isolated) isolation = error;
    unknown = unknown || (lost && !exchange.method.idempotent);
    const bool safe = refused || (lost && (repeatable || exchange.method.idempotent));
    const Duration left = ordinary < timeout && waits_out(error) ? backoff.left() : begun + ordinary - env_.now();
    // A node counts the space before each refusal. If the deadline cut that off, the reason would be lost.
    const bool last =
        backoff.expired() || left <= Duration(0) || (error.is(Reason::tenant_overuse) && left < ordinary / 10);
    // Members keep operation records for a limited time only.
    if (!safe || last || replaced || (unknown && env_.now() - begun >= kRetryTimeMax)) {
      const bool later = !changes.empty() && may_succeed_later(*changes.front(), error);
      if (unknown && (lost || refused || later)) co_return Code::outcome_unknown;
      co_return isolation&& error.is(Code::unreachable) ? *isolation : error;
    }
    if (waits_out(error) && env_.now() - begun >= kOutageReportedAfter && !std::exchange(reported, true))
      env_.log().warn("client", "a request waits until the cluster can serve it", Field("why", error));
    for (Change* change : changes) change->is_retry = change->is_retry || unknown;
    CO_RETURN_IF_ERROR(co_await backoff.pause());
  }
}

Task<Result<ChangeResult>> RemoteMetadataClient::apply(FileChange change, std::optional<net::Target>* member) {
  const bool repeatable = is_repeatable(change);
  const Duration timeout = change.options.timeout;
  net::ChangeFilesRequest request;
  request.changes.push_back(std::move(change));
  CO_ASSIGN_OR_RETURN(auto response, co_await call<net::ChangeFiles>(std::move(request), repeatable, timeout, member));
  if (response.results.size() != 1) co_return wrong_number_of_results();
  co_return std::move(response.results.front());
}

Task<Result<Inode>> RemoteMetadataClient::apply_for_inode(std::string path, FileOperation operation, Change change) {
  auto result = co_await apply(FileChange(std::move(path), std::move(operation), std::move(change)));
  if (!result.ok()) co_return result.error();
  co_return std::move(result->inode);
}

Task<Status> RemoteMetadataClient::apply_for_status(std::string path, FileOperation operation, Change change) {
  return without_response(apply(FileChange(std::move(path), std::move(operation), std::move(change))));
}

Task<Result<std::vector<Result<Inode>>>> RemoteMetadataClient::apply_batch(std::vector<FileChange> changes,
                                                                           Duration timeout) {
  const std::size_t count = changes.size();
  const bool repeatable = std::ranges::all_of(changes, is_repeatable);
  net::ChangeFilesRequest request{.changes = std::move(changes)};
  auto response = co_await call<net::ChangeFiles>(std::move(request), repeatable, timeout);
  if (!response.ok() && count == 1) co_return std::vector<Result<Inode>>(1, response.error());
  if (!response.ok()) co_return response.error();
  if (response->results.size() != count) co_return wrong_number_of_results();
  std::vector<Result<Inode>> results;
  for (ChangeResult& result : response->results) {
    results.emplace_back(std::move(result.inode));
    if (result.code != 0) results.back() = Error::from_number(result.code, std::move(result.message));
  }
  co_return results;
}

Task<Result<net::LookUpFileResponse>> RemoteMetadataClient::look_up(net::LookUpFileRequest request, Duration timeout,
                                                                    std::optional<net::Target>* member) {
  CO_ASSIGN_OR_RETURN(net::LookUpFileResponse response,
                      co_await call<net::LookUpFile>(std::move(request), true, timeout, member));
  if (selector_.tokens()) selector_.tokens()->add(response.tokens);
  co_return response;
}

Task<Result<net::ObjectState>> RemoteMetadataClient::find_object(net::FindObjectRequest request, OpenedFile& into,
                                                                 Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto response, co_await call<net::FindObject>(std::move(request), true, timeout));
  if (response.state > net::ObjectState::deleted) co_return response.state;
  Entry entry;
  if (!decode_entry_into(response.entry, entry).ok() || !entry.inode)
    co_return Error(Code::bad_message, "the response has no valid inode");
  if (entry.inode->manifest) CO_RETURN_IF_ERROR(chunker::validate(*entry.inode->manifest));
  if (selector_.tokens()) selector_.tokens()->add(response.tokens);
  into.inode = std::move(*entry.inode);
  into.content = std::move(response.content);
  co_return response.state;
}

Task<Result<OpenedFile>> RemoteMetadataClient::open(std::string path, Duration timeout) {
  return open_at(std::move(path), std::nullopt, timeout);
}

Task<Result<OpenedFile>> RemoteMetadataClient::open_again(std::string path, ChunkId refused, Duration timeout) {
  return open_at(std::move(path), selector_.take_refuser(refused), timeout);
}

Task<Status> RemoteMetadataClient::report_scattered(std::string path, Duration timeout) {
  return without_response(look_up({.path = std::move(path), .follow = true, .scattered = true}, timeout));
}

Task<Result<OpenedFile>> RemoteMetadataClient::open_at(std::string path, std::optional<net::Target> first,
                                                       Duration timeout) {
  net::LookUpFileRequest request{.path = path, .follow = true, .content = true, .handle = false};
  CO_ASSIGN_OR_RETURN(auto found, co_await look_up(std::move(request), timeout, &first));
  if (found.inode.manifest) CO_RETURN_IF_ERROR(chunker::validate(*found.inode.manifest));
  co_return OpenedFile{.inode = std::move(found.inode), .content = std::move(found.content), .path = std::move(path)};
}

Task<Result<Inode>> RemoteMetadataClient::store_small(std::string path, ByteVector content, Attributes attributes,
                                                      Change change) {
  return apply_for_inode(std::move(path), op::Store{std::move(content), std::move(attributes), {}}, std::move(change));
}

Task<Result<net::LocateFileResponse>> RemoteMetadataClient::locate(std::string path, Duration timeout) {
  return call<net::LocateFile>({.path = std::move(path)}, true, timeout);
}

Task<Result<OpenedUpload>> RemoteMetadataClient::open_upload(std::string path, std::uint8_t replicas,
                                                             Duration timeout) {
  return open_recorded({.path = std::move(path), .replicas = replicas}, timeout);
}

Task<Result<OpenedUpload>> RemoteMetadataClient::open_shared(std::string path, std::string parts_in, Duration timeout) {
  return open_recorded({.path = std::move(path), .parts_in = std::move(parts_in)}, timeout);
}

Task<Result<OpenedUpload>> RemoteMetadataClient::open_recorded(net::OpenUploadRequest request, Duration timeout) {
  // If the request is executed twice, the garbage collector aborts the unused upload.
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await call<net::OpenUpload>(std::move(request), true, timeout));
  CO_RETURN_IF_ERROR(validate(opened.policy));
  co_return opened;
}

Task<Result<OpenedUpload>> RemoteMetadataClient::open_direct(std::string path, UploadKind kind, bool fresh,
                                                             Duration timeout) {
  if (fresh) places_.forget(path);
  if (const OpenedUpload* known = places_.find(path, env_.now())) co_return *known;
  net::OpenUploadRequest request{.path = path, .kind = kind};
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await call<net::OpenUpload>(std::move(request), true, timeout));
  CO_RETURN_IF_ERROR(validate(opened.policy));
  const std::optional<DirectPlace>& place = opened.direct;
  if (!place || !dht::valid_partition_count(place->partitions) || place->partition >= place->partitions)
    co_return Error(Code::bad_message, "the response names no partition for the chunk");
  places_.put(path, opened, env_.now());
  co_return opened;
}

Task<Status> RemoteMetadataClient::renew_upload(UploadKey upload, Duration timeout) {
  return without_response(call<net::RenewUpload>({.upload = upload}, true, timeout));
}

Task<Status> RemoteMetadataClient::add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  return without_response(call<net::AddCopies>({.upload = upload, .copies = std::move(copies)}, true, timeout));
}

Task<Result<Inode>> RemoteMetadataClient::commit(std::string path, CommitRequest request, Change change) {
  change.timeout += time_to_refer(request.manifest);
  return apply_for_inode(std::move(path), std::move(request), std::move(change));
}

Task<Result<Inode>> RemoteMetadataClient::edit(std::string path, EditRequest request, Change change) {
  if (request.manifest) change.timeout += time_to_refer(*request.manifest);
  return apply_for_inode(std::move(path), std::move(request), std::move(change));
}

Task<Status> RemoteMetadataClient::abort_upload(UploadKey upload, Duration timeout) {
  return without_response(call<net::AbortUpload>({.upload = upload}, true, timeout));
}

std::vector<net::ChunkToken> RemoteMetadataClient::tokens_for(const std::vector<ChunkId>& chunks) {
  std::vector<net::ChunkToken> tokens;
  TokenCache* known = selector_.tokens();
  for (const ChunkId& chunk : chunks) {
    const auto token = known ? known->find(chunk) : std::nullopt;
    if (!token) return {};
    tokens.push_back(*token);
  }
  return tokens;
}

Task<Status> RemoteMetadataClient::refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  net::ReferToChunksRequest request{.upload = upload, .chunks = chunks, .tokens = tokens_for(chunks)};
  return without_response(call<net::ReferToChunks>(std::move(request), true, timeout));
}

Task<Result<std::vector<std::optional<ChunkRecord>>>> RemoteMetadataClient::find_chunks(std::vector<ChunkId> chunks,
                                                                                        Duration timeout) {
  net::FindChunksRequest request{.chunks = chunks, .tokens = tokens_for(chunks)};
  std::optional<net::Target> member;
  auto reply = co_await call<net::FindChunks>(std::move(request), true, timeout, &member);
  if (reply.is(Code::expired))
    for (const ChunkId& chunk : chunks) selector_.refused_token(chunk, *member);
  CO_ASSIGN_OR_RETURN(net::FindChunksResponse response, std::move(reply));
  if (response.records.size() != chunks.size()) co_return wrong_number_of_results();
  co_return std::move(response.records);
}

}  // namespace vnetfs::node
