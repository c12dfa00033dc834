// The backup that receives the salvaged tree, with its accounts and settings.
#pragma once

#include <deque>

#include "base/pending_result.h"
#include "node/managers/notifications/notification_table.h"
#include "node/model/access/access_records.h"
#include "tools/backup/writer.h"
#include "tools/salvage/content_sink.h"
#include "tools/salvage/metadata.h"

namespace vnetfs::salvage {

// A name in the backup, which waits for its content.
class BackupSlot final : public ContentSink {
 public:
  BackupSlot(Env& env, backup::ObjectWriter& objects, std::string path, backup::Entry entry)
      : env_(env), objects_(objects), path_(std::move(path)), entry_(std::move(entry)), whole_(env.loop()) {}

  Task<Status> write_small(ByteView bytes) override;
  Task<Status> add_extents(const Extents& extents) override;
  Task<bool> has(ChunkId chunk) override;
  Task<Status> write_chunk(const Extents& extents, const ChunkContent& content) override;
  Status write_patches(const node::Patches& patches) override;
  // Must be called, as the last use. The backup leaves out a file that is not whole.
  void finish(bool whole) { whole_.set(whole); }

 private:
  friend class BackupOutput;
  Task<Status> add_hole_to(std::uint64_t offset);

  Env& env_;
  backup::ObjectWriter& objects_;
  const std::string path_;
  backup::Entry entry_;
  std::uint64_t end_ = 0;  // of the extents
  // A file may use only the intact blocks of a damaged chunk. Their remains are saved under another id.
  std::map<ChunkId, ChunkId> remains_;
  PendingResult<bool> whole_;
};

class BackupOutput {
 public:
  // The repository must be empty, and outlive it.
  BackupOutput(Env& env, const backup::Repository& repository, const ClusterId& cluster);

  // Blocks, and precedes add(). Returns the errors of the records that are lost.
  std::vector<Error> read_settings(Metadata& metadata);
  // Takes the names in depth-first order, and those of a directory sorted. Waits while too many are unfinished.
  Task<Result<BackupSlot*>> add(std::string path, node::Inode inode);
  // The backup exists only after this. `left_out`: how many files it lacks, at least.
  Task<Status> finish(std::uint64_t left_out);

 private:
  static constexpr std::size_t kSlotsMax = 256;

  Status take_setting(Metadata& metadata, const dht::Key& key, node::AccessRecords& access);
  void add_settings(const std::string& path, const Id& directory);
  Task<Status> write_first();

  Env& env_;
  backup::Summary summary_;
  backup::ObjectWriter objects_;
  backup::PageWriter pages_{objects_, summary_};
  std::deque<BackupSlot> slots_;
  std::map<Id, node::DirectorySettings> policies_;
  std::vector<node::Subscription> subscriptions_;
};

}  // namespace vnetfs::salvage
