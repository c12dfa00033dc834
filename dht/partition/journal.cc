#include "dht/partition/journal.h"

#include <algorithm>

#include "base/endian.h"
#include "base/hash.h"

namespace vnetfs::dht {

namespace {
constexpr std::size_t kJournalNameBytes = 17;
// In a batch, it stands for the end.
constexpr std::uint64_t kAppendOffset = UINT64_MAX;

ByteVector journal_name(std::uint64_t offset, std::uint64_t rest) {
  ByteVector name(kJournalNameBytes, kJournalKind);
  store_be64(name.data() + 1, offset);
  store_be64(name.data() + 1 + sizeof offset, rest);
  return name;
}
}  // namespace

JournalPosition JournalPosition::after(ByteView value) const {
  return {offset + value.size(), checksum + static_cast<std::uint32_t>(xxh3(value))};
}

ByteVector JournalPosition::name() const { return journal_name(offset, checksum); }

std::optional<JournalPosition> journal_position_in(ByteView name) {
  if (name.size() != kJournalNameBytes || name.front() != kJournalKind) return std::nullopt;
  const std::uint64_t offset = load_be64(name.data() + 1);
  return JournalPosition{offset, static_cast<std::uint32_t>(load_be64(name.data() + 1 + sizeof offset))};
}

Write journal_append(const Id& journal, std::uint64_t unique, ByteVector value) {
  return {{journal, journal_name(kAppendOffset, unique)}, std::move(value)};
}

bool is_journal_append(const Write& write) {
  const ByteVector& name = write.key.name;
  return name.size() == kJournalNameBytes && name.front() == kJournalKind &&
         load_be64(name.data() + 1) == kAppendOffset && write.value && !write.value->empty();
}

Key journal_end_key(const Id& journal) { return {journal, ByteVector(1, kJournalEndKind)}; }

JournalPosition journal_end_in(ByteView value) {
  const Sums sums = sums_in(value);
  return {sums.of[0], static_cast<std::uint32_t>(sums.of[1])};
}

Summary summarize_append(const Write& write) {
  const JournalPosition added = JournalPosition().after(*write.value);
  return {.addends = {Addend{journal_end_key(write.key.partition_key), {{added.offset, added.checksum, 0}}}}};
}

}  // namespace vnetfs::dht
