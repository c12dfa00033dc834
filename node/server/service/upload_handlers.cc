// Message handlers for uploads and chunk records.
#include <algorithm>

#include "net/channel.h"
#include "net/messages/access.h"
#include "net/messages/references.h"
#include "net/messages/writes.h"
#include "node/model/access/may_write.h"
#include "node/model/protocol/wire.h"
#include "node/server/service/file_parts.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

void serve_uploads(net::Dispatcher& dispatcher, FileService& service);

namespace {

constexpr std::size_t kFindChunksMax = 256;
constexpr std::size_t kAddChunksMax = 1024;

Task<Result<net::OpenUploadResponse>> serve(FileService& service, net::RequestContext context,
                                            net::OpenUploadRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await service.open_upload(std::move(caller), std::move(request.path),
                                                                        request.replicas, timeout));
  net::OpenUploadResponse response;
  response.upload = upload_id(opened.upload);
  response.policy = encode(opened.policy);
  response.copies_min = opened.copies_min;
  co_return response;
}

Task<Result<net::RenewUploadResponse>> serve(FileService& service, net::RequestContext context,
                                             net::RenewUploadRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  CO_RETURN_IF_ERROR(
      co_await service.chunks().renew_upload(upload_name(request.upload), time_left(service.env(), context)));
  co_return net::RenewUploadResponse();
}

Task<Result<net::AddCopiesResponse>> serve(FileService& service, net::RequestContext context,
                                           net::AddCopiesRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (request.copies.size() > kAddChunksMax) co_return Code::too_large;
  std::vector<StoredCopies> copies;
  for (const ByteVector& bytes : request.copies) {
    CO_ASSIGN_OR_RETURN(StoredCopies stored, decode<StoredCopies>(bytes));
    copies.push_back(std::move(stored));
  }
  CO_RETURN_IF_ERROR(
      co_await service.add_copies(upload_name(request.upload), std::move(copies), time_left(service.env(), context)));
  co_return net::AddCopiesResponse();
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context,
                                      net::CommitUploadRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::write_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CommitOrder order;
  CO_ASSIGN_OR_RETURN(order.manifest, decode<chunker::Manifest>(request.manifest));
  CO_ASSIGN_OR_RETURN(order.attributes, decode<Attributes>(request.attributes));
  order.upload = upload_name(request.upload);
  order.keeps_uploads = request.keeps_uploads;
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  CO_ASSIGN_OR_RETURN(Inode inode, co_await service.commit(std::move(caller), std::move(request.path), std::move(order),
                                                           std::move(change)));
  net::FileResponse response;
  response.inode = encode_record(inode);
  co_return response;
}

Task<Result<net::FileResponse>> serve(FileService& service, net::RequestContext context, net::EditFileRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::write_name, context);
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  CO_ASSIGN_OR_RETURN(EditOrder order, decode<EditOrder>(request.order));
  Change change = change_of(std::move(request.conditions), time_left(service.env(), context));
  CO_ASSIGN_OR_RETURN(Inode inode, co_await service.edit(std::move(caller), std::move(request.path), std::move(order),
                                                         std::move(change)));
  net::FileResponse response;
  response.inode = encode_record(inode);
  co_return response;
}

Task<Result<net::AbortUploadResponse>> serve(FileService& service, net::RequestContext context,
                                             net::AbortUploadRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  CO_RETURN_IF_ERROR(
      co_await service.chunks().abort_upload(upload_name(request.upload), time_left(service.env(), context)));
  co_return net::AbortUploadResponse();
}

Status check_tokens(const FileService& service, const net::PeerInfo& client, const std::vector<Id>& chunks,
                    const std::vector<net::ChunkToken>& tokens) {
  if (!needs_tokens(client)) return Status();
  if (!service.tokens() || tokens.size() != chunks.size())
    return Error(Code::permission_denied, "permission denied: the file of these chunks must be opened first");
  for (std::size_t i = 0; i < chunks.size(); ++i)
    if (!service.tokens()->valid(chunks[i], tokens[i], client.credential))
      return Error(Code::expired, "the permission to read a chunk is not valid any more; open the file again");
  return Status();
}

// Other facts would tell who else has stored the same content.
ChunkRecord holders_only(const ChunkRecord& record) {
  ChunkRecord shown;
  for (const Holder& holder : record.holders) shown.holders.emplace_back().node = holder.node;
  return shown;
}

Task<Result<net::FindChunksResponse>> serve(FileService& service, net::RequestContext context,
                                            net::FindChunksRequest request) {
  if (request.chunks.size() > kFindChunksMax) co_return Code::too_large;
  CO_RETURN_IF_ERROR(check_tokens(service, *context.peer, request.chunks, request.tokens));
  CO_ASSIGN_OR_RETURN(auto found,
                      co_await service.chunks().find(std::move(request.chunks), time_left(service.env(), context)));
  net::FindChunksResponse response;
  for (std::optional<ChunkRecord>& record : found) {
    response.records.emplace_back();
    if (record && !reads_everything(*context.peer)) record = holders_only(*record);
    if (record) response.records.back() = encode_record(*record);
  }
  co_return response;
}

Task<Result<net::ReferToChunksResponse>> serve(FileService& service, net::RequestContext context,
                                               net::ReferToChunksRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (request.chunks.size() > kReferredAtOnce) co_return Code::too_large;
  CO_RETURN_IF_ERROR(check_tokens(service, *context.peer, request.chunks, request.tokens));
  // The new file may use any part of these chunks.
  if (needs_tokens(*context.peer))
    for (std::size_t i = 0; i < request.chunks.size(); ++i)
      CO_RETURN_IF_ERROR(co_await check_whole(service, request.chunks[i], request.tokens[i]));
  const Duration timeout = time_left(service.env(), context);
  CO_RETURN_IF_ERROR(co_await service.refer(upload_name(request.upload), std::move(request.chunks), timeout));
  co_return net::ReferToChunksResponse();
}

template <class Method>
void serve_upload(net::Dispatcher& dispatcher, FileService& service) {
  FileService* self = &service;
  dispatcher.on<Method>([self](net::RequestContext context, typename Method::Request request) {
    return serve(*self, std::move(context), std::move(request));
  });
}

}  // namespace

void serve_uploads(net::Dispatcher& dispatcher, FileService& service) {
  serve_upload<net::OpenUpload>(dispatcher, service);
  serve_upload<net::RenewUpload>(dispatcher, service);
  serve_upload<net::AddCopies>(dispatcher, service);
  serve_upload<net::CommitUpload>(dispatcher, service);
  serve_upload<net::EditFile>(dispatcher, service);
  serve_upload<net::AbortUpload>(dispatcher, service);
  serve_upload<net::FindChunks>(dispatcher, service);
  serve_upload<net::ReferToChunks>(dispatcher, service);
}

}  // namespace vnetfs::node
