#include "dht/partition/snapshot_epochs.h"

#include <algorithm>
#include <map>

#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

// Records that a page looks at, even if it may return fewer: some of them may be newer than the epoch.
constexpr std::size_t kLookedAtMin = 64;
constexpr std::size_t kEpochBytes = 256;  // in memory, without records

struct ByKey {
  bool operator()(const KeyView& a, const KeyView& b) const { return compare(a, b) < 0; }
};

}  // namespace

bool ScanResult::add(const PackedRecord& record, ScanLimits limits) {
  const bool full = records.size() >= std::min<std::size_t>(limits.records, kPageRecordsMax) ||
                    bytes >= std::min<std::size_t>(limits.bytes, kPageBytesMax);
  if (full && !records.empty()) {
    next = to_vector(record.key().name);
    return false;
  }
  records.emplace_back(&record);
  bytes += record.size() + record.key().name.size() + sizeof(Id) + 2 * sizeof(std::uint32_t) + sizeof(Version);
  return true;
}

const SnapshotEpochs::RetainedEpoch* SnapshotEpochs::find(SnapshotEpoch epoch) const {
  auto same = [epoch](const RetainedEpoch& retained) { return retained.id == epoch && !retained.forgotten; };
  const auto at = std::find_if(retained_.begin(), retained_.end(), same);
  return at == retained_.end() ? nullptr : &*at;
}

bool SnapshotEpochs::pause(SnapshotEpoch epoch) {
  if (epoch > latest_) latest_ = paused_for_ = epoch;
  return paused_for_ == epoch || find(epoch) != nullptr;
}

void SnapshotEpochs::resume(SnapshotEpoch epoch) {
  if (paused_for_ == epoch) paused_for_ = 0;
}

bool SnapshotEpochs::keep(SnapshotEpoch epoch, Version index) {
  if (find(epoch)) return true;
  if (epoch == 0 || paused_for_ != epoch) return false;
  paused_for_ = 0;
  retained_.push_back({.id = epoch, .position = index});
  return true;
}

void SnapshotEpochs::forget(SnapshotEpoch epoch) {
  resume(epoch);
  latest_ = std::max(latest_, epoch);
  for (RetainedEpoch& retained : retained_)
    if (retained.id == epoch) retained.forgotten = true;
}

void SnapshotEpochs::before_change(const PackedRecord& record) {
  auto needed = [](const RetainedEpoch& retained) { return !retained.forgotten; };
  const auto latest = std::find_if(retained_.rbegin(), retained_.rend(), needed);
  // Earlier epochs find it here, too.
  if (latest != retained_.rend() && record.version() <= latest->position) latest->changed.put(PackedRecordPtr(&record));
}

std::optional<ScanResult> SnapshotEpochs::scan(SnapshotEpoch epoch, const RecordMap& present, const Id& partition_key,
                                               const ByteVector& from, const ByteVector& end, ScanLimits limits) const {
  const RetainedEpoch* const first = find(epoch);
  if (!first) return std::nullopt;
  const std::size_t looked_at_max = std::clamp<std::size_t>(limits.records, kLookedAtMin, kPageRecordsMax);
  // What a key had at the epoch is in the first map that contains it. Each map is read up to a limit, and the page
  // covers the names that all of them cover.
  std::map<KeyView, const PackedRecord*, ByKey> found;
  ByteVector covered_to = end;
  bool more = false;
  auto examine = [&](const RecordMap& records) {
    std::size_t looked_at = 0;
    auto take = [&](const PackedRecord& record) {
      if (!is_before(record.key(), partition_key, covered_to)) return false;
      if (++looked_at > looked_at_max) {
        covered_to = to_vector(record.key().name);
        more = true;
        return false;
      }
      found.emplace(record.key(), &record);
      return true;
    };
    records.visit(KeyView(partition_key, from), take);
  };
  for (const RetainedEpoch* retained = first; retained != retained_.data() + retained_.size(); ++retained)
    examine(retained->changed);
  examine(present);

  ScanResult page;
  for (const auto& [key, record] : found) {
    if (!is_before(key, partition_key, covered_to)) break;
    if (record->version() <= first->position && !page.add(*record, limits)) return page;
  }
  if (more) page.next = std::move(covered_to);
  return page;
}

const PackedRecord* SnapshotEpochs::find_used(const KeyView& from, const ByteVector& end) const {
  const PackedRecord* used = nullptr;
  Version position = 0;  // of the latest epoch so far that is needed
  for (const RetainedEpoch& retained : retained_) {
    if (!retained.forgotten) position = retained.position;
    auto examine = [&](const PackedRecord& record) {
      if (!is_before(record.key(), from.partition_key, end)) return false;
      if (record.version() <= position) used = &record;
      return used == nullptr;
    };
    retained.changed.visit(from, examine);
    if (used) return used;
  }
  return nullptr;
}

bool SnapshotEpochs::full() const {
  // Not the number of all: replicas remove forgotten epochs at different times.
  const auto needed = std::count_if(retained_.begin(), retained_.end(),
                                    [](const RetainedEpoch& retained) { return !retained.forgotten; });
  return static_cast<std::size_t>(needed) >= kEpochsInPartitionMax;
}

bool SnapshotEpochs::has_forgotten() const { return std::ranges::any_of(retained_, &RetainedEpoch::forgotten); }

bool SnapshotEpochs::clean_up(std::size_t records_max) {
  const auto at = std::find_if(retained_.begin(), retained_.end(),
                               [](const RetainedEpoch& retained) { return retained.forgotten; });
  if (at == retained_.end()) return false;
  std::vector<PackedRecordPtr> records;
  auto take = [&records, records_max](const PackedRecord& record) {
    records.emplace_back(&record);
    return records.size() < records_max;
  };
  at->changed.visit(Key(), take);
  for (PackedRecordPtr& record : records) {
    at->changed.erase(record->key());
    // The epoch before may need it.
    if (at != retained_.begin() && record->version() <= std::prev(at)->position)
      std::prev(at)->changed.put(std::move(record));
  }
  if (at->changed.size() == 0) retained_.erase(at);
  return has_forgotten();
}

bool SnapshotEpochs::move_value(const KeyView& key, Version version, ByteView location) {
  for (RetainedEpoch& retained : retained_) {
    const PackedRecord* record = retained.changed.find(key);
    if (!record || record->version() != version) continue;
    retained.changed.put(PackedRecord::make(key, version, location, true));
    return true;
  }
  return false;
}

std::size_t SnapshotEpochs::footprint() const {
  std::size_t bytes = 0;
  for (const RetainedEpoch& retained : retained_) bytes += kEpochBytes + retained.changed.footprint();
  return bytes;
}

void SnapshotEpochs::encode(Encoder& out) const {
  out(latest_, paused_for_, static_cast<std::uint32_t>(retained_.size()));
  for (const RetainedEpoch& retained : retained_) out(retained.id, retained.position, retained.forgotten);
}

bool SnapshotEpochs::decode(Decoder& in) {
  std::uint32_t count = 0;
  in(latest_, paused_for_, count);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    RetainedEpoch retained;
    in(retained.id, retained.position, retained.forgotten);
    const bool later =
        retained_.empty() || (retained_.back().id < retained.id && retained_.back().position < retained.position);
    if (!later || retained.id > latest_) return false;
    retained_.push_back(std::move(retained));
  }
  return in.ok() && latest_ != 0 && paused_for_ <= latest_;
}

bool SnapshotEpochs::restore(std::size_t number, PackedRecordPtr record) {
  if (number >= retained_.size() || record->version() > retained_[number].position) return false;
  retained_[number].changed.put(std::move(record));
  return true;
}

}  // namespace vnetfs::dht
