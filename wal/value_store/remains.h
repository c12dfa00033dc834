// What is left of a value that may be damaged.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "wal/value_store/format.h"

namespace vnetfs::wal::values {

enum class BlockState : std::uint8_t {
  damaged,    // it is unreadable in part, or fails its checksum
  unchecked,  // it is readable, but its checksum is lost
  intact,
};

// If the header of the record is lost, no block is `intact`, the form is 0, and other bytes may follow the value.
struct Remains {
  std::uint16_t form = 0;
  Buffer bytes;
  std::vector<BlockState> blocks;  // for each kChunkCheckBlock bytes
};

// Verifies and decrypts each block by itself. `prefix` and `value` have the sizes that the header names.
Remains remains_of(const RecordHeader& header, ByteView prefix, Buffer value, const Cipher* cipher);

}  // namespace vnetfs::wal::values
