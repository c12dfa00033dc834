#include "node/server/service/manifest_check.h"

#include "node/model/protocol/refer_time.h"

namespace vnetfs::node {

namespace {

Error not_stored() {
  return Error(Code::permission_denied,
               "permission denied: the file would contain chunks that were not stored with it; store it again");
}

Task<Status> check_reference(ChunkRecords* chunks, ChunkId chunk, Id upload, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const bool stored, co_await chunks->refers(chunk, upload, timeout));
  if (!stored) co_return not_stored();
  co_return Status();
}

// The client does not renew the upload any more when it commits it.
Task<Status> check_and_renew(Env* env, ChunkRecords* chunks, ChunkId chunk, UploadKey upload, Instant* renewed,
                             Duration timeout) {
  if (env->now() - *renewed > kRenewUploadEvery) {
    *renewed = env->now();
    Status heard = co_await chunks->renew_upload(upload, timeout);
    if (heard.is(Code::expired) || heard.is(Code::cancelled)) co_return heard;
  }
  co_return co_await check_reference(chunks, chunk, upload.id, timeout);
}

// Reads no other nodes than those that the upload has stored.
class StoredNodes final : public chunker::NodeSource {
 public:
  StoredNodes(ChunkRecords& chunks, chunker::NodeSource& nodes, Id upload, Duration timeout)
      : chunks_(chunks), nodes_(nodes), upload_(upload), timeout_(timeout) {}

  Task<Result<ByteVector>> load(ChunkId node) override {
    CO_RETURN_IF_ERROR(co_await check_reference(&chunks_, node, upload_, timeout_));
    co_return co_await nodes_.load(node);
  }

 private:
  ChunkRecords& chunks_;
  chunker::NodeSource& nodes_;
  const Id upload_;
  const Duration timeout_;
};

}  // namespace

Task<Status> check_stored(Env& env, ChunkRecords& chunks, chunker::NodeSource& nodes, chunker::Manifest manifest,
                          UploadKey upload, Duration timeout) {
  StoredNodes stored(chunks, nodes, upload.id, timeout);
  ChunkRecords* records = &chunks;
  Env* at = &env;
  Instant begun = env.now();
  Instant* renewed = &begun;
  ManifestWalk walk(env, stored, [at, records, upload, renewed, timeout](ChunkId chunk) {
    return check_and_renew(at, records, chunk, upload, renewed, timeout);
  });
  CO_RETURN_IF_ERROR(co_await walk.run(std::move(manifest)));
  if (walk.missing() > 0) co_return not_stored();
  co_return Status();
}

}  // namespace vnetfs::node
