// Shards of chunks, some lost and some invalid: planning a read, assembling it, joining whole shards.
//
// The input is a sequence of small numbers: the erasure code, the size of the content, the lost shards, the range that
// is read, and the errors in the remaining shards.
#include <array>
#include <bit>

#include "base/check.h"
#include "chunker/pack.h"
#include "chunker/shard.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

class Numbers {
 public:
  explicit Numbers(ByteView input) : rest_(input) {}
  std::uint64_t below(std::uint64_t bound) {
    std::uint64_t number = 0;
    for (std::uint64_t span = 1; span < bound && !rest_.empty(); span *= 256) {
      number = number * 256 + rest_[0];
      rest_ = rest_.subspan(1);
    }
    return number % bound;
  }

 private:
  ByteView rest_;
};

StoredChunk make_chunk(Numbers& numbers) {
  ByteVector plain(1 + numbers.below(300'000));
  std::uint64_t state = numbers.below(256);
  for (std::uint8_t& byte : plain) {
    state = state * 6364136223846793005 + 1442695040888963407;
    byte = static_cast<std::uint8_t>(state >> 56);
  }
  return pack(ChunkBuffer::copy_of(plain), PackOptions());
}

// Reads a random range of the chunk; a plan that requests lost or nonexistent shards is a defect.
void read_range(Numbers& numbers, CodePolicy code, const std::vector<Buffer>& shards, ByteView stored) {
  const int count = code.shards();
  ShardSet available = (ShardSet(1) << count) - 1;
  const std::uint64_t losses = numbers.below(kShardsMax);
  for (std::uint64_t i = 0; i < losses; ++i)
    available &= ~(ShardSet(1) << numbers.below(static_cast<std::uint64_t>(count)));
  const std::size_t offset = numbers.below(stored.size() + 1), length = numbers.below(stored.size() - offset + 1);
  auto read = ShardRead::plan(layout_of(code, stored), offset, length, available);
  if (!read.ok()) {
    CHECK(read.is(Code::damaged) && std::popcount(available) < code.data);
    return;
  }
  std::vector<Buffer> bytes;
  for (const ShardPiece& piece : read->pieces()) {
    CHECK((available >> piece.shard & 1) != 0);
    bytes.push_back(shards[static_cast<std::size_t>(piece.shard)].slice(piece.offset, piece.length));
  }
  auto back = read->assemble(bytes);
  CHECK(back.ok() && equal(*back, stored.subspan(offset, length)));
  if (bytes.empty()) return;
  Buffer& wrong = bytes[numbers.below(bytes.size())];
  wrong = wrong.slice(0, numbers.below(wrong.size()));
  CHECK(read->assemble(bytes).is(Code::damaged));
}

// Joins the shards of two chunks, valid and invalid ones; the result must be the chunk or an error.
void join(Numbers& numbers, CodePolicy code, const StoredChunk& chunk,
          const std::array<std::vector<Buffer>, 2>& shards) {
  const std::size_t count = shards[0].size();
  std::vector<Buffer> sources(numbers.below(2 * count + 1));
  ShardSet sound = 0;
  for (Buffer& source : sources) {
    const std::uint64_t what = numbers.below(16), index = numbers.below(count);
    source = Buffer::copy_of(shards[what == 0 ? 1 : 0][index]);
    if (what == 1) source.writable()[numbers.below(source.size())] ^= 1;
    if (what == 2) source = source.slice(0, numbers.below(source.size()));
    if (equal(source, shards[0][index])) sound |= ShardSet(1) << index;
  }
  const auto joined = join_shards(chunk.id, sources);
  CHECK(joined.ok() == (std::popcount(sound) >= code.data));
  if (joined.ok()) CHECK(equal(*joined, chunk.stored));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Numbers numbers(ByteView(data, size));
  CodePolicy code;
  code.data = static_cast<std::uint8_t>(1 + numbers.below(kShardsMax - 1));
  code.parity = static_cast<std::uint8_t>(1 + numbers.below(static_cast<std::uint64_t>(kShardsMax - code.data)));
  const StoredChunk chunk = make_chunk(numbers), other = make_chunk(numbers);
  const std::array<std::vector<Buffer>, 2> shards{make_shards(code, chunk.id, chunk.stored),
                                                  make_shards(code, other.id, other.stored)};
  read_range(numbers, code, shards[0], chunk.stored);
  join(numbers, code, chunk, shards);
  return 0;
}
