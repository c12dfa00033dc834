// Whether an upload has stored what a manifest names. Otherwise a client could read any chunk whose id it knows, by
// committing a file that contains it.
#pragma once

#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

// `permission_denied` if the upload has no reference to one of the chunks. Whether that chunk exists makes no
// difference. `nodes` reads manifest nodes.
Task<Status> check_stored(Env& env, ChunkRecords& chunks, chunker::NodeSource& nodes, chunker::Manifest manifest,
                          UploadKey upload, Duration timeout);

}  // namespace vnetfs::node
