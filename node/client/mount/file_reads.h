// Reads of open files. Each takes a view of its range when it begins, which later changes and commits do not affect.
#pragma once

#include <vector>

#include "node/client/mount/open_files_part.h"
#include "node/client/transfer/chunk_cache.h"

namespace vnetfs::node {

class FileReads : OpenFilesPart {
 public:
  explicit FileReads(const OpenFilesPart& shared) : OpenFilesPart(shared) {}

  // The bytes include every change that was acknowledged before the call. Fewer at the end of the file.
  Task<Result<std::vector<Buffer>>> read(FileUse& use, std::uint64_t offset, std::uint64_t length);
  // The changes in `sending`, and no others, have made `now` of the file's inode. Its reader applies them itself.
  void note_stored(OpenFile& file, const Inode& now);
  // The same for changes of other clients.
  void note_edits(OpenFile& file, const Patches& edits);
  // Looks the file up with its content. If it has a reader, the edits since its last version suffice.
  Task<Result<LookedUp>> look_up(MountedInode& inode);
  // The kernel may keep what a concurrent read returns, although it lacks these bytes. `thread`: as in WritePosition.
  void note_written(MountedInode& inode, FileRange written, std::optional<int> thread);

 private:
  struct View;
  Task<Result<std::vector<Buffer>>> read_once(FileUse& use, FileRange range);
  // Afterwards, view_of() can be called until the task is suspended again.
  Task<Status> prepare(FileUse& use, std::uint64_t offset);
  View view_of(OpenFile& file, FileRange range);
  void keep_edits(OpenFile& file, const WriteBuffer& edits);
  std::shared_ptr<VersionReader> make_reader(const OpenFile& file);

  ChunkCache chunks_{ChunkCache::Limits(), options_.disk_cache};
  std::size_t edit_bytes_ = 0;  // at least those that all readers keep
};

// Where two versions of a file differ. Nothing if that is unknown, or their sizes differ.
std::optional<std::vector<FileRange>> changed_ranges(const OpenFile& known, const LookedUp& found);

}  // namespace vnetfs::node
