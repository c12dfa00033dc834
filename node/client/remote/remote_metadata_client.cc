#include "node/client/remote/remote_metadata_client.h"

#include "net/messages/references.h"
#include "net/messages/writes.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/protocol/wire.h"

namespace vnetfs::node {

namespace {

Result<Inode> inode_in(Result<net::FileResponse> response) {
  if (!response.ok()) return std::move(response).error();
  return decode_record<Inode>(response->inode);
}

template <class T>
Status status_in(const Result<T>& response) {
  if (!response.ok()) return response.error();
  return Status();
}

}  // namespace

Task<Result<net::LookUpFileResponse>> RemoteMetadataClient::look_up(net::LookUpFileRequest request,
                                                                    std::optional<net::Target> first,
                                                                    Duration timeout) {
  CO_ASSIGN_OR_RETURN(net::LookUpFileResponse response,
                      co_await call<net::LookUpFile>(std::move(request), true, timeout, &first));
  if (selector_.tokens()) selector_.tokens()->add(response.tokens);
  co_return response;
}

Task<Result<OpenedFile>> RemoteMetadataClient::open(std::string path, Duration timeout) {
  return open_at(std::move(path), std::nullopt, timeout);
}

Task<Result<OpenedFile>> RemoteMetadataClient::open_again(std::string path, ChunkId refused, Duration timeout) {
  return open_at(std::move(path), selector_.take_refuser(refused), timeout);
}

Task<Result<OpenedFile>> RemoteMetadataClient::open_at(std::string path, std::optional<net::Target> first,
                                                       Duration timeout) {
  OpenedFile file;
  file.path = path;
  net::LookUpFileRequest request;
  request.path = std::move(path);
  request.follow = request.content = true;
  request.handle = false;
  CO_ASSIGN_OR_RETURN(net::LookUpFileResponse response,
                      co_await look_up(std::move(request), std::move(first), timeout));
  CO_ASSIGN_OR_RETURN(file.inode, decode_record<Inode>(response.inode));
  if (file.inode.manifest) CO_RETURN_IF_ERROR(chunker::validate(*file.inode.manifest));
  file.content = std::move(response.content);
  co_return file;
}

Task<Result<Inode>> RemoteMetadataClient::store_small(std::string path, ByteVector content, Attributes attributes,
                                                      Change change) {
  net::StoreFileRequest request;
  request.path = std::move(path);
  request.content = std::move(content);
  request.attributes = encode(attributes);
  request.conditions = terms_of(change);
  bool named = change.operation.has_value();
  co_return inode_in(co_await call<net::StoreFile>(std::move(request), named, change.timeout));
}

Task<Result<std::vector<Result<Inode>>>> RemoteMetadataClient::store_many(std::vector<SmallFile> files,
                                                                          Duration timeout) {
  net::StoreFilesRequest request;
  bool named = true;
  for (SmallFile& file : files) {
    net::StoreFileRequest& one = request.files.emplace_back();
    one.path = std::move(file.path);
    one.content = std::move(file.content);
    one.attributes = encode(file.attributes);
    one.conditions = terms_of(file.change);
    named = named && file.change.operation.has_value();
  }
  CO_ASSIGN_OR_RETURN(net::StoreFilesResponse response,
                      co_await call<net::StoreFiles>(std::move(request), named, timeout));
  if (response.results.size() != files.size())
    co_return Error(Code::bad_message, "the response has a wrong number of results");
  std::vector<Result<Inode>> results;
  for (net::StoredFileResult& result : response.results) {
    if (result.code == 0) {
      results.push_back(decode_record<Inode>(result.inode));
    } else {
      results.emplace_back(Error(code_from_number(result.code), std::move(result.message)));
    }
  }
  co_return results;
}

Task<Result<net::LocateFileResponse>> RemoteMetadataClient::locate(std::string path, Duration timeout) {
  net::LocateFileRequest request;
  request.path = std::move(path);
  co_return co_await call<net::LocateFile>(std::move(request), true, timeout);
}

Task<Result<OpenedUpload>> RemoteMetadataClient::open_upload(std::string path, std::uint8_t replicas,
                                                             Duration timeout) {
  net::OpenUploadRequest request;
  request.path = std::move(path);
  request.replicas = replicas;
  // If the request is executed twice, the garbage collector aborts the unused upload.
  CO_ASSIGN_OR_RETURN(net::OpenUploadResponse response,
                      co_await call<net::OpenUpload>(std::move(request), true, timeout));
  OpenedUpload opened;
  opened.upload = upload_name(response.upload);
  opened.copies_min = response.copies_min;
  CO_ASSIGN_OR_RETURN(opened.policy, decode<FilePolicy>(response.policy));
  CO_RETURN_IF_ERROR(validate(opened.policy));
  co_return opened;
}

Task<Status> RemoteMetadataClient::renew_upload(UploadKey upload, Duration timeout) {
  net::RenewUploadRequest request;
  request.upload = upload_id(upload);
  co_return status_in(co_await call<net::RenewUpload>(std::move(request), true, timeout));
}

Task<Status> RemoteMetadataClient::add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  net::AddCopiesRequest request;
  request.upload = upload_id(upload);
  for (const StoredCopies& stored : copies) request.copies.push_back(encode(stored));
  co_return status_in(co_await call<net::AddCopies>(std::move(request), true, timeout));
}

Task<Result<Inode>> RemoteMetadataClient::commit(std::string path, CommitOrder order, Change change) {
  change.timeout += time_to_refer(order.manifest);
  net::CommitUploadRequest request;
  request.path = std::move(path);
  request.upload = upload_id(order.upload);
  request.manifest = encode(order.manifest);
  request.keeps_uploads = order.keeps_uploads;
  request.attributes = encode(order.attributes);
  request.conditions = terms_of(change);
  bool named = change.operation.has_value();
  co_return inode_in(co_await call<net::CommitUpload>(std::move(request), named, change.timeout));
}

Task<Result<Inode>> RemoteMetadataClient::edit(std::string path, EditOrder order, Change change) {
  if (order.manifest) change.timeout += time_to_refer(*order.manifest);
  net::EditFileRequest request;
  request.path = std::move(path);
  request.order = encode(order);
  request.conditions = terms_of(change);
  bool named = change.operation.has_value();
  co_return inode_in(co_await call<net::EditFile>(std::move(request), named, change.timeout));
}

Task<Status> RemoteMetadataClient::abort_upload(UploadKey upload, Duration timeout) {
  net::AbortUploadRequest request;
  request.upload = upload_id(upload);
  co_return status_in(co_await call<net::AbortUpload>(std::move(request), true, timeout));
}

std::vector<net::ChunkToken> RemoteMetadataClient::tokens_for(const std::vector<ChunkId>& chunks) {
  std::vector<net::ChunkToken> tokens;
  TokenCache* known = selector_.tokens();
  for (const ChunkId& chunk : chunks) {
    std::optional<net::ChunkToken> token;
    if (known) token = known->find(chunk);
    if (token) tokens.push_back(*token);
  }
  if (tokens.size() != chunks.size()) tokens.clear();
  return tokens;
}

Task<Status> RemoteMetadataClient::refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  net::ReferToChunksRequest request;
  request.upload = upload_id(upload);
  request.tokens = tokens_for(chunks);
  request.chunks = std::move(chunks);
  co_return status_in(co_await call<net::ReferToChunks>(std::move(request), true, timeout));
}

Task<Result<std::vector<std::optional<ChunkRecord>>>> RemoteMetadataClient::find_chunks(std::vector<ChunkId> chunks,
                                                                                        Duration timeout) {
  net::FindChunksRequest request;
  const std::size_t asked = chunks.size();
  request.tokens = tokens_for(chunks);
  request.chunks = chunks;
  std::optional<net::Target> member;
  auto reply = co_await call<net::FindChunks>(std::move(request), true, timeout, &member);
  if (reply.is(Code::expired))
    for (const ChunkId& chunk : chunks) selector_.refused_token(chunk, *member);
  CO_ASSIGN_OR_RETURN(net::FindChunksResponse response, std::move(reply));
  if (response.records.size() != asked)
    co_return Error(Code::bad_message, "the response has a wrong number of chunk records");
  std::vector<std::optional<ChunkRecord>> found(asked);
  for (std::size_t i = 0; i < asked; ++i) {
    if (response.records[i].empty()) continue;
    CO_ASSIGN_OR_RETURN(found[i], decode_record<ChunkRecord>(response.records[i]));
  }
  co_return found;
}

}  // namespace vnetfs::node
