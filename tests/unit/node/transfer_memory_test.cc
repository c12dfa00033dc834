#include "tests/unit/node/file_rig.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

struct LendingMemory final : TransferMemory {
  explicit LendingMemory(std::size_t lent_max) : spare(lent_max) {}
  Task<Status> reserve(std::size_t bytes) override {
    held = reserved = std::max(reserved, bytes);
    co_return Status();
  }
  bool try_hold(std::size_t bytes, Term) override {
    if (bytes > reserved + spare) return false;
    held = bytes;
    peak = std::max(peak, bytes);
    return true;
  }
  std::size_t spare, reserved = 0, held = 0, peak = 0;
};

struct PausingSink final : ByteSink {
  PausingSink(Env& on, Duration each) : env(on), pause(each) {}
  Task<Status> write(std::uint64_t offset, Buffer bytes) override {
    pieces.push_back(bytes.size());
    CO_RETURN_IF_ERROR(co_await sleep_for(env, pause));
    co_return co_await content.write(offset, std::move(bytes));
  }
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override { return content.hole(offset, length); }
  Env& env;
  Duration pause;
  MemorySink content;
  std::vector<std::size_t> pieces;
};

// The sizes of the pieces in which "/f" arrives.
std::vector<std::size_t> fetched_pieces(FileRig& rig, const ByteVector& expected, std::size_t spare, Duration pause) {
  LendingMemory memory(FetchOptions::kNarrowWindow + spare);
  FetchOptions options;
  options.memory = &memory;
  PausingSink sink(rig.machine.env(), pause);
  REQUIRE(rig.run([&](Env&) { return rig.fetcher.fetch("/f", sink, options); }).ok());
  EXPECT(sink.content.take() == expected);
  EXPECT_EQ(memory.held, 0);
  return sink.pieces;
}

}  // namespace

TEST_CASE("a store finishes with one chunk of memory, and uses more if there is some") {
  for (const std::size_t spare : {std::size_t(0), 5 * kMiB, kGiB}) {
    FileRig rig(4, FilePolicy());
    ByteVector content = random_bytes(9 * kMiB, 1);
    content.resize(21 * kMiB);  // equal chunks are not sent again
    LendingMemory memory(spare);
    StoreOptions options;
    options.memory = &memory;
    REQUIRE(rig.store("/f", content, options).ok());
    EXPECT_EQ(memory.reserved, kChunkSizeDefault);
    EXPECT_EQ(memory.peak > memory.reserved, spare > 0);
    EXPECT(*rig.fetch("/f") == content);
  }
}

TEST_CASE("a short store reserves its length, and a chunk if it turns out to be longer") {
  FileRig rig(4, FilePolicy());
  for (const std::size_t size : {100'000, 900'000}) {
    LendingMemory memory(0);
    StoreOptions options;
    options.memory = &memory;
    options.expected_bytes = 100'000;
    const ByteVector content = random_bytes(size, 1);
    MemorySource bytes(content);
    ByteSource& of_unknown_length = bytes;
    REQUIRE(rig.run([&](Env&) { return rig.storer.store("/f", of_unknown_length, options); }).ok());
    EXPECT_EQ(memory.reserved, size == 100'000 ? size + 1 : kChunkSizeDefault);
    EXPECT(*rig.fetch("/f") == random_bytes(size, 1));
  }
}

TEST_CASE("a fetch reads whole chunks only for a fast sink, and while there is memory to spare") {
  FileRig rig(4, FilePolicy());
  ByteVector content = random_bytes(12 * kMiB, 1);
  for (std::size_t i = 8 * kMiB; i < content.size(); ++i) content[i] = content[i % 1000];  // a compressed chunk
  REQUIRE(rig.store("/f", content).ok());
  EXPECT_EQ(fetched_pieces(rig, content, kGiB, milliseconds(1)).size(), 3);
  EXPECT_EQ(fetched_pieces(rig, content, kGiB, seconds(3)).size(), 2 + 31);
  EXPECT_EQ(fetched_pieces(rig, content, 0, milliseconds(1)).size(), 3 * 16);
  content[5 * kMiB] = 'x';
  REQUIRE(rig.write("/f", 5 * kMiB, as_bytes("x")).ok());
  EXPECT_EQ(std::ranges::max(fetched_pieces(rig, content, 0, milliseconds(1))), FetchOptions::kNarrowWindow);
}
