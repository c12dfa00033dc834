// Encoding and decoding of the blocks of a raw device that docs/formats/raw-device.md specifies. No I/O.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/id.h"
#include "base/limits.h"
#include "base/result.h"

namespace vnetfs::wal::device {

inline constexpr std::size_t kPageBytes = 4 * kKiB;
inline constexpr std::uint32_t kSlotsPerPage = 339;
inline constexpr std::uint64_t kDeviceBytesMin = kMiB, kDeviceBytesMax = std::uint64_t(256) << 40;
inline constexpr std::uint32_t kNoSlot = UINT32_MAX;

// Adjacent bytes of a segment on the device.
struct Extent {
  std::optional<std::uint64_t> offset;  // nothing: no slot holds them, and they read as zeros
  std::size_t length = 0;
};

// The content of the header, and the positions that follow from it.
struct Layout {
  Id id;
  std::uint64_t bytes = 0;  // whole pages, within the limits above

  std::uint64_t slot_bytes() const;
  std::uint32_t pages() const;  // of one copy of the table
  std::uint32_t slots() const;
  std::uint64_t page_offset(unsigned copy, std::uint32_t page) const;
  std::uint64_t slot_offset(std::uint32_t slot) const;
  // A page without content, for testing whether the device completes writes.
  std::uint64_t probe_offset() const { return page_offset(1, 0) - kPageBytes; }
  // Where a range begins in the segment that consists of these slots. The extent may be shorter than the range.
  Extent locate(std::span<const std::uint32_t> segment, std::uint64_t offset, std::size_t length) const;
};
ByteVector encode_layout(const Layout& layout);
// `damaged`, `unsupported_version`.
Result<Layout> decode_layout(ByteView bytes);

struct Slot {
  static constexpr std::uint32_t kDeleted = UINT32_MAX;
  std::uint32_t segment = 0;  // 0: the slot is free
  std::uint32_t index = 0;    // among the slots of the segment
  std::uint32_t used = 0;     // bytes; kDeleted: the whole segment is deleted
};

struct TablePage {
  std::uint64_t sequence = 0;  // of the commit that wrote it
  std::uint64_t starts = 0;    // of nodes on this device
  std::array<Slot, kSlotsPerPage> slots{};
};
ByteVector encode_page(const Layout& layout, std::uint32_t number, const TablePage& page);
std::optional<TablePage> decode_page(const Layout& layout, std::uint32_t number, ByteView bytes);

// One block of the file DEVICE, which ties the directory of a value store to its device.
struct Binding {
  Id device;
  std::uint64_t starts = 0;
};
ByteVector encode_binding(const Binding& binding);
Result<Binding> decode_binding(ByteView bytes);

}  // namespace vnetfs::wal::device
