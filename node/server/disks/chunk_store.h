// The node's chunk store: a value store with copies and shards of chunks.
#pragma once

#include "wal/value_store/store.h"

namespace vnetfs::node {

using ChunkStore = wal::values::ValueStore;
using ChunkStoreOptions = wal::values::ValueStoreOptions;
using Chunk = wal::values::Value;
using wal::values::CopyNumber;
using wal::values::kValueBytesMax;
using wal::values::PutResult;

// True when `stored` is a valid stored form of the chunk `id`, which takes a SHA-256; or, by `form`, an intact shard
// with this value id. May be called on any thread.
bool is_chunk(const ChunkId& id, std::uint16_t form, ByteView stored);
// The same for a shard. Computes its block checksums unless it has them, and keeps them for the store.
bool is_intact_shard(const Id& value, std::uint16_t form, Buffer& shard);

}  // namespace vnetfs::node
