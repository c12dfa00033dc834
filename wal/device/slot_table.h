// Which slots of a device belong to which segment. Changes are made in memory, and become durable with commit().
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/pending_result.h"
#include "wal/device/format.h"

namespace vnetfs::wal::device {

// Writes empty tables and headers with this id, whatever the device contains.
Task<Result<Layout>> format_device(File& device, Id id);

struct StoredSegment {
  std::uint32_t number = 0;
  std::uint64_t size = 0;
  std::vector<std::uint32_t> slots;  // kNoSlot where a commit was interrupted
  std::uint64_t deleted_at = 0;      // number of the change that deleted it
};

class SlotTable {
 public:
  // Shared with open files: the slots of a deleted segment are not reused while it is being read.
  using Segments = std::map<std::uint32_t, std::shared_ptr<StoredSegment>>;

  SlotTable(Env& env, File& device, Layout layout) : env_(env), device_(device), layout_(layout) {}
  // Repairs single copies of pages, and fails if a page has no valid copy. With `read_only`, it does neither.
  Task<Status> load(bool read_only);

  const Layout& layout() const { return layout_; }
  const Segments& segments() const { return segments_; }
  std::uint32_t lost_pages() const { return lost_pages_; }
  std::uint64_t starts() const { return starts_; }
  DiskSpace space();

  void set_starts(std::uint64_t starts);
  // Numbers must increase.
  Status create(std::uint32_t number);
  // Provides slots for the bytes [begin, end): for all of them, or for none.
  Status reserve(StoredSegment& segment, std::uint64_t begin, std::uint64_t end);
  // Records that these bytes were written.
  void wrote(StoredSegment& segment, std::uint64_t begin, std::uint64_t end);
  void remove(std::uint32_t number);
  // Makes all earlier writes and changes durable. Cannot be cancelled. After a failure, all later calls fail.
  Task<Status> commit();

 private:
  using Pages = std::map<std::uint32_t, ByteVector>;
  Task<Result<TablePage>> read_page(unsigned copy, std::uint32_t number);
  Task<Status> load_page(std::uint32_t number, bool read_only);
  void gather_segments();
  Task<Status> write_changes();
  Task<Status> write_pages(unsigned copy, const Pages& pages);
  void release_deleted();
  const Slot& at(std::uint32_t slot) const { return pages_[slot / kSlotsPerPage].slots[slot % kSlotsPerPage]; }
  Slot& change(std::uint32_t slot);

  Env& env_;
  File& device_;
  const Layout layout_;
  std::vector<TablePage> pages_;
  std::set<std::uint32_t> dirty_;  // pages
  Segments segments_;
  std::vector<std::shared_ptr<StoredSegment>> deleted_;  // their slots are not free yet
  std::uint32_t free_ = 0, next_slot_ = 0, newest_segment_ = 0, lost_pages_ = 0;
  std::uint64_t sequence_ = 0, starts_ = 0;
  std::uint64_t changes_ = 0, durable_changes_ = 0;
  std::deque<PendingResult<void>*> committers_;  // the first one is running
  Status failure_;
};

}  // namespace vnetfs::wal::device
