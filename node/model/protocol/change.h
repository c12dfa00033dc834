// Options of every change to the namespace: conditions, a deadline, and an operation id.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "base/time.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Conditions on the file to be changed. If they do not hold, the change fails with `precondition_failed`, or with
// `exists` if the file must be absent.
struct Precondition {
  bool absent = false;
  std::optional<std::uint64_t> version;
  std::optional<chunker::Etag> etag;
  // For a file with two possible names, as objects of S3 have: a path from its directory, which may begin with "..".
  // Storing a new file fails with `exists` if a regular file has that path. Symbolic links are not
  // followed. Ignored if it is empty, or the caller may not write there.
  std::string other_name;
  // The node takes these two from a handle.
  std::optional<Id> inode;      // `not_found` when the name belongs to another file
  std::optional<Id> lock_hold;  // `expired` unless this hold of locks on the file exists (LockHold)

  Precondition() {}
  bool any() const { return absent || version || etag || inode || lock_hold; }
  VORTEX_FIELDS(absent, version, etag, other_name, kExtensions)
};

// Fails with `exists` or `precondition_failed` when the inode violates the conditions.
Status check(const Precondition& only_if, const Inode& inode);

enum class LeaseStep : std::uint8_t {
  take,  // `in_use` if another client has one, which is recalled
  keep,  // this one and the next fail with `expired` if the file has not this lease
  end,
};
constexpr LeaseStep max_enum_value(LeaseStep) { return LeaseStep::end; }

// The write lease of the client that changes a file. It sends the secret of its session, and the node derives the id.
struct LeaseUse {
  LeaseStep step = LeaseStep::keep;
  WriteLease lease;
  FileTime changed = 0;  // the time of change that the client has shown for what it had buffered
  VORTEX_FIELDS(step, lease, changed)
};

// Times that the members set otherwise are taken from a client with a lease, if its clock is about right.
inline constexpr Duration kClientClockOff = std::chrono::minutes(10);

// Only the fields that are set are changed.
struct LockChange {
  std::optional<RetentionTerm> retention;
  std::optional<bool> legal_hold;
  bool bypass_governance = false;  // a retention in that mode may be shortened or removed

  LockChange() {}
  bool empty() const { return !retention && !legal_hold; }
  VORTEX_FIELDS(retention, legal_hold, bypass_governance)
};

// What the client of a change knows about objects.
enum class Interface : std::uint8_t {
  files,
  // It shows versions. So a locked file may be superseded, and a change in place completes a version unless it appends.
  versions,
  // The same, and the path stands for a key: storing creates the missing directories in its bucket.
  objects,
};
constexpr Interface max_enum_value(Interface) { return Interface::objects; }

struct Change {
  Duration timeout = seconds(10);
  Precondition only_if;
  // An operation with an id is executed once, however often it is requested, and an unknown outcome is resolved within
  // the timeout. Without an id it is reported as unknown.
  std::optional<OperationId> operation;
  // A retry: also looks for the operation where the name was kept before its directory part was split.
  bool is_retry = false;
  Interface interface = Interface::files;
  // `busy` unless the new version can get the label in its attributes. A key that may manage can give it any.
  bool exact_label = false;
  // Tells remove_tree() that the whole bucket is removed, so no versions are made.
  bool ends_bucket = false;
  // pin_open() fails if its client has cancelled this attempt (node/model/schema/attempt.h).
  std::optional<Id> attempt;
  // For a change of content or attributes. A change of no attributes takes or ends the lease, and does nothing else.
  std::optional<LeaseUse> lease;
  // A new file does not get the name. It is found as if it had just lost it, so that the client can pin it.
  bool unnamed = false;
  // A file that exists is changed, instead of being replaced by a new one. More changes may follow, so it gets no
  // version id, and a lock from the directory begins as a draft (ObjectLock).
  bool in_place = false;
  // For a new content, in place of the default of its directory.
  LockChange lock;
  // Lets a mirror change its target, and nothing else. That of the first change applies to a whole batch.
  std::uint64_t mirror_token = 0;
  // The condition on the version has failed several times. If it does so again, other changes of the file give way to
  // the client's next attempt for a moment.
  bool contended = false;
  Change() {}
  // The time of change that a file gets.
  FileTime time_of_change(const Inode& file, FileTime now) const;
  // The timeout is that of the request, and the other fields are set by the node.
  VORTEX_FIELDS(only_if, operation, is_retry, interface, exact_label, kExtensions, lease, unnamed, in_place, lock,
                mirror_token, contended)
};
// Records of operations are removed after this time, measured by the leader of their partition.
inline constexpr Duration kOperationsKept = std::chrono::minutes(15);

// Deletes an object of S3, which is named by its natural path if it can have one, and the implied directories that
// become empty. With versioning, it adds a delete marker. Succeeds if there is nothing to delete. The result has the
// label of the marker, or of the deleted version. Of the preconditions, `version` and `absent` apply.
struct ObjectDeletion {
  // Removes this version for good. If it was the latest, the one before it becomes current.
  std::optional<std::string> version;
  bool bypass_governance = false;
  // The label of an imported delete marker.
  std::optional<VersionLabel> label;
  FileTime modified = 0;
  VORTEX_FIELDS(version, bypass_governance, label, modified, kExtensions)
};

// The key of a record of the trash. As a position: all records up to this one.
struct TrashKey {
  std::uint32_t partition = 0;
  ByteVector name;
  VORTEX_FIELDS(partition, name)
};

// Only the fields that are set are changed.
struct AttributeChange {
  std::optional<std::uint32_t> mode, uid, gid;
  std::optional<FileTime> accessed, modified;
  std::vector<Xattr> xattrs;             // to be set
  std::vector<std::string> xattrs_gone;  // to be removed; `not_found` when one does not exist
  bool xattrs_new = false;               // `exists` when one of `xattrs` already exists
  bool xattrs_there = false;             // `not_found` when one of `xattrs` does not exist
  SettingsChange settings;               // of directories; the change returns when all nodes apply them
  // Makes this policy apply in a directory, by setting only what differs. Its salt is ignored.
  std::optional<FilePolicy> policy;
  std::uint64_t salt = 0;                // of directories; 0 keeps the present one
  std::optional<DirectoryLock> locking;  // of directories
  LockChange lock;                       // of regular files
  bool imported_owner = false;  // `uid` and `gid` are those of a local file, and are ignored for the key of a user

  AttributeChange() {}
  bool is_for_directory() const { return !settings.empty() || policy || salt != 0 || locking; }
  bool empty() const {
    return !mode && !uid && !gid && !accessed && !modified && xattrs.empty() && xattrs_gone.empty() &&
           !is_for_directory() && lock.empty();
  }
  VORTEX_FIELDS(mode, uid, gid, accessed, modified, xattrs, xattrs_gone, xattrs_new, xattrs_there, policy, kExtensions,
                locking, lock, imported_owner, settings, salt)
};

// Applies the mode, owner, group, access time and modification time of a change: the parts that cannot fail.
void set_mode_owner_and_times(Attributes& attributes, const AttributeChange& change);

}  // namespace vnetfs::node
