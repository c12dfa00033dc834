// Stores a stream as a file. A small file takes a single request. Otherwise chunks are made durable on their owners
// before one commit gives the file its new content. A file of one chunk needs no other commit (direct_upload.h).
//
// Also changes files in place. Several clients may change a file at the same time: each change is applied to the
// content that the file has when the change is committed.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/event.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "chunker/manifest_builder.h"
#include "chunker/pipeline.h"
#include "node/client/transfer/chunk_sender.h"
#include "node/client/transfer/stream.h"
#include "node/client/transfer/transfer_memory.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::node {

// How long a failed store tries to abort its upload; otherwise the garbage collector does it.
inline constexpr Duration kAbortTimeout = seconds(2);

struct StoreOptions {
  Attributes attributes;  // for a new file; the time of modification also applies to a replaced one
  FileTime written = 0;   // the time of modification for a change within a file; 0: that of the commit
  Change change;
  std::uint8_t replicas = 0;  // copies of each chunk; 0: the directory's policy
  Duration record_timeout = seconds(30);
  // Memory for chunks that are not durable yet. A batch takes at most half of it.
  std::size_t window_bytes = 48 * kMiB;
  std::size_t pipeline_bytes = 32 * kMiB;
  TransferMemory* memory = nullptr;           // narrows both to a single chunk if it has nothing to spare; may be null
  std::uint64_t expected_bytes = UINT64_MAX;  // of the source, at most; a short one needs less memory and commits
  Duration renew_every = seconds(10);
  // A batch is closed after this time even if it is small, so that a slow source's chunks are recorded. Checked on each
  // renewal and with each chunk.
  Duration batch_lasts = seconds(40);
  SendOptions send;  // the code and the numbers of copies are set from the policy

  StoreOptions() {}
};

// A range of an existing file.
struct SourceRange {
  std::string path;
  std::uint64_t version = 0;  // of the file
  std::uint64_t offset = 0, length = 0;
};

// One atomic change of a file's content. Applied in this order: resize, then holes, then ranges.
struct FileEdit {
  struct Range {
    std::uint64_t offset = 0;
    Buffer bytes;
  };
  std::optional<std::uint64_t> size;  // truncate or extend to this size
  std::uint64_t size_min = 0;         // extend to at least this size, as posix_fallocate() does
  std::vector<FileRange> holes;       // punched; what lies beyond the end of the file is ignored
  std::vector<Range> ranges;          // by offset, without overlaps
  bool append = false;     // the single range is written at the end of the file, wherever that is when it is committed
  bool create = false;     // create a missing file, with the attributes of the options
  bool in_chunks = false;  // store the file in chunks from now on, however small it is; needs a range
};

class UploadRun;

class Storer {
 public:
  Storer(Env& env, MetadataClient& files, ChunkHolders& holders) : env_(env), files_(files), holders_(holders) {}

  Task<Result<Inode>> store(std::string path, ByteSource& source, StoreOptions options);
  // The same for a source whose length is known.
  Task<Result<Inode>> store(std::string path, MemorySource& source, StoreOptions options);
  // Stores ranges of existing files, one after another, as the content of a new one. Their chunks are used again, so
  // hardly any data is transferred. `stale` if a file has another version.
  Task<Result<Inode>> join(std::string path, std::vector<SourceRange> ranges, StoreOptions options);
  // Overwrites the file from `offset` on with the source's bytes, extending the file if necessary; a gap after the old
  // end becomes a hole. Only the new bytes are transferred. Several clients may write at the same time.
  static constexpr std::uint64_t kAtEnd = UINT64_MAX;  // as offset: append; creates a missing file
  Task<Result<Inode>> write(std::string path, std::uint64_t offset, ByteSource& source, StoreOptions options);

  // Like write(), with a range of another file, by reference as in join().
  Task<Result<Inode>> write_range(std::string path, std::uint64_t offset, SourceRange source, StoreOptions options);
  // `path`: a path or a file's handle. Returns the inode after the change. Other clients that write at the same time
  // cause no error; the conditions in `options` are those of the caller only.
  Task<Result<Inode>> apply(std::string path, FileEdit edit, StoreOptions options);

  const SendStats& stats() const { return stats_; }

 private:
  using AddContent = std::function<Task<Result<chunker::Manifest>>(UploadRun&)>;
  // Resets the statistics, and gives the change an operation id if it has none.
  void begin(Change& change);
  // Opens an upload, has `add` make the content durable, and commits it: as the new bytes of `edit`, or else as the
  // whole file.
  Task<Result<Inode>> upload(std::string path, AddContent add, StoreOptions options, std::optional<EditRequest> edit);
  Task<Result<chunker::Manifest>> add_ranges(UploadRun& run, std::vector<SourceRange> ranges, Duration timeout);

  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
  SendStats stats_;
};

// One upload: takes chunks, and records them batch by batch. Call stop() before it is destroyed.
class UploadRun {
 public:
  UploadRun(Env& env, MetadataClient& files, ChunkHolders& holders, OpenedUpload upload, const StoreOptions& options);
  ~UploadRun();

  // Waits for space in the window. Returns the error of an earlier chunk, if any.
  Task<Status> add(chunker::StoredChunk chunk);
  // Cuts the source's bytes into chunks and adds them. The extents, from file offset `offset`, go to `extents`
  // or to `builder`.
  Task<Status> add_stream(ByteVector first, std::uint64_t hole, ByteSource& source, std::uint64_t offset,
                          std::vector<chunker::Extent>* extents, chunker::ManifestBuilder* builder);
  Task<Status> add_nodes(std::vector<chunker::ManifestNode> nodes);
  // Adds all bytes of a stream, and returns their manifest when they are durable. `offset`: where they begin in their
  // file, which determines where chunks begin.
  Task<Result<chunker::Manifest>> add_all(StreamPrefix prefix, ByteSource& source, std::uint64_t offset);
  // Returns when everything that was added is durable and recorded.
  Task<Status> finish();
  Task<void> stop();
  const OpenedUpload& opened() const { return upload_; }
  const SendStats& stats() const { return sender_.stats(); }

 private:
  struct Batch;
  Task<void> stage(PendingChunk& pending);
  Status close_batch();
  Task<void> record_batch(std::unique_ptr<Batch> batch);
  Task<Status> sync_and_record(Batch& batch);
  void leave_window(Batch& batch);
  Task<Status> gather(Batch& batch);
  Task<Status> record(const Batch& batch);
  Task<void> renew();
  Task<Status> wait_for_memory();
  bool try_hold_memory();
  Task<Status> feed(chunker::Pipeline& pipeline, ByteVector first, ByteSource& source, std::uint64_t& hole);
  Task<void> produce(chunker::Pipeline& pipeline, ByteVector first, ByteSource& source, std::uint64_t& hole,
                     Status& status);
  void fail(Error error);

  Env& env_;
  MetadataClient& files_;
  const OpenedUpload upload_;
  const StoreOptions options_;
  ChunkSender sender_;
  Semaphore window_;
  const chunker::Pipeline* pipeline_ = nullptr;  // while a stream is added
  std::unique_ptr<Batch> batch_;
  static constexpr std::size_t kKnownMax = 64 * 1024;
  LruCache<ChunkId, bool> known_{kKnownMax};  // recently sent by this upload
  Status status_;
  std::set<Batch*> closed_batches_;
  Event changed_;
  TaskGroup renewing_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
