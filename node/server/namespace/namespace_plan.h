// Batches of changes to directories.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "node/model/schema/batch_plan.h"
#include "node/model/schema/journal_record.h"
#include "node/server/namespace/entry_location.h"
#include "node/server/namespace/file_events.h"
#include "node/server/namespace/new_content.h"
#include "node/server/namespace/quota_guard.h"

namespace vnetfs::node {

// What a change does to a file that exists.
enum class Effect : std::uint8_t {
  harmless,    // an object lock permits it
  relocates,   // it moves a version between the places of its object; a lock permits it in a bucket with versions
  supersedes,  // the same if the file stays as a noncurrent version
  destroys,    // it changes the content or the name
};

class NamespacePlan : public BatchPlan {
 public:
  // Targets must outlive the plan. A change of several entries, or for several callers, adds the others.
  explicit NamespacePlan(const ChangeTarget& target) : targets_{&target} {}
  void add_target(const ChangeTarget& target) { targets_.push_back(&target); }
  const std::vector<const ChangeTarget*>& targets() const { return targets_; }

  // What the change adds, for quotas.
  std::optional<Growth> growth;
  // For the ledger (file_events.h).
  std::vector<FileEvent> events;
  bool omits_events = false;
  // For the change feed, and for the protection of mirrors (change_rules.h). A result is valid until the next call.
  JournalRecord journal;
  JournalChange& reports(ChangeKind kind, const EntryLocation& at, const ChangedFile& file);
  // The plan lets its caller change a file of this directory later.
  void touches(const Id& directory) { journal.name(directory, std::string()); }
  // For the content or attributes of a file, which may have other names than that of the slot.
  void reports(ChangeKind kind, const Slot& slot, const Inode& file);

  // For the rules of protection_rules.h. Without these calls, the plan requires the right to write.
  // The plan changes nothing that exists, except for the files that it names with alters().
  void allow_creators() { for_creators_ = true; }
  void alters(const std::string& name, const Inode& file, Effect effect);
  // The plan requires the right to manage. `action` follows "cannot" in the error.
  void manages(const char* action) { managed_action_ = action; }
  struct LockedFile {
    std::string name;
    Inode file;
    Effect effect = Effect::destroys;
  };
  const std::vector<LockedFile>& locked_files() const { return locked_; }
  bool is_for_creators() const { return for_creators_ && !alters_unlocked_; }
  const char* managed_action() const { return managed_action_; }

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
  void write_modified(const Id& partition_key, FileTime at);
  // Write and erase a name. An inode with a record of its own lists its names.
  void write_entry(const EntryLocation& location, const Entry& entry);
  void erase_entry(const Slot& slot);
  // Writes the records of an empty directory, and the content record of a file.
  void write_directory(const DirectoryHeader& header);
  void write_content(const Id& partition_key, const Inode& inode, const ByteVector& bytes);
  // Requires that the operation was not executed before, and records it with its result.
  void operation(const EntryLocation& location, const Change& change, const Id& id, std::uint64_t version,
                 FileTime now);
  // The same for a change of a file's content, which is a part of the result.
  void operation(const EntryLocation& location, const Change& change, const Inode& result, FileTime now);
  // Changes the versions of all part headers of a directory, so that changes fail that rely on its old path, or on what
  // it passed on to new entries.
  void renew_parts(const DirectoryHeader& directory, const std::vector<PartState>& parts);
  // Records the operation of each step. Their versions lead up to that of the result.
  void steps(const EntryLocation& location, const std::vector<ChangeStep>& all, const Inode& result, FileTime now);
  // Removes a directory with all its parts, on condition that they are empty and that it has no snapshots.
  void remove_directory(const Id& directory, const std::vector<PartState>& parts);
  // Releases the inode's content: removes a small file's content record, or writes a release record for its chunks,
  // except those that `kept` contains.
  void release_content(const Id& partition_key, const Inode& inode, const std::optional<chunker::Manifest>& kept,
                       FileTime now, const Id& release);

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
  void operation(const EntryLocation& location, const Change& change, const OperationRecord& record);

  std::vector<const ChangeTarget*> targets_;  // never empty
  std::vector<std::pair<std::size_t, EntryLocation>> parts_;
  std::vector<dht::Key> releases_;
  std::vector<Id> unleased_;
  std::optional<std::size_t> operation_, lock_, snapshots_;
  Part operation_part_;
  std::vector<std::size_t> empty_;
  std::vector<std::size_t> steps_;
  std::vector<LockedFile> locked_;
  bool for_creators_ = false, alters_unlocked_ = false;
  const char* managed_action_ = nullptr;
};

}  // namespace vnetfs::node
