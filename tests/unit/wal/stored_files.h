// Reads and damages the files of a StoreRig's store, including the segments that are committed to its raw device.
#pragma once

#include <map>

#include "tests/sim/drive.h"
#include "wal/device/slot_table.h"
#include "wal/value_store/format.h"

namespace vnetfs::wal::values {

// Valid until the store writes again.
class StoredFiles {
 public:
  StoredFiles(sim::Drive& drive, bool on_device) : drive_(drive) {
    if (!on_device) return;
    image_ = drive.peek("device").value();
    layout_ = device::decode_layout(page_at(0)).value();
    for (std::uint32_t number = 0; number < layout_.pages(); ++number) {
      const auto page = device::decode_page(layout_, number, page_at(layout_.page_offset(0, number))).value();
      for (std::uint32_t i = 0; i < device::kSlotsPerPage; ++i) add(number * device::kSlotsPerPage + i, page.slots[i]);
    }
  }

  std::vector<std::string> paths(const std::string& prefix) const {
    std::vector<std::string> all;
    const auto entries = drive_.files().list("values");
    for (const auto& entry : *entries) all.push_back("values/" + entry.name);
    for (const auto& [path, segment] : segments_) all.push_back(path);
    std::erase_if(all, [&](const std::string& path) { return !path.starts_with("values/" + prefix); });
    return all;
  }
  Result<ByteVector> peek(const std::string& path) const {
    if (!segments_.contains(path)) return drive_.peek(path);
    ByteVector bytes;
    for (std::uint32_t slot : segments_.at(path).slots) {
      const ByteView part = ByteView(image_).subspan(layout_.slot_offset(slot), layout_.slot_bytes());
      bytes.insert(bytes.end(), part.begin(), part.end());
    }
    bytes.resize(segments_.at(path).size);
    return bytes;
  }
  Status flip_bit(const std::string& path, std::uint64_t offset, unsigned bit) {
    const auto [file, at] = locate(path, offset);
    return drive_.flip_bit(file, at, bit);
  }
  Status lose_block(const std::string& path, std::uint64_t offset) {
    const auto [file, at] = locate(path, offset);
    return drive_.lose_block(file, at);
  }
  const device::Layout& layout() const { return layout_; }

 private:
  ByteView page_at(std::uint64_t offset) const { return ByteView(image_).subspan(offset, device::kPageBytes); }
  void add(std::uint32_t number, const device::Slot& slot) {
    if (slot.segment == 0 || slot.used == device::Slot::kDeleted) return;
    device::StoredSegment& segment = segments_["values/" + segment_name(slot.segment)];
    if (segment.slots.size() <= slot.index) segment.slots.resize(slot.index + 1);
    segment.slots[slot.index] = number;
    segment.size += slot.used;
  }
  std::pair<std::string, std::uint64_t> locate(const std::string& path, std::uint64_t offset) const {
    if (!segments_.contains(path)) return {path, offset};
    return {"device", layout_.locate(segments_.at(path).slots, offset, 1).offset.value()};
  }

  sim::Drive& drive_;
  ByteVector image_;
  device::Layout layout_;
  std::map<std::string, device::StoredSegment> segments_;
};

}  // namespace vnetfs::wal::values
