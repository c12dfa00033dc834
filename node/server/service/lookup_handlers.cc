// Handlers of the requests that read names and attributes.
#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "dht/partition/key_space.h"
#include "node/model/access/file_layout.h"
#include "node/model/access/policy_limits.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/schema/object_places.h"
#include "node/server/namespace/object_listing.h"
#include "node/server/namespace/tree_listing.h"
#include "node/server/service/handlers.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kSmallFilesAtOnce = 16;

net::ChunkTokens tokens_for(const ChunkTokenSealer& sealer, const OpenedFile& file, const net::PeerInfo& client) {
  if (reads_everything(client)) return sealer.issue(*file.inode.manifest, client.credential);
  const std::optional<FileLayout> layout = FileLayout::of(file.inode, file.content);
  return layout ? sealer.issue(*layout, client.credential) : net::ChunkTokens();
}

// Prepares a response with the content of the file. Returns the tokens for its chunks, if it has any.
net::ChunkTokens prepare_reading(FileService& service, const OpenedFile& file, const net::PeerInfo& client,
                                 CopyThrottle::ClientRequest& timed) {
  kill_point(service.env(), kill_points::kFileOpened);
  if (file.content) timed.sent(file.content->size());
  return file.inode.manifest && service.tokens() ? tokens_for(*service.tokens(), file, client) : net::ChunkTokens();
}

template <class Method>
net::Reply<Method> reply_with_content(typename Method::Response response) {
  Buffer payload;
  if (response.content && response.content->size() > kPatchesMax)
    payload = Buffer::copy_of(*std::exchange(response.content, std::nullopt));
  return {std::move(response), std::move(payload)};
}

// Returns whether the file has got the edits since the known content, as its content.
Task<Result<bool>> add_edits_since(FileService& service, ResponseMemory& memory, const Caller& caller,
                                   FileService::Found& found, KnownContent known, Duration timeout) {
  const Inode& inode = found.file.inode;
  // Files in snapshots have no handle, and their edits are not among the present records.
  if (found.handle.empty() && inode.etag != known.etag) co_return false;
  const std::size_t bytes = inode.edits ? 2 * inode.edits->bytes : 0;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(caller, bytes));
  CO_ASSIGN_OR_RETURN(const auto edits, co_await edits_since(service.names().tree().records(), inode, known, timeout));
  if (edits) found.file.content = edits->encode();
  co_return edits.has_value();
}

Task<Result<net::Reply<net::LookUpFile>>> look_up_file(FileService& service, ResponseMemory& memory,
                                                       net::RequestContext context, net::LookUpFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  Caller caller = service.caller_of(context);
  caller.lease = request.lease;
  if (request.passes_silent) caller.lease_wait = LeaseWait::silent;
  Duration timeout = time_left(service.env(), context);
  const FollowSymlinks follow = request.follow ? FollowSymlinks::yes : FollowSymlinks::no;
  net::LookUpFileResponse response;
  FileService::Found found;
  if (request.handle && request.content && request.known) {
    CO_ASSIGN_OR_RETURN(found, co_await service.look_up(caller, request.path, follow, false, timeout));
    CO_ASSIGN_OR_RETURN(response.since_known,
                        co_await add_edits_since(service, memory, caller, found, *request.known, timeout));
  }
  if (!request.handle) {
    CO_ASSIGN_OR_RETURN(found.file,
                        co_await service.open(caller, std::move(request.path), follow, request.content, timeout));
  } else if (!response.since_known) {
    CO_ASSIGN_OR_RETURN(found,
                        co_await service.look_up(caller, std::move(request.path), follow, request.content, timeout));
  }
  if (request.scattered && !found.handle.empty())
    co_await service.maintain_for_reader(caller, found.handle, found.file, true, timeout);
  if (response.since_known) timed.sent(found.file.content->size());
  if (request.content && !response.since_known)
    response.tokens = prepare_reading(service, found.file, *context.peer, timed);
  response.inode = std::move(found.file.inode);
  response.content = std::move(found.file.content);
  response.handle = std::move(found.handle);
  co_return reply_with_content<net::LookUpFile>(std::move(response));
}

bool holds_no_object(const Result<OpenedFile>& place) {
  if (place.ok()) return place->inode.type != FileType::regular;
  return place.is(Code::not_found) || place.is(Code::not_directory) || place.is(Code::invalid_path) ||
         place.is(Code::is_directory);
}

// Tells what is missing, as far as the caller may know it.
Task<Result<net::FindObjectResponse>> describe_missing(FileService& service, Caller caller, Path object, bool marker,
                                                       Duration timeout) {
  net::FindObjectResponse response{.state = net::ObjectState::no_object};
  // Resolving a name in the bucket needs neither the leader of the root nor the header with its documents.
  Path inside = object;
  inside.names.resize(std::min(object.names.size(), bucket_depth(object) + 1));
  const auto bucket =
      co_await service.names().resolve(caller, inside.to_string(), Permission::read, FollowSymlinks::no, timeout);
  if (bucket.is(Code::not_found)) response.state = net::ObjectState::no_bucket;
  if (bucket.is(Code::not_found) || !marker) co_return response;
  auto latest = co_await service.list_details(caller, versions_directory_of(object), std::string(), 1, timeout);
  if (!latest.ok() || latest->entries.empty() || !is_delete_marker(latest->entries.front().inode)) co_return response;
  response.state = net::ObjectState::deleted;
  response.entry = encode_record(entry_with(std::move(latest->entries.front().inode)));
  co_return response;
}

// Files move from the natural path to the escaped one, and never back; so they are looked for in this order.
Task<Result<net::FindObjectResponse>> search_object(FileService& service, const net::RequestContext& context,
                                                    const net::FindObjectRequest& request,
                                                    CopyThrottle::ClientRequest& timed) {
  auto left = [&] { return time_left(service.env(), context); };
  net::FindObjectResponse response;
  auto file =
      co_await service.open(service.caller_of(context), request.path, FollowSymlinks::yes, request.content, left());
  if (holds_no_object(file)) {
    CO_ASSIGN_OR_RETURN(const Path object, Path::parse(request.path));
    if (object.root()) co_return Error(Code::invalid_path, "not the path of an object");
    const Caller caller = service.caller_of(context);
    if (const std::string escaped = escaped_place_of(object); escaped != request.path)
      file = co_await service.open(caller, escaped, FollowSymlinks::yes, request.content, left());
    // A key with rights for one file cannot use its escaped path.
    if (holds_no_object(file) || file.is(Code::permission_denied))
      co_return co_await describe_missing(service, caller, object, request.marker, left());
    response.state = net::ObjectState::escaped;
  }
  CO_RETURN_IF_ERROR(file);
  if (request.content) response.tokens = prepare_reading(service, *file, *context.peer, timed);
  response.entry = encode_record(entry_with(std::move(file->inode)));
  response.content = std::move(file->content);
  co_return response;
}

std::optional<CachedFile> find_cached(FileService& service, const net::PeerInfo& client,
                                      const net::FindObjectRequest& request) {
  Tree& tree = service.names().tree();
  PathSource* paths = tree.options().paths;
  const auto* rights = dynamic_cast<const Rights*>(client.rights.get());
  if (!paths || !rights || service.may_be_snapshot(request.path)) return std::nullopt;
  // A path that is not normalized may pass this check, but is not found.
  if (!rights->allow(Permission::read, request.path)) return std::nullopt;
  return paths->read_cached(request.path, request.content, tree.parts());
}

// Most requests reach the leader, which has the file in memory. They need neither a path resolution nor a transaction.
Task<Result<net::Reply<net::FindObject>>> find_object(FileService& service, net::RequestContext context,
                                                      net::FindObjectRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  std::optional<CachedFile> cached = find_cached(service, *context.peer, request);
  if (cached && cached->read_content) {
    Result<ByteVector> content = co_await std::move(*cached->read_content);
    if (content.ok()) cached->content = std::move(*content);
    if (!content.ok()) cached.reset();
  }
  if (!cached) {
    CO_ASSIGN_OR_RETURN(auto found, co_await search_object(service, context, request, timed));
    co_return reply_with_content<net::FindObject>(std::move(found));
  }
  net::FindObjectResponse response{.entry = std::move(cached->entry), .content = std::move(cached->content)};
  if (response.content) timed.sent(response.content->size());
  if (request.content && cached->has_chunks) {
    CO_ASSIGN_OR_RETURN(Entry entry, decode_entry(response.entry));
    response.tokens = prepare_reading(service, {.inode = std::move(*entry.inode)}, *context.peer, timed);
  }
  co_return net::Reply<net::FindObject>(std::move(response));
}

Task<Result<DetailedListing>> serve_listing(FileService& service, ResponseMemory& memory, net::RequestContext context,
                                            net::ListFilesRequest request) {
  Caller caller = service.caller_of(context);
  caller.lease = request.lease;
  if (request.passes_silent) caller.lease_wait = LeaseWait::silent;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve_listing(caller, request.max));
  const Duration timeout = time_left(service.env(), context);
  auto page = co_await service.list_details(std::move(caller), request.path, request.after, request.max, timeout,
                                            request.recalls_files);
  if (page.ok()) fit_to_response(*page);
  co_return page;
}

Task<Result<TreePage>> serve_tree_listing(FileService& service, ResponseMemory& memory, net::RequestContext context,
                                          net::ListTreeRequest request) {
  Caller caller = service.caller_of(context);
  auto too_long = [](const std::string& name) { return name.size() > kNameMax; };
  TreeQuery& query = request.query;
  if (query.passes_silent) caller.lease_wait = LeaseWait::silent;
  if (query.skipped.size() > TreeQuery::kSkippedMax) co_return Code::too_large;
  if (query.after.size() > kPathMax / 2 + 1 || std::ranges::any_of(query.after, too_long))
    co_return Error(Code::invalid_path, "the tree is too deep to be listed");
  // Directories are read ahead of the page.
  const std::size_t entries = TreeQuery::kEntriesMax + 2 * std::min(query.max, TreeQuery::kEntriesMax);
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve_listing(caller, entries));
  const Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(
      TreePage page, co_await service.list_tree(std::move(caller), std::move(request.path), std::move(query), timeout));
  fit_to_response(page);
  co_return page;
}

Task<Result<ObjectPage>> serve_object_listing(FileService& service, ResponseMemory& memory, net::RequestContext context,
                                              net::ListObjectsRequest request) {
  Caller caller = service.caller_of(context);
  caller.lease_wait = LeaseWait::silent;
  const ObjectQuery& query = request.query;
  if (query.from.size() > kPathMax || query.from < query.prefix || query.prefix.contains('/'))
    co_return Error(Code::invalid_argument, "the prefix or the first key of the listing is invalid");
  const ObjectPage irregular{.end = PageEnd::irregular};
  Tree& tree = service.names().tree();
  if (service.may_be_snapshot(request.path) || !tree.options().paths) co_return irregular;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve_listing(caller, kObjectListingEntries));
  CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                      co_await service.names().find_directory(caller, request.path, Permission::read,
                                                              time_left(service.env(), context)));
  CO_RETURN_IF_ERROR(caller.check_listing(directory.path));
  // A policy may hide a part of the tree.
  const PolicyLimits* limits = caller.rights->policy_limits();
  if (limits && limits->forbid_below(Permission::read, directory.path.to_string())) co_return irregular;
  co_return co_await list_objects(tree, directory.id, query, time_left(service.env(), context));
}

Task<Result<net::LocateFileResponse>> locate_file(FileService& service, net::RequestContext context,
                                                  net::LocateFileRequest request) {
  return service.locate(service.caller_of(context), std::move(request.path), time_left(service.env(), context));
}

// One request for several files.
struct SmallFilesRead {
  Caller caller;
  net::ReadSmallFilesRequest request;
  Instant deadline;
  std::size_t bytes = 0;
  net::ReadSmallFilesResponse response;
};

// Fails if no further file should be read.
Task<Status> add_small_file(FileService& service, SmallFilesRead& read, std::string name) {
  CO_RETURN_IF_ERROR(co_await next_turn(service.env().loop()));
  const Duration timeout = read.deadline - service.env().now();
  if (timeout <= Duration::zero()) co_return Code::timed_out;
  std::string path = (read.request.directory == "/" ? "" : read.request.directory) + "/" + name;
  auto small = co_await service.names().read_small(read.caller, std::move(path), timeout);
  if (!small.ok() || small->inode.manifest) co_return Status();
  net::ReadSmallFile file{.name = std::move(name)};
  file.inode = std::move(small->inode);
  file.content = std::move(small->bytes);
  read.bytes += file.name.size() + estimated_size(file.inode) + file.content.size();
  if (read.bytes > net::kSmallFilesBytesMax) co_return Code::too_large;
  read.response.files.push_back(std::move(file));
  co_return Status();
}

Task<Result<net::ReadSmallFilesResponse>> read_small_files(FileService& service, ResponseMemory& memory,
                                                           net::RequestContext context,
                                                           net::ReadSmallFilesRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  SmallFilesRead read{.caller = service.caller_of(context)};
  if (request.names.size() > net::kSmallFilesMax) co_return Code::too_large;
  const std::size_t bytes_max = net::kSmallFilesBytesMax + kSmallFilesAtOnce * kInlineMax;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(read.caller, bytes_max));
  read.request = std::move(request);
  read.deadline = service.env().now() + time_left(service.env(), context);
  BoundedTasks reads(service.env().loop(), kSmallFilesAtOnce);
  for (const std::string& name : read.request.names)
    if (check_name(name).ok()) co_await reads.start(add_small_file(service, read, name));
  // Files that are left out are requested by themselves, which shows their errors.
  (void)(co_await reads.join()).ok();
  timed.sent(read.bytes);
  co_return std::move(read.response);
}

Task<Result<net::IdentifyFileResponse>> identify_file(Namespace* names, LeaderOfKey leader_of, Caller caller,
                                                      net::IdentifyFileRequest request, Duration timeout) {
  auto at = co_await names->resolve(caller, request.path, Permission::read, FollowSymlinks::no, timeout);
  if (at.is(Code::permission_denied))
    at = co_await names->resolve(caller, request.path, Permission::create, FollowSymlinks::no, timeout);
  if (!at.ok()) co_return at.error();
  if (at->file) co_return Error(Code::invalid_argument, "a file handle is not a name");
  net::IdentifyFileResponse response{.file = at->directory.id};
  if (!at->root()) {
    if (!at->slot) {
      CO_ASSIGN_OR_RETURN(at->slot, co_await names->tree().slot(at->directory, at->name, timeout));
    }
    if (!at->slot->exists()) co_return Code::not_found;
    response.file = at->slot->entry.id;
    if (at->slot->entry.kind != EntryKind::directory) co_return response;
  }
  CO_ASSIGN_OR_RETURN(const auto parts, co_await names->tree().parts().all(response.file, timeout));
  const auto partitions = static_cast<std::uint32_t>(names->tree().partition_keys().bins().size());
  for (const PartState& state : parts) {
    const auto first_hash = static_cast<std::uint32_t>(std::uint64_t(state.part.prefix) << (32 - state.part.depth));
    const auto partition = static_cast<std::uint16_t>(dht::partition_of(state.partition_key, std::max(partitions, 1u)));
    if (state.fork == 0)
      response.leaders.push_back({first_hash, leader_of(state.partition_key).value_or(NodeId()), partition});
  }
  co_return response;
}

}  // namespace

void serve_lookups(net::Dispatcher& dispatcher, FileService& service) {
  auto memory = std::make_shared<ResponseMemory>(service.env().loop());
  auto with_memory = [&service, memory](auto handler) {
    return [&service, memory, handler](net::RequestContext context, auto request) {
      return handler(service, *memory, std::move(context), std::move(request));
    };
  };
  dispatcher.on<net::LookUpFile>(with_memory(look_up_file));
  dispatcher.on<net::FindObject>(find_object, std::ref(service));
  dispatcher.on<net::LocateFile>(locate_file, std::ref(service));
  dispatcher.on<net::ListFiles>(with_memory(serve_listing));
  dispatcher.on<net::ListTree>(with_memory(serve_tree_listing));
  dispatcher.on<net::ListObjects>(with_memory(serve_object_listing));
  dispatcher.on<net::ReadSmallFiles>(with_memory(read_small_files));
}

void serve_leaders(net::Dispatcher& dispatcher, FileService& service, LeaderOfKey leader_of) {
  serve_callers<net::IdentifyFile>(dispatcher, service, std::bind_front(identify_file, &service.names(), leader_of));
}

}  // namespace vnetfs::node
