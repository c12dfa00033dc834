// What scans count of the chunks of a partition.
#pragma once

#include <cstdint>

#include "net/messages/status.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

// `bytes` is the sum of the stored sizes, each chunk once.
struct ReplicationCounts : net::ChunkCounts {
  std::uint64_t below_policy = 0;     // not under-replicated, but only because there are fewer nodes than copies wanted
  std::size_t copies_wanted = 0;      // the highest number of copies that a chunk should have
  std::uint8_t copies_required = 0;   // the highest min-replicas of a directory
  std::uint64_t bytes_condemned = 0;  // all copies of chunks without references
  std::uint64_t bytes_to_encode = 0;  // all copies that shards are about to replace
  std::uint64_t unreadable = 0;       // records
  net::FailureTolerance tolerance;
  net::FailureTolerance degraded;  // of chunks that tolerate less than their own number of copies could
  void add(const ReplicationCounts& other);
};

struct ReplicationAssessment;
// For a chunk that is in use.
void count_chunk(const ChunkRecord& record, const ReplicationAssessment& need, ReplicationCounts& totals);

// What the copies of a coded chunk would occupy beyond all its shards. Zero for other chunks.
std::uint64_t bytes_saved(const ChunkRecord& record);

}  // namespace vnetfs::node
