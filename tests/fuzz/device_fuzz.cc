// The input as the header of a raw device, as the file DEVICE, and as a page of the slot table.
#include <algorithm>

#include "base/check.h"
#include "base/endian.h"
#include "wal/device/format.h"

using namespace vnetfs;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace device = wal::device;
  const ByteView input(data, size);
  static_cast<void>(device::decode_layout(input));
  static_cast<void>(device::decode_binding(input));
  if (size < 8) return 0;
  // Encoding adds the checksums, which the fuzzer cannot guess.
  const std::uint64_t bytes = (load_le<std::uint64_t>(data) >> 27 >> data[0] % 32) * device::kPageBytes;
  const auto layout = device::decode_layout(device::encode_layout({Id(), bytes}));
  if (!layout.ok()) return 0;
  CHECK(layout->slots() > 0 && layout->slots() <= layout->pages() * device::kSlotsPerPage);
  CHECK(layout->page_offset(0, layout->pages()) <= layout->slot_offset(0));
  CHECK(layout->slot_offset(layout->slots()) <= layout->probe_offset());
  static_cast<void>(device::decode_page(*layout, 0, input));
  device::TablePage page;
  std::memcpy(page.slots.data(), data + 8, std::min(size - 8, sizeof(page.slots)));
  const ByteVector encoded = device::encode_page(*layout, 0, page);
  if (const auto decoded = device::decode_page(*layout, 0, encoded))
    CHECK(device::encode_page(*layout, 0, *decoded) == encoded);
  return 0;
}
