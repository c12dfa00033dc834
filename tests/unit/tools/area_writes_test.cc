#include "tools/mount/area_writes.h"

#include <cstring>
#include <memory>

#include "chunker/extent.h"
#include "tests/unit/tools/support.h"

namespace vnetfs::mount {
namespace {

// Plays the program, and records what the mount takes.
struct WritingProgram {
  using Taken = std::vector<std::pair<std::uint64_t, std::string>>;

  bool write(std::uint64_t offset, std::string_view text, std::optional<std::uint64_t> length = std::nullopt) {
    std::memcpy(area->bytes + used, text.data(), text.size());
    used += text.size();
    area->writes[count].offset = offset;
    area->writes[count].length = length.value_or(text.size());
    std::uint32_t state = preload::Area::kOpen | count++;
    return area->state.compare_exchange_strong(state, state + 1);
  }

  std::unique_ptr<preload::Area> area = std::make_unique<preload::Area>();
  AreaWrites writes{*area};
  std::uint32_t count = 0;
  std::size_t used = 0;
  Taken taken;
  AreaWrites::Consumer record = [this](std::uint64_t offset, ByteView bytes) {
    taken.emplace_back(offset, std::string(bytes.begin(), bytes.end()));
  };
};

TEST_CASE("the mount takes each write from an area once and in order, and none after it has closed the area") {
  WritingProgram program;
  REQUIRE(program.write(7, "first"));
  program.writes.take(program.record);
  REQUIRE(program.write(0, "second"));
  program.writes.close(program.record);
  REQUIRE(!program.write(3, "late"));
  program.writes.take(program.record);
  const WritingProgram::Taken wanted = {{7, "first"}, {0, "second"}};
  REQUIRE(program.taken == wanted);
}

TEST_CASE("a write beyond the area or the largest file ends the writes of an area") {
  const std::pair<std::uint64_t, std::uint64_t> invalid[] = {
      {0, 0}, {0, preload::kAreaBytes - 3}, {0, UINT64_MAX}, {chunker::kFileSizeMax, 1}, {UINT64_MAX, 2}};
  for (const auto& [offset, length] : invalid) {
    WritingProgram program;
    REQUIRE(program.write(0, "good"));
    REQUIRE(program.write(offset, "x", length));
    REQUIRE(program.write(4, "after"));
    program.writes.take(program.record);
    program.writes.close(program.record);
    REQUIRE(program.taken.size() == 1);
  }
}

TEST_CASE("a program gains nothing by changing the number of writes in an area") {
  WritingProgram program;
  for (std::uint32_t i = 0; i < preload::kWritesMax; ++i) REQUIRE(program.write(i, "x"));
  for (const std::uint32_t state : {UINT32_MAX, 0u, preload::kWritesMax + 1}) {
    program.area->state = state;
    program.writes.take(program.record);
    REQUIRE(program.taken.size() == preload::kWritesMax);
  }
}

}  // namespace
}  // namespace vnetfs::mount
