// Builds a batch. The numbers of its conditions tell which of them a failed commit refers to.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>

#include "dht/records.h"

namespace vnetfs::node {

class BatchPlan {
 public:
  // Each returns the condition's number, as reported by a failed commit.
  std::size_t require_version(dht::Key key, dht::Version version) {
    return require(std::move(key), dht::Must::have_version, version, ByteVector());
  }
  std::size_t require_absent(dht::Key key) { return require_version(std::move(key), 0); }
  std::size_t require_exists(dht::Key key) { return require(std::move(key), dht::Must::exist, 0, ByteVector()); }
  std::size_t require_empty(dht::Key from, ByteVector end) {
    return require(std::move(from), dht::Must::range_empty, 0, std::move(end));
  }
  // Requires that there is no record in the range, neither now nor at a snapshot epoch later than `after`.
  std::size_t require_unused(dht::Key from, ByteVector end, dht::SnapshotEpoch after = 0) {
    return require(std::move(from), dht::Must::range_unused, after, std::move(end));
  }
  // The last write to a key replaces earlier ones. Returns the number of the write, for Commit::versions.
  std::size_t write(dht::Key key, ByteVector value) { return put(std::move(key), std::move(value)); }
  void erase(dht::Key key) { put(std::move(key), std::nullopt); }
  // The batch adds files or data, so nearly full nodes refuse it.
  void adds_data() { batch_.adds_data = true; }
  // See dht::Batch.
  void gives_way() { batch_.gives_way = true; }

  const std::vector<dht::Write>& writes() const { return batch_.writes; }
  dht::Batch take() { return std::move(batch_); }

 private:
  static constexpr std::size_t kUsualItems = 8;

  std::size_t require(dht::Key key, dht::Must must, dht::Version version, ByteVector end) {
    dht::Condition condition{.key = std::move(key), .must = must, .version = version, .end = std::move(end)};
    batch_.conditions.reserve(kUsualItems);
    batch_.conditions.push_back(std::move(condition));
    return batch_.conditions.size() - 1;
  }
  std::size_t put(dht::Key key, std::optional<ByteVector> value) {
    auto same = [&key](const dht::Write& write) { return write.key == key; };
    auto existing = std::find_if(batch_.writes.begin(), batch_.writes.end(), same);
    if (existing == batch_.writes.end()) {
      batch_.writes.reserve(kUsualItems);
      batch_.writes.emplace_back();
      existing = batch_.writes.end() - 1;
      existing->key = std::move(key);
    }
    existing->value = std::move(value);
    return static_cast<std::size_t>(existing - batch_.writes.begin());
  }

  dht::Batch batch_;
};

}  // namespace vnetfs::node
