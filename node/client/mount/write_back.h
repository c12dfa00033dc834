// Stores what programs have written: when they call fsync() or close(), and otherwise after `store_after`.
#pragma once

#include <list>
#include <map>

#include "node/client/mount/early_upload.h"
#include "node/client/mount/open_files_part.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

class WriteBack : OpenFilesPart {
 public:
  explicit WriteBack(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // Returns when all changes made before are stored, or are a part of the file's entry if that is buffered.
  Task<Status> store(MountedInode& inode);
  // Returns when the changes of all files are stored that were made before, or the last error.
  Task<Status> sync_all();
  // Keeps changes from being stored while the file's name changes. `cancelled` if the task is cancelled.
  Task<Status> hold(MountedInode& inode);
  void release(MountedInode& inode);
  // How often changes of a file were given up.
  std::uint64_t losses() const { return losses_; }
  // Stores the changes of all files until one fails, and forgets what is left.
  Task<Status> store_all();
  void discard_all();
  void mark_dirty(MountedInode& inode);
  // The content has changed, but not before this offset.
  void note_change(MountedInode& inode, std::uint64_t from = 0);
  void begin_storing(MountedInode& inode);
  // Does so although programs count on them.
  void give_up(MountedInode& inode, const Error& why);
  Task<void> store_old_changes();
  // Begins to store the changes of files that have had some since this time.
  void store_changed(Instant before);
  // Uploads the full chunks of a file, and begins to store its changes if they fill a batch.
  void store_if_many(MountedInode& inode);
  // Whether a write must wait for the link: the next batch of the file is complete already, or more changes are
  // buffered than the link carries while a recall of their leases waits.
  bool exceeds_link(const MountedInode& written) const;
  // Stores changes until that ends, or storing fails. Fails only with `cancelled`.
  Task<Status> await_link(MountedInode& inode);

 private:
  // Returns when so many changes are stored.
  Task<Status> store_up_to(MountedInode& inode, std::uint64_t wanted);
  // Returns the upload of the file's next batch, which it begins if possible. Otherwise null.
  EarlyUpload* upload_early(MountedInode& inode);
  // On a single stream, ends the next batch and uploads all of it, so that the link does not idle during the commit.
  void complete_next_batch(MountedInode& inode);
  bool has_next_batch(const MountedInode& inode) const;
  Task<void> store_changes(MountedInode& inode);
  static void end_sending(OpenFile& file);
  // Forgets the changes.
  void discard(MountedInode& inode);
  Task<Status> send(MountedInode& inode, std::unique_ptr<EarlyUpload> early);
  // Puts the changes that are being stored into the buffered entry, if possible.
  bool change_entry(MountedInode& inode);
  // After a request that was sent at this time has succeeded.
  void note_lease(MountedInode& inode, const Inode& now, Instant asked);
  // They, and no others, have led to this inode.
  void note_own(MountedInode& inode, Inode now);
  // `conflict`: other clients have changed the file since its state was read.
  Task<Status> send_content(MountedInode& inode, bool conflict, std::unique_ptr<EarlyUpload> early);
  Task<std::optional<Result<Inode>>> send_small(MountedInode& inode, std::string path, StoreOptions options);
  // `base`: the ETag of the content that the conditions in the options require; none after a conflict.
  Task<Result<Inode>> send_edits(OpenFile& file, std::string path, StoreOptions options,
                                 std::optional<chunker::Etag> base);
  Task<Status> send_attributes(MountedInode& inode);
  static void end_attributes(OpenFile& file);

  std::list<MountedInode*> changed_;  // with changes that are not stored
  // Of the changes that are in no batch yet. Null after one was given up, so that no batch is sent more than twice.
  std::map<const MountedInode*, std::unique_ptr<EarlyUpload>> early_;
  std::size_t holds_waiting_ = 0;
  std::uint64_t losses_ = 0;
};

}  // namespace vnetfs::node
