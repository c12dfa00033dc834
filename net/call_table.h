// The calls to a peer that wait for their responses.
#pragma once

#include <cstdint>
#include <vector>

#include "base/time.h"
#include "net/limits.h"
#include "net/messages/method.h"

namespace vnetfs::net {

class PendingCall;

// The lower part of a request id is the index of the call's entry, so that a response finds it directly. The upper part
// counts the calls, so that a late response finds no other call.
class CallTable {
 public:
  struct Entry {
    PendingCall* call = nullptr;  // null when free
    const MethodInfo* method = nullptr;
    std::uint64_t id = 0;
    std::size_t bytes = 0;
    Instant deadline;
    Duration timeout{0};
  };

  std::size_t count() const { return count_; }
  std::size_t bytes() const { return bytes_; }
  // The id of the call that is added next.
  std::uint64_t next_id() const {
    return (sequence_ + 1) << kIndexBits | (free_.empty() ? entries_.size() : free_.back());
  }
  // Whether a call with this id, or a later one, was added.
  bool was_used(std::uint64_t id) const { return id >> kIndexBits <= sequence_; }

  // References to entries are valid until the next call of add().
  Entry& add(PendingCall& call, const MethodInfo& method, std::size_t bytes, Instant deadline);
  // Null if the call has been removed.
  Entry* find(std::uint64_t id);
  PendingCall& remove(Entry& entry);
  // Calls visit(entry) for all calls. It may remove the entry, and add others.
  template <class Visit>
  void for_each(Visit visit) {
    for (std::size_t index = 0; count_ > 0 && index < entries_.size(); ++index)
      if (entries_[index].call) visit(entries_[index]);
  }

 private:
  static constexpr unsigned kIndexBits = 16;
  static constexpr std::uint64_t kIndexMask = (std::uint64_t(1) << kIndexBits) - 1;
  static_assert(kConnectionRequestsMax <= kIndexMask);

  std::vector<Entry> entries_;
  std::vector<std::uint16_t> free_;    // indices of the free entries
  std::size_t count_ = 0, bytes_ = 0;  // of the entries in use
  std::uint64_t sequence_ = 0;         // number of the last call
};

}  // namespace vnetfs::net
