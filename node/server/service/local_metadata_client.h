// Metadata operations for storing and fetching on the member itself.
#pragma once

#include "node/server/service/file_service.h"

namespace vnetfs::node {

class LocalMetadataClient final : public MetadataClient {
 public:
  // `unknown`: what is stored may contain content that the caller may not read.
  LocalMetadataClient(FileService& service, Caller caller, bool unknown = false)
      : service_(service), caller_(std::move(caller)), unknown_(unknown) {}

  Task<Result<OpenedFile>> open(std::string path, Duration timeout) override;
  Task<Result<Inode>> store_small(std::string path, ByteVector content, Attributes attributes, Change change) override;
  Task<Result<OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) override;
  Task<Status> renew_upload(UploadKey upload, Duration timeout) override;
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) override;
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) override;
  Task<Result<Inode>> commit(std::string path, CommitRequest order, Change change) override;
  Task<Result<Inode>> edit(std::string path, EditRequest order, Change change) override;
  Task<Status> abort_upload(UploadKey upload, Duration timeout) override;
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                    Duration timeout) override;

 private:
  FileService& service_;
  const Caller caller_;
  const bool unknown_;
};

}  // namespace vnetfs::node
