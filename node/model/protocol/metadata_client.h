// The metadata operations that storing and fetching files need: names, uploads and chunk records. Implemented over the
// network (node/client/remote/) and, on a member itself, directly (node/server/service/).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "node/model/protocol/change.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/protocol/edit_request.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

struct OpenedFile {
  Inode inode;
  std::optional<ByteVector> content;  // of a small file, or the encoded patches of a file in chunks
  // The path or handle by which it was opened, and can be opened again when its tokens are not valid any more.
  std::string path;
};

// Where the records of a direct upload go.
struct DirectPlace {
  DirectTerms terms;
  std::uint32_t partitions = 0, partition = 0;  // that of the file's entry
  // If set, the same applies to all files in this part of the directory.
  std::optional<Part> part;
  VORTEX_FIELDS(terms, partitions, partition, part)
};

// An upload has a record, unless it is direct. The directories above an object need not exist then. For the
// buffered entries of a directory, the path is that of the directory and a slash.
enum class UploadKind : std::uint8_t { recorded, direct_file, direct_object, direct_entries };
constexpr UploadKind max_enum_value(UploadKind) { return UploadKind::direct_entries; }

struct OpenedUpload {
  UploadKey upload;
  FilePolicy policy;
  Redundancy required;  // of durable copies: as the policy says, unless the cluster is too small for that
  std::optional<std::uint64_t> bytes_max;  // of a quota: a longer stream could fill the disks, and never be committed
  TenantTag tenant;                        // not part of messages
  std::optional<DirectPlace> direct;       // in place of `upload`
  VORTEX_FIELDS(upload, policy, required, kExtensions, bytes_max, direct)
};

// What reading chunks needs.
class ChunkLocator {
 public:
  virtual ~ChunkLocator() = default;
  virtual Task<Result<OpenedFile>> open(std::string path, Duration timeout) = 0;
  // Opens the file again to renew its tokens. If the token for this chunk was refused, the member that refused it
  // issues the new ones.
  virtual Task<Result<OpenedFile>> open_again(std::string path, ChunkId, Duration timeout) {
    return open(std::move(path), timeout);
  }
  // Has the file's write log compacted, since reading around it has cost as much. Does not wait for that.
  virtual Task<Status> report_scattered(std::string, Duration) { co_return Status(); }
  // Keeps the chunks that changes in place replace in this file (node/model/schema/read_hold.h). Does not wait for
  // that.
  virtual void renew_read_hold(const Id&) {}
  // One result for each chunk; nothing for a chunk without a record.
  virtual Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                            Duration timeout) = 0;
};

inline constexpr std::size_t kReferredAtOnce = 256;

class MetadataClient : public ChunkLocator {
 public:
  // `too_large` when the directory's policy does not allow inline content of this size.
  virtual Task<Result<Inode>> store_small(std::string path, ByteVector content, Attributes attributes,
                                          Change change) = 0;
  // `replicas`: copies of each chunk, 0 for the directory's policy. `too_few_nodes` when the cluster has fewer nodes.
  virtual Task<Result<OpenedUpload>> open_upload(std::string path, std::uint8_t replicas, Duration timeout) = 0;
  // Changes nothing. The result may be that for another file a moment ago, unless it has to be `fresh`.
  virtual Task<Result<OpenedUpload>> open_direct(std::string path, UploadKind kind, bool fresh, Duration timeout) = 0;
  virtual Task<Status> renew_upload(UploadKey upload, Duration timeout) = 0;
  virtual Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) = 0;
  // Adds up to kReferredAtOnce chunks of files that were opened recently to the upload, without sending them. `expired`
  // or `not_found` when a file must be opened again.
  virtual Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) = 0;
  virtual Task<Result<Inode>> commit(std::string path, CommitRequest request, Change change) = 0;
  // Changes a part of the file. Concurrent changes do not make it fail.
  virtual Task<Result<Inode>> edit(std::string path, EditRequest request, Change change) = 0;
  virtual Task<Status> abort_upload(UploadKey upload, Duration timeout) = 0;
};

}  // namespace vnetfs::node
