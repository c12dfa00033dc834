// The part of a group's log that is in memory: the entries since the last compaction.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

class Log {
 public:
  Log() = default;
  // A log that continues after a snapshot, whose last entry is `index` in `term`.
  Log(Index index, Term term) : base_index_(index), base_term_(term) {}

  Index base_index() const { return base_index_; }  // the last compacted entry, of which only the term is known
  Index last_index() const { return base_index_ + entries_.size(); }
  Term last_term() const { return entries_.empty() ? base_term_ : entries_.back().term; }
  // Empty if the entry was compacted or does not exist yet.
  std::optional<Term> term_at(Index index) const;
  const Entry& at(Index index) const;
  bool has(Index index) const { return index > base_index_ && index <= last_index(); }
  // Memory used by the entries, for limits and back-pressure.
  std::size_t bytes() const { return bytes_; }

  // Copies entries from `from` on, up to `bytes_max` but at least one if there is one.
  std::vector<Entry> copy_from(Index from, std::size_t bytes_max) const;
  // The first index with the same term as `index`, as far as this log goes back.
  Index first_of_term(Index index) const;

  void append(Entry entry);
  void truncate_from(Index index);
  // Removes the entries up to `index`, which are part of a snapshot now.
  void compact_to(Index index);

 private:
  static std::size_t cost(const Entry& entry) { return sizeof(Entry) + entry.data.size(); }

  Index base_index_ = 0;
  Term base_term_ = 0;
  std::deque<Entry> entries_;  // entries_[i].index == base_index_ + 1 + i; terms never decrease
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::dht::raft
