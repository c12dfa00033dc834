#include "wal/device/slot_table.h"

#include <algorithm>

#include "base/units.h"

namespace vnetfs::wal::device {

namespace {
constexpr int kPageReads = 3;

Task<Status> write_page(File& device, std::uint64_t offset, ByteVector page) {
  const ByteView piece(page);
  co_return co_await device.write_at(offset, std::span(&piece, 1));
}
}  // namespace

Task<Result<Layout>> format_device(File& device, Id id) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t size, co_await device.size());
  if (size < kDeviceBytesMin || size > kDeviceBytesMax)
    co_return Error(Code::invalid_argument, "the size of a device must be between " + format_size(kDeviceBytesMin) +
                                                " and " + format_size(kDeviceBytesMax));
  const Layout layout{id, size / kPageBytes * kPageBytes};
  const TablePage empty;
  for (unsigned copy = 0; copy < 2; ++copy)
    for (std::uint32_t page = 0; page < layout.pages(); ++page)
      CO_RETURN_IF_ERROR(co_await write_page(device, layout.page_offset(copy, page), encode_page(layout, page, empty)));
  CO_RETURN_IF_ERROR(co_await write_page(device, layout.bytes - kPageBytes, encode_layout(layout)));
  CO_RETURN_IF_ERROR(co_await device.sync());
  CO_RETURN_IF_ERROR(co_await write_page(device, 0, encode_layout(layout)));
  CO_RETURN_IF_ERROR(co_await device.sync());
  co_return layout;
}

// Errors may be transient, and the other copy may be older.
Task<Result<TablePage>> SlotTable::read_page(unsigned copy, std::uint32_t number) {
  ByteVector bytes(kPageBytes);
  Result<std::size_t> got = Code::io_error;
  for (int attempt = 0; attempt < kPageReads; ++attempt) {
    got = co_await device_.read_at(layout_.page_offset(copy, number), bytes);
    if (!got.ok()) continue;
    if (auto page = decode_page(layout_, number, ByteView(bytes).first(*got))) co_return *page;
  }
  if (!got.ok()) co_return std::move(got).error();
  co_return Error(Code::damaged, "the slot table is damaged; replace the device");
}

Task<Status> SlotTable::load_page(std::uint32_t number, bool read_only) {
  const Result<TablePage> first = co_await read_page(0, number);
  const Result<TablePage> second = co_await read_page(1, number);
  if (!first.ok() && !second.ok()) {
    ++lost_pages_;
    if (read_only) co_return Status();
    co_return (first.is(Code::damaged) ? second : first).error();
  }
  const unsigned outdated = first.ok() && (!second.ok() || first->sequence >= second->sequence) ? 1 : 0;
  const TablePage& page = pages_[number] = outdated == 1 ? *first : *second;
  sequence_ = std::max(sequence_, page.sequence);
  starts_ = std::max(starts_, page.starts);
  if (read_only || (first.ok() && second.ok() && first->sequence == second->sequence)) co_return Status();
  ++changes_;
  co_return co_await write_page(device_, layout_.page_offset(outdated, number), encode_page(layout_, number, page));
}

void SlotTable::gather_segments() {
  std::set<std::uint32_t> deleted;
  for (std::uint32_t number = 0, count = layout_.slots(); number < count; ++number) {
    const Slot& slot = at(number);
    if (slot.segment == 0) {
      ++free_;
      continue;
    }
    auto& segment = segments_[slot.segment];
    if (!segment) segment = std::make_shared<StoredSegment>(StoredSegment{.number = slot.segment});
    if (segment->slots.size() <= slot.index) segment->slots.resize(slot.index + 1, kNoSlot);
    segment->slots[slot.index] = number;
    if (slot.used == Slot::kDeleted) deleted.insert(slot.segment);
    if (slot.used != 0) segment->size = std::max(segment->size, slot.index * layout_.slot_bytes() + slot.used);
  }
  for (std::uint32_t number : deleted) remove(number);
  if (!segments_.empty()) newest_segment_ = segments_.rbegin()->first;
}

Task<Status> SlotTable::load(bool read_only) {
  // A killed process may have left the newer copy of a page in the cache only.
  if (!read_only) CO_RETURN_IF_ERROR(co_await device_.sync());
  pages_.resize(layout_.pages());
  for (std::uint32_t page = 0; page < pages_.size(); ++page) CO_RETURN_IF_ERROR(co_await load_page(page, read_only));
  gather_segments();
  if (read_only) co_return Status();
  // Completes deletions and clears their marks, which would apply to a new segment with the same number.
  CO_RETURN_IF_ERROR(co_await commit());
  release_deleted();
  co_return co_await commit();
}

Slot& SlotTable::change(std::uint32_t slot) {
  ++changes_;
  dirty_.insert(slot / kSlotsPerPage);
  return pages_[slot / kSlotsPerPage].slots[slot % kSlotsPerPage];
}

void SlotTable::set_starts(std::uint64_t starts) {
  starts_ = starts;
  change(0);
}

DiskSpace SlotTable::space() {
  release_deleted();
  return {.total = layout_.slots() * layout_.slot_bytes(), .available = free_ * layout_.slot_bytes()};
}

Status SlotTable::create(std::uint32_t number) {
  if (number <= newest_segment_) return Error(Code::exists, "the device has had segment " + std::to_string(number));
  auto segment = std::make_shared<StoredSegment>(StoredSegment{.number = number});
  RETURN_IF_ERROR(reserve(*segment, 0, 1));
  segments_[newest_segment_ = number] = std::move(segment);
  return Status();
}

Status SlotTable::reserve(StoredSegment& segment, std::uint64_t begin, std::uint64_t end) {
  release_deleted();
  const std::uint64_t first = begin / layout_.slot_bytes(), last = (end - 1) / layout_.slot_bytes();
  if (segment.slots.size() <= last) segment.slots.resize(last + 1, kNoSlot);
  if (std::ranges::count(std::span(segment.slots).subspan(first, last + 1 - first), kNoSlot) > free_)
    return Error(Code::no_space, "the device is full");
  const std::uint32_t count = layout_.slots();
  for (std::uint64_t index = first; index <= last; ++index) {
    if (segment.slots[index] != kNoSlot) continue;
    while (at(next_slot_).segment != 0) next_slot_ = (next_slot_ + 1) % count;
    change(next_slot_) = Slot{.segment = segment.number, .index = static_cast<std::uint32_t>(index)};
    segment.slots[index] = next_slot_;
    --free_;
  }
  return Status();
}

void SlotTable::wrote(StoredSegment& segment, std::uint64_t begin, std::uint64_t end) {
  const std::uint64_t size = layout_.slot_bytes();
  for (std::uint64_t index = begin / size; index * size < end; ++index) {
    Slot& slot = change(segment.slots[index]);
    slot.used = std::max(slot.used, static_cast<std::uint32_t>(std::min(size, end - index * size)));
  }
  segment.size = std::max(segment.size, end);
}

// One mark suffices to delete a segment, so an interrupted commit leaves all of it or nothing.
void SlotTable::remove(std::uint32_t number) {
  StoredSegment& segment = *deleted_.emplace_back(segments_.at(number));
  segments_.erase(number);
  for (std::uint32_t slot : segment.slots)
    if (slot != kNoSlot) change(slot).used = Slot::kDeleted;
  segment.deleted_at = changes_;
}

void SlotTable::release_deleted() {
  std::erase_if(deleted_, [this](const std::shared_ptr<StoredSegment>& segment) {
    if (segment->deleted_at > durable_changes_ || segment.use_count() > 1) return false;
    for (std::uint32_t slot : segment->slots) {
      if (slot == kNoSlot) continue;
      change(slot) = Slot();
      ++free_;
    }
    return true;
  });
}

Task<Status> SlotTable::commit() {
  const std::uint64_t wanted = changes_;
  PendingResult<void> turn(env_.loop());
  committers_.push_back(&turn);
  if (committers_.size() > 1) {
    const Status woken = co_await turn.wait_uncancellable();
    CHECK(woken.ok());
  }
  if (failure_.ok() && durable_changes_ < wanted) {
    failure_ = co_await write_changes();
    // To callers, `no_space` would mean that earlier writes are intact.
    if (failure_.is(Code::no_space)) failure_ = Error(Code::io_error, std::string(failure_.error().message()));
  }
  committers_.pop_front();
  if (!committers_.empty()) committers_.front()->set(Status());
  co_return failure_;
}

Task<Status> SlotTable::write_pages(unsigned copy, const Pages& pages) {
  for (const auto& page : pages) {
    const ByteView piece(page.second);
    CO_RETURN_IF_ERROR(co_await device_.write_at(layout_.page_offset(copy, page.first), std::span(&piece, 1)));
  }
  co_return Status();
}

Task<Status> SlotTable::write_changes() {
  const std::uint64_t covered = changes_;
  Pages pages;
  ++sequence_;
  for (std::uint32_t number : dirty_) {
    pages_[number].sequence = sequence_;
    pages_[number].starts = starts_;
    pages[number] = encode_page(layout_, number, pages_[number]);
  }
  dirty_.clear();
  // Data comes first, so that a segment never shows what its slots held before. This sync also covers the second copies
  // of the previous commit, which are needed if the power fails while the first ones are written.
  CO_RETURN_IF_ERROR(co_await device_.sync());
  CO_RETURN_IF_ERROR(co_await write_pages(0, pages));
  CO_RETURN_IF_ERROR(co_await device_.sync());
  CO_RETURN_IF_ERROR(co_await write_pages(1, pages));
  durable_changes_ = covered;
  co_return Status();
}

}  // namespace vnetfs::wal::device
