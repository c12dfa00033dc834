// Serves names, uploads and chunk records to clients, with permission checks, and completes uploads after their commit.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/bounded_queue.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/dispatcher.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/metadata_client.h"
#include "node/server/namespace/namespace.h"
#include "node/server/references/chunk_records.h"
#include "node/server/service/edit_memory.h"
#include "node/server/service/file_mutexes.h"
#include "node/server/throttle/copy_throttle.h"

namespace vnetfs::node {

class Snapshots;
class SnapshotView;
struct TreePage;
struct TreeQuery;

struct FileServiceOptions {
  // Queue of uploads to confirm and releases to process. What does not fit is left to the garbage collector.
  std::size_t follow_ups_max = 4096;
  unsigned follow_up_workers = 4;
  // What takes longer is left to the garbage collector as well, so that it does not delay the rest.
  Duration follow_up_timeout = seconds(20);
  // The number of members that store chunks now: a store never requires more copies than that.
  std::function<std::size_t()> active_nodes;
  // The number of nodes on which a write with this partition key is durable when it is acknowledged. If not set, this
  // is assumed to be enough.
  std::function<std::size_t(const Id& partition_key)> durable_at;
  // Has a holder verify its copy and make it durable, and returns a receipt for that. `not_found` when it has none, or
  // a damaged one. If not set, chunks are not shared between access keys.
  std::function<Task<Result<Receipt>>(NodeId, ChunkId, Duration)> prove;
  // Where this member stores the chunks that changes and copies of files need. If not set, files are only replaced as a
  // whole.
  ChunkHolders* holders = nullptr;
  // A file to which so many uploads refer is changed only after one has replaced them all, which begins ahead of need.
  std::size_t uploads_max = kUploadsMax;
  // Memory for all changes of files together.
  std::size_t edit_bytes_max = EditMemory::kBytesMax;
  // Returns whether the node is a member of the cluster: copies on others do not count. If not set, all do.
  std::function<bool(const NodeId&)> member;
  // If not set, `.snapshots` is an ordinary name.
  Snapshots* snapshots = nullptr;
  // Issues and verifies tokens for clients. If not set, clients read no chunks.
  const ChunkTokenSealer* tokens = nullptr;
  // Measures the latency of client requests.
  CopyThrottle* throttle = nullptr;
  // Maps a connection to its caller. Requests are refused if not set.
  std::function<Result<Caller>(const net::RequestContext&)> caller_of;

  FileServiceOptions() {}
};

// The remaining time of a request, minus a reserve for the response.
Duration time_left(Env& env, const net::RequestContext& context);

class FileService {
 public:
  // The arguments must outlive the service. `nodes` reads manifest nodes.
  FileService(Env& env, Namespace& names, ChunkRecords& chunks, chunker::NodeSource& nodes, const ReceiptSealer& sealer,
              FileServiceOptions options = FileServiceOptions());
  // Call it before destruction. Unfinished follow-up work is left to the garbage collector.
  Task<void> stop();

  // Messages 128 to 148, 160, 162 to 164, 168, 235, 250 and 251.
  void serve(net::Dispatcher& dispatcher);

  Task<Result<OpenedFile>> open(Caller caller, std::string path, FollowSymlinks follow, bool content, Duration timeout);
  // Like Namespace::list() and list_details(), also in snapshots.
  Task<Result<Listing>> list(Caller caller, std::string path, std::string after, std::size_t max, Duration timeout);
  Task<Result<DetailedListing>> list_details(Caller caller, std::string path, std::string after, std::size_t max,
                                             Duration timeout);
  // A page of everything below a directory (node/server/namespace/tree_listing.h), also in snapshots.
  Task<Result<TreePage>> list_tree(Caller caller, std::string path, TreeQuery query, Duration timeout);
  // Creates a snapshot if the path is that of one, as a new directory; otherwise returns nothing.
  Task<Result<std::optional<Inode>>> make_snapshot(Caller caller, std::string path, const Change& change);
  // Deletes a snapshot if the path is that of one; otherwise returns false. `directory`: as a directory.
  Task<Result<bool>> remove_snapshot(Caller caller, std::string path, bool directory, Change change);
  struct Found {
    OpenedFile file;
    std::string handle;  // for later requests; empty if none can be issued
  };
  Task<Result<Found>> look_up(Caller caller, std::string path, FollowSymlinks follow, bool content, Duration timeout);
  Task<Result<Inode>> store_small(Caller caller, std::string path, ByteVector content, Attributes attributes,
                                  Change change);
  // Also changes mode, owner and times of the file. The path or the conditions must require that it exists.
  Task<Result<Inode>> replace_small(Caller caller, std::string path, ByteVector content, AttributeChange attributes,
                                    Change change);
  // Like store_small(), for one of several files of a request whose paths differ only in their last names.
  struct SharedDirectory;
  Task<Result<Inode>> store_small_in(SharedDirectory& directory, Caller caller, std::string path, ByteVector content,
                                     Attributes attributes, Change change);
  Task<Result<OpenedUpload>> open_upload(Caller caller, std::string path, std::uint8_t replicas, Duration timeout);
  // add_copies() does not succeed after this time: if this node was paused, a holder may have been evicted meanwhile.
  static constexpr Duration kAddingMax = seconds(60);
  // Fails with `invalid_argument` when the signature of a receipt is invalid.
  Task<Status> add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout);
  // Adds references to existing chunks, which the client may read.
  Task<Status> refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout);
  // The node may be evicted until `decided_by`: until this is known everywhere, no copy on it is recorded. Returns when
  // the records of all calls of add_copies() that began before are written or were given up; `busy` when that takes too
  // long.
  Task<Status> refuse_copies_on(NodeId node, Instant decided_by, Duration timeout);
  // `permission_denied` when the manifest names chunks that were not stored with the upload, unless the caller may read
  // everything anyway.
  Task<Result<Inode>> commit(Caller caller, std::string path, CommitOrder order, Change change);
  // Changes a part of the file's content, as of the moment of the commit.
  Task<Result<Inode>> edit(Caller caller, std::string path, EditOrder order, Change change);
  struct Located {
    Id partition_key;
    Inode inode;
  };
  // The partition key of the name's entry. Requires read permission.
  Task<Result<Located>> locate(Caller caller, std::string path, Duration timeout);
  // Copies a file by reference, without transferring its data. The target gets the content that the source has at that
  // moment.
  Task<Result<Inode>> copy(Caller caller, std::string path, std::string to, Change change);
  // The maximum size of inline content in this directory, cached for some seconds.
  Task<Result<std::uint32_t>> inline_max(Id directory, const std::string& name, Duration timeout);

  Namespace& names() { return names_; }
  ChunkRecords& chunks() { return chunks_; }
  Env& env() { return env_; }
  const EditMemory& edit_memory() const { return edit_memory_; }
  CopyThrottle* throttle() const { return options_.throttle; }
  ChunkHolders* holders() const { return options_.holders; }
  chunker::NodeSource& cached_nodes() { return edited_nodes_; }
  const ChunkTokenSealer* tokens() const { return options_.tokens; }
  Result<Caller> caller_of(const net::RequestContext& context) const;

 private:
  // Where a path is read: among the present names, or in a snapshot.
  struct ReadAt {
    ReadAt();
    ReadAt(ReadAt&&) noexcept;
    ReadAt& operator=(ReadAt&&) noexcept;
    ~ReadAt();
    Namespace* names = nullptr;
    std::string path;
    std::unique_ptr<SnapshotView> snapshot;
    std::optional<Id> list_of;  // the path is the list of the snapshots of this directory
  };
  bool may_be_snapshot(const std::string& path) const;
  Task<Result<ReadAt>> read_at(Caller caller, std::string path, Duration timeout);
  Task<Result<DetailedListing>> list_snapshots(Id directory, std::string after, std::size_t max, Duration timeout);
  Task<Result<OpenedFile>> open_snapshot_path(Caller caller, std::string path, FollowSymlinks follow, bool content,
                                              Duration timeout);
  Task<Result<OpenedFile>> open_in(Namespace& names, Caller caller, std::string path, FollowSymlinks follow,
                                   bool content, Duration timeout);

  class Edit;
  class BackgroundJob;
  class Consolidation;
  class Compaction;
  using BackgroundJobs = std::map<Id, std::shared_ptr<BackgroundJob>>;  // by file
  struct SmallEdit;
  using NameInDirectory = FileMutexes::Name;
  Task<Result<Inode>> store_until_done(Caller caller, std::string path, NewContent small, Attributes attributes,
                                       Change change);
  // `stale` when the directory was renamed before the commit, or the copied file has changed: to be repeated.
  Task<Result<Inode>> store_inline(const Caller& caller, std::string path, const NewContent& content,
                                   const Attributes& attributes, const Change& change);
  Task<Result<Inode>> store_inline_at(Resolved at, const NewContent& content, const Attributes& attributes,
                                      Change change);
  Task<Status> check_manifest(const Caller& caller, chunker::Manifest manifest, UploadKey upload, Duration timeout);
  // The result of a change that was executed before, if it was.
  Task<Result<std::optional<Inode>>> executed(const Caller& caller, std::string path, const Change& change);
  // Returns false when no time is left.
  Task<Result<bool>> may_repeat(Instant deadline, Change& change);
  Task<Result<Inode>> commit_content(Caller caller, std::string path, NewContent content, Attributes attributes,
                                     Change change);
  struct CopySource {
    std::optional<CopiedFile> copied;  // not in a snapshot, where it cannot change
    Inode inode;
    ByteVector content;  // of a small file, or the patches of a file in chunks
  };
  Task<Result<CopySource>> read_to_copy(const Caller& caller, std::string path, Duration timeout);
  Task<Result<Inode>> try_copy(const Caller& caller, std::string path, std::string to, const Change& change);
  Task<Result<chunker::Manifest>> upload_copied(const OpenedUpload& upload, CopySource& source, Duration timeout);
  // The policy of a directory. If it has been removed, that of the root: open files may have outlived it.
  Task<Result<FilePolicy>> policy_in(Id directory, Duration timeout);
  // Begins to replace the file's uploads by one, unless that has begun. Null when too many files need that, or too many
  // that were changed with this access key.
  std::shared_ptr<BackgroundJob> consolidate(const Id& directory, std::string name, const Id& file,
                                             const std::string& access_key);
  // The same if the file's list of uploads is nearly full.
  void consolidate_early(const Id& directory, std::string name, const Inode& file, const std::string& access_key);
  // Has the file's write log compacted when that is due. Null as for consolidate().
  std::shared_ptr<BackgroundJob> compact(const Id& directory, std::string name, const Id& file,
                                         const std::string& access_key);
  Task<void> compact_later(Id directory, std::string name, Id file, std::string access_key);
  // The same for a patched file that is being read: the member that changed it may have failed, or lost its name.
  Task<void> compact_if_abandoned(Caller caller, std::string path, const OpenedFile& file, Duration timeout);
  // Opens an upload with this id, for what this member stores for the file with this name.
  Task<Result<OpenedUpload>> open_own_upload(Id directory, std::string name, Id upload, Duration timeout);
  using FollowUp = std::variant<UploadKey, dht::Key>;
  void follow(FollowUp work);
  Task<void> work();
  Task<Result<bool>> complete(FollowUp work);
  Task<Status> record_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout);
  bool counts(const NodeId& holder) const;
  Task<Status> refer_to_copied(ChunkId chunk, const OpenedUpload* upload, Instant* renewed, Duration timeout);

  Env& env_;
  Namespace& names_;
  ChunkRecords& chunks_;
  chunker::NodeSource& nodes_;
  const ReceiptSealer& sealer_;
  const FileServiceOptions options_;
  struct InlineMax {
    std::uint32_t bytes = 0;
    std::uint8_t copies_min = 1;
    Instant until;
  };
  static constexpr std::size_t kPoliciesKept = 4096;
  LruCache<Id, InlineMax> inline_max_{kPoliciesKept};
  std::map<NodeId, Instant> leaving_;  // until when copies on these nodes are refused
  std::set<std::uint64_t> adding_;     // calls of add_copies() that are at work, by their number
  std::uint64_t last_adding_ = 0;
  // Small changes that wait for their turn, by file: whichever comes first commits the others, too.
  std::map<NameInDirectory, std::vector<std::shared_ptr<SmallEdit>>> small_edits_;
  CachedNodes edited_nodes_;  // manifest nodes of files that are being changed
  FileMutexes file_mutexes_;  // this member changes a file in one place at a time
  EditMemory edit_memory_;
  BackgroundJobs consolidations_, compactions_;
  Semaphore compacting_;  // limits the compactions that are at work
  BoundedQueue<FollowUp> follow_ups_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
