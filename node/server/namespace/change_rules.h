// What all changes of the namespace observe: whether they enter the journal, whether there are quotas, and which trees
// belong to mirrors. Each partition has a copy of the rules, and each batch requires the version that its node knows.
// So new rules hold from the moment in which they are published, and cost no request.
#pragma once

#include <map>

#include "node/model/schema/journal_record.h"
#include "node/server/namespace/tree.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

struct MirrorTarget {
  std::string path;
  Id mirror;                // zero while the target is being promoted
  std::uint64_t token = 0;  // only changes that have it are accepted (Change::mirror_token)
  VORTEX_FIELDS(path, mirror, token, kExtensions)
};

struct ChangeRules {
  static constexpr std::uint8_t kFormat = 1;
  std::uint64_t revision = 0;  // random
  bool journal = false;
  std::vector<MirrorTarget> targets;
  bool quotas = false;  // some directory has or had a quota
  VORTEX_FIELDS(revision, journal, targets, kExtensions, quotas)

  static dht::Key key(const Id& bin) { return key_of(bin, RecordKind::change_rules); }
  // `permission_denied` if the path is within a target, or with `below` also if it is above one.
  Status check_writable(const std::string& path, bool below) const;
};

// The error for a token that the target does not have any more.
Error mirror_superseded();

// The bin of the first partition has the original of the rules, and the other records of the feed and of mirrors.
Result<Id> first_bin(Tree& tree);
Task<Result<StoredRecord<ChangeRules>>> read_rules(Tree& tree, Duration timeout);
// Replaces the original in one step with the batch, and publishes it. `busy` if it has another version.
Task<Status> write_rules(Tree& tree, StoredRecord<ChangeRules> rules, dht::Batch batch, Duration timeout);
// Copies the original to all other partitions. Can be repeated.
Task<Status> publish_rules(Tree& tree, Duration timeout);

// The rules as this node knows them.
class KnownRules {
 public:
  explicit KnownRules(Tree& tree) : tree_(tree) {}

  // Adds the condition on the rules in this bin to the batch, and returns them; null if there are none.
  std::shared_ptr<const ChangeRules> require(const Id& bin, dht::Batch& batch) const;
  // After that condition has failed.
  Status learn(const Id& bin, const std::optional<dht::Record>& found);
  // Checks the changes of the plan, and adds them to the batch if there is a journal.
  Task<Status> apply(const ChangeRules& rules, Id bin, const NamespacePlan& plan, dht::Batch& batch, Duration timeout);

 private:
  // Empty if the directory was removed.
  Task<Result<std::string>> path_of(const NamespacePlan& plan, Id directory, Duration timeout);

  Tree& tree_;
  // The rules of each bin. They are shared with the commits that use them while they are replaced.
  std::map<Id, StoredRecord<std::shared_ptr<const ChangeRules>>> known_;
};

}  // namespace vnetfs::node
