// A journal is a list of records under one partition key, in the order in which they took effect. Writers need no
// condition: the partition names each record by its position when it applies the write.
#pragma once

#include "dht/partition/summaries.h"

namespace vnetfs::dht {

inline constexpr std::uint8_t kJournalKind = 0x30, kJournalEndKind = 0xe1;

// The checksum tells a position from the same offset in another history, as after a return to old disks.
struct JournalPosition {
  std::uint64_t offset = 0;    // the bytes of all earlier values
  std::uint32_t checksum = 0;  // the sum of their hashes

  JournalPosition after(ByteView value) const;
  // That of the record that begins here. Names sort by offset.
  ByteVector name() const;
  bool operator==(const JournalPosition&) const = default;
  VORTEX_FIELDS(offset, checksum)
};

// Nothing unless this is the name of a record in a journal.
std::optional<JournalPosition> journal_position_in(ByteView name);

// `unique` is random, so that transactions do not wait for each other. The value must not be empty.
Write journal_append(const Id& journal, std::uint64_t unique, ByteVector value);
bool is_journal_append(const Write& write);

// A derived record has the position behind the last record. Erasing records does not change it.
Key journal_end_key(const Id& journal);
JournalPosition journal_end_in(ByteView value);
// What an append adds to it.
Summary summarize_append(const Write& write);

}  // namespace vnetfs::dht
