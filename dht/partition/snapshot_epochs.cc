#include "dht/partition/snapshot_epochs.h"

#include <algorithm>

#include "dht/partition/limits.h"

namespace vnetfs::dht {

std::optional<Version> SnapshotEpochs::position_of(SnapshotEpoch epoch) const {
  const auto at = std::ranges::find(retained_, epoch, &RetainedEpoch::id);
  return at == retained_.end() ? std::nullopt : std::optional(at->position);
}

Positions SnapshotEpochs::positions(SnapshotEpoch after) const {
  Positions all;
  for (const RetainedEpoch& retained : retained_)
    if (retained.id > after) all.push_back(retained.position);
  all.push_back(kPresent);
  return all;
}

bool SnapshotEpochs::pause(SnapshotEpoch epoch) {
  if (epoch > latest_) latest_ = paused_for_ = epoch;
  return paused_for_ == epoch || position_of(epoch);
}

void SnapshotEpochs::resume(SnapshotEpoch epoch) {
  if (paused_for_ == epoch) paused_for_ = 0;
}

bool SnapshotEpochs::keep(SnapshotEpoch epoch, Version index, RecordTotals totals) {
  if (position_of(epoch)) return true;
  if (epoch == 0 || paused_for_ != epoch) return false;
  paused_for_ = 0;
  retained_.push_back({.id = epoch, .position = index, .totals = totals});
  return true;
}

void SnapshotEpochs::forget(SnapshotEpoch epoch) {
  resume(epoch);
  latest_ = std::max(latest_, epoch);
  std::erase_if(retained_, [epoch](const RetainedEpoch& retained) { return retained.id == epoch; });
}

void SnapshotEpochs::note_purged(const VisibleVersion& version) {
  auto epoch = std::ranges::lower_bound(retained_, version.record->version(), {}, &RetainedEpoch::position);
  for (; epoch != retained_.end() && epoch->position < version.end; ++epoch)
    epoch->totals.remove(version.record->view());
}

void SnapshotEpochs::set_totals(std::span<const RecordTotals> totals) {
  for (std::size_t i = 0; i < retained_.size(); ++i) retained_[i].totals = totals[i];
}

bool SnapshotEpochs::full() const { return retained_.size() >= kEpochsInPartitionMax; }

bool SnapshotEpochs::decode(Decoder& in) {
  in(latest_, paused_for_, retained_);
  auto out_of_order = [](const RetainedEpoch& a, const RetainedEpoch& b) {
    return a.id >= b.id || a.position >= b.position;
  };
  return in.ok() && paused_for_ <= latest_ && std::ranges::adjacent_find(retained_, out_of_order) == retained_.end() &&
         (retained_.empty() || (retained_.back().id <= latest_ && retained_.back().position < kPresent));
}

}  // namespace vnetfs::dht
