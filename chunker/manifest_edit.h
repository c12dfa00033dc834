// Edits manifests: append, overwrite, truncate and punch holes, all as one operation.
#pragma once

#include <vector>

#include "chunker/manifest_builder.h"
#include "chunker/manifest_reader.h"

namespace vnetfs::chunker {

// Maximum size of the nodes that one edit may rewrite. They are kept in memory.
inline constexpr std::size_t kEditBytesMax = 64 * kMiB;

struct ManifestEdit {
  Manifest manifest;
  std::vector<ManifestNode> new_nodes;  // to be stored before the manifest is used; some may exist already
};

// Replaces bytes [begin, end) of the file by `replacement`, which may be longer, shorter or empty. Extents that are
// partly in the range keep the rest. If `begin` is beyond the end of the file, a hole fills the gap; `end` is limited
// to the end of the file. If the length of the file changes before its end, all following nodes are rewritten;
// otherwise only a few. The manifest must be valid; its nodes are verified when they are read. The result equals the
// manifest that a ManifestBuilder makes from the new list.
// Errors: `invalid_argument` for an invalid range. `too_large` if the file or its number of extents would exceed
// the limit, or if more than kEditBytesMax would have to be rewritten: split the edit, or write the file again.
Task<Result<ManifestEdit>> splice(NodeSource& source, Manifest manifest, std::uint64_t begin, std::uint64_t end,
                                  std::vector<Extent> replacement);

}  // namespace vnetfs::chunker
