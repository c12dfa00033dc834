// One change of a file's content, at work on the member that commits it.
#pragma once

#include <algorithm>

#include "node/client/transfer/manifest_changes.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/edit_records.h"
#include "node/server/namespace/precedence.h"
#include "node/server/service/edit_memory.h"
#include "node/server/service/file_service.h"
#include "node/server/service/local_metadata_client.h"
#include "node/server/service/log_append.h"

namespace vnetfs::node {

// The end of a hole within a file of this size.
inline std::uint64_t end_of_hole(const FileRange& hole, std::uint64_t size) {
  return hole.offset >= size ? size : hole.offset + std::min(hole.length, size - hole.offset);
}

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
  // In place of run(), without a change: stores the patches of the file in chunks, and returns the content for that.
  Task<Result<NewContent>> fold(ChangeTarget at, OpenedFile file);
  // Ends the upload that this member began, and its precedence. Call it before destruction.
  Task<void> stop(bool committed);

 private:
  // Nothing when the file was changed meanwhile.
  using Attempt = Result<std::optional<Inode>>;
  using Extents = std::vector<chunker::Extent>;
  // Offers the small change to other requests as long as it exists.
  class Offer;

  Task<Attempt> attempt();
  Task<Attempt> attempt_at(Resolved at);
  Attempt conclude(const Id& file, const NewContent& content, Result<Inode> stored);
  // True if the change needs no chunks, and none of the file's content.
  bool fits_edit_records(const Inode& file) const;
  // With the content that the change needs.
  Task<Result<std::optional<OpenedFile>>> read(Resolved at);
  Task<Result<NewContent>> apply(OpenedFile file);
  Task<Result<NewContent>> apply_small(OpenedFile file, std::uint64_t size, std::uint64_t end);
  NewContent apply_in_records(Inode file, std::uint64_t end);
  // Adds small changes of other requests. Returns the size of the file after them.
  std::uint64_t take_others(const Inode& inode, Patches& patches, std::uint64_t end);
  // Distributes the results of changes that were committed together, and returns the own one.
  Inode end_steps(const Inode& stored);
  bool goes_to_log(const Inode& file, const Patches& patches);
  // These store the patches, and then the change. `size`: of the file before its ranges are written; `end`: after that.
  Task<Result<NewContent>> apply_in_chunks(OpenedFile file, Patches patches, std::uint64_t size);
  Task<Result<NewContent>> apply_in_log(OpenedFile file, Patches patches, std::uint64_t size, std::uint64_t end);
  Task<Status> log_change(LogAppend& append, std::uint64_t old_size, std::uint64_t size);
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
  Precedence precedence_{env_, tree_.records()};
  ChangeTarget target_;            // where the file was found
  std::vector<FileRange> ranges_;  // of this attempt
  std::optional<Extents> new_extents_;
  bool manifest_checked_ = false;  // that of the new bytes
  EditMemory::Part memory_;
  std::size_t extents_bytes_ = 0, blocks_bytes_ = 0;  // of new_extents_, and of what with_whole_blocks() has read
  std::unique_ptr<UploadRun> run_, series_run_;
  std::shared_ptr<SmallEdit> small_;                  // if other requests may commit this change
  std::vector<std::shared_ptr<SmallEdit>> others_;    // committed by this attempt
  std::vector<ChangeStep> steps_;                     // this change and the others; empty if there are none
  bool alone_ = false;                                // one of the others was executed before
  std::optional<std::uint64_t> unreadable_;           // the version whose chunks were missing
  std::uint32_t small_max_ = 0;                       // the limit for inline content, as this attempt has found it
  std::optional<std::shared_ptr<FileTask>> awaited_;  // before the next attempt; null if it could not begin
  bool folding_ = false;
};

}  // namespace vnetfs::node
