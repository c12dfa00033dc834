// The bytes of one simulated file: as the page cache shows them, and as they are on the disk after a power cut.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "tests/sim/dice.h"

namespace vnetfs::sim {

// Space on a drive, shared by all its files.
struct Space {
  std::uint64_t capacity = 0;
  std::uint64_t used = 0;
};

// A sparse file: pages that were never written or hold only zeros take no memory. A written sector (512 bytes) is
// uncertain until a sync that began after the write has succeeded. After a power cut an uncertain sector holds its old
// bytes or the new ones.
class Content {
 public:
  static constexpr std::size_t kPage = 4096;
  static constexpr std::size_t kSector = 512;

  explicit Content(Space& space) : space_(&space) {}
  ~Content();
  Content(const Content&) = delete;
  Content& operator=(const Content&) = delete;

  std::uint64_t size() const { return size_; }
  // Pages that are written or reserved.
  std::uint64_t pages() const { return pages_; }
  // Returns fewer bytes than requested only at the end of the file.
  std::size_t read(std::uint64_t offset, MutableBytes into) const;
  // Returns how many of the bytes fitted on the drive: all of them or, when it is full, the first ones.
  std::size_t write(std::uint64_t offset, ByteView bytes);
  // Returns false and changes nothing when the drive is too full.
  bool allocate(std::uint64_t offset, std::uint64_t length);
  void truncate(std::uint64_t size);

  // Begins a sync of what was written before; there is one sync at a time.
  void begin_sync();
  // After success the synced bytes are durable. A failure behaves as on Linux: the page cache keeps the bytes and
  // considers them clean, although they may not be on the disk, and no later sync writes them.
  void end_sync(bool success);
  // Continues as if the sync had not begun.
  void abandon_sync();
  bool syncing() const { return under_sync_; }
  // Drops the cache. Each unit of `unit` bytes keeps either its old or its new content.
  void power_cut(Dice& dice, std::size_t unit);

  // Whether its pages count as used space; those of a removed and closed file do not.
  void set_counted(bool counted);
  // Corrupts one bit, in the cache and on the disk.
  void flip_bit(std::uint64_t offset, unsigned bit);
  // Offsets of pages that contain anything but zeros.
  std::vector<std::uint64_t> written_pages() const;
  bool uncertain() const;

 private:
  using Page = std::array<std::uint8_t, kPage>;
  // A null page is all zeros. Each bit of a mask stands for one of the page's eight sectors.
  struct Unsynced {
    std::unique_ptr<Page> durable;
    std::unique_ptr<Page> middle;  // what the current sync covers, where it was overwritten since
    std::uint8_t dirty = 0;        // written since the last sync began
    std::uint8_t syncing = 0;      // covered by the current sync
    std::uint8_t lost = 0;         // dropped by a failed sync
  };
  struct Slot {
    std::unique_ptr<Page> now;
    std::unique_ptr<Unsynced> unsynced;
  };
  static constexpr std::size_t kSlots = 64;
  struct Leaf {
    std::uint64_t reserved = 0;  // one bit per page
    std::unique_ptr<std::array<Slot, kSlots>> slots;
  };

  Leaf& leaf(std::uint64_t page);
  const Slot* find(std::uint64_t page) const;
  Slot& slot(std::uint64_t page);
  bool reserve(std::uint64_t page);
  void release(std::uint64_t page);
  // Called before bytes `from` to `to` of the page change: keeps what a power cut may restore.
  void touch(std::uint64_t page, Slot& slot, std::size_t from, std::size_t to, bool overwritten);
  void write_page(std::uint64_t page, std::size_t from, ByteView bytes);
  void zero(std::uint64_t page, std::size_t from, std::size_t to);
  static void resolve_unsynced(Slot& slot, Dice& dice, double survives, std::size_t unit);
  static void copy_sectors(std::uint8_t bits, const Page* from, Page& to);
  void cut_tail(std::uint64_t size);

  Space* space_;
  bool counted_ = true;
  bool under_sync_ = false;
  std::uint64_t size_ = 0, size_syncing_ = 0, size_durable_ = 0;
  std::uint64_t pages_ = 0;
  std::map<std::uint64_t, Leaf> leaves_;  // by page / kSlots
  mutable std::uint64_t last_index_ = 0;
  mutable const Leaf* last_leaf_ = nullptr;
  std::vector<std::uint64_t> dirty_, syncing_;  // pages with such sectors
};

}  // namespace vnetfs::sim
