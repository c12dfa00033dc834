// Message handlers for uploads and chunk records.
#include "node/model/access/may_write.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/upload_messages.h"
#include "node/model/schema/read_hold.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kFindChunksMax = 256;
constexpr std::size_t kAddChunksMax = 1024;

Task<Result<OpenedUpload>> serve_open_upload(FileService& service, net::RequestContext context,
                                             net::OpenUploadRequest request) {
  const Duration timeout = time_left(service.env(), context);
  if (request.kind != UploadKind::recorded)
    return service.open_direct(service.caller_of(context), std::move(request.path), request.kind, timeout);
  return service.open_upload(service.caller_of(context), std::move(request.path), request.replicas, timeout,
                             std::move(request.parts_in));
}

Task<Status> serve_renew_upload(FileService& service, net::RequestContext context, net::UploadRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  co_return co_await service.chunks().renew_upload(request.upload, time_left(service.env(), context));
}

Task<Status> serve_add_copies(FileService& service, net::RequestContext context, net::AddCopiesRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (request.copies.size() > kAddChunksMax) co_return Code::too_large;
  co_return co_await service.copies().add_copies(request.upload, std::move(request.copies),
                                                 time_left(service.env(), context));
}

Task<Status> serve_abort_upload(FileService& service, net::RequestContext context, net::UploadRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  co_return co_await service.chunks().abort_upload(request.upload, time_left(service.env(), context));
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
  shown.storage_class = record.storage_class;
  if (record.object) shown.object = TierObject{.tier = record.object->tier, .state = record.object->state};
  shown.stripe = record.stripe;
  if (shown.stripe)
    for (Holder& holder : shown.stripe->shards) holder.copy = CopyNumber();
  return shown;
}

Task<Result<net::FindChunksResponse>> serve_find_chunks(FileService& service, net::RequestContext context,
                                                        net::FindChunksRequest request) {
  if (request.chunks.size() > kFindChunksMax) co_return Code::too_large;
  CO_RETURN_IF_ERROR(check_tokens(service, *context.peer, request.chunks, request.tokens));
  net::FindChunksResponse response;
  CO_ASSIGN_OR_RETURN(response.records,
                      co_await service.chunks().find(std::move(request.chunks), time_left(service.env(), context)));
  for (std::optional<ChunkRecord>& record : response.records)
    if (record && !reads_everything(*context.peer)) record = holders_only(*record);
  co_return response;
}

// Any key may do that: it only keeps some chunks for as long as those of a deleted file.
Task<Status> serve_read_hold(FileService& service, net::RequestContext context, net::RenewReadHoldRequest request) {
  BatchPlan plan;
  plan.write(read_hold_key(request.file), ByteVector());
  CO_RETURN_IF_ERROR(co_await service.names().tree().records().commit(plan.take(), time_left(service.env(), context)));
  co_return Status();
}

Task<Status> serve_refer_to_chunks(FileService& service, net::RequestContext context,
                                   net::ReferToChunksRequest request) {
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (request.chunks.size() > kReferredAtOnce) co_return Code::too_large;
  CO_RETURN_IF_ERROR(check_tokens(service, *context.peer, request.chunks, request.tokens));
  // The new file may use any part of these chunks.
  if (needs_tokens(*context.peer))
    for (std::size_t i = 0; i < request.chunks.size(); ++i)
      CO_RETURN_IF_ERROR(
          co_await check_whole(service, request.chunks[i], request.tokens[i], time_left(service.env(), context)));
  const Duration timeout = time_left(service.env(), context);
  co_return co_await service.copies().refer(request.upload, std::move(request.chunks), timeout);
}

}  // namespace

void serve_uploads(net::Dispatcher& dispatcher, FileService& service) {
  dispatcher.on<net::OpenUpload>(serve_open_upload, std::ref(service));
  dispatcher.on<net::RenewUpload>(serve_renew_upload, std::ref(service));
  dispatcher.on<net::AddCopies>(serve_add_copies, std::ref(service));
  dispatcher.on<net::AbortUpload>(serve_abort_upload, std::ref(service));
  dispatcher.on<net::FindChunks>(serve_find_chunks, std::ref(service));
  dispatcher.on<net::RenewReadHold>(serve_read_hold, std::ref(service));
  dispatcher.on<net::ReferToChunks>(serve_refer_to_chunks, std::ref(service));
}

}  // namespace vnetfs::node
