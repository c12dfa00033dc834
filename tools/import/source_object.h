// One object or version in the other store.
#pragma once

#include "node/client/transfer/stream.h"
#include "node/gateway/http/pooled_digests.h"
#include "node/gateway/objects/object_metadata.h"
#include "tools/import/job.h"

namespace vnetfs::importer {

class SourceObject final : public node::ByteSource {
 public:
  // The arguments must outlive it.
  SourceObject(Job& job, const s3_client::ListedObject& listed) : job_(job), listed_(listed) {}

  // Requests the object with GET, or with HEAD if the content is not needed. Fails if the object has changed since it
  // was listed.
  Task<Status> open(std::string method);
  // Continues a broken transfer. Fails with `damaged` instead of ending if the content does not match the ETag.
  Task<Result<node::Piece>> read(MutableBytes into) override;

  const std::vector<node::Xattr>& metadata() const { return metadata_; }
  const node::LockChange& lock() const { return lock_; }
  gateway::ContentLabels labels() const;
  bool is_verified() const { return digests_.has_value(); }
  // What its copy will lack.
  const std::vector<const char*>& differences() const { return differences_; }

 private:
  s3_client::Request request_for(std::string method) const;
  Task<Status> send(std::string method);
  Task<Status> read_tags();
  Task<Status> read_acl();
  void note_storage(const http::HttpRequest& head);
  Task<Status> find_parts();
  Task<Status> find_part(std::size_t index);
  Task<Status> receive();
  void begin_part();
  Task<Status> end_part();

  Job& job_;
  const s3_client::ListedObject& listed_;
  std::optional<http::Exchange> exchange_;
  ByteView unread_;
  std::uint64_t offset_ = 0;
  std::vector<node::Xattr> metadata_;
  node::LockChange lock_;
  std::vector<const char*> differences_;
  std::optional<gateway::ObjectChecksum> checksum_;
  std::vector<gateway::PartChecksum> parts_;  // empty if it was stored in one piece, or they are unknown

  std::optional<gateway::PooledDigests> digests_;  // of the present part
  http::Digest* md5_ = nullptr;                    // among them; null after the last part
  ByteVector part_digests_;
  std::size_t parts_begun_ = 0;
  std::uint64_t part_end_ = 0;
};

}  // namespace vnetfs::importer
