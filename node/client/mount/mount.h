// A mounted file system: the operations that the kernel asks for. tools/mount/ connects it to FUSE.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lru_cache.h"
#include "node/client/mount/access_times.h"
#include "node/client/mount/directory_stream.h"
#include "node/client/mount/name_changes.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/space_left.h"

namespace vnetfs::node {

struct MountOptions {
  std::string path = "/";          // the directory that is mounted
  Duration timeout = seconds(30);  // for each request
  // The kernel uses the names of directories without asking. It looks a path up again if a directory in it is `stale`.
  bool directory_names_kept = false;
  OpenFilesOptions files;
  BufferOptions entries;

  MountOptions() {}
};

// What a program asked to be created.
struct NewInode {
  FileType type = FileType::regular;
  std::uint32_t mode = 0, uid = 0, gid = 0;
  std::uint64_t device = 0;   // of a device file
  std::string target;         // of a symbolic link
  std::vector<Xattr> xattrs;  // sorted by name
};

inline Error not_owner() {
  return Error(Code::permission_denied, Reason::not_owner, "the file belongs to another user");
}
inline bool is_not_owner(const Error& error) { return error.is(Reason::not_owner); }

class Mount {
 public:
  // The arguments must outlive it. Call stop() before the session is stopped.
  Mount(Env& env, RemoteMetadataClient& files, RemoteNamespace& names, ClientSession& session, ChunkHolders& holders,
        KernelCache& kernel, MountOptions options);

  // Fails if the directory to be mounted does not exist.
  Task<Status> start();
  // From now until stop(), calls wait for as long as the cluster is away, instead of failing after the timeout.
  void wait_out_outages() { client_.files().wait_out_outages(true); }
  // Stores all changes, and returns the error if that fails.
  Task<Status> stop();

  // An inode that the kernel is told about; it says later that it has forgotten it.
  struct Entry {
    MountedInode* inode = nullptr;
    FileStatus status;
    bool requested = false;  // no lease covers the attributes: they were just read
    bool plain = false;      // and include no extended ones
  };
  Task<Result<Entry>> look_up(MountedInode& directory, std::string name);
  // The inode at a path below the root, if leases cover all of it. Otherwise `unsupported`: then the directories are
  // cached after some more calls. Follows no symbolic links.
  Result<Inode> find_cached(const std::vector<std::string>& names);
  void forget(MountedInode& inode, std::uint64_t count) { table_.forget(inode, count); }

  // Creates a directory, a symbolic link, or a special or empty regular file.
  Task<Result<Entry>> make(MountedInode& directory, std::string name, NewInode made);
  struct Created {
    Entry entry;
    OpenFiles::Descriptor descriptor;
  };
  // Creates and opens a file. The result is `exists` if the name is taken.
  Task<Result<Created>> create(MountedInode& directory, std::string name, NewInode made);
  // Creates and opens a file without a name, as for O_TMPFILE. link() can give it one.
  Task<Result<Created>> create_unnamed(MountedInode& directory, NewInode made);
  Task<Result<Entry>> link(MountedInode& inode, MountedInode& directory, std::string name);
  Task<Status> remove(MountedInode& directory, std::string name, RemoveWhat what) {
    return names_.remove(directory, std::move(name), what);
  }
  Task<Status> rename(MountedInode& directory, std::string name, MountedInode& to_directory, std::string to_name,
                      RenameMode mode, std::optional<Attributes> whiteout = std::nullopt) {
    return names_.rename(directory, std::move(name), to_directory, std::move(to_name), mode, std::move(whiteout));
  }

  Task<Result<FileStatus>> status(MountedInode& inode, DropPages drop = DropPages::wait);
  // `owner`: fails with not_owner() unless the file belongs to this user.
  Task<Result<FileStatus>> set(MountedInode& inode, AttributeChange change, std::optional<std::uint64_t> size,
                               std::optional<std::uint32_t> owner = std::nullopt, DropPages drop = DropPages::wait);
  Task<Result<std::string>> read_link(MountedInode& inode);
  Task<Result<std::vector<Xattr>>> xattrs(MountedInode& inode);

  // Implements fsync() of a directory. On the root, it concerns all files and directories.
  Task<Status> sync(MountedInode& directory);

  struct Allocation {
    std::uint64_t offset = 0, length = 0;
    bool keep_size = false;
    std::optional<ClusterSpace> space;  // if it is unknown, the range is assumed to fit
  };
  // Extends the file to the end of the range. `no_space` if data in the range would not fit the cluster or a quota.
  Task<Status> allocate(OpenFiles::Use& use, Allocation wanted);
  // That of new chunks of the file, or of files in the directory.
  Task<Result<FilePolicy>> policy_of(MountedInode& file);
  // What quotas leave in a directory, or in that of a file. The last answer is cached for a second.
  Task<Result<QuotaHeadroom>> headroom_at(MountedInode& inode);

  AccessTimes& access_times() { return access_times_; }
  MountedInode& root() { return table_.root(); }
  OpenFiles& files() { return files_; }
  BufferedEntries& entries() { return entries_; }
  HeldLeases& leases() { return leases_; }
  std::unique_ptr<DirectoryStream> open_directory(MountedInode& directory) {
    return std::make_unique<DirectoryStream>(table_, client_, directories_, entries_, directory);
  }
  // Null if the kernel has forgotten it, and nothing else uses it.
  MountedInode* find(const Id& inode) { return table_.find(inode); }
  MountedInode* find(MountedInode& directory, std::string_view name) { return table_.find(directory, name); }
  std::size_t inodes() const { return table_.size(); }
  std::vector<MountedInode*> least_used(std::size_t count) const { return table_.least_used(count); }
  std::size_t cached_directories() const { return directories_.size(); }
  // Whether a lease covers its attributes.
  bool keeps(const MountedInode& inode) { return directories_.inode(inode).has_value(); }

 private:
  Attributes attributes_of(const MountedInode& directory, const NewInode& made) const;
  // What a write lease on its directory, or a read lease, shows.
  std::optional<Inode> leased_inode(const MountedInode& inode);
  // Follows a file that has lost its name since the kernel looked it up.
  Task<Result<Inode>> request_inode(MountedInode& inode);
  // The inode of the name, if leases cover both. Otherwise null.
  MountedInode* find_leased(MountedInode& directory, const std::string& name);
  Entry tell(MountedInode& directory, const std::string& name, const Inode& inode);
  // What is cached about the name under leases. `unsupported` if a request is necessary.
  Result<Entry> look_up_cached(MountedInode& directory, const std::string& name);
  // The subdirectory with this name, if a lease shows it and it is not cached. Pin it at once. Otherwise null.
  MountedInode* find_unread(MountedInode& directory, const std::string& name);
  Task<Result<Entry>> request_look_up(MountedInode& directory, std::string name);
  Task<Result<Inode>> request_new(MountedInode& directory, std::string name, NewInode made, Change change);
  // Buffers it if possible. A file that is not buffered, and that the caller `opens`, gets a write lease if possible.
  Task<Result<Entry>> add(MountedInode& directory, std::string name, NewInode made, Inode& created, bool opens);
  Task<Result<Inode>> send_attributes(MountedInode& inode, AttributeChange change, std::optional<std::uint32_t> owner);
  Task<Status> check_owner(MountedInode& inode, std::optional<std::uint32_t> owner);

  Env& env_;
  const MountOptions options_;
  InodeTable table_;
  static constexpr std::size_t kPassedMax = 4096;
  LruCache<Id, std::unique_ptr<InodePin>> passed_{kPassedMax};  // directories on the paths of find_cached()
  struct {
    Id directory;
    FilePolicy policy;
    Instant until;
  } policy_;  // of the last call of policy_of()
  struct {
    Id directory;
    QuotaHeadroom headroom;
    Instant until;
  } quotas_;  // of the last call of headroom_at()
  MountClient client_;
  AccessTimes access_times_{env_, client_};
  DirectoryCache directories_;
  HeldLeases leases_;
  BufferedEntries entries_;
  OpenFiles files_;
  NameChanges names_{env_, table_, client_, entries_, files_};
};

}  // namespace vnetfs::node
