// One change of a file's content, at work on the member that commits it.
#pragma once

#include <algorithm>

#include "node/client/transfer/manifest_changes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/patches.h"
#include "node/server/service/edit_memory.h"
#include "node/server/service/file_service.h"
#include "node/server/service/local_metadata_client.h"

namespace vnetfs::node {

// The end of a hole within a file of this size.
inline std::uint64_t end_of_hole(const FileRange& hole, std::uint64_t size) {
  return hole.offset >= size ? size : hole.offset + std::min(hole.length, size - hole.offset);
}

// A manifest that names these chunks, if it needs no nodes.
std::optional<chunker::Manifest> list_of_chunks(const std::vector<chunker::Extent>& extents,
                                                const std::vector<chunker::ManifestNode>& nodes);

// Other requests may commit it together with their own change. Shared, since its request may be cancelled meanwhile.
struct FileService::SmallEdit {
  std::vector<FileRange> ranges;
  bool append = false;
  std::uint64_t size_min = 0;
  ByteVector bytes;
  OperationId operation{};
  ChangeTarget target;
  std::optional<Id> file;               // if it was named by its handle
  std::optional<Id> lock_hold;          // as in the handle
  std::optional<Result<Inode>> result;  // once it was committed
};

class FileService::Edit {
 public:
  Edit(FileService& service, Caller caller, std::string path, EditRequest request, Change change);

  // Without what identifies the content, unless the caller may read the file.
  Task<Result<Inode>> run();
  // Ends the upload that this member began. Call it before destruction.
  Task<void> stop(bool committed);

 private:
  // Nothing when the file was changed meanwhile.
  using Attempt = Result<std::optional<Inode>>;
  using Extents = std::vector<chunker::Extent>;
  // Offers the small change to other requests as long as it exists.
  class Offer;
  struct LogAppend;
  // What an attempt has to wait for.
  enum class Wait { nothing, consolidation, compaction };

  Task<Attempt> attempt();
  Task<Attempt> attempt_at(Resolved at);
  Task<Result<std::optional<OpenedFile>>> read(Resolved at);
  Task<Result<NewContent>> apply(OpenedFile file);
  Task<Result<NewContent>> apply_small(OpenedFile file, std::uint64_t size, std::uint64_t end);
  NewContent apply_patches(OpenedFile file, const Patches& patches, std::uint64_t end) const;
  // Adds small changes of other requests. Returns the size of the file after them.
  std::uint64_t take_others(const Inode& inode, Patches& patches, std::uint64_t end);
  // Distributes the results of changes that were committed together, and returns the own one.
  Inode end_steps(const Inode& stored);
  // `collected`: the patches contain this change already; `end` is the size that it leaves.
  Task<Result<NewContent>> apply_in_chunks(OpenedFile file, Patches patches, bool collected, std::uint64_t size,
                                           std::uint64_t end);
  // Like apply_in_chunks(), for a file that has a write log, or gets one.
  Task<Result<NewContent>> apply_in_log(OpenedFile file, Patches patches, bool collected, std::uint64_t size,
                                        std::uint64_t end);
  static bool begins_log(const Inode& inode, const Patches& patches);
  Task<Status> log_change(LogAppend& append, UploadRun& run, std::uint64_t old_size, std::uint64_t size);
  Task<Result<Patches>> with_whole_blocks(const OpenedFile& file, Patches patches);
  // Adds the new extents to `written`.
  Task<Status> write_patches(ManifestChanges& changes, Patches patches, UploadRun& run, Extents& written);
  // Replaces bytes [begin, end) of the file, and accounts for the memory that this takes.
  Task<Status> replace(ManifestChanges& changes, std::uint64_t begin, std::uint64_t end, Extents extents);
  Task<Status> resize(ManifestChanges& changes, std::uint64_t size);
  Task<Status> change_manifest(ManifestChanges& changes, std::uint64_t size);

  Task<Result<UploadRun*>> uploading();
  Task<Result<UploadRun*>> uploading_in_series(const Inode& inode, bool for_log);
  Task<void> stop_series(bool committed);
  Task<Status> find_new_extents();
  // Before the change waits for others. The next attempt reads the chunk list of the new bytes again.
  void release_memory();
  Task<Result<chunker::Manifest>> in_chunks(ByteVector content);

  Duration left() const { return std::max<Duration>(deadline_ - env_.now(), milliseconds(1)); }

  FileService& service_;
  Env& env_;
  Tree& tree_;
  LocalMetadataClient files_;
  const Caller caller_;
  const std::string path_;
  EditRequest request_;
  const Change change_;
  const Instant deadline_;
  ChangeTarget target_;            // where the file was found
  std::vector<FileRange> ranges_;  // of this attempt
  std::optional<Extents> new_extents_;
  bool manifest_checked_ = false;  // that of the new bytes
  EditMemory::Part memory_;
  std::size_t extents_bytes_ = 0, blocks_bytes_ = 0;  // of new_extents_, and of what with_whole_blocks() has read
  std::unique_ptr<UploadRun> run_, series_run_;
  std::shared_ptr<SmallEdit> small_;                // if other requests may commit this change
  std::vector<std::shared_ptr<SmallEdit>> others_;  // committed by this attempt
  std::vector<ChangeStep> steps_;                   // this change and the others; empty if there are none
  bool alone_ = false;                              // one of the others was executed before
  std::optional<std::uint64_t> unreadable_;         // the version whose chunks were missing
  Id file_;                                         // as this attempt has found it
  Wait waits_ = Wait::nothing;
  bool logged_ = false;  // this attempt leaves a write log
};

}  // namespace vnetfs::node
