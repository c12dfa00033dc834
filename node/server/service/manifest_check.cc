// Whether an upload has stored what a manifest names. Otherwise a client could read any chunk whose id it knows, by
// committing a file that contains it.
#include "node/server/references/chunk_records.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

namespace {

Error not_stored() {
  return Error(Code::permission_denied,
               "permission denied: the file would contain chunks that were not stored with it; store it again");
}

Task<Status> check_reference(ChunkRecords& chunks, ChunkId chunk, Id upload, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const bool stored, co_await chunks.refers(chunk, upload, timeout));
  if (!stored) co_return not_stored();
  co_return Status();
}

// The client does not renew the upload any more when it commits it.
Task<Status> check_and_renew(ChunkRecords& chunks, ChunkId chunk, UploadKey upload, Instant& renewed,
                             Duration timeout) {
  CO_RETURN_IF_ERROR(co_await chunks.renew_if_due(upload, renewed, timeout));
  co_return co_await check_reference(chunks, chunk, upload.id, timeout);
}

// Reads no other nodes than those that the upload has stored.
class StoredNodes final : public chunker::NodeSource {
 public:
  StoredNodes(ChunkRecords& chunks, chunker::NodeSource& nodes, Id upload, Duration timeout)
      : chunks_(chunks), nodes_(nodes), upload_(upload), timeout_(timeout) {}

  Task<Result<ByteVector>> load(ChunkId node) override {
    CO_RETURN_IF_ERROR(co_await check_reference(chunks_, node, upload_, timeout_));
    co_return co_await nodes_.load(node);
  }

 private:
  ChunkRecords& chunks_;
  chunker::NodeSource& nodes_;
  const Id upload_;
  const Duration timeout_;
};

}  // namespace

// `permission_denied` if the upload has no reference to one of the chunks, whether that chunk exists or not.
Task<Status> FileService::check_manifest(const Caller& caller, chunker::Manifest manifest, UploadKey upload,
                                         Duration timeout) {
  const Path everything;
  if (caller.may_all(Permission::read, everything)) co_return Status();
  StoredNodes stored(chunks_, edited_nodes_, upload.id, timeout);
  Instant renewed = env_.now();
  ManifestWalk walk(env_, stored,
                    [&](ChunkId chunk) { return check_and_renew(chunks_, chunk, upload, renewed, timeout); });
  CO_RETURN_IF_ERROR(co_await walk.run(std::move(manifest)));
  if (walk.missing() > 0) co_return not_stored();
  co_return Status();
}

}  // namespace vnetfs::node
