// The node's chunk store: a value store whose ids are chunk ids.
#pragma once

#include "wal/value_store/store.h"

namespace vnetfs::node {

using ChunkStore = wal::values::ValueStore;
using ChunkStoreOptions = wal::values::ValueStoreOptions;
using Chunk = wal::values::Value;
using wal::values::CopyNumber;
using wal::values::kValueBytesMax;
using wal::values::PutResult;

// True when `stored` is a valid stored form of the chunk `id`. Computes SHA-256; may be called on any thread.
bool is_chunk(const ChunkId& id, std::uint16_t form, ByteView stored);

}  // namespace vnetfs::node
