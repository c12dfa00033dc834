// The directory tree, stored in linearizable records. Identifies directories by id; namespace.h adds paths and
// permissions. Chunk records are separate (node/server/references/).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/records.h"
#include "node/model/schema/new_entry.h"
#include "node/model/schema/upload.h"
#include "node/server/namespace/bucket_versioning.h"
#include "node/server/namespace/directory_parts.h"
#include "node/server/namespace/namespace_plan.h"
#include "node/server/namespace/new_content.h"
#include "node/server/namespace/path_source.h"
#include "node/server/namespace/quota_guard.h"
#include "node/server/namespace/trash_policies.h"
#include "node/server/namespace/tree_types.h"
#include "node/server/references/tenant_space.h"
#include "node/server/settings/audit_cache.h"

namespace vnetfs::node {

class KnownRules;

struct TreeOptions {
  PartOptions parts;
  // The number of partitions, if a new directory or file may be placed into the partition of this key; 0 if not.
  // Operations on a directory and its parent are faster if both are in one partition.
  std::function<std::uint32_t(const Id& partition_key)> partitions_near;
  // See Metadata::note() and Metadata::parts_if_busy(). Both may be empty.
  std::function<void(const Id& partition_key, dht::Version version)> committed;
  std::function<std::size_t(const Id& partition_key)> parts_if_busy;
  // If set, it is asked before the steps of a path are read one by one. Must outlive the tree.
  PathSource* paths = nullptr;
  TrashOptions trash;
  // If set, changes observe its quotas. Must outlive the tree.
  QuotaGuard* quotas = nullptr;
  LeaseGuard* leases = nullptr;  // the same for write leases
  // If set, changes advance the counters that it reads. Must outlive the tree.
  SettingsWatch* settings = nullptr;
  // The time by which object locks expire. If not set, the clock of this node decides.
  std::function<Task<Result<ClusterTime>>()> cluster_time;
  // If set and true, the clock of this node may be far behind.
  std::function<bool()> doubts_clock;
  // The records never change. So one that is missing is no sign of a concurrent change: a recovery has lost it.
  bool is_snapshot = false;
  TreeOptions() {}
};

// Every method is linearizable and retries on conflicts. A failed change has had no effect, unless the error is
// `outcome_unknown`. Errors correspond to those of the POSIX calls. A change fails with `stale` when a path led to its
// directory and does not any more: the path must be resolved again.
class Tree {
 public:
  Tree(Env& env, dht::Records& records, TreeOptions options = TreeOptions());
  ~Tree();
  Task<void> stop();  // ends background work; call it before destruction

  // Creates the root directory; does nothing when it exists.
  Task<Status> create_root(Attributes attributes, FilePolicy policy, Duration timeout);

  // The entry of the name, if it exists. Cheaper than lookup().
  Task<Result<std::optional<Entry>>> entry(FoundDirectory directory, std::string name, Duration timeout);
  Task<Result<Slot>> slot(FoundDirectory directory, std::string name, Duration timeout);
  // The slot of the first name, and of those that follow, each in the directory that the one before refers to, as far
  // as they can be read at once.
  Task<Result<std::vector<Slot>>> slots(FoundDirectory directory, std::vector<std::string> names, Duration timeout);
  // The inode of the name. `known`: its slot, if the caller has just read it. `file`: the file that had this name; if
  // it has lost it, but has an inode record of its own, that one is returned.
  Task<Result<Inode>> lookup(FoundDirectory directory, std::string name, Duration timeout,
                             std::optional<Slot> known = std::nullopt, std::optional<Id> file = std::nullopt,
                             std::optional<LeaseReader> reader = std::nullopt);
  Task<Result<Inode>> directory(Id id, Duration timeout, std::optional<LeaseReader> reader = std::nullopt);
  Task<Result<Id>> parent(Id directory, Duration timeout);
  // The content record of a file, without its edit records. `stale` for a file that has none.
  Task<Result<SmallFile>> read_small(FoundDirectory directory, std::string name, Duration timeout,
                                     std::optional<Slot> known = std::nullopt, std::optional<Id> file = std::nullopt,
                                     std::optional<LeaseReader> reader = std::nullopt);
  // Entries with names greater than `after`, in order. An entry that exists during the whole listing is returned
  // exactly once.
  Task<Result<Listing>> list(Id directory, std::string after, std::size_t max, Duration timeout,
                             ListOptions how = ListOptions());

  // Creates or replaces a file, which takes the modification time (0: now) and, unless it is a copy, any xattrs. Other
  // attributes are for new files. `exists` without such a condition: it is a link. `content` must outlive the call.
  Task<Result<Inode>> put(ChangeTarget at, const NewContent& content, Attributes attributes, Change change);
  Task<Result<Inode>> symlink(ChangeTarget at, std::string target, Attributes attributes, Change change);
  Task<Result<Inode>> make_special(ChangeTarget at, SpecialFile file, Attributes attributes, Change change);
  Task<Result<Inode>> mkdir(ChangeTarget at, Attributes attributes, Change change);
  Task<Result<Inode>> set(ChangeTarget at, AttributeChange attributes, Change change);
  // Makes the records of a file or directory count for this tenant. No client can see a change.
  Task<Status> charge(FoundDirectory directory, std::string name, TenantTag tenant, Duration timeout);
  using Trash = std::optional<TrashTarget>;  // none: the name is not kept in the trash
  Task<Status> unlink(ChangeTarget at, Change change, Trash trash = std::nullopt);
  Task<Status> rmdir(ChangeTarget at, Change change, Trash trash = std::nullopt);
  // For these two, the path of the target must have begun at the root.
  Task<Result<Inode>> delete_object(ChangeTarget at, ObjectDeletion deletion, Change change);
  // Removes the directory of the target and those above it, as far as they are implied and empty.
  Task<Status> remove_implied(ChangeTarget inside, Duration timeout);
  // Gives what this record of the trash has a new name. `expired` when the record is gone.
  Task<Result<Inode>> restore(dht::Record trashed, ChangeTarget at, Change change);
  // Removes records of the trash for good, and returns how many were still there. `timeout` is for each batch.
  // The path of `above` must cover theirs.
  Task<Result<std::size_t>> purge(ChangeTarget above, std::vector<dht::Record> trashed, Duration timeout);
  Task<Result<Inode>> link(ChangeTarget source, ChangeTarget at, Change change);
  Task<Status> rename(ChangeTarget at, ChangeTarget target, RenameOptions options, Change change);

  // Keeps the file for a client session that has it open: it stays when its last name is removed. This gives it an
  // inode record of its own.
  Task<Status> pin_open(Id directory, std::string name, Id session, Change change, PinOptions how = PinOptions());
  // Ends that for these sessions. Removes the file if it has no names and is not open any more.
  Task<Status> release_open(Id file, std::vector<Id> these, Duration timeout, std::optional<Id> attempt = std::nullopt);

  // True when the operation that `change` names was executed on this name.
  Task<Result<bool>> was_executed(Id directory, std::string name, Change change);
  // The result of the operation that `change` names, if it was executed on this name: id, version, size and ETag.
  Task<Result<std::optional<Inode>>> result_of(Id directory, std::string name, Change change);
  // The partition key for an upload to this name, so that its commit concerns a single partition.
  Id upload_partition_key(const Id& directory, const std::string& name) {
    return parts_.locate(directory, name).partition_key;
  }

  // What concerns the references to chunks. The functions may be empty.
  struct Contents {
    // Gets each release record that was written, so that it is processed soon.
    std::function<void(const dht::Key&)> released;
    // Returns an open upload that refers to all chunks of the file. `stale` if that has changed.
    std::function<Task<Result<UploadKey>>(ChangeTarget, Inode, Duration)> refer;
    std::function<void(const UploadKey&)> committed;                // such an upload
    std::function<void(const ChangeTarget&, const Id& file)> fold;  // begins to fold its edits
    IsClass has_disks, has_tier;
  } contents;
  // Awaited before a directory gets a quota: has clients store the files that they have closed. May be empty.
  std::function<Task<bool>(Instant deadline)> store_buffered;
  // Whether a tenant may use the tier with this name. May be empty.
  std::function<Task<Result<bool>>(TenantTag, std::string tier, Duration timeout)> offers_tier;
  TenantSpace* tenant_space = &TenantSpace::unlimited();

  DirectoryParts& parts() { return parts_; }
  Ancestors& ancestors() { return ancestors_; }
  AuditCache& audit() { return audit_; }
  PartitionKeys& partition_keys() { return partition_keys_; }
  TrashPolicies& trash() { return trash_; }
  KnownRules& rules() { return *rules_; }
  Env& env() { return env_; }
  dht::Records& records() { return records_; }
  const TreeOptions& options() const { return options_; }

  // For the steps of operations (change_steps.h):
  // Changes the end of a random id, so that the records under it are in the partition of the entry if possible: those
  // of a directory, or those that a file gets when it stays open. Changing both then takes no transaction.
  Id id_near(const EntryLocation& entry, FileType type, Id id);
  // May begin to split the part in the background.
  void entry_made(const EntryLocation& location);
  FileTime wall_now() const;
  Task<Result<ClusterTime>> cluster_time() const;
  // What is dated too early expires too early. So while the clock is in doubt, no change gets a date before that of
  // the other machines, which this returns. Otherwise it returns 0 at once.
  Task<Result<FileTime>> date_min() const;
  Counter& lock_refusals() { return lock_refusals_; }
  std::uint64_t first_version();

 private:
  Task<void> maintain(Id part, Id directory, std::string name, bool busy);

  Env& env_;
  dht::Records& records_;
  const TreeOptions options_;
  DirectoryParts parts_;
  Ancestors ancestors_;
  AuditCache audit_;
  PartitionKeys partition_keys_;
  TrashPolicies trash_;
  const std::unique_ptr<KnownRules> rules_;
  std::set<Id> maintained_;  // partition keys of parts that are being maintained
  Counter& lock_refusals_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
