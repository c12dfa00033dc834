#include "node/client/transfer/holder_reads.h"

#include <algorithm>

namespace vnetfs::node {

std::size_t total_size(const Buffers& buffers) {
  std::size_t size = 0;
  for (const Buffer& buffer : buffers) size += buffer.size();
  return size;
}

Buffer concatenate(const Buffers& buffers) {
  if (buffers.size() == 1) return buffers.front();
  Buffer all = Buffer::allocate(total_size(buffers));
  std::uint8_t* to = all.writable().data();
  for (const Buffer& buffer : buffers) to = std::copy_n(buffer.data(), buffer.size(), to);
  return all;
}

Duration HolderTimes::hedge_delay(const NodeId& node) const {
  auto usual = usual_.find(node);
  if (usual == usual_.end()) return options_.hedge_max;
  return std::clamp<Duration>(usual->second * options_.hedge_factor, options_.hedge_min, options_.hedge_max);
}

void HolderTimes::note(const NodeId& node, Duration took) {
  auto [entry, fresh] = usual_.emplace(node, took);
  if (!fresh) entry->second = (entry->second * 7 + took) / 8;
}

void HolderErrors::add(ChunkHolders& holders, const NodeId& node, const Error& error) {
  if (error.is(Code::cancelled)) return;
  // Report other errors in preference to a missing copy, and first of all a token that must be renewed.
  // A busy holder is worth asking again, unlike one that is down.
  const bool hides_busy = reported.is(Code::busy) && !error.is(Code::expired) && !error.is(Code::permission_denied);
  const bool tells_more = !hides_busy && (!error.is(Code::not_found) || reported.is(Code::not_found));
  if (tells_more && !reported.is(Code::expired) && !denied) reported = error;
  if (holders.tokens() && error.is(Code::permission_denied)) {
    holders.tokens()->need();
    denied = true;
  }
  if (error.is(Code::not_found)) missing = true;
  if ((error.is(Code::unreachable) || error.is(Code::closed)) && !holders.declared_dead(node)) reconnecting = true;
}

}  // namespace vnetfs::node
