#include "node/server/service/local_metadata_client.h"

namespace vnetfs::node {

Task<Result<OpenedFile>> LocalMetadataClient::open(std::string path, Duration timeout) {
  return service_.open(caller_, std::move(path), FollowSymlinks::yes, true, timeout);
}

Task<Result<Inode>> LocalMetadataClient::store_small(std::string path, ByteVector content, Attributes attributes,
                                                     Change change) {
  return service_.store_small(caller_, std::move(path), std::move(content), std::move(attributes), std::move(change));
}

Task<Result<OpenedUpload>> LocalMetadataClient::open_upload(std::string path, std::uint8_t replicas, Duration timeout) {
  return service_.open_upload(caller_, std::move(path), replicas, timeout);
}

Task<Status> LocalMetadataClient::renew_upload(UploadKey upload, Duration timeout) {
  return service_.chunks().renew_upload(upload, timeout);
}

Task<Status> LocalMetadataClient::add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  for (StoredCopies& stored : copies) stored.by_member = unknown_;
  return service_.copies().add_copies(upload, std::move(copies), timeout);
}

Task<Status> LocalMetadataClient::refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  return service_.copies().refer(upload, std::move(chunks), timeout);
}

Task<Result<Inode>> LocalMetadataClient::commit(std::string path, CommitRequest order, Change change) {
  return service_.commit(caller_, std::move(path), std::move(order), std::move(change));
}

Task<Result<Inode>> LocalMetadataClient::edit(std::string path, EditRequest order, Change change) {
  return service_.edit(caller_, std::move(path), std::move(order), std::move(change));
}

Task<Status> LocalMetadataClient::abort_upload(UploadKey upload, Duration timeout) {
  return service_.chunks().abort_upload(upload, timeout);
}

Task<Result<std::vector<std::optional<ChunkRecord>>>> LocalMetadataClient::find_chunks(std::vector<ChunkId> chunks,
                                                                                       Duration timeout) {
  return service_.chunks().find(std::move(chunks), timeout);
}

}  // namespace vnetfs::node
