#include "node/gateway/objects/encrypted_layout.h"

#include <algorithm>

#include "base/check.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_parts.h"

namespace vnetfs::gateway {

namespace {

// This limit keeps the sum of all part sizes from overflowing.
constexpr std::uint64_t kEncryptedPartMax = UINT64_MAX / 2 / kPartsMax;

// An empty part has one block.
std::uint64_t encrypted_part_size(std::uint64_t size) {
  const std::uint64_t blocks = size == 0 ? 1 : (size - 1) / EncryptedBlock::kSizeMax + 1;
  return size + blocks * EncryptedBlock::kOverhead;
}

}  // namespace

std::optional<EncryptedLayout> EncryptedLayout::parse(std::string_view text, std::uint64_t stored_size) {
  if (text.empty()) return std::nullopt;
  EncryptedLayout layout{std::string(take_until(text, ' '))};
  while (!text.empty()) {
    const auto first = parse_number(take_until(text, ':'));
    const auto size = parse_number(take_until(text, '*'));
    const auto count = parse_number(take_until(text, ' '));
    if (!first || !size || !count || !layout.add(*first, *size, *count)) return std::nullopt;
  }
  if (layout.stored_size_ != stored_size) return std::nullopt;
  return layout;
}

std::string EncryptedLayout::text() const {
  std::string text = key_check_;
  for (const Run& run : runs_) {
    text.append(" ").append(std::to_string(run.first)).append(":").append(std::to_string(run.size));
    text.append("*").append(std::to_string(run.count));
  }
  return text;
}

bool EncryptedLayout::add(std::uint64_t first, std::uint64_t size, std::uint64_t count) {
  const std::uint64_t next = runs_.empty() ? 0 : runs_.back().first + runs_.back().count;
  if (first < next || first > kPartsMax || count == 0 || count > kPartsMax + 1 - first) return false;
  if (runs_.empty() || first != next || size != runs_.back().size) {
    if (size > kEncryptedPartMax || runs_.size() == kRunsMax) return false;
    runs_.push_back({first, size, 0, size_, stored_size_});
  }
  runs_.back().count += count;
  size_ += size * count;
  stored_size_ += encrypted_part_size(size) * count;
  return true;
}

EncryptedBlock EncryptedLayout::block_at(std::uint64_t offset) const {
  CHECK(offset < size_);
  const Run& run = *std::prev(std::ranges::upper_bound(runs_, offset, {}, &Run::offset));
  const std::uint64_t parts_before = (offset - run.offset) / run.size;
  const std::uint64_t index = (offset - run.offset) % run.size / EncryptedBlock::kSizeMax;
  const std::uint64_t in_part = index * EncryptedBlock::kSizeMax;
  const std::uint64_t stored_part = run.stored_offset + parts_before * encrypted_part_size(run.size);
  return {.part = run.first + parts_before,
          .index = index,
          .last = run.size - in_part <= EncryptedBlock::kSizeMax,
          .size = std::min<std::uint64_t>(run.size - in_part, EncryptedBlock::kSizeMax),
          .offset = run.offset + parts_before * run.size + in_part,
          .stored_offset = stored_part + in_part + index * EncryptedBlock::kOverhead};
}

}  // namespace vnetfs::gateway
