// Single blocks of a checkpoint, for readers that continue after a damaged one.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"

namespace vnetfs::wal {

struct CheckpointBlock {
  ByteView payload;
  std::uint64_t label = 0;
  bool last = false;
};

// Nothing unless `bytes` are the intact block with this number, counted from 0.
std::optional<CheckpointBlock> decode_checkpoint_block(ByteView bytes, std::uint64_t number);

}  // namespace vnetfs::wal
