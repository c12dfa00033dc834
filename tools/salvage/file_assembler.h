// Puts the content of files together from chunks, small contents and patches.
#pragma once

#include <vector>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/write_log.h"
#include "tools/remote/progress.h"
#include "tools/salvage/content_sink.h"
#include "tools/salvage/report.h"
#include "tools/salvage/tiered_chunks.h"

namespace vnetfs::salvage {

// Calls may overlap; they share one limit for the chunks in memory. Without a sink, they only look whether
// the chunks have copies. They fail only if the file cannot be written, or if cancelled.
class FileAssembler {
 public:
  // The arguments must outlive it.
  FileAssembler(Env& env, const ChunkCopies& chunks, TieredChunks& tiers, DamageList& damage, ScratchSpace& scratch,
                remote::Progress& progress)
      : env_(env),
        chunks_(chunks),
        tiers_(tiers),
        damage_(damage),
        progress_(progress),
        used_(scratch),
        window_(env.loop(), kChunksAtOnce) {}

  // `record`: the content record of the file, if it has one. The references must outlive the call.
  Task<Result<Outcome>> write_file(const node::Inode& inode, Result<ByteVector> record, ContentSink* to,
                                   bool lacks_edits);
  Task<Result<Outcome>> write_chunk(ChunkId chunk, ContentSink* to);
  // Whether a file has needed the chunk.
  bool used(const ChunkId& chunk) const { return used_.find(chunk.bytes).has_value(); }

 private:
  static constexpr std::size_t kChunksAtOnce = 16;
  struct Job;

  Task<Status> write_records(Job& job, std::uint8_t level, std::vector<chunker::Record> records, std::uint64_t offset);
  Task<Status> write_all(Job& job, std::vector<chunker::FileExtent> extents);
  // Returns whether all of the log's index was found.
  Task<Result<bool>> write_with_log(Job& job, const node::Inode& inode, node::WriteLog log);
  Task<ByteVector> read_range(const std::vector<chunker::FileExtent>& extents, ByteRange range);
  Task<void> write_extents(Job& job, std::vector<chunker::FileExtent> extents, Permit permit);
  Task<ChunkContent> read(ChunkId chunk);

  Env& env_;
  const ChunkCopies& chunks_;
  TieredChunks& tiers_;
  DamageList& damage_;
  remote::Progress& progress_;
  ScratchMap used_;
  Semaphore window_;
};

}  // namespace vnetfs::salvage
