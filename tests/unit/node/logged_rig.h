// A file that is overwritten in many places, and what it should contain.
#pragma once

#include "node/model/schema/edit_records.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

struct LoggedRig : FileRig {
  static FilePolicy large_chunks() {
    FilePolicy policy = small_chunks();
    policy.chunks.cut = chunker::CutPolicy::fixed(256 * kKiB);
    return policy;
  }
  explicit LoggedRig(std::size_t size = 17 * kMiB, FilePolicy policy = large_chunks())
      : FileRig(3, policy), model(random_bytes(size, 1)) {
    REQUIRE(store("/f", model).ok());
  }

  Result<Inode> edit(FileEdit change) {
    Storer editor(machine.env(), files, holders);
    return run([&](Env&) { return editor.apply("/f", change, StoreOptions()); });
  }
  // One change with so many ranges, spread over the file.
  void overwrite(std::size_t ranges, std::size_t length) {
    FileEdit change;
    const std::size_t share = model.size() / ranges;
    for (std::size_t i = 0; i < ranges; ++i) {
      const ByteVector bytes = random_bytes(length, dice.below(UINT32_MAX));
      FileEdit::Range& range = change.ranges.emplace_back();
      range.offset = i * share + dice.below(share - length);
      range.bytes = Buffer::copy_of(bytes);
      std::ranges::copy(bytes, model.begin() + static_cast<std::ptrdiff_t>(range.offset));
    }
    REQUIRE(edit(std::move(change)).ok());
  }
  // Leaves a write log, and no edit records.
  void begin_log() {
    overwrite(kEditsFoldedAtOnce.ranges, 100);
    run_background_jobs();
    REQUIRE(!log().empty());
  }
  void resize(std::size_t size) {
    FileEdit change;
    change.size = size;
    model.resize(size);
    REQUIRE(edit(std::move(change)).ok());
  }
  Result<std::optional<Inode>> take_snapshot() {
    const Change change;
    return run([&](Env&) { return service.make_snapshot(root, "/.snapshots/s", change); });
  }
  OpenedFile opened() {
    return run([&](Env&) { return files.open("/f", seconds(1)); }).value();
  }
  WriteLog log() {
    const OpenedFile file = opened();
    return file.content ? Patches::log_in(*file.content).value_or(WriteLog()) : WriteLog();
  }
  std::size_t bytes_in_chunks() {
    std::size_t bytes = 0;
    for (const ChunkId& chunk : chunks_of("/f")) bytes += record(chunk).stored_size;
    return bytes;
  }
  void expect_no_leak() {
    world.run_for(seconds(10));
    collect_garbage();
    EXPECT(*fetch("/f") == model);
    EXPECT_EQ(deep_check().defects, 0);
    EXPECT_EQ(deep_check().chunks, chunks_of("/f").size());
    REQUIRE(unlink("/f").ok());
    run_background_jobs();
    collect_garbage();
    EXPECT_EQ(deep_check().chunks, 0);
  }

  ByteVector model;
  sim::Dice dice{1};
};

}  // namespace vnetfs::node
