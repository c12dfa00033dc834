#include "node/server/service/small_file_handlers.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "net/channel.h"
#include "net/messages/small_files.h"
#include "node/model/protocol/wire.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kSmallFilesAtOnce = 16;
// The result of a change must not wait for long for what only comes with it.
constexpr Duration kDirectoryAfterTimeout = milliseconds(100);
// It must fit the response together with the inode of a file.
constexpr std::size_t kDirectoryAfterMax = 32 * kKiB;

Result<std::string> path_of_name(const std::string& directory, const std::string& name) {
  RETURN_IF_ERROR(check_name(name));
  return directory == "/" ? "/" + name : directory + "/" + name;
}

Task<ByteVector> directory_after(FileService& service, Caller caller, std::string path) {
  auto inode =
      co_await service.names().stat(std::move(caller), std::move(path), FollowSymlinks::yes, kDirectoryAfterTimeout);
  if (!inode.ok()) co_return ByteVector();
  ByteVector record = encode_record(*inode);
  if (record.size() > kDirectoryAfterMax) record.clear();
  co_return record;
}

Task<Result<net::CreateFileResponse>> create_file(FileService& service, net::RequestContext context,
                                                  net::CreateFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::write_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(std::string path, path_of_name(request.directory, request.name));
  CO_ASSIGN_OR_RETURN(Attributes attributes, decode<Attributes>(request.attributes));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  change.only_if.absent = true;
  CO_ASSIGN_OR_RETURN(const Inode inode, co_await service.store_small(caller, std::move(path), ByteVector(),
                                                                      std::move(attributes), std::move(change)));
  net::CreateFileResponse response;
  response.inode = encode_record(inode);
  response.directory = co_await directory_after(service, std::move(caller), std::move(request.directory));
  co_return response;
}

Task<Result<net::UnlinkFileResponse>> unlink_file(FileService& service, net::RequestContext context,
                                                  net::UnlinkFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(std::string path, path_of_name(request.directory, request.name));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  // This refuses what is in a snapshot.
  CO_RETURN_IF_ERROR(co_await service.remove_snapshot(caller, path, false, change));
  CO_RETURN_IF_ERROR(co_await service.names().unlink(caller, std::move(path), std::move(change)));
  net::UnlinkFileResponse response;
  response.directory = co_await directory_after(service, std::move(caller), std::move(request.directory));
  co_return response;
}

Task<Result<net::FileResponse>> replace_small_file(FileService& service, net::RequestContext context,
                                                   net::ReplaceSmallFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::write_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(AttributeChange attributes, decode<AttributeChange>(request.change));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  const bool handle = FileHandles::begins(request.path) && FileHandles::size_of(request.path) == request.path.size();
  if (!handle && !change.only_if.version && !change.only_if.etag)
    co_return Error(Code::invalid_argument, "replacing a file requires its handle, its version or its ETag");
  if (!attributes.xattrs.empty() || !attributes.xattrs_gone.empty() || attributes.policy)
    co_return Error(Code::invalid_argument, "only mode, owner and times can be changed with the content");
  timed.received(request.content.size());
  CO_ASSIGN_OR_RETURN(const Inode inode, co_await service.replace_small(std::move(caller), std::move(request.path),
                                                                        std::move(request.content),
                                                                        std::move(attributes), std::move(change)));
  net::FileResponse response;
  response.inode = encode_record(inode);
  co_return response;
}

// One request for several files.
struct SmallFilesRead {
  Caller caller;
  net::ReadSmallFilesRequest request;
  Instant deadline;
  std::size_t next = 0, bytes = 0;
  bool ended = false;
  net::ReadSmallFilesResponse response;
};

// Files that are left out are requested by themselves, which shows their errors.
Task<void> read_next_small_files(FileService& service, SmallFilesRead& read) {
  while (!read.ended && read.next < read.request.names.size() && service.env().now() < read.deadline) {
    net::ReadSmallFile file;
    file.name = std::move(read.request.names[read.next++]);
    auto path = path_of_name(read.request.directory, file.name);
    if (!path.ok()) continue;
    const Duration timeout = read.deadline - service.env().now();
    auto small = co_await service.names().read_small(read.caller, std::move(*path), timeout);
    if (small.is(Code::cancelled)) co_return;
    if (!small.ok() || small->inode.manifest) continue;
    file.inode = encode_record(small->inode);
    file.content = std::move(small->bytes);
    read.bytes += file.name.size() + file.inode.size() + file.content.size();
    read.ended = read.bytes > net::kSmallFilesBytesMax;
    if (!read.ended) read.response.files.push_back(std::move(file));
  }
}

Task<Result<net::ReadSmallFilesResponse>> read_small_files(FileService& service, ResponseMemory& memory,
                                                           net::RequestContext context,
                                                           net::ReadSmallFilesRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  SmallFilesRead read;
  CO_ASSIGN_OR_RETURN(read.caller, service.caller_of(context));
  if (request.names.size() > net::kSmallFilesMax) co_return Code::too_large;
  const std::size_t bytes_max = net::kSmallFilesBytesMax + kSmallFilesAtOnce * kInlineMax;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(read.caller.key, bytes_max));
  read.request = std::move(request);
  read.deadline = service.env().now() + time_left(service.env(), context);
  TaskGroup group(service.env().loop());
  for (std::size_t i = 0; i < kSmallFilesAtOnce; ++i) group.spawn(read_next_small_files(service, read));
  co_await join_or_cancel(group);
  timed.sent(read.bytes);
  co_return std::move(read.response);
}

Task<Result<net::FindLeaderResponse>> find_leader(FileService& service, LeaderOfKey leader_of,
                                                  net::RequestContext context, net::FindLeaderRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  const Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(
      const Id directory,
      co_await service.names().file_id(std::move(caller), std::move(request.directory), Permission::read, timeout));
  net::FindLeaderResponse response;
  response.leader = leader_of(directory);
  co_return response;
}

}  // namespace

void serve_small_files(net::Dispatcher& dispatcher, FileService& service, LeaderOfKey leader_of) {
  dispatcher.on<net::CreateFile>([&service](net::RequestContext context, net::CreateFileRequest request) {
    return create_file(service, std::move(context), std::move(request));
  });
  dispatcher.on<net::UnlinkFile>([&service](net::RequestContext context, net::UnlinkFileRequest request) {
    return unlink_file(service, std::move(context), std::move(request));
  });
  dispatcher.on<net::ReplaceSmallFile>([&service](net::RequestContext context, net::ReplaceSmallFileRequest request) {
    return replace_small_file(service, std::move(context), std::move(request));
  });
  auto memory = std::make_shared<ResponseMemory>(service.env().loop());
  dispatcher.on<net::ReadSmallFiles>(
      [&service, memory](net::RequestContext context, net::ReadSmallFilesRequest request) {
        return read_small_files(service, *memory, std::move(context), std::move(request));
      });
  dispatcher.on<net::FindLeader>([&service, leader_of](net::RequestContext context, net::FindLeaderRequest request) {
    return find_leader(service, leader_of, std::move(context), std::move(request));
  });
}

}  // namespace vnetfs::node
