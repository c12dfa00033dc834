// Metadata operations for storing and fetching on the member itself.
#pragma once

#include "node/server/service/file_service.h"

namespace vnetfs::node {

class LocalMetadataClient final : public MetadataClient {
 public:
  // `unknown`: what is stored may contain content that the caller may not read.
  LocalMetadataClient(FileService& service, Caller caller, bool unknown = false)
      : service_(service), caller_(std::move(caller)), unknown_(unknown) {}

  Task<Result<OpenedFile>> open(std::string path, Duration timeout) override {
    return service_.open(caller_, std::move(path), FollowSymlinks::yes, true, timeout);
  }
  Task<Result<Inode>> store_small(std::string path, ByteVector content, Attributes attributes, Change change) override {
    return service_.store_small(caller_, std::move(path), std::move(content), std::move(attributes), std::move(change));
  }
  Task<Result<OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) override {
    return service_.open_upload(caller_, std::move(path), replicas, timeout);
  }
  Task<Result<OpenedUpload>> open_direct(std::string path, UploadKind kind, bool, Duration timeout) override {
    return service_.open_direct(caller_, std::move(path), kind, timeout);
  }
  Task<Status> renew_upload(UploadKey upload, Duration timeout) override {
    return service_.chunks().renew_upload(upload, timeout);
  }
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) override {
    for (StoredCopies& stored : copies) stored.by_member = unknown_;
    return service_.copies().add_copies(upload, std::move(copies), timeout);
  }
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) override {
    return service_.copies().refer(upload, std::move(chunks), timeout);
  }
  Task<Result<Inode>> commit(std::string path, CommitRequest request, Change change) override {
    return service_.commit(caller_, std::move(path), std::move(request), std::move(change));
  }
  Task<Result<Inode>> edit(std::string path, EditRequest request, Change change) override {
    return service_.edit(caller_, std::move(path), std::move(request), std::move(change));
  }
  Task<Status> abort_upload(UploadKey upload, Duration timeout) override {
    return service_.chunks().abort_upload(upload, timeout);
  }
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                    Duration timeout) override {
    return service_.chunks().find(std::move(chunks), timeout);
  }

 private:
  FileService& service_;
  const Caller caller_;
  const bool unknown_;
};

}  // namespace vnetfs::node
