// The content that a file is to have.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/task.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

struct ChangeTarget;
class NamespacePlan;
class Precedence;
class TreeTransaction;

// The file whose content was copied, as it was when it was read.
struct CopiedFile {
  Id directory;
  std::string name;
  Id inode;
  std::optional<std::uint64_t> version;  // none: it may have changed since
};

// One of several changes of a file's content that are committed together.
struct ChangeStep {
  const ChangeTarget* target = nullptr;  // of its request
  OperationId operation{};
  std::uint64_t size = 0;  // of the file after this change
  chunker::Etag etag{};
};

// New content of a file. The ETag is not verified; of() computes it for small files.
struct NewContent {
  std::uint64_t size = 0;
  chunker::Etag etag{};
  // Either the bytes of a small file, or a manifest with the upload that references its chunks.
  ByteVector small;
  std::optional<chunker::Manifest> manifest;
  // Small changes on top of the manifest, encoded. The size and the ETag are then not those of the manifest.
  ByteVector patches;
  // All edit records that the file is to have, and the last ones, encoded, if they are new. With new ones, the content
  // record stays as it is.
  std::optional<EditRecords> edits;
  std::vector<ByteVector> new_edits;
  std::optional<UploadKey> upload;
  // In place of the upload: adds the records of the chunks to the plan, with references of this file.
  std::function<Task<Status>(TreeTransaction&, NamespacePlan&, Inode&)> plan_chunks;
  // If set, the upload refers only to the chunks that this list names, so that the others need not be visited.
  std::optional<chunker::Manifest> added;
  // If set, the file must still have the manifest with this ETag: a compaction changes neither its version nor its
  // ETag.
  std::optional<chunker::Etag> replaces;
  // Several changes at once: the results of all, in order. Their operations are recorded instead of that of the change.
  // `stale` when one of them was executed before.
  std::vector<ChangeStep> steps;
  // An edit: chunks of the old content stay in use by their existing references. Requires the old ETag as a
  // precondition.
  bool keeps_uploads = false;
  // The file has this content already, only in other chunks or under another upload: version and times stay.
  bool same = false;
  // If set, the content is stored only if this file still has it; otherwise the change fails with `stale`.
  std::optional<CopiedFile> copied;
  // If set, a file that is replaced also gets this mode, owner and these times.
  std::optional<AttributeChange> attributes;
  // That of a caller which makes further attempts by itself. It gets `precondition_failed` if it has to give way.
  Precedence* precedence = nullptr;

  static NewContent in_chunks(chunker::Manifest manifest, std::optional<UploadKey> upload);
  static NewContent of(ByteVector bytes);
  static NewContent of(ByteView bytes) { return of(to_vector(bytes)); }
};

}  // namespace vnetfs::node
