// Gives a file its content, and its attributes in the same step.
#pragma once

#include <functional>
#include <string>

#include "node/client/remote/client_parts.h"
#include "node/client/transfer/storer.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/objects/object_cipher.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_target.h"
#include "node/gateway/objects/versioned_tree.h"

namespace vnetfs::gateway {

// Options for storing a new object. `size`: of its content, if it is known; small ones need less memory.
node::StoreOptions object_options(node::ClientParts& client, std::optional<std::uint64_t> size);

// What a file keeps when its content is replaced.
struct PreservedAttributes {
  std::optional<std::uint64_t> version;  // of the file that has them; nothing if there is none
  std::vector<node::Xattr> xattrs;
};

// The metadata operations of one store.
class ObjectWriter final : public node::MetadataClient {
 public:
  // `labels` is called when the content is complete. `memory`: bytes for objects that are stored in chunks.
  ObjectWriter(node::ClientParts& client, RequestMemory memory, std::function<ContentLabels()> labels);

  // For an object of S3: the target replaces the path and the conditions of the store, and creates directories. It must
  // outlive the writer.
  void use_target(ObjectTarget& target) { target_ = &target; }
  // For a part of a multipart upload, or for the object: the directory of the parts.
  void share_upload(std::string parts_in) { parts_in_ = std::move(parts_in); }
  // Makes the writer wait for memory, which suits a client that cannot send its content again after `busy`.
  void wait_for_memory(Duration timeout) { memory_.wait_until(client_.env.now() + timeout); }
  // The content comes from other files, and reading them takes memory, too.
  void read_from_files() { memory_.add_overhead(kChunkSizeMax); }
  // `find` is called before the content is committed, and again if the file has changed until then.
  using FindPreserved = std::function<Task<Result<PreservedAttributes>>()>;
  void keep_attributes(FindPreserved find) { find_preserved_ = std::move(find); }
  // With a cipher, store() encrypts the content as the part with this number; the ranges of join() must be encrypted
  // with it already. Both encrypt the checksums.
  void use_cipher(std::optional<ObjectCipher> cipher, unsigned part = 0) {
    cipher_ = std::move(cipher);
    part_ = part;
  }
  // As the client gets them, when the content is complete.
  ContentLabels labels() const;

  Task<Result<node::Inode>> store(std::string path, node::ByteSource& content, node::StoreOptions options);
  // The same with ranges of other files as the content, by reference.
  Task<Result<node::Inode>> join(std::string path, std::vector<node::SourceRange> ranges, node::StoreOptions options);
  // Writes into a file at an offset, like Storer::write().
  Task<Result<node::Inode>> write(std::string path, std::uint64_t offset, node::ByteSource& content,
                                  node::StoreOptions options);

  Task<Result<node::OpenedFile>> open(std::string path, Duration timeout) override;
  Task<Result<node::OpenedFile>> open_again(std::string path, ChunkId refused, Duration timeout) override;
  Task<Result<node::Inode>> store_small(std::string path, ByteVector content, node::Attributes attributes,
                                        node::Change change) override;
  Task<Result<node::OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) override;
  Task<Result<node::OpenedUpload>> open_direct(std::string path, node::UploadKind kind, bool fresh,
                                               Duration timeout) override;
  Task<Status> renew_upload(node::UploadKey upload, Duration timeout) override;
  Task<Status> add_copies(node::UploadKey upload, std::vector<node::StoredCopies> copies, Duration timeout) override;
  Task<Status> refer(node::UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) override;
  Task<Result<node::Inode>> commit(std::string path, node::CommitRequest request, node::Change change) override;
  Task<Result<node::Inode>> edit(std::string path, node::EditRequest request, node::Change change) override;
  Task<Status> abort_upload(node::UploadKey upload, Duration timeout) override;
  Task<Result<std::vector<std::optional<node::ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                          Duration timeout) override;

 private:
  void label(node::Attributes& attributes, const chunker::Etag& content) const;
  void adapt_to_crowd(node::FilePolicy& policy) const;
  // These repeat `send` while other clients interfere.
  using Send = std::function<Task<Result<node::Inode>>(const std::string& path, const node::Change&)>;
  Task<Result<node::Inode>> commit_with(std::string path, node::Change change, node::Attributes& attributes, Send send);
  Task<Result<node::Inode>> commit_to_path(std::string path, node::Change change, node::Attributes& attributes,
                                           Send send);
  Task<Result<node::Inode>> commit_to_target(node::Change change, node::Attributes& attributes, Send send);

  node::ClientParts& client_;
  node::MetadataClient& files_;
  SharedTransferMemory memory_;
  const std::function<ContentLabels()> labels_;
  ObjectTarget* target_ = nullptr;
  std::string parts_in_;
  FindPreserved find_preserved_;
  std::optional<ObjectCipher> cipher_;
  unsigned part_ = 0;
  std::optional<EncryptingSource> encrypted_;
};

}  // namespace vnetfs::gateway
