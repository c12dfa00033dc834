// The in-memory index: a hash table from ids to locations, with 40 bytes for each slot.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/fields.h"
#include "base/id.h"
#include "wal/value_store/location.h"

namespace vnetfs::wal::values {

// Robin Hood hashing in 256 shards, selected by the first byte of the id. Slots are sorted by a seeded hash, each as
// close behind its home slot as possible, so that lookups stay short although the table is nearly full. Shards grow in
// pages of one size, which does not fragment the heap.
class ValueIndex {
 public:
  static constexpr std::size_t kShards = 256;

  struct Entry {
    Id id;
    std::uint64_t location = 0;  // 0: empty
    VORTEX_FIELDS(id, location)
  };
  static_assert(sizeof(Entry) == 40);

  // Clients can choose ids; the random seed prevents them from causing collisions.
  explicit ValueIndex(std::uint64_t seed) : seed_(seed) {}

  Location find(const Id& id) const;  // false if absent
  // Inserts or replaces. Returns the previous location.
  Location put(const Id& id, Location location);
  // Returns the previous location.
  Location erase(const Id& id);

  // Depends on every byte of the id.
  std::uint32_t hash(const Id& id) const;

  std::size_t size() const { return size_; }
  // Memory used, in bytes.
  std::size_t bytes() const;

  // Returns at most `max` ids above `after` (or the smallest), in order. Repeated calls with the last id returned see
  // all ids that are present throughout.
  std::vector<Id> list(const std::optional<Id>& after, std::size_t max) const;
  // Appends the shard's entries to `out`.
  void copy_shard(std::size_t shard, std::vector<Entry>& out) const;
  // Makes space for this many more entries in a shard.
  void reserve_more(std::size_t shard, std::size_t entries);
  template <class Visit>
  void for_each(Visit visit) const {
    for (const Shard& shard : shards_)
      for (std::size_t i = 0; i < shard.slots; ++i)
        if (const Entry& entry = shard.at(i); entry.location != 0) visit(entry);
  }

 private:
  // With the 8 bytes that malloc adds, a page takes exactly 4 KiB.
  static constexpr std::size_t kPageSlots = (4096 - 8) / sizeof(Entry);

  struct Shard {
    std::vector<std::unique_ptr<Entry[]>> pages;  // pages have kPageSlots slots, unless there is only one
    std::size_t slots = 0;
    std::size_t homes = 0;  // number of home slots; the others take what overflows at the end
    std::size_t used = 0;
    Entry& at(std::size_t i) { return pages[i / kPageSlots][i % kPageSlots]; }
    const Entry& at(std::size_t i) const { return pages[i / kPageSlots][i % kPageSlots]; }
  };

  static std::size_t home(const Shard& shard, std::uint32_t hash) {
    return static_cast<std::size_t>(std::uint64_t(hash) * shard.homes >> 32);
  }
  // Returns the slot of the id, or the slot where it would have to be inserted.
  std::size_t seek(const Shard& shard, const Id& id, std::uint32_t hash, bool& found) const;
  void resize(Shard& shard, std::size_t slots);
  void grow(Shard& shard);

  std::uint64_t seed_;
  std::size_t size_ = 0;
  std::array<Shard, kShards> shards_;
};

}  // namespace vnetfs::wal::values
