// The copies and shards of chunks in the value stores of several nodes.
#pragma once

#include <string>
#include <vector>

#include "node/model/schema/combine_blocks.h"
#include "tools/salvage/scratch_map.h"
#include "tools/salvage/sources.h"
#include "wal/device/device_disk.h"

namespace vnetfs::salvage {

struct ByteRange {
  std::uint64_t offset = 0, length = 0;
  auto operator<=>(const ByteRange&) const = default;
};

struct ChunkContent {
  Buffer bytes;                    // plain; empty if nothing of it is left
  std::vector<ByteRange> missing;  // zeros in `bytes`. If there are none, the content matches the chunk's id
  std::vector<Damage> damage;      // of the copies that were read
};

// Empty unless the stored form is that of the chunk. If it is known to be `plain`, its header may be damaged.
Buffer verified_content(const ChunkId& chunk, const Buffer& stored, bool plain);

// Finds the copies by the headers of their records, without an index. Copies that were erased, but are still on a
// disk, count too.
class ChunkCopies {
 public:
  explicit ChunkCopies(ScratchSpace& scratch) : copies_(scratch), numbers_(scratch) {}

  // Fails if cancelled, or if a device is in use or not recognized.
  Task<Status> load(Env& env, const Sources& sources, DamageList& damage);

  // Whether there is a copy, or enough different shards.
  bool has(const ChunkId& chunk) const;
  // The next of these chunks that is not erased on every disk.
  std::optional<ChunkId> next_live(const ChunkId& after) const;
  // Combines the intact blocks of damaged copies, or of shards.
  Task<ChunkContent> read(Env& env, ChunkId chunk) const;

 private:
  struct Copy {
    std::uint32_t file = 0;    // in files_
    std::uint32_t length = 0;  // of the stored form
    std::uint64_t offset = 0;  // of its record
    std::uint16_t form = 0;
    VORTEX_FIELDS(file, length, offset, form)
  };
  struct CopyNumbers {
    std::uint64_t newest = 0, erased = 0;
    VORTEX_FIELDS(newest, erased)
  };

  std::vector<Copy> copies_of(const ChunkId& chunk) const;
  ByteVector numbers_key(std::uint32_t file, const Id& value) const;
  // Blocks, on any thread.
  ChunkContent read_copies(const ChunkId& chunk, const std::vector<Copy>& copies) const;
  // With a `device`, `env` and `directory` are the device's.
  Task<void> load_store(Env& env, std::string directory, wal::device::DeviceDisk* device, DamageList& damage);
  Task<Status> load_segment(Env& env, std::uint32_t file, std::uint64_t bytes, std::uint64_t seed, DamageList& damage);

  struct SegmentFile {
    std::string path, store;
    std::optional<wal::device::Layout> layout;  // if the store is a device
    std::vector<std::uint32_t> slots;
    const Cipher* cipher = nullptr;
    std::uint32_t store_number = 0;
    // Like read_range().
    Buffer read(std::uint64_t offset, std::size_t length) const;
    node::Remains read_value(const ChunkId& chunk, const Copy& copy) const;
  };
  Ciphers ciphers_;
  std::vector<SegmentFile> files_;
  std::uint32_t stores_ = 0;
  ScratchMap copies_;   // only keys: the chunk id and the Copy
  ScratchMap numbers_;  // CopyNumbers, by value id and store
};

}  // namespace vnetfs::salvage
