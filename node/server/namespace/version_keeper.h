// Keeps what a plan replaces, removes or changes at one name as a noncurrent version, in the same batch
// (docs/design/versions.md). Outside of buckets with versions, each step is the plain one.
#pragma once

#include "node/server/namespace/object_history.h"

namespace vnetfs::node {

class VersionKeeper {
 public:
  // An instance serves one attempt of an operation. All methods fail with `stale` if that must be repeated.
  VersionKeeper(TreeTransaction& tx, NamespacePlan& plan, const Change& change)
      : tx_(tx), plan_(plan), change_(change) {}

  // Finds out whether the name has versions. The target must outlive the plan. `file`: what has the name, or null.
  Task<Status> open(const ChangeTarget& at, const Inode* file);
  // Opens the versions of a key whose versioning state is known. `home`: any name in the directory from which its
  // places begin.
  void open(const ChangeTarget& home, ObjectPlaces places, Versioning state);
  // For a removal or rename through a handle. Programs create and remove files all the time, and expect to remove their
  // directories afterwards. So what they have written gets no versions, unless its key has some.
  Task<Status> exempt_program_file(const ChangeTarget& at, const Inode* file);
  bool has_versions() const { return state_ != Versioning::off; }
  // Requires that, or the second open().
  ObjectHistory& history() { return *history_; }
  bool is_same_object(const VersionKeeper& other) const;

  // The file with the escaped path of the object, if the name is its natural one. It is current unless that has a file.
  Task<Result<PlannedName>> find_escaped(ImpliedDirectories::Missing missing);
  // Makes that file noncurrent, before anything else is done.
  Task<Status> retire_escaped();
  // Like plan_removal(), but the file becomes a noncurrent version if it is to be kept.
  Task<Status> retire(Action action, const ChangeTarget& by, const Slot& slot, const Tree::Trash& trash);
  // For a file that goes on without its label: a copy of it becomes the noncurrent version.
  Task<Status> keep_copy(const LoadedInode& loaded);
  // Gives a file that gets the name its label, or takes it away. It keeps the one that it has if that is possible.
  Task<Status> label(Inode& file, EntryKind kind);
  // Adds a delete marker for a name that is left without a file. Returns the marker, which gets the time and label of
  // `given`, if any.
  Task<Result<Inode>> add_marker(Attributes given);
  // The same, unless the object has no version that the marker would hide.
  Task<Status> mark_deleted();

 private:
  Task<Result<bool>> is_to_be_kept(const Inode& file);
  // Whether another name leads to the file, or can be restored from the trash.
  Task<Result<bool>> is_shared(const Inode& file, EntryKind kind);
  Task<Result<Inode>> as_version(Inode file);
  Task<Result<std::uint64_t>> latest_sequence();
  Task<Result<VersionLabel>> next_label(std::optional<VersionLabel> wanted);
  Task<Status> remove_null_version();

  TreeTransaction& tx_;
  NamespacePlan& plan_;
  const Change& change_;
  const ChangeTarget *at_ = nullptr, *home_ = nullptr;
  Versioning state_ = Versioning::off;
  std::optional<ObjectPlaces> places_;
  std::optional<ObjectHistory> history_;
  std::optional<std::uint64_t> latest_;  // the greatest sequence number of the object, once it is known
  bool replaces_null_ = false;           // the plan gives up a null version with a label, which was the only one
};

// For a file whose content is changed in place, or that gets a second name. `after` is what it becomes; it loses its
// label, or gets a new one if the change `completes` a version.
struct ChangeInPlace {
  const ChangeTarget& at;
  const Slot& slot;
  const LoadedInode& before;
  Inode& after;
  bool completes = false;
};
Task<Status> keep_version(TreeTransaction& tx, NamespacePlan& plan, const Change& change, const ChangeInPlace& file);
// `permission_denied` if a directory would leave a bucket with versions, or is one, and the caller may not manage it.
Task<Status> check_stays_versioned(TreeTransaction& tx, const ChangeTarget& from, const ChangeTarget& to,
                                   const DirectoryHeader& moved);

}  // namespace vnetfs::node
