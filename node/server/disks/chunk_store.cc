#include "node/server/disks/chunk_store.h"

#include "chunker/form.h"
#include "chunker/unpack.h"
#include "node/model/schema/value_form.h"

namespace vnetfs::node {

bool is_chunk(const ChunkId& id, std::uint16_t form, ByteView stored) {
  if (is_shard(form)) {
    auto shard = chunker::check_shard(stored);
    return shard.ok() && shard_form(shard->layout, shard->index) == form && value_id(shard->chunk, form) == id;
  }
  auto header = chunker::decode_header(stored);
  return header.ok() && chunker::check_stored(id, header->form(), stored).ok();
}

}  // namespace vnetfs::node
