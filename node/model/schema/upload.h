// Uploads and releases: the records that create and remove references to chunks. Deletion never relies on clocks alone:
// committing and aborting an upload both change the upload record, so only one of them succeeds.
#pragma once

#include <vector>

#include "node/model/schema/inode.h"
#include "node/model/schema/redundancy.h"

namespace vnetfs::node {

enum class UploadState : std::uint8_t {
  open = 0,       // the writer may still commit it
  committed = 1,  // the file has the new content; the references can be confirmed
  aborted = 2,    // its references are garbage; so are pending references whose upload record is missing
};
constexpr UploadState max_enum_value(UploadState) { return UploadState::aborted; }

// The key of an upload record: the partition key of the directory part in which it was opened, and a random id.
struct UploadKey {
  Id partition_key;
  Id id;
  bool operator==(const UploadKey&) const = default;
  VORTEX_FIELDS(partition_key, id)
};

// The parts of a multipart upload share one upload record (docs/design/shared-uploads.md). Its partition key is the id
// of their directory, and its own id begins like that.
inline bool is_shared(const UploadKey& upload) { return upload.id.prefix() == upload.partition_key.prefix(); }

struct Upload {
  static constexpr std::uint8_t kFormat = 3;
  UploadState state = UploadState::open;
  FileTime opened = 0, renewed = 0;
  Protection wanted;    // for its chunks
  Redundancy required;  // before a chunk counts as stored
  Id stored_by;         // hash of the access key, as in chunk records
  // Set by the commit, for confirming the references: the file and its new content.
  Id inode;
  std::optional<chunker::Manifest> manifest;
  // A part of the manifest is gone, so its references are confirmed when they are found.
  bool scattered = false;
  std::string storage_class;  // that the file names itself; it replaces the classes of `wanted`
  TenantTag tenant;
  bool by_other = false;  // it is in the tree of that tenant, but its client does not belong to it
  TenantTag limited_tenant() const { return by_other ? TenantTag() : tenant; }
  VORTEX_FIELDS(state, opened, renewed, wanted, required, stored_by, inode, manifest, scattered, storage_class,
                kExtensions, tenant, by_other)
};

// Written in the batch that replaces or removes content: the references of these uploads to the chunks of `manifest`
// are to be removed, except to chunks that `kept` contains. Removed when that is done.
struct Release {
  static constexpr std::uint8_t kFormat = 1;
  FileTime at = 0;
  Id inode;
  std::vector<Id> uploads;
  chunker::Manifest manifest;
  std::optional<chunker::Manifest> kept;
  std::uint64_t first_edit = 0, end_edit = 0;  // the numbers of edit records to erase, without `end_edit`
  VORTEX_FIELDS(at, inode, uploads, manifest, kept, kExtensions, first_edit, end_edit)
};

}  // namespace vnetfs::node
