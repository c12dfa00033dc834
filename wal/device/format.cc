#include "wal/device/format.h"

#include <algorithm>
#include <bit>

#include "base/checked_file.h"
#include "base/endian.h"
#include "base/hash.h"
#include "wal/value_store/format.h"

namespace vnetfs::wal::device {

namespace {
// A segment wastes less than one slot, and each slot takes memory.
constexpr std::uint64_t kSlotsWanted = 8192, kSlotBytesMax = 8 * kMiB;
constexpr std::size_t kPageHeadBytes = 24;
static_assert(sizeof(Slot) == 12 && kPageHeadBytes + sizeof(TablePage::slots) <= kPageBytes);
static_assert(kDeviceBytesMax / kSlotBytesMax < kNoSlot);

constexpr FileFrame kLayoutFrame{"device header", 0x56445856, 1, FileFrame::Layout::sized, kPageBytes};
constexpr FileFrame kBindingFrame{"DEVICE", 0x42445856, 1, FileFrame::Layout::sized, kPageBytes};

ByteVector frame_pair(const FileFrame& frame, const Id& id, std::uint64_t number) {
  ByteVector body(Id::kSize + sizeof(number));
  std::ranges::copy(id.bytes, body.begin());
  store_le(body.data() + Id::kSize, number);
  return add_frame(frame, body);
}

template <class Pair>
Result<Pair> unframe_pair(const FileFrame& frame, ByteView bytes) {
  ASSIGN_OR_RETURN(ByteView body, remove_frame(frame, bytes));
  if (body.size() != Id::kSize + 8) return Error(Code::damaged, std::string(frame.name) + ": invalid length");
  Id id;
  std::ranges::copy(body.first(Id::kSize), id.bytes.begin());
  return Pair{id, load_le<std::uint64_t>(body.data() + Id::kSize)};
}

std::uint64_t page_checksum(const Layout& layout, std::uint32_t number, ByteView page) {
  return xxh3(page.subspan(8), xxh3(layout.id.bytes, number));
}
}  // namespace

std::uint64_t Layout::slot_bytes() const {
  return std::clamp<std::uint64_t>(std::bit_floor(bytes / kSlotsWanted), kPageBytes, kSlotBytesMax);
}

std::uint32_t Layout::pages() const { return static_cast<std::uint32_t>(bytes / slot_bytes() / kSlotsPerPage + 1); }

std::uint32_t Layout::slots() const {
  return static_cast<std::uint32_t>((probe_offset() - slot_offset(0)) / slot_bytes());
}

std::uint64_t Layout::page_offset(unsigned copy, std::uint32_t page) const {
  return (copy == 0 ? kPageBytes : bytes - (pages() + 1) * kPageBytes) + page * kPageBytes;
}

std::uint64_t Layout::slot_offset(std::uint32_t slot) const {
  return (pages() * kPageBytes / slot_bytes() + 1 + slot) * slot_bytes();
}

Extent Layout::locate(std::span<const std::uint32_t> segment, std::uint64_t offset, std::size_t length) const {
  const std::uint64_t size = slot_bytes(), first = offset / size;
  std::uint64_t reach = size - offset % size;
  if (first >= segment.size() || segment[first] == kNoSlot) return {std::nullopt, std::min(reach, length)};
  for (auto i = first + 1; reach < length && i < segment.size() && segment[i] == segment[i - 1] + 1; ++i) reach += size;
  return {slot_offset(segment[first]) + offset % size, std::min(reach, length)};
}

ByteVector encode_layout(const Layout& layout) { return frame_pair(kLayoutFrame, layout.id, layout.bytes); }

Result<Layout> decode_layout(ByteView bytes) {
  ASSIGN_OR_RETURN(Layout layout, unframe_pair<Layout>(kLayoutFrame, bytes));
  if (layout.bytes < kDeviceBytesMin || layout.bytes > kDeviceBytesMax || layout.bytes % kPageBytes != 0)
    return Error(Code::damaged, "device header: invalid size");
  return layout;
}

ByteVector encode_page(const Layout& layout, std::uint32_t number, const TablePage& page) {
  ByteVector bytes(kPageBytes);
  store_le(bytes.data() + 8, page.sequence);
  store_le(bytes.data() + 16, page.starts);
  std::memcpy(bytes.data() + kPageHeadBytes, page.slots.data(), sizeof(page.slots));
  store_le(bytes.data(), page_checksum(layout, number, bytes));
  return bytes;
}

std::optional<TablePage> decode_page(const Layout& layout, std::uint32_t number, ByteView bytes) {
  if (bytes.size() != kPageBytes || load_le<std::uint64_t>(bytes.data()) != page_checksum(layout, number, bytes))
    return std::nullopt;
  TablePage page{load_le<std::uint64_t>(bytes.data() + 8), load_le<std::uint64_t>(bytes.data() + 16)};
  std::memcpy(page.slots.data(), bytes.data() + kPageHeadBytes, sizeof(page.slots));
  auto valid = [size = layout.slot_bytes()](const Slot& slot) {
    return slot.index * size < values::kSegmentBytesMax && (slot.used <= size || slot.used == Slot::kDeleted);
  };
  if (!std::ranges::all_of(page.slots, valid)) return std::nullopt;
  return page;
}

ByteVector encode_binding(const Binding& binding) { return frame_pair(kBindingFrame, binding.device, binding.starts); }
Result<Binding> decode_binding(ByteView bytes) { return unframe_pair<Binding>(kBindingFrame, bytes); }

}  // namespace vnetfs::wal::device
