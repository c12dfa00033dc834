// The namespace as clients see it: paths, symbolic links and permissions. Built on Tree, which identifies directories
// by their ids.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/model/access/file_handle.h"
#include "node/model/access/link_rights.h"
#include "node/model/protocol/listing.h"
#include "node/server/namespace/caller.h"
#include "node/server/namespace/directory_paths.h"
#include "node/server/namespace/inline_limits.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// A path with all symbolic links resolved, or a handle.
struct Resolved : ChangeTarget {
  bool wants_directory = false;
  std::optional<Slot> slot;         // the entry, if it was read on the way
  std::optional<LinkRights> links;  // if symbolic links were followed
  std::optional<Id> file;           // the file's id, if its handle was given instead of a path
  std::optional<Id> lock_hold;      // as in the handle
  std::int64_t expires = 0;         // of the handle; 0: the path began at the root

  bool root() const { return name.empty(); }
  // Changes made through a handle only apply to its file, not to another one that has its name now.
  void restrict(Change& change) const {
    if (file) change.only_if.inode = file;
    change.only_if.lock_hold = lock_hold;
  }
};

enum class FollowSymlinks : std::uint8_t { no, yes };
// Whether directories of a path in a bucket may be missing (ChangeTarget::below).
enum class ImplyDirectories : std::uint8_t { no, yes };

struct RemovedTree {
  std::uint64_t entries = 0;
  bool done = false;  // false: call again to continue
};

class Namespace {
 public:
  static constexpr unsigned kLinksFollowedMax = 40;

  explicit Namespace(Tree& tree, FileHandles handles = FileHandles()) : tree_(tree), handles_(std::move(handles)) {}
  // A directory, and its path without symbolic links.
  struct Base {
    Id id;
    Path path;
    std::int64_t expires = 0;  // of the handle through which it was found; 0: the path began at the root
  };
  // All paths begin at this directory, and cannot leave it. Permissions are checked for its path.
  Namespace(Tree& tree, Base base) : tree_(tree), base_(std::move(base)) {}
  Tree& tree() { return tree_; }

  // Resolves a path; the last component need not exist. `permission_denied` unless the caller has the permission both
  // on the path as given and on the resolved path, and the symbolic links on the way permit it (LinkRights).
  Task<Result<Resolved>> resolve(Caller caller, std::string path, Permission right, FollowSymlinks follow,
                                 Duration timeout, ImplyDirectories imply = ImplyDirectories::no);

  // These require only the right to create. The commit decides whether the change needs more.
  // Resolves a name to be created, moved or removed: a trailing slash does not follow a symbolic link.
  Task<Result<Resolved>> resolve_name(Caller caller, std::string path, Duration timeout,
                                      ImplyDirectories imply = ImplyDirectories::no);
  // Resolves the path of a file to be written.
  Task<Result<Resolved>> resolve_file(Caller caller, std::string path, FollowSymlinks follow, Duration timeout);

  // Resolves a path to the directory that it names.
  Task<Result<Base>> find_directory(Caller caller, std::string path, Permission right, Duration timeout);

  Task<Result<Inode>> stat(Caller caller, std::string path, FollowSymlinks follow, Duration timeout);
  struct Found {
    Inode inode;
    std::string handle;  // empty if none can be issued
  };
  // Like stat(), and issues a handle.
  Task<Result<Found>> look_up(Caller caller, std::string path, FollowSymlinks follow, Duration timeout);
  // The id of a file or directory for which the caller has the permission.
  Task<Result<Id>> file_id(Caller caller, std::string path, Permission right, Duration timeout);
  // A handle for the same file, through which it can be changed only while this hold of locks exists.
  std::string handle_under_lock(const Caller& caller, const std::string& handle, const Id& hold) const;
  // A handle for the directory, through which requests do not recall its write lease with this hold.
  std::string handle_under_lease(const Caller& caller, const Base& directory, const Id& hold) const;
  // Keeps a file for a client session that has it open: it stays when its last name is removed.
  // `path`: its handle, or a path that `file` has or has just lost. Returns a handle.
  Task<Result<std::string>> pin_open(Caller caller, std::string path, Id session, Duration timeout,
                                     std::optional<Id> attempt = std::nullopt, std::optional<Id> file = std::nullopt);
  Task<Result<SmallFile>> read_small(Caller caller, std::string path, Duration timeout);
  Task<Result<Listing>> list(Caller caller, std::string path, std::string after, std::size_t max, Duration timeout);
  // Unless it `recalls` them, files with write leases are listed as they are stored.
  Task<Result<DetailedListing>> list_details(Caller caller, std::string path, std::string after, std::size_t max,
                                             Duration timeout, bool recalls = true);

  // `known`: what the path was resolved to a moment ago, for this caller and for writing. The commit verifies it.
  Task<Result<Inode>> put(Caller caller, std::string path, NewContent content, Attributes attributes, Change change,
                          std::optional<Resolved> known = std::nullopt);
  // If set, put() refuses inline content beyond these limits with `too_large`.
  void set_inline_limits(InlineLimits* limits) { inline_limits_ = limits; }
  Task<Result<Inode>> mkdir(Caller caller, std::string path, Attributes attributes, Change change);
  // Creates missing parents, too; succeeds when the directory exists.
  Task<Result<Inode>> mkdir_all(Caller caller, std::string path, Attributes attributes, Change change);
  Task<Result<Inode>> symlink(Caller caller, std::string target, std::string path, Attributes attributes,
                              Change change);
  Task<Result<Inode>> make_special(Caller caller, std::string path, SpecialFile file, Attributes attributes,
                                   Change change);
  Task<Result<Inode>> link(Caller caller, std::string path, std::string to, Change change);
  Task<Result<Inode>> set(Caller caller, std::string path, FollowSymlinks follow, AttributeChange attributes,
                          Change change);
  Task<Status> unlink(Caller caller, std::string path, Change change);
  Task<Status> rmdir(Caller caller, std::string path, Change change);
  Task<Result<Inode>> delete_object(Caller caller, std::string path, ObjectDeletion deletion, Change change);
  // Implements RemoveWhat::implied_directories.
  Task<Status> remove_implied(Caller caller, std::string path, Change change);
  Task<Status> rename(Caller caller, std::string path, std::string to, RenameOptions options, Change change);
  // Implements op::Restore.
  Task<Result<Inode>> restore(Caller caller, TrashKey item, std::string path, Change change);
  // Removes a file, or a directory with its contents, about `max` entries in one call. Any caller can continue at any
  // time. The operation id stands for the whole removal: after it was completed, a retry does not remove what was
  // created in its place. In a bucket with versions, these stay, and so do the directories that lead to them.
  Task<Result<RemovedTree>> remove_tree(Caller caller, std::string path, std::uint64_t max, Change change);

 private:
  Task<Result<Inode>> try_put(const Caller& caller, std::string path, const Change& change, const NewContent& content,
                              const Attributes& attributes, std::optional<Resolved>& known);
  Task<Result<Inode>> put_at(Resolved at, const NewContent& content, const Attributes& attributes, Change change);

  Task<Status> try_remove_tree(const Caller& caller, std::string path, const Change& change, std::uint64_t max,
                               RemovedTree& removed);

  // Checks a file that was found by its handle. `not_found` if the file has lost the name in the handle, unless a
  // client session of the caller's access key has it open: its present path is unknown, and the caller may have no
  // access to that.
  Task<Status> check_in_reach(const Caller& caller, Resolved& file, Duration timeout);
  struct Walk;
  Task<Result<Slot>> next_slot(Walk& walk, const std::string& name, Duration timeout);
  Task<Status> step(Walk& walk, std::string name, bool last, FollowSymlinks follow, Duration timeout);
  Task<Status> follow_link(Walk& walk, std::string name, Entry entry, bool last, Duration timeout);
  // Leaves all directories but the first `depth`, as the target of a symbolic link demands.
  Task<Status> leave_directories(Walk& walk, std::size_t depth, Duration timeout);
  // The error if the inode found for this path is not the one that a handle names, or not a directory as required.
  static Status check_found(const Resolved& at, const Inode& inode);
  // `invalid_path` if the name is reserved, and does not exist from before that.
  Task<Status> check_reserved(const Resolved& at, Duration timeout);
  // Sets `directory` to the one that has this name in it, or to nothing if there is none.
  Task<void> enter(std::optional<FoundDirectory>& directory, std::string name, Duration timeout);
  // Creates the last directory of the path in `directory`, if that is known, and enters it. `permitted`: the path
  // whose write permission allows that.
  Task<Result<Inode>> mkdir_in(const Caller& caller, std::optional<FoundDirectory>& directory, const Path& path,
                               const Path& permitted, const Attributes& attributes, Change change);
  Task<Result<Inode>> mkdir_last(Caller caller, std::string path, Attributes attributes, Change change, bool unmade);

  Tree& tree_;
  const FileHandles handles_;
  const std::optional<Base> base_;
  DirectoryPaths paths_{tree_};
  InlineLimits* inline_limits_ = nullptr;
};

}  // namespace vnetfs::node
