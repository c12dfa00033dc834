#include "node/server/disks/chunk_store.h"

#include "chunker/form.h"
#include "chunker/unpack.h"
#include "node/model/schema/value_form.h"

namespace vnetfs::node {

namespace {

bool describes_value(const Result<chunker::ShardHeader>& shard, const Id& value, ValueForm form) {
  return shard.ok() && shard_form(shard->layout, shard->index) == form && value_id(shard->chunk, form) == value;
}

}  // namespace

bool is_intact_shard(const Id& value, std::uint16_t form, Buffer& shard) {
  shard.keep_block_checksums();
  return describes_value(chunker::check_shard(shard, shard.block_checksums()), value, form);
}

bool is_chunk(const ChunkId& id, std::uint16_t form, ByteView stored) {
  if (is_shard(form)) return describes_value(chunker::check_shard(stored), id, form);
  auto header = chunker::decode_header(stored);
  return header.ok() && chunker::check_stored(id, header->form(), stored).ok();
}

}  // namespace vnetfs::node
