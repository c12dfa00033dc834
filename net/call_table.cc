#include "net/call_table.h"

#include "base/check.h"

namespace vnetfs::net {

CallTable::Entry& CallTable::add(PendingCall& call, const MethodInfo& method, std::size_t bytes, Instant deadline) {
  const std::uint64_t id = next_id();
  if (free_.empty()) {
    entries_.emplace_back();
  } else {
    free_.pop_back();
  }
  ++sequence_;
  Entry& entry = entries_[id & kIndexMask];
  CHECK(!entry.call);
  entry = {&call, &method, id, bytes, deadline};
  ++count_;
  bytes_ += bytes;
  return entry;
}

CallTable::Entry* CallTable::find(std::uint64_t id) {
  const std::size_t index = id & kIndexMask;
  if (index >= entries_.size()) return nullptr;
  Entry& entry = entries_[index];
  return entry.call && entry.id == id ? &entry : nullptr;
}

PendingCall& CallTable::remove(Entry& entry) {
  CHECK(entry.call && count_ > 0 && bytes_ >= entry.bytes);
  PendingCall& call = *entry.call;
  entry.call = nullptr;
  free_.push_back(static_cast<std::uint16_t>(entry.id & kIndexMask));
  --count_;
  bytes_ -= entry.bytes;
  return call;
}

}  // namespace vnetfs::net
