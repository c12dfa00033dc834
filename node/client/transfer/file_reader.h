// Reads ranges of an opened file, in any order.
#pragma once

#include "node/client/transfer/cached_nodes.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/client/transfer/file_extents.h"
#include "node/model/schema/patches.h"

namespace vnetfs::node {

class FileReader {
 public:
  // The most that one call returns.
  static constexpr std::uint64_t kReadMax = 64 * kMiB;

  FileReader(Env& env, MetadataClient& files, ChunkHolders& holders, OpenedFile file,
             ReadOptions options = ReadOptions());

  const Inode& inode() const { return file_.inode; }
  // The range, truncated at the end of the file. Holes are read as zeros. Several calls may be at work at once.
  // `not_found` when the content was replaced long ago and its chunks are gone: open the file again.
  Task<Result<Buffer>> read(std::uint64_t offset, std::uint64_t length);
  // The next byte of data, or of a hole, from `offset` on, like lseek() with SEEK_DATA and SEEK_HOLE: the end of the
  // file counts as a hole. `not_found` when there is none, and `stale` when the file must be opened again.
  Task<Result<std::uint64_t>> find_data(std::uint64_t offset) { return seek(offset, false); }
  Task<Result<std::uint64_t>> find_hole(std::uint64_t offset) { return seek(offset, true); }
  // Where a range of a file in chunks is, apart from its patches (FileExtents::find()).
  Task<Result<std::vector<FilePart>>> find(std::uint64_t begin, std::uint64_t end, std::size_t max);

 private:
  Task<Result<std::uint64_t>> seek(std::uint64_t offset, bool hole);
  // The same without the patches. The size of the file if there is none.
  Task<Result<std::uint64_t>> seek_extent(std::uint64_t offset, bool hole);
  // `into` has the bytes of the file from `offset` on. The parts of a run are close to each other in one chunk.
  Task<Status> fill(std::vector<FilePart> parts, std::uint64_t offset, MutableBytes into);
  Task<Status> fill_run(std::span<const FilePart> run, std::uint64_t offset, MutableBytes into);
  Task<void> note_detours(std::size_t count);

  Env& env_;
  MetadataClient& files_;
  OpenedFile file_;  // without the patches
  Result<Patches> patches_;
  std::size_t detours_ = 0;  // requests for logged bytes between others
  ChunkReader chunks_;
  CachedNodes nodes_;
  std::optional<FileExtents> extents_;  // of a file in chunks
};

}  // namespace vnetfs::node
