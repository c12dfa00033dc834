// Message handlers for names and small files.
#include <algorithm>
#include <list>

#include "base/join_or_cancel.h"
#include "base/semaphore.h"
#include "net/channel.h"
#include "net/messages/access.h"
#include "net/messages/mounts.h"
#include "net/messages/names.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/protocol/wire.h"
#include "node/server/service/file_parts.h"
#include "node/server/service/file_service.h"
#include "node/server/service/response_memory.h"
#include "node/server/service/shared_directory.h"

namespace vnetfs::node {

Duration time_left(Env& env, const net::RequestContext& context) {
  return std::max<Duration>((context.deadline - env.now()) * 9 / 10, milliseconds(1));
}

namespace {

// Maximum size of a listing in a response; one more entry always fits.
constexpr std::size_t kListBytesMax = 640 * kKiB;
constexpr std::uint64_t kRemoveAtOnce = 10'000;
constexpr std::size_t kStoreFilesMax = 1024;
constexpr std::size_t kStoresAtOnce = 64;

Result<net::FileResponse> answer(Result<Inode> inode) {
  if (!inode.ok()) return std::move(inode).error();
  net::FileResponse response;
  response.inode = encode_record(*inode);
  return response;
}

net::ChunkTokens tokens_for(const ChunkTokenSealer& sealer, const OpenedFile& file, const net::PeerInfo& client) {
  if (reads_everything(client)) return sealer.issue(*file.inode.manifest, client.credential);
  const std::optional<FileLayout> layout = FileLayout::of(file.inode, file.content);
  return layout ? sealer.issue(*layout, client.credential) : net::ChunkTokens();
}

FollowSymlinks follow_of(bool follow) { return follow ? FollowSymlinks::yes : FollowSymlinks::no; }

Task<Result<net::OpenFileResponse>> serve(FileService& service, net::RequestContext context,
                                          net::OpenFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(OpenedFile file, co_await service.open(std::move(caller), std::move(request.path),
                                                             follow_of(request.follow), request.content, timeout));
  net::OpenFileResponse response;
  response.inode = encode_record(file.inode);
  response.content = std::move(file.content);
  if (response.content) timed.sent(response.content->size());
  co_return response;
}

Task<Result<net::LookUpFileResponse>> serve(FileService& service, net::RequestContext context,
                                            net::LookUpFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::read_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Duration timeout = time_left(service.env(), context);
  const FollowSymlinks follow = follow_of(request.follow);
  FileService::Found found;
  if (request.handle) {
    CO_ASSIGN_OR_RETURN(
        found, co_await service.look_up(std::move(caller), std::move(request.path), follow, request.content, timeout));
  } else {
    CO_ASSIGN_OR_RETURN(found.file, co_await service.open(std::move(caller), std::move(request.path), follow,
                                                          request.content, timeout));
  }
  net::LookUpFileResponse response;
  const Inode& inode = found.file.inode;
  if (request.content) kill_point(service.env(), kill_points::kFileOpened);
  if (request.content && inode.manifest && service.tokens())
    response.tokens = tokens_for(*service.tokens(), found.file, *context.peer);
  response.inode = encode_record(inode);
  response.content = std::move(found.file.content);
  if (response.content) timed.sent(response.content->size());
  response.handle = std::move(found.handle);
  co_return response;
}

// False when the response is full.
bool add_entry(net::ListFilesResponse& response, net::ListedFile entry, std::size_t& bytes) {
  bytes += entry.name.size() + entry.inode.size() + 64;
  if (bytes > kListBytesMax && !response.entries.empty()) return false;
  response.entries.push_back(std::move(entry));
  return true;
}

Task<Result<net::ListFilesResponse>> serve_listing(FileService& service, ResponseMemory& memory,
                                                   net::RequestContext context, net::ListFilesRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve_listing(caller.key, request.max));
  Duration timeout = time_left(service.env(), context);
  net::ListFilesResponse response;
  std::size_t bytes = 0;
  bool whole = true;
  if (!request.details) {
    CO_ASSIGN_OR_RETURN(Listing listing, co_await service.list(std::move(caller), std::move(request.path),
                                                               std::move(request.after), request.max, timeout));
    for (Listed& listed : listing.entries) {
      net::ListedFile entry;
      entry.name = std::move(listed.name);
      entry.id = listed.entry.id;
      entry.type = static_cast<std::uint8_t>(listed.entry.type);
      if (whole) whole = add_entry(response, std::move(entry), bytes);
    }
    response.more = listing.more || !whole;
    co_return response;
  }
  CO_ASSIGN_OR_RETURN(DetailedListing listing,
                      co_await service.list_details(std::move(caller), std::move(request.path),
                                                    std::move(request.after), request.max, timeout));
  for (ListedInode& listed : listing.entries) {
    net::ListedFile entry;
    entry.name = std::move(listed.name);
    entry.id = listed.inode.id;
    entry.type = static_cast<std::uint8_t>(listed.inode.type);
    entry.inode = encode_record(listed.inode);
    if (whole) whole = add_entry(response, std::move(entry), bytes);
  }
  response.more = listing.more || !whole;
  co_return response;
}

Task<Result<Inode>> store_one(FileService& service, Caller caller, net::StoreFileRequest request, Duration timeout,
                              FileService::SharedDirectory* directory = nullptr) {
  CO_ASSIGN_OR_RETURN(Attributes attributes, decode<Attributes>(request.attributes));
  Change change = change_of(std::move(request.conditions), timeout);
  if (directory != nullptr)
    co_return co_await service.store_small_in(*directory, std::move(caller), std::move(request.path),
                                              std::move(request.content), std::move(attributes), std::move(change));
  co_return co_await service.store_small(std::move(caller), std::move(request.path), std::move(request.content),
                                         std::move(attributes), std::move(change));
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::StoreFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::write_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Duration timeout = time_left(service.env(), context);
  timed.received(request.content.size());
  co_return answer(co_await store_one(service, std::move(caller), std::move(request), timeout));
}

Task<void> store_into(FileService& service, Caller caller, net::StoreFileRequest request, Duration timeout,
                      FileService::SharedDirectory& directory, net::StoredFileResult& out, Permit) {
  const Instant begun = service.env().now();
  if (service.throttle()) service.throttle()->clients().received.add(request.content.size());
  auto stored = co_await store_one(service, std::move(caller), std::move(request), timeout, &directory);
  if (service.throttle()) service.throttle()->clients().requests.record(service.env().now() - begun);
  if (stored.ok()) {
    stored->attributes.xattrs.clear();
    out.inode = encode_record(*stored);
  } else {
    out.code = static_cast<std::uint16_t>(stored.error().code());
    out.message = std::string(stored.error().message());
  }
}

Task<Result<net::StoreFilesResponse>> serve(FileService& service, net::RequestContext context,
                                            net::StoreFilesRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  if (request.files.size() > kStoreFilesMax) co_return Code::too_large;
  Duration timeout = time_left(service.env(), context);
  net::StoreFilesResponse response;
  response.results.resize(request.files.size());
  std::list<FileService::SharedDirectory> directories;
  Semaphore window(service.env().loop(), kStoresAtOnce);
  TaskGroup group(service.env().loop());
  bool cancelled = false;
  for (std::size_t i = 0; i < request.files.size() && !cancelled; ++i) {
    auto permit = co_await window.acquire(1);
    cancelled = !permit.ok();
    if (cancelled) break;
    std::string above = request.files[i].path.substr(0, request.files[i].path.rfind('/') + 1);
    if (directories.empty() || directories.back().path != above)
      directories.emplace_back(service.env().loop(), std::move(above));
    group.spawn(store_into(service, caller, std::move(request.files[i]), timeout, directories.back(),
                           response.results[i], std::move(*permit)));
  }
  co_await join_or_cancel(group);
  if (cancelled) co_return Code::cancelled;
  co_return response;
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::MakeDirectoryRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(Attributes attributes, decode<Attributes>(request.attributes));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  CO_ASSIGN_OR_RETURN(std::optional<Inode> snapshot, co_await service.make_snapshot(caller, request.path, change));
  if (snapshot) co_return answer(std::move(*snapshot));
  if (request.create_parents)
    co_return answer(co_await service.names().mkdir_all(std::move(caller), std::move(request.path),
                                                        std::move(attributes), std::move(change)));
  co_return answer(co_await service.names().mkdir(std::move(caller), std::move(request.path), std::move(attributes),
                                                  std::move(change)));
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context, net::LinkFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  CO_ASSIGN_OR_RETURN(Inode inode, co_await service.names().link(caller, request.path, request.to, std::move(change)));
  co_return answer(std::move(inode));
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::MakeSymlinkRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(Attributes attributes, decode<Attributes>(request.attributes));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  co_return answer(co_await service.names().symlink(std::move(caller), std::move(request.target),
                                                    std::move(request.path), std::move(attributes), std::move(change)));
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::MakeSpecialFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(Attributes attributes, decode<Attributes>(request.attributes));
  if (request.type > static_cast<std::uint8_t>(max_enum_value(FileType()))) co_return Code::invalid_argument;
  SpecialFile file;
  file.type = static_cast<FileType>(request.type);
  file.device = request.device;
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  co_return answer(co_await service.names().make_special(std::move(caller), std::move(request.path), file,
                                                         std::move(attributes), std::move(change)));
}

Task<Result<net::RenameFileResponse>> serve(FileService& service, net::RequestContext context,
                                            net::RenameFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  RenameOptions options;
  options.no_replace = request.no_replace;
  CO_RETURN_IF_ERROR(co_await service.names().rename(std::move(caller), std::move(request.path), std::move(request.to),
                                                     options, std::move(change)));
  co_return net::RenameFileResponse();
}

Task<Result<net::RenameToFreeNameResponse>> serve(FileService& service, net::RequestContext context,
                                                  net::RenameToFreeNameRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  RenameOptions options;
  options.no_replace = true;
  options.other_name = std::move(request.other_name);
  CO_RETURN_IF_ERROR(co_await service.names().rename(std::move(caller), std::move(request.path), std::move(request.to),
                                                     options, std::move(change)));
  co_return net::RenameToFreeNameResponse();
}

Task<Result<net::ExchangeNamesResponse>> serve(FileService& service, net::RequestContext context,
                                               net::ExchangeNamesRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  RenameOptions options;
  options.exchange = true;
  CO_RETURN_IF_ERROR(co_await service.names().rename(std::move(caller), std::move(request.path), std::move(request.to),
                                                     options, std::move(change)));
  co_return net::ExchangeNamesResponse();
}

Task<Result<net::RemoveFileResponse>> serve(FileService& service, net::RequestContext context,
                                            net::RemoveFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  net::RemoveFileResponse response;
  response.entries = 1;
  response.done = true;
  const bool directory = request.what == net::RemoveWhat::directory;
  CO_ASSIGN_OR_RETURN(bool snapshot, co_await service.remove_snapshot(caller, request.path, directory, change));
  if (snapshot) co_return response;
  if (request.what == net::RemoveWhat::tree) {
    std::uint64_t max = std::min(request.max, kRemoveAtOnce);
    CO_ASSIGN_OR_RETURN(RemovedTree removed, co_await service.names().remove_tree(
                                                 std::move(caller), std::move(request.path), max, std::move(change)));
    response.entries = removed.entries;
    response.done = removed.done;
  } else if (request.what == net::RemoveWhat::plain_directory) {
    CO_RETURN_IF_ERROR(
        co_await service.names().rmdir_plain(std::move(caller), std::move(request.path), std::move(change)));
  } else if (directory) {
    CO_RETURN_IF_ERROR(co_await service.names().rmdir(std::move(caller), std::move(request.path), std::move(change)));
  } else {
    const UseTrash trash = request.what == net::RemoveWhat::file ? UseTrash::yes : UseTrash::no;
    CO_RETURN_IF_ERROR(
        co_await service.names().unlink(std::move(caller), std::move(request.path), std::move(change), trash));
  }
  co_return response;
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::SetAttributesRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(AttributeChange attributes, decode<AttributeChange>(request.change));
  // Refuse unsupported policies now, not when the first file is stored.
  if (attributes.policy) CO_RETURN_IF_ERROR(storable(*attributes.policy));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  CO_ASSIGN_OR_RETURN(Inode inode, co_await service.names().set(caller, request.path, follow_of(request.follow),
                                                                std::move(attributes), std::move(change)));
  co_return answer(std::move(inode));
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context, net::CopyFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  co_return answer(
      co_await service.copy(std::move(caller), std::move(request.path), std::move(request.to), std::move(change)));
}

Task<Result<net::LocateFileResponse>> serve(FileService& service, net::RequestContext context,
                                            net::LocateFileRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(FileService::Located located,
                      co_await service.locate(std::move(caller), std::move(request.path), timeout));
  net::LocateFileResponse response;
  response.partition_key = located.partition_key;
  response.inode = encode_record(located.inode);
  co_return response;
}

template <class Method>
void serve_with(net::Dispatcher& dispatcher, FileService& service) {
  FileService* self = &service;
  dispatcher.on<Method>([self](net::RequestContext context, typename Method::Request request) {
    return serve(*self, std::move(context), std::move(request));
  });
}

}  // namespace

void serve_uploads(net::Dispatcher& dispatcher, FileService& service);
void serve_trees(net::Dispatcher& dispatcher, FileService& service, std::shared_ptr<ResponseMemory> memory);

void FileService::serve(net::Dispatcher& dispatcher) {
  serve_with<net::OpenFile>(dispatcher, *this);
  serve_with<net::LookUpFile>(dispatcher, *this);
  auto memory = std::make_shared<ResponseMemory>(env_.loop());
  dispatcher.on<net::ListFiles>([this, memory](net::RequestContext context, net::ListFilesRequest request) {
    return serve_listing(*this, *memory, std::move(context), std::move(request));
  });
  serve_with<net::StoreFile>(dispatcher, *this);
  serve_with<net::StoreFiles>(dispatcher, *this);
  serve_with<net::MakeDirectory>(dispatcher, *this);
  serve_with<net::LinkFile>(dispatcher, *this);
  serve_with<net::MakeSymlink>(dispatcher, *this);
  serve_with<net::MakeSpecialFile>(dispatcher, *this);
  serve_with<net::RenameFile>(dispatcher, *this);
  serve_with<net::RenameToFreeName>(dispatcher, *this);
  serve_with<net::ExchangeNames>(dispatcher, *this);
  serve_with<net::RemoveFile>(dispatcher, *this);
  serve_with<net::SetAttributes>(dispatcher, *this);
  serve_with<net::CopyFile>(dispatcher, *this);
  serve_with<net::LocateFile>(dispatcher, *this);
  serve_uploads(dispatcher, *this);
  serve_file_parts(dispatcher, *this);
  serve_trees(dispatcher, *this, memory);
}

}  // namespace vnetfs::node
