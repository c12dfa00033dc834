// How a member itself finds chunks: with the cluster's records. It needs no tokens, so it never opens a file for that.
#pragma once

#include "node/model/protocol/metadata_client.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

class RecordLocator final : public ChunkLocator {
 public:
  explicit RecordLocator(ChunkRecords& chunks) : chunks_(chunks) {}

  Task<Result<OpenedFile>> open(std::string, Duration) override {
    co_return Error(Code::unsupported, "members read chunks without opening their file");
  }
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks,
                                                                    Duration timeout) override {
    return chunks_.find(std::move(chunks), timeout);
  }

 private:
  ChunkRecords& chunks_;
};

}  // namespace vnetfs::node
