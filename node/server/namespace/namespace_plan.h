// Batches of changes to directories.
#pragma once

#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "node/model/schema/batch_plan.h"
#include "node/model/schema/inheritance.h"
#include "node/server/namespace/entry_location.h"
#include "node/server/namespace/file_events.h"
#include "node/server/namespace/new_content.h"
#include "node/server/namespace/planned_change.h"

namespace vnetfs::node {

class Tree;

class NamespacePlan : public BatchPlan {
 public:
  // Targets must outlive the plan. A change of several entries, or for several callers, adds the others.
  explicit NamespacePlan(const ChangeTarget& target) : targets_{&target} {}
  void add_target(const ChangeTarget& target) { targets_.push_back(&target); }
  void replace_targets(const ChangeTarget& target) { targets_.assign(1, &target); }
  const std::vector<const ChangeTarget*>& targets() const { return targets_; }
  // Keeps a target for a name that the node changes on its own, and for which the caller needs no rights.
  const ChangeTarget& own(ChangeTarget target) { return owned_.emplace_back(std::move(target)); }

  // Only the following methods write entries, inodes and headers. Each requires the versions of the records that it is
  // given, and returns its description, which is valid until the next call.

  // Gives a file a name. With `EntryKind::linked`, its inode has a record of its own.
  PlannedChange& add(Action action, const ChangeTarget& by, const EntryLocation& at, EntryKind kind, Inode file);
  PlannedChange& add_directory(Action action, const ChangeTarget& by, const EntryLocation& at, DirectoryHeader header);
  PlannedChange& update(Action action, const ChangeTarget& by, const Slot& slot, LoadedInode before, Inode after);
  PlannedChange& update_directory(Action action, const ChangedName& at, const LoadedHeader& before,
                                  DirectoryHeader after);
  // `after`: the inode, if it stays in its own record.
  PlannedChange& remove(Action action, const ChangeTarget& by, const Slot& slot, LoadedInode before,
                        std::optional<Inode> after = std::nullopt);
  // Removes a directory with all its parts, on condition that the plan empties them and that it has no snapshots.
  PlannedChange& remove_directory(Action action, const ChangeTarget& by, const Slot& slot, DirectoryHeader header,
                                  const std::vector<PartState>& parts);
  struct Move {
    Action action;
    const ChangeTarget& source;
    const Slot& from;
    const ChangeTarget& target;
    const EntryLocation& to;
  };
  PlannedChange& move(const Move& move, LoadedInode before, Inode after);
  PlannedChange& move_directory(const Move& move, const LoadedHeader& before, DirectoryHeader after);
  // Sets the time of a directory with a single part, for the holder of its lease.
  void set_modified(const ChangeTarget& directory, FileTime at);
  // No client can see these. The first moves an inode from its entry, if it has one, to a record of its own.
  void separate_inode(const EntryLocation* entry, const Inode& file);
  void erase_inode(const Inode& file);
  void write_root(const DirectoryHeader& header);
  // These write the records that count for another tenant, if there are any.
  void charge(const Slot& slot, LoadedInode file, TenantTag payer);
  void charge(LoadedHeader directory, TenantTag payer);
  const std::vector<PlannedChange>& changes() const { return changes_; }

  // Makes the plan conflict with all others that do this to the directory.
  void serialize_on(const LoadedHeader& directory);
  // Whether the plan gives something a name in this directory.
  bool adds_to(const Id& directory) const;

  // A directory that the plan creates and fills.
  struct NewDirectory {
    DirectoryHeader header;
    Inheritance passes;
    Id below;  // the nearest directory that exists
  };
  std::list<NewDirectory> new_directories;
  const NewDirectory* new_directory(const Id& id) const;

  void decide(const Id& file, Fate fate) { fates_.emplace_back(file, fate); }
  Fate fate_of(const Id& file) const;
  std::vector<UploadKey> version_uploads;  // that it commits for copies of files
  std::uint64_t chunk_footprint = 0;       // what its chunk records add to the copies that their holders count

  // The tenant that is charged for a file: that of the caller, or else the previous one, or else that of the path.
  TenantTag tenant(TenantTag previous) const;
  TenantTag callers_tenant() const { return targets_.front()->caller.tenant(); }

  // These two change records other than entries, inodes and directory headers.
  void write(dht::Key key, ByteVector value);
  void erase(dht::Key key);

  // The plan requires the right to manage. `action` follows "cannot" in the error.
  void manages(const char* action) { managed_action_ = action; }
  const char* managed_action() const { return managed_action_; }
  // For the ledger, besides those that follow from the changes.
  std::vector<FileEvent> events;

  // Requires that the part exists, and that the directory is still where a path led to it.
  void in_part(const EntryLocation& location);
  // Requires that the name is still in its place, and refers to what was found there, which no directory lease covers.
  void unchanged(const Slot& slot);
  // Requires that this hold of locks on the file exists.
  void locked_by(const Id& file, const Id& hold);
  // Requires that the directory has no write lease.
  void unleased(const Id& directory);
  // Requires that the name does not exist, not even in the buffer of a client.
  std::size_t name_free(const EntryLocation& location);
  // Sets the time of the part's last change. Every change of names does, which requires that there is no write lease.
  void modified(const EntryLocation& location, FileTime now);
  // Writes the content record of a file.
  void write_content(const Id& partition_key, const Inode& inode, const ByteVector& bytes);
  // Requires that the operation was not executed before, and records it with its result.
  void operation(const EntryLocation& location, const Change& change, const Id& id, std::uint64_t version,
                 FileTime now);
  // This overload is for a change of a file's content: it also records the size, ETag and label.
  void operation(const EntryLocation& location, const Change& change, const Inode& result, FileTime now);
  // Changes the versions of all part headers of a directory, so that changes fail that rely on its old path, or on what
  // it passed on to new entries.
  void renew_parts(const DirectoryHeader& directory, const std::vector<PartState>& parts);
  // Records the operation of each step. Their versions lead up to that of the result.
  void steps(const EntryLocation& location, const std::vector<ChangeStep>& all, const Inode& result, FileTime now);
  // Releases the inode's content: removes a small file's content record, or writes a release record for its chunks,
  // except those that `kept` contains. The reference to a single chunk in the same partition is removed at once.
  // The release record also names the edit records, except for `kept_edits`.
  void release_content(Tree& tree, const Id& partition_key, const Inode& inode,
                       const std::optional<chunker::Manifest>& kept = std::nullopt,
                       const std::optional<EditRecords>& kept_edits = std::nullopt);

  // The release records that the plan writes.
  const std::vector<dht::Key>& releases() const { return releases_; }
  // The location whose part header was missing, by the number of the failed condition.
  const EntryLocation* part_missing(std::size_t failed) const;
  bool operation_known(std::size_t failed) const { return operation_ && *operation_ == failed; }
  bool lock_lost(std::size_t failed) const { return lock_ && *lock_ == failed; }
  // True when the failed condition was that one of the steps was not executed before.
  bool step_known(std::size_t failed) const;
  // The part in which the operation is recorded.
  Part operation_part() const { return operation_part_; }
  // True when the failed condition was that a directory to be removed is empty.
  bool has_entries(std::size_t failed) const;
  // True when the failed condition was that it has no snapshots.
  bool has_snapshots(std::size_t failed) const { return snapshots_ == failed; }

 private:
  void operation(const EntryLocation& location, const Change& change, OperationRecord record);
  PlannedChange& describe(Action action, ChangedName at, std::optional<Inode> before, std::optional<Inode> after);
  void write_entry(const EntryLocation& location, Entry entry);
  void erase_entry(const Slot& slot);
  void vacate(const Move& move);
  void require_emptied(const Id& partition_key);
  void write_inode(Inode file);
  void write_header(DirectoryHeader header);
  void write_directory(const DirectoryHeader& header);

  std::vector<const ChangeTarget*> targets_;  // never empty
  std::vector<std::pair<std::size_t, EntryLocation>> parts_;
  std::vector<dht::Key> releases_;
  std::vector<Id> unleased_;
  std::optional<std::size_t> operation_, lock_, snapshots_;
  Part operation_part_;
  std::vector<std::size_t> empty_;
  std::vector<std::size_t> steps_;
  std::vector<PlannedChange> changes_;
  std::list<ChangeTarget> owned_;
  std::vector<std::pair<Id, Fate>> fates_;
  const char* managed_action_ = nullptr;
};

}  // namespace vnetfs::node
