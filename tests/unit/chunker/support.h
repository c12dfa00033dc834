// Helpers of the chunker's tests: seeded random numbers, several kinds of content, a loop with a synchronous pool.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/pool.h"
#include "base/random.h"
#include "base/task_group.h"
#include "chunker/manifest_reader.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

// SplitMix64: the same seed gives the same numbers.
class SeededRandom final : public Random {
 public:
  explicit SeededRandom(std::uint64_t seed) : state_(seed) {}
  void fill(MutableBytes out) override;
  std::uint64_t next() override;

 private:
  std::uint64_t state_;
};

ByteVector random_bytes(Random& random, std::size_t size);
// Similar to English text: compresses to about half.
ByteVector text_bytes(Random& random, std::size_t size);
// Zeros, a repeated byte, random bytes, text, a repeated random block, or a mixture of these.
ByteVector any_bytes(Random& random, std::size_t size);
// A valid policy with small chunks, so that small inputs have several.
Policy any_policy(Random& random);

// The whole chunk as an extent at the offset where it was packed.
FileExtent placed(const StoredChunk& chunk);

class InlinePool final : public Pool {
 public:
  explicit InlinePool(Loop& loop) : Pool(loop) {}
  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override;
};

struct World {
  asio::io_context context;
  Loop loop{context};
  InlinePool pool{loop};

  void poll() {
    context.restart();
    context.poll();
  }
  // Runs a task that needs no timers and no I/O.
  template <class T>
  T run(Task<T> task) {
    std::optional<T> result;
    TaskGroup group(loop);
    auto body = [](Task<T> inner, std::optional<T>& out) -> Task<void> {
      auto value = co_await std::move(inner);
      out.emplace(std::move(value));
    };
    group.spawn(body(std::move(task), result));
    poll();
    CHECK(result.has_value());
    return std::move(*result);
  }
};

// Manifest nodes in memory; counts the nodes that are read.
class MemoryNodes final : public NodeSource {
 public:
  Task<Result<ByteVector>> load(ChunkId node) override;
  void keep(const std::vector<ManifestNode>& nodes);

  std::size_t loads = 0, loaded_bytes = 0;
  std::map<ChunkId, ByteVector> nodes;
};

// Sometimes a hole.
Extent any_extent(Random& random);
std::vector<Extent> any_extents(Random& random, std::size_t count);
// The valid manifest of the list; its nodes are added to `nodes`.
Manifest build(const std::vector<Extent>& extents, MemoryNodes& nodes);

}  // namespace vnetfs::chunker
