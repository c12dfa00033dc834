// One operation on the directory tree, over all its attempts. It is optimistic: an attempt reads records, plans a batch
// with a condition on each of them, and commits it. If a condition fails, the next attempt reads again.
#pragma once

#include <map>

#include "base/backoff.h"
#include "node/model/schema/inheritance.h"
#include "node/server/namespace/namespace_plan.h"
#include "node/server/namespace/precedence.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The outcome of a commit that did not fail with an error.
struct CommitOutcome {
  enum class Kind { committed, retry, already_executed };
  static constexpr std::size_t kNoCondition = SIZE_MAX;
  Kind kind = Kind::retry;
  std::size_t failed = kNoCondition;  // retry: the condition that failed
  std::optional<dht::Record> found;   // the record that made it fail
  bool not_empty = false;             // retry: a directory to be removed is not empty
  bool step_known = false;            // retry: one of several changes was executed before
  bool gave_way = false;              // retry: another change has precedence
  bool under_quota = false;           // a quota applies to the change
  bool extends_audit = false;         // as in RecordedEvents
  Id first_written;                   // the partition key of the first write
  OperationRecord operation;          // already_executed: its recorded result
  // The condition on the rules (change_rules.h), and where they are.
  std::size_t rules_condition = kNoCondition;
  Id rules_bin;
};

class TreeTransaction {
 public:
  TreeTransaction(Tree& tree, Duration timeout);

  Tree& tree() { return tree_; }
  dht::Records& records() { return records_; }
  FileTime now() const { return std::max(tree_.wall_now(), date_min); }
  Instant deadline() const { return backoff_.deadline(); }
  Duration left() const { return backoff_.left(); }
  unsigned retries() const { return retries_; }
  // Call it between two attempts. After the deadline it fails with `busy`, or with `outcome_unknown`.
  Task<Status> back_off();

  // `not_found` when there is no such directory.
  Task<Result<Slot>> find(FoundDirectory directory, std::string name);
  Task<Result<Slot>> known_or_found(std::optional<Slot>& known, const FoundDirectory& directory,
                                    const std::string& name, const std::optional<Id>& file);
  Task<Result<Slot>> find_to_change(const FoundDirectory& directory, std::string name);
  // Like find_to_change(), but also finds a file that has lost this name and has an inode record of its own.
  Task<Result<Slot>> find_file_to_change(const FoundDirectory& directory, std::string name, std::optional<Id> file);
  // Whether reading the name is likely to save a commit that would find it taken.
  bool seems_taken(const Id& directory, const std::string& name);
  // The location for a change of this name. If the entry is still in a part that is being split, it is moved first.
  Task<Result<EntryLocation>> location_to_change(const FoundDirectory& directory, std::string name);
  // What the directory passes on to a new entry, with the default retention that applies. Makes the location require
  // that this is still so. The first method returns true if it is known to be nothing.
  bool passes_nothing(EntryLocation& location);
  Task<Result<Inheritance>> inheritance(EntryLocation& location);
  // Recalls the write lease that the directory was found to have, if any, and waits for it.
  Task<Status> await_lease(Id directory, std::optional<WriteLease> lease, LeaseWait wait = LeaseWait::end);
  // Adds the end of the write lease on the directory to the plan, if it is the caller's own.
  void plan_lease_end(NamespacePlan& plan, const LoadedHeader& directory, const WriteLease& own);
  // The names of a file must not change while it has a write lease. Waits until that has ended, and then fails with
  // `stale`.
  Task<Status> require_unleased(const LoadedInode& loaded);
  Error removed(const FoundDirectory& directory);
  // The current version of a record; 0 if it does not exist.
  Task<Result<dht::Version>> version_of(dht::Key key);
  // True when the entry has not changed since it was read. Then anything that was read in between was true at the same
  // moment.
  Task<Result<bool>> unchanged(const Slot& slot);
  // Loads the inode of an entry. `stale` when it was removed since the entry was read, or the reader has waited for it.
  Task<Result<LoadedInode>> load_inode(Slot slot);
  Task<Result<LoadedHeader>> load_header(Id id);
  // All parts of the directory. `stale` when it was removed.
  Task<Result<std::vector<PartState>>> parts_of(LoadedHeader loaded);
  // All entries of a directory that is not split, if a DirectoryRemoval could name them.
  Task<Result<std::optional<std::vector<Slot>>>> removable_files(Id directory);
  Task<Result<Inode>> inode_of(Slot slot);
  Task<Result<ByteVector>> content_of(Id partition_key, Inode inode);
  Task<Result<std::optional<OperationRecord>>> executed(Id directory, std::string name, const Change& change);

  // Every change of names, attributes and contents takes effect here (commit.cc). Uses up the plan.
  Task<Result<CommitOutcome>> commit(NamespacePlan& plan, const Change& change);

  FileTime date_min = 0;        // see Tree::date_min()
  bool unknown = false;         // an earlier attempt may have been executed
  bool directory_gone = false;  // it was removed, and its splits are not known any more
  bool audits = false;          // AuditCache::announced when this attempt began
  std::optional<Slot> seen;     // the existing entry that made the last attempt fail
  // The uploads for copies of files, by file and ETag of its manifest. Later attempts use them again.
  std::map<std::pair<Id, chunker::Etag>, UploadKey> referred;
  // What earlier attempts have read of files that are being edited, for their versions; by inode id.
  std::map<Id, SmallFile> edited;
  std::optional<LeaseReader> reader;  // loading an inode waits for its write lease
  Precedence* precedence = nullptr;   // of a change; it is told of the inodes that are loaded

 private:
  Task<Result<Slot>> or_nameless(Result<Slot> found, Id directory, std::string name, std::optional<Id> file);
  // Sets the version of the part's header that proves that the directory is still where a path led. `stale` if it is
  // not.
  Task<Status> require_parent(EntryLocation& location, const FoundDirectory& directory);
  // Loads the header of the directory, and sets `part` to the version that the header of the part had at that time.
  Task<Result<LoadedHeader>> load_with_part(const EntryLocation& location, dht::Version& part);
  // Before the attributes of a directory are shown. Returns whether it has waited for the lease.
  Task<Result<bool>> await_attributes(Id directory, WriteLease lease);
  // Returns true if this is the caller's own lease. Then commits require that lease instead of none.
  bool note_if_own(const FoundDirectory& directory, const std::optional<WriteLease>& lease);
  void require_own_leases(dht::Batch& batch) const;
  Task<Result<dht::Commit>> commit_batch(NamespacePlan& plan, CommitOutcome& outcome);

  Tree& tree_;
  dht::Records& records_;
  DirectoryParts& parts_;
  Backoff backoff_;
  unsigned retries_ = 0;
  std::map<Id, Id> own_leases_;  // their holds, by directory
  std::optional<Part> asked_;    // this part and its parents have no record of the operation
};

// Creating and removing entries changes a directory's modification time, which its parts record, so that concurrent
// changes do not conflict in the header.
Inode directory_inode(DirectoryHeader header, std::span<const PartState> parts);

}  // namespace vnetfs::node
