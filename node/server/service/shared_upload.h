// The upload that the parts of a multipart upload share with their object (docs/design/shared-uploads.md).
#pragma once

#include <functional>
#include <optional>

#include "node/server/namespace/tree.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

enum class SharedUse { part, object };

// Returns the shared upload of the directory if it is open and has the rules of `wanted`. For a part, it opens one if
// there is none. Without a result, the caller needs an upload of its own.
Task<Result<std::optional<UploadKey>>> share_upload(Tree& tree, ChunkRecords& chunks, Id directory, Upload wanted,
                                                    SharedUse use, Duration timeout);

// Gives a file in this directory, with this name and id, an upload of its own.
using Consolidate = std::function<Task<Status>(const Id&, const std::string&, const Id&)>;
// Implements ChunkRecords::end_loans.
Task<Status> end_loans(Tree& tree, const Consolidate& consolidate, Id directory, UploadState upload);

}  // namespace vnetfs::node
