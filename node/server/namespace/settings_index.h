// Reads the index of the directories that have settings other than those for storage and buckets.
#pragma once

#include <optional>

#include "node/server/namespace/tree.h"

namespace vnetfs::node {

struct IndexedSettings {
  Id directory;
  Result<DirectorySettings> settings;  // an error if the record cannot be decoded
};

// A SettingsIndex serves one request. The order is by partition, and then by id.
class SettingsIndex {
 public:
  // Begins behind the directory `after`, which need not exist. The tree must outlive it.
  explicit SettingsIndex(Tree& tree, std::optional<Id> after = std::nullopt);

  // Nothing after the last one.
  Task<Result<std::optional<IndexedSettings>>> next(Duration timeout);
  // Empty if no request could name the directory: one that is very deep must not fail a list of all.
  Task<Result<std::string>> path_of(Id directory, Duration timeout);
  Ancestors& ancestors() { return ancestors_; }

 private:
  Tree& tree_;
  const std::vector<Id> bins_;
  Ancestors ancestors_;
  std::size_t partition_ = 0;  // with `from_`, where the next page begins
  ByteVector from_;
  std::vector<dht::Record> page_;  // what remains of the current one, in reverse order
};

}  // namespace vnetfs::node
