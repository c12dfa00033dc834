#include "node/client/transfer/stream.h"

#include <algorithm>
#include <array>

#include "base/limits.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kFirstRead = 4 * kKiB + 1;  // the end of a file of 4 KiB is found without more memory
static_assert(kFirstRead <= kInlineMax);
}  // namespace

Task<Result<Piece>> MemorySource::read(MutableBytes into) {
  Piece piece{.bytes = std::min(into.size(), rest_.size())};
  std::copy_n(rest_.begin(), piece.bytes, into.begin());
  rest_ = rest_.subspan(piece.bytes);
  co_return piece;
}

Task<Result<StreamPrefix>> read_prefix(ByteSource& source) {
  StreamPrefix prefix;
  // Most files are small, and many may be stored at the same time.
  std::array<std::uint8_t, kFirstRead> first;
  MutableBytes space = first;
  std::size_t have = 0;
  while (have <= kInlineMax && prefix.hole == 0 && !prefix.ended) {
    if (have == space.size()) {
      if (prefix.bytes.empty()) prefix.bytes = to_vector(first);
      prefix.bytes.resize(std::min(2 * have, kInlineMax + 1));
      space = prefix.bytes;
    }
    CO_ASSIGN_OR_RETURN(Piece piece, co_await source.read(space.subspan(have)));
    have += piece.bytes;
    prefix.hole = piece.hole;
    prefix.ended = piece.bytes == 0 && piece.hole == 0;
  }
  if (prefix.bytes.empty()) prefix.bytes = to_vector(space.first(have));
  prefix.bytes.resize(have);
  co_return prefix;
}

Task<Status> MemorySink::write(std::uint64_t, Buffer bytes) {
  bytes_.insert(bytes_.end(), bytes.data(), bytes.data() + bytes.size());
  co_return Status();
}

Task<Status> MemorySink::hole(std::uint64_t, std::uint64_t length) {
  bytes_.resize(bytes_.size() + length);
  co_return Status();
}

}  // namespace vnetfs::node
