// A chunk store holds copies and shards of chunks. The form of a value tells which, and with the id of the chunk it
// gives the id of the value. So a node can hold a shard beside a copy, and a put never meets another shard.
#pragma once

#include <cstdint>

#include "chunker/shard.h"

namespace vnetfs::node {

// Bit 0: the chunk is compressed. Of a shard, bits 1 to 4 are its index, 5 to 8 are k, and 9 to 12 are m.
using ValueForm = std::uint16_t;
// Copies of one chunk may differ in this, since the chunk id is the hash of the content.
inline constexpr ValueForm kFormCompressed = 1;
static_assert(chunker::kShardsMax <= 16);

inline ValueForm form_of(const chunker::ChunkHeader& header) { return header.plain() ? 0 : kFormCompressed; }

inline ValueForm shard_form(const chunker::StripeLayout& layout, int index) {
  return static_cast<ValueForm>(int(layout.compressed) | index << 1 | layout.code.data << 5 | layout.code.parity << 9);
}
constexpr bool is_shard(ValueForm form) { return (form >> 5 & 15) != 0; }
constexpr int shard_index(ValueForm form) { return form >> 1 & 15; }
constexpr chunker::CodePolicy shard_code(ValueForm form) {
  return {static_cast<std::uint8_t>(form >> 5 & 15), static_cast<std::uint8_t>(form >> 9 & 15)};
}
// What holders and drops record of a form: zero for any copy.
constexpr ValueForm shard_of(ValueForm form) { return is_shard(form) ? form : 0; }

// The id of a shard differs from that of its chunk in the last two bytes, so both belong to the same partition.
inline Id value_id(ChunkId chunk, ValueForm form) {
  chunk.bytes[30] ^= static_cast<std::uint8_t>(shard_of(form) >> 8);
  chunk.bytes[31] ^= static_cast<std::uint8_t>(shard_of(form));
  return chunk;
}
inline ChunkId chunk_of(const Id& value, ValueForm form) { return value_id(value, form); }

}  // namespace vnetfs::node
