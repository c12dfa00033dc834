// The latest changes of a file in chunks, each in records of its own, so that a commit writes only what is new. They
// apply on top of the content record, until they are folded into the manifest (docs/design/write-logs.md).
#pragma once

#include <vector>

#include "node/model/schema/keys.h"
#include "node/model/schema/patches.h"

namespace vnetfs::node {

// Edits are folded at once from the first amount on, and after some seconds from the second. Changes wait at the third.
struct EditAmount {
  std::uint64_t bytes = 0, ranges = 0;
  bool reached_by(const Inode& file) const {
    return file.edits && (file.edits->bytes >= bytes || file.edits->ranges >= ranges);
  }
};
inline constexpr EditAmount kEditsFoldedAtOnce{2 * kMiB, 512}, kEditsFoldedSoon{512 * kKiB, 128},
    kEditsMax{6 * kMiB, 2048};
static_assert(kEditsMax.bytes + kFrameBodyMax + kPatchesMax <= kChunkSizeMax, "all patches fit a response and a chunk");

// Key: (inode id, number). It never changes, and its number is not used again.
struct EditRecord {
  static constexpr std::uint8_t kFormat = 1;
  chunker::Etag before{};  // of the file before the commit that has written the record
  ByteVector patches;      // encoded, without a log
  VORTEX_FIELDS(before, patches)
};

dht::Key edit_key(const Id& file, std::uint64_t number);
// Nothing unless the key is that of an edit record.
std::optional<std::uint64_t> edit_number_in(const dht::Key& key);

// Returns the encoded records for a change of a file with this ETag, and counts them in `edits`.
std::vector<ByteVector> make_edit_records(const Patches& change, const chunker::Etag& before, EditRecords& edits);
// Applies an encoded record. Fails with `damaged`.
Status apply_edit_record(ByteView record, Patches& patches);

// Adds all edit records of the file to the patches of its content record. `stale` if they were folded since the inode
// was read.
Task<Status> add_edits(dht::Records& records, const Inode& file, ByteVector& content, Duration timeout);

// A content that a client has read.
struct KnownContent {
  chunker::Etag etag{}, manifest{};
  std::uint64_t next_edit = 0;  // EditRecords::end, if the file had any
  VORTEX_FIELDS(etag, manifest, next_edit)
};
// The changes that have made the file of the known content. Nothing if its edit records do not tell.
Task<Result<std::optional<Patches>>> edits_since(dht::Records& records, const Inode& file, KnownContent known,
                                                 Duration timeout);

}  // namespace vnetfs::node
