#include "wal/loss_detector.h"

#include <algorithm>

#include "base/endian.h"

namespace vnetfs::wal {

namespace {
// Larger than any number of records that an owner appends while the damaged segment is in use.
constexpr std::uint64_t kUncertainGap = std::uint64_t(1) << 40;

void extend_spans(std::vector<Owner::Span>& spans, Lsn lsn) {
  if (spans.empty() || spans.back().segment != lsn.segment()) spans.emplace_back().segment = lsn.segment();
  spans.back().last = lsn;
}
}  // namespace

void LossDetector::missing(OwnerId owner, bool certain, Lsn after, Lsn before, std::uint64_t count) {
  const bool counted = count < kUncertainGap;
  losses_.push_back(OwnerLoss{owner, certain && counted, after, before, counted ? count : 0});
}

void LossDetector::advance(const RecordHeader& header, Lsn lsn, Lsn confirmed) {
  auto [at, added] = owners_.try_emplace(header.owner);
  State& state = at->second;
  if (added) {
    // The owner's earlier records were truncated, unless damage before this record may have contained them.
    if (header.sequence > 1 && !unknown_.empty())
      missing(header.owner, all_known_, Lsn(), lsn, all_known_ ? header.sequence - 1 : 0);
  } else if (header.sequence > state.sequence + 1) {
    missing(header.owner, true, state.confirmed, lsn, header.sequence - state.sequence - 1);
  } else if (header.sequence <= state.sequence) {
    missing(header.owner, true, state.confirmed, lsn, 0);  // a drop record is missing in between
  }
  state.sequence = header.sequence;
  state.confirmed = confirmed;
}

void LossDetector::record(const RecordHeader& header, Lsn lsn, ByteView payload) {
  if (header.type == RecordType::owner_table) return table(payload, lsn);
  advance(header, lsn, lsn);
  State& state = owners_[header.owner];
  if (header.type == RecordType::data) {
    extend_spans(state.spans, lsn);
  } else if (header.type == RecordType::truncate && payload.size() == 8) {
    state.truncated = std::max(state.truncated, Lsn(load_le<std::uint64_t>(payload.data())));
  } else if (header.type == RecordType::drop) {
    state.truncated = lsn;
    state.sequence = 0;
  }
}

void LossDetector::damaged(const RecordHeader& header, Lsn lsn, Lsn end) {
  if (header.type == RecordType::owner_table) return;  // it repeats what other records say
  advance(header, lsn, end);
  missing(header.owner, true, lsn, end, 1);
  extend_spans(owners_[header.owner].spans, lsn);
}

void LossDetector::table(ByteView payload, Lsn lsn) {
  auto listed = decode_owner_table(payload);
  if (!listed) return;
  last_table_ = lsn;
  if (unknown_.empty()) all_known_ = true;
  auto entry = listed->begin();
  for (auto& [owner, state] : owners_) {
    while (entry != listed->end() && entry->owner < owner) ++entry;
    if (entry != listed->end() && entry->owner == owner) continue;
    // The owner was dropped, but its drop record is missing.
    if (state.sequence > 0) state.truncated = std::max(state.truncated, lsn);
    state.sequence = 0;
  }
  for (const OwnerState& known : *listed) {
    auto [at, added] = owners_.try_emplace(known.owner);
    State& state = at->second;
    if (added) {
      if (!unknown_.empty()) missing(known.owner, all_known_, Lsn(), lsn, all_known_ ? known.sequence : 0);
    } else if (known.sequence > state.sequence) {
      missing(known.owner, true, state.confirmed, lsn, known.sequence - state.sequence);
    }
    state.sequence = known.sequence;
    state.truncated = std::max(state.truncated, known.truncated);
    state.confirmed = lsn;
  }
}

Lsn LossDetector::damage_end(Lsn after, Lsn before) const {
  Lsn end;
  for (const Range& range : unknown_)
    if (range.to > after && range.from < before) end = std::max(end, std::min(range.to, before));
  return end == Lsn() ? before : end;
}

void LossDetector::finish(RecoveryReport& report) {
  if (!unknown_.empty()) {
    const Range& last = unknown_.back();
    report.losses_complete = last_table_ > last.to;
    for (auto& [owner, state] : owners_) {
      if (state.sequence == 0 || state.confirmed > last.from) continue;
      missing(owner, false, state.confirmed, last.to, 0);
      state.sequence += kUncertainGap;
    }
  }
  for (auto at = owners_.begin(); at != owners_.end();) {
    State& state = at->second;
    std::erase_if(state.spans, [&state](const Owner::Span& span) { return span.last < state.truncated; });
    at = state.sequence == 0 && state.spans.empty() ? owners_.erase(at) : std::next(at);
  }
  for (const OwnerLoss& loss : losses_) {
    auto at = owners_.find(loss.owner);
    if (at == owners_.end()) continue;
    // The owner has truncated its log beyond the damage.
    if (at->second.truncated >= damage_end(loss.after, loss.before)) continue;
    report.losses.push_back(loss);
  }
  std::ranges::stable_sort(report.losses, {}, &OwnerLoss::owner);
}

}  // namespace vnetfs::wal
