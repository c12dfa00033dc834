#include "node/server/service/member_holders.h"

#include "base/deadline.h"

namespace vnetfs::node {

MemberHolders::MemberHolders(NodeId self, ChunkStore& store, ChunkService& service, RemoteHolders& others)
    : self_(self), store_(store), service_(service), others_(others), encoder_(store, service, *this) {
  own.id = self;
  service.relay = std::bind_front(&RemoteHolders::put_relayed, &others);
  own.encode = [this](net::EncodeChunkRequest request, Buffer stored, Duration timeout) {
    return with_timeout(service_.env(), timeout, encoder_.encode(std::move(request), std::move(stored), true));
  };
}

Task<Result<Receipt>> MemberHolders::put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                         Duration timeout) {
  if (node != self_) co_return co_await others_.put(node, chunk, form, std::move(stored), timeout);
  bool existed = false;
  co_return co_await service_.put(chunk, std::move(stored), form, existed);
}

Task<Result<Receipt>> MemberHolders::put_and_sync(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                                  Duration timeout) {
  if (node != self_) co_return co_await others_.put_and_sync(node, chunk, form, std::move(stored), timeout);
  CO_ASSIGN_OR_RETURN(Receipt staged, co_await put(node, chunk, form, std::move(stored), timeout));
  co_return co_await service_.sync_one(std::move(staged));
}

Task<Result<Receipt>> MemberHolders::touch(NodeId node, ChunkId chunk, Duration timeout) {
  if (node != self_) co_return co_await others_.touch(node, chunk, timeout);
  co_return co_await service_.touch(chunk);
}

Task<Result<Receipt>> MemberHolders::touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code,
                                                 Duration timeout) {
  if (node != self_) return others_.touch_shard(node, chunk, code, timeout);
  return service_.touch_shard(chunk, code);
}

Task<Result<net::EncodedChunk>> MemberHolders::encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                                      Duration timeout) {
  if (node != self_) return others_.encode(node, std::move(request), std::move(stored), timeout);
  return with_timeout(service_.env(), timeout, encoder_.encode(std::move(request), std::move(stored)));
}

Task<Result<std::vector<Receipt>>> MemberHolders::sync(NodeId node, std::vector<Receipt> staged, Duration timeout) {
  if (node != self_) co_return co_await others_.sync(node, std::move(staged), timeout);
  co_return co_await service_.sync(std::move(staged));
}

Task<Result<HeldBytes>> MemberHolders::get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                           Duration timeout) {
  if (node != self_) co_return co_await others_.get(node, chunk, offset, length, timeout);
  CO_ASSIGN_OR_RETURN(Chunk value, co_await store_.get(chunk, offset, length));
  co_return HeldBytes{
      .bytes = std::move(value.bytes), .length = value.length, .form = value.form, .number = value.number};
}

Task<Result<HeldBytes>> MemberHolders::get_tiered(NodeId node, ChunkId chunk, std::uint64_t offset,
                                                  std::uint64_t length, Duration timeout) {
  if (node != self_) co_return co_await others_.get_tiered(node, chunk, offset, length, timeout);
  CO_ASSIGN_OR_RETURN(Chunk value, co_await service_.get_tiered(chunk, offset, length));
  co_return HeldBytes{.bytes = std::move(value.bytes), .length = value.length, .form = value.form};
}

Task<Result<HeldBytes>> MemberHolders::get_to_copy(NodeId node, ChunkId chunk, Duration timeout) {
  if (node != self_) co_return co_await others_.get_to_copy(node, chunk, timeout);
  co_return co_await get(node, chunk, 0, kChunkStoredMax, timeout);
}

Task<Status> MemberHolders::erase(NodeId node, ChunkId chunk, CopyNumber up_to, Duration timeout) {
  if (node != self_) co_return co_await others_.erase(node, chunk, up_to, timeout);
  CO_RETURN_IF_ERROR(co_await store_.erase(chunk, up_to));
  co_return Status();
}

}  // namespace vnetfs::node
