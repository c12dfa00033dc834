// The input changes the index and the data of a disk cache: the log must open, and return no wrong byte.
#include "base/check.h"
#include "base/limits.h"
#include "node/client/transfer/cache_log.h"
#include "tests/sim/world.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr std::uint64_t kLogBytes = 16 * kMiB;
// The ranges overlap, and some have several blocks.
constexpr std::size_t kRanges = 4, kRangeStep = 5000, kRangeLength = 20'000;

// With XOR, so that small inputs lead to records that are nearly right.
Task<Status> change_file(Env& env, std::string path, ByteView changes) {
  CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await read_file(env.disk(), path, kLogBytes));
  bytes.resize(std::max(bytes.size(), changes.size()));
  for (std::size_t at = 0; at < changes.size(); ++at) bytes[at] ^= changes[at];
  co_return co_await replace_file(env.disk(), path, std::move(bytes));
}

// False if a piece is missing or fails its verification.
Task<bool> finds_range(CacheLog& log, const ContentKey& key, ByteView content, std::size_t offset) {
  const std::vector<CacheLog::Piece> pieces = log.find(key.name, offset, kRangeLength);
  for (const CacheLog::Piece& piece : pieces) {
    ByteVector bytes(piece.length);
    const Status read = co_await piece.segment->read(key, piece.range, piece.offset, bytes);
    if (!read.ok()) co_return false;
    CHECK(equal(bytes, content.subspan(piece.offset, piece.length)));
  }
  co_return !pieces.empty();
}

Task<Status> try_cache(Env& env, ByteView input) {
  const ContentKey key(SecretKey(), Id{});
  ByteVector content(kRanges * kRangeStep + kRangeLength);
  env.random().fill(content);
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("/cache"));
  CacheLog written(env, "/cache", kLogBytes), changed(env, "/cache", kLogBytes);
  for (std::size_t at = 0; at < kRanges * kRangeStep; at += kRangeStep)
    CO_RETURN_IF_ERROR(co_await written.append(key, at, ByteView(content).subspan(at, kRangeLength)));
  const std::size_t of_index = std::min(input.size(), 2 * kRanges * CachedRange::kEncodedSize);
  CO_RETURN_IF_ERROR(co_await change_file(env, "/cache/segment-1.index", input.first(of_index)));
  CO_RETURN_IF_ERROR(co_await change_file(env, "/cache/segment-1.data", input.subspan(of_index)));
  CO_RETURN_IF_ERROR(co_await changed.open());
  for (std::size_t at = 0; at < kRanges * kRangeStep; at += kRangeStep) {
    const bool found = co_await finds_range(changed, key, content, at);
    if (found) continue;
    CO_RETURN_IF_ERROR(co_await changed.append(key, at, ByteView(content).subspan(at, kRangeLength)));
    const bool repaired = co_await finds_range(changed, key, content, at);
    CHECK(repaired);
  }
  co_return Status();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sim::World world(1);
  CHECK(world.run(world.add_machine(), try_cache, ByteView(data, std::min<std::size_t>(size, kMiB))).ok());
  return 0;
}
