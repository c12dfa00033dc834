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
#include "base/keyed_semaphore.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/dispatcher.h"
#include "node/client/transfer/cached_nodes.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/metadata_client.h"
#include "node/server/namespace/namespace.h"
#include "node/server/references/chunk_records.h"
#include "node/server/service/copy_recorder.h"
#include "node/server/service/edit_memory.h"
#include "node/server/service/file_mutexes.h"
#include "node/server/service/response_memory.h"
#include "node/server/throttle/copy_throttle.h"

namespace vnetfs::node {

class SnapshotView;
struct TreeQuery;

// The remaining time of a request, minus a reserve for the response.
Duration time_left(Env& env, const net::RequestContext& context);

class FileService {
 public:
  // The arguments must outlive the service. `nodes` reads manifest nodes.
  FileService(Env& env, Namespace& names, ChunkRecords& chunks, chunker::NodeSource& nodes, const ReceiptSealer& sealer,
              FileServiceOptions options = FileServiceOptions());
  ~FileService() { names_.set_inline_limits(nullptr); }
  // Call it before destruction. Unfinished follow-up work is left to the garbage collector.
  Task<void> stop();

  // Registers the handlers for changes, look-ups and uploads.
  void serve(net::Dispatcher& dispatcher);

  Task<Result<OpenedFile>> open(Caller caller, std::string path, FollowSymlinks follow, bool content, Duration timeout);
  // Like Namespace::list_details(), also in snapshots.
  Task<Result<DetailedListing>> list_details(Caller caller, std::string path, std::string after, std::size_t max,
                                             Duration timeout, bool recalls = true);
  // A page of everything below a directory (node/server/namespace/tree_listing.h), also in snapshots.
  Task<Result<TreePage>> list_tree(Caller caller, std::string path, TreeQuery query, Duration timeout);
  // Where a path is read: among the present names, or in a snapshot.
  struct ReadAt {
    Namespace* names = nullptr;
    std::string path;
    std::shared_ptr<SnapshotView> snapshot;  // shared, so that the type may be incomplete
    std::optional<Id> list_of;               // the path is the list of the snapshots of this directory
  };
  Task<Result<ReadAt>> read_at(Caller caller, std::string path, Duration timeout);
  bool may_be_snapshot(const std::string& path) const;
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
  // With `parts_in`, it returns the shared upload of that directory if it can.
  Task<Result<OpenedUpload>> open_upload(Caller caller, std::string path, std::uint8_t replicas, Duration timeout,
                                         std::string parts_in = std::string());
  // Changes nothing (docs/design/direct-uploads.md).
  Task<Result<OpenedUpload>> open_direct(Caller caller, std::string path, UploadKind kind, Duration timeout);
  // `permission_denied` when the manifest names chunks that were not stored with the upload, unless the caller may read
  // everything anyway.
  Task<Result<Inode>> commit(Caller caller, std::string path, CommitRequest request, Change change);
  // Changes a part of the file's content, as of the moment of the commit.
  Task<Result<Inode>> edit(Caller caller, std::string path, EditRequest request, Change change);
  // The partition key of the name's entry. Requires read permission.
  Task<Result<net::LocateFileResponse>> locate(Caller caller, std::string path, Duration timeout);
  // Copies a file by reference, without transferring its data. The target gets the content that the source has at that
  // moment, or at an earlier one during the call if it is edited all the time.
  Task<Result<Inode>> copy(Caller caller, std::string path, std::string to, Change change, bool archive = false);
  // See op::ApplyPolicy. Requires write permission.
  Task<Result<PolicyProgress>> apply_policy(Caller caller, std::string path, Duration timeout,
                                            std::string storage_class = "",
                                            std::optional<std::uint64_t> if_version = std::nullopt);
  struct RepackLimits {
    std::uint64_t bytes = 0;  // that may be written
    double used_below = 1;    // chunks of which the file uses a larger share stay
  };
  // Frees chunks that were partly overwritten, by moving their rest. Returns whether it has moved anything.
  Task<Result<bool>> repack(Id directory, std::string name, Id file, RepackLimits limits, LoopClient payer);
  // Begins what a file needs if its writer has left that undone. `scattered`: as in LookUpFileRequest.
  Task<void> maintain_for_reader(Caller caller, std::string path, const OpenedFile& file, bool scattered,
                                 Duration timeout);
  // Set by the service that grants write leases.
  std::function<Task<Result<AddedEntries>>(Caller, std::string path, op::ChangeEntries, Change)> change_entries;

  InlineLimits& inline_limits() { return inline_limits_; }
  CopyRecorder& copies() { return copies_; }

  Namespace& names() { return names_; }
  ChunkRecords& chunks() { return chunks_; }
  Env& env() { return env_; }
  const EditMemory& edit_memory() const { return edit_memory_; }
  CopyThrottle* throttle() const { return options_.throttle; }
  ChunkHolders* holders() const { return options_.holders; }
  chunker::NodeSource& cached_nodes() { return edited_nodes_; }
  const ChunkTokenSealer* tokens() const { return options_.tokens; }
  Caller caller_of(const net::RequestContext& context) const;

 private:
  Task<Result<DetailedListing>> list_snapshots(Id directory, std::string after, std::size_t max, Duration timeout);
  Task<Result<OpenedFile>> open_snapshot_path(Caller caller, std::string path, FollowSymlinks follow, bool content,
                                              Duration timeout);
  Task<Result<OpenedFile>> open_in(Namespace& names, Caller caller, std::string path, FollowSymlinks follow,
                                   bool content, Duration timeout);

  // What an upload for this name must do.
  Task<Result<OpenedUpload>> upload_rules(const ChangeTarget& at, std::uint8_t replicas, Duration timeout);
  static Upload record_of(const OpenedUpload& opened, const Caller& caller);
  Task<Result<Inode>> commit_direct(Caller caller, std::string path, CommitRequest request, Change change);

  friend class DirectCommit;
  class Edit;
  class FileTask;
  class Consolidation;
  class VersionCopy;
  class Fold;
  class Compaction;
  class Repacking;
  using FileTasks = std::map<Id, std::shared_ptr<FileTask>>;  // by file
  struct SmallEdit;
  using NameInDirectory = FileMutexes::Name;
  bool is_durable(const Id& partition_key, std::size_t copies) const;
  Task<Status> check_manifest(const Caller& caller, chunker::Manifest manifest, UploadKey upload, Duration timeout);
  Task<Result<Inode>> commit_content(Caller caller, std::string path, NewContent content, Attributes attributes,
                                     Change change);
  struct CopySource {
    std::optional<CopiedFile> copied;  // not in a snapshot, where it cannot change
    Inode inode;
    ByteVector content;  // of a small file, or the patches of a file in chunks
  };
  Task<Result<CopySource>> read_to_copy(const Caller& caller, std::string path, Duration timeout);
  Task<Result<Inode>> try_copy(const Caller& caller, std::string path, std::string to, const Change& change,
                               bool archive, unsigned failed);
  Task<Result<chunker::Manifest>> upload_copied(const OpenedUpload& upload, CopySource& source, Duration timeout);
  // Begins to replace the file's uploads by one, unless that has begun. Null when too many files need that, or too many
  // of this payer.
  std::shared_ptr<FileTask> consolidate(const Id& directory, std::string name, const Id& file, const LoopClient& payer);
  // Implements Tree::Contents::refer.
  Task<Result<UploadKey>> refer_for_version(ChangeTarget at, Inode file, Duration timeout);
  // These have its edit records folded, and its write log compacted, if that is due or the task is hurried.
  std::shared_ptr<FileTask> fold(const Id& directory, std::string name, const Id& file, const LoopClient& payer);
  std::shared_ptr<FileTask> compact(const Id& directory, std::string name, const Id& file, const LoopClient& payer);
  // Like add_edits(), within the memory for the caller's responses.
  Task<Status> add_edits_for(const Caller& caller, Tree& tree, const Inode& file, ByteVector& content,
                             Duration timeout);
  std::shared_ptr<FileTask> begin_repacking(const Id& directory, std::string name, const Id& file, RepackLimits limits,
                                            const LoopClient& payer);
  // Opens an upload with this id, for what this member stores for the file with this name.
  Task<Result<OpenedUpload>> open_own_upload(Id directory, std::string name, Id upload, TenantTag tenant,
                                             Duration timeout);
  using FollowUp = std::variant<UploadKey, dht::Key>;
  void follow(FollowUp work);
  Task<void> work();
  Task<Status> complete(FollowUp work);
  // No policy leaves a locked file with a single copy, which one failed disk would destroy. A file may name its own
  // class, if `tenant` may use that.
  Task<Status> adapt_to_file(FilePolicy& policy, const Inode& file, TenantTag tenant, Duration timeout) const;
  Task<Status> refer_to_copied(ChunkId chunk, const OpenedUpload& upload, Instant& renewed, Duration timeout);

  Env& env_;
  Namespace& names_;
  ChunkRecords& chunks_;
  chunker::NodeSource& nodes_;
  const FileServiceOptions options_;
  InlineLimits inline_limits_;
  CopyRecorder copies_;
  // Small changes that wait for the mutex, by file: whichever comes first commits the others, too.
  std::map<NameInDirectory, std::vector<std::shared_ptr<SmallEdit>>> small_edits_;
  CachedNodes edited_nodes_;  // manifest nodes of files that are being changed
  FileMutexes file_mutexes_;  // this member changes a file in one place at a time
  EditMemory edit_memory_;
  FileTasks consolidations_, folds_, compactions_, repackings_, version_copies_;
  // The results of the last ones that no request has taken yet, by file and ETag of its manifest.
  static constexpr std::size_t kVersionCopiesMax = 256;
  LruCache<std::pair<Id, chunker::Etag>, UploadKey> referred_{kVersionCopiesMax};
  KeyedSemaphore direct_commits_;  // by chunk and access key: they would conflict in its record
  // They limit the compactions and repackings that are at work: for each party, and for all.
  KeyedSemaphore rewrites_of_party_;
  Semaphore rewrites_, folding_;
  ResponseMemory edit_reads_;
  BoundedQueue<FollowUp> follow_ups_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
