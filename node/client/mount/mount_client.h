// The requests of a mount. Their paths begin with the handles of directories, which are looked up again when they
// expire.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/client/mount/inode_table.h"
#include "node/client/remote/remote_namespace.h"
#include "node/model/access/file_handle.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

// Handles are looked up again before they expire.
inline constexpr Duration kHandleUsed = kFileHandleLife * 9 / 10;

struct LookedUp {
  Inode inode;
  std::optional<ByteVector> content;  // of a small file, or patches, if it was asked for
  std::string handle;
  bool in_snapshot = false;      // `.snapshots` or below it; the handle is its path
  std::optional<Patches> edits;  // in place of `content`: the changes since the content that was known
};

// What a request may do to the file that has a name.
enum class NameUse { read, change };

class MountClient {
 public:
  // `root`: the path of the directory that is mounted.
  MountClient(Env& env, InodeTable& table, RemoteMetadataClient& files, RemoteNamespace& names, std::string root,
              Duration timeout)
      : env_(env), table_(table), files_(files), names_(names), root_(std::move(root)), timeout_(timeout) {}
  // Awaited before a request names an inode that is buffered.
  std::function<Task<Status>(MountedInode&)> store_buffered;
  // Awaited before a request has a name in a directory with a write lease, which it does not recall.
  std::function<Task<Status>(MountedInode& directory, std::string name, NameUse use)> release_name;

  RemoteMetadataClient& files() { return files_; }
  RemoteNamespace& names() { return names_; }
  Duration timeout() const { return files_.waits_out_outages() ? kUntilAvailable : timeout_; }
  // Otherwise a directory that another client has removed is `stale`, instead of having the status of a removed one.
  bool shows_removed_directories = true;

  // Looks up the directory that is mounted. It stays the same one when it is renamed; `stale` when its handle has
  // expired and its path belongs to another directory. After it was removed, the next one at its path takes its place.
  Task<Status> find_root();
  Task<Result<LookedUp>> look_up(MountedInode& directory, std::string name, bool content,
                                 std::optional<KnownContent> known = std::nullopt);
  // Looks the inode up by one of its names, or by its handle if it is a directory or a pinned file.
  // `stale` when it has no name any more, or only names that this mount does not know.
  Task<Result<LookedUp>> find(MountedInode& inode, bool content, std::optional<KnownContent> known = std::nullopt);
  // Recalls neither this mount's own write lease on the directory nor any on files: programs get only names and types.
  Task<Result<DetailedListing>> list(MountedInode& directory, std::string after, std::uint32_t max);

  // The path of the change is a name in the directory.
  Task<Result<ChangeResult>> change_in(MountedInode& directory, FileChange change);
  // Creates an empty file.
  Task<Result<ChangeResult>> create(MountedInode& directory, std::string name, Attributes attributes, Change change);
  // Stores content, mode, owner and times in one step. `too_large` if the directory's policy requires chunks.
  Task<Result<Inode>> replace_small(std::string path, ByteVector content, AttributeChange attributes, Change change);
  // Returns those that are stored inline, or some of them, with their names and without handles.
  using SmallFiles = std::vector<std::pair<std::string, LookedUp>>;
  Task<Result<SmallFiles>> read_small_files(MountedInode& directory, std::vector<std::string> names);
  Task<Result<AddedEntries>> change_entries(MountedInode& directory, const op::ChangeEntries& entries, Change change);

  // A response has brought this handle of a directory. One that came with a write lease stays.
  static void note_handle(MountedInode& directory, std::string handle, Instant asked);
  // The paths for requests.
  Task<Result<std::string>> path_of(MountedInode& inode);
  // Returns a path with a present name of the file: the handle of a pinned file may contain an old name.
  Task<Result<std::string>> name_of(MountedInode& inode);
  Task<Result<std::string>> path_in(MountedInode& directory, std::string name, NameUse use = NameUse::change);

  // Calls `request` with the path of the inode, or of a name in a directory, and again if a handle had expired.
  template <class T>
  using Request = std::function<Task<Result<T>>(std::string path)>;
  template <class T>
  Task<Result<T>> at(MountedInode& inode, Request<T> request);
  template <class T>
  Task<Result<T>> in(MountedInode& directory, std::string name, Request<T> request, NameUse use = NameUse::change);

 private:
  // Does not recall this mount's own write lease on the inode that is `expected`, which may be null.
  Request<LookedUp> asking(const MountedInode* expected, bool content,
                           std::optional<KnownContent> known = std::nullopt);
  Task<Result<LookedUp>> ask(std::string path, bool content, std::optional<Id> lease,
                             std::optional<KnownContent> known = std::nullopt);
  Task<Status> refresh_handle(MountedInode& directory);

  Env& env_;
  InodeTable& table_;
  RemoteMetadataClient& files_;
  RemoteNamespace& names_;
  const std::string root_;
  const Duration timeout_;
  bool root_removed_ = false;
};

template <class T>
Task<Result<T>> MountClient::at(MountedInode& inode, Request<T> request) {
  CO_ASSIGN_OR_RETURN(std::string path, co_await path_of(inode));
  auto result = co_await request(std::move(path));
  if (!result.is(Code::expired)) co_return result;
  MountedInode& directory = inode.nearest_directory(inode);
  directory.handle.clear();
  CO_ASSIGN_OR_RETURN(path, co_await path_of(inode));
  co_return co_await request(std::move(path));
}

template <class T>
Task<Result<T>> MountClient::in(MountedInode& directory, std::string name, Request<T> request, NameUse use) {
  CO_ASSIGN_OR_RETURN(std::string path, co_await path_in(directory, name, use));
  auto result = co_await request(std::move(path));
  if (!result.is(Code::expired)) co_return result;
  directory.handle.clear();
  CO_ASSIGN_OR_RETURN(path, co_await path_in(directory, std::move(name), use));
  co_return co_await request(std::move(path));
}

}  // namespace vnetfs::node
