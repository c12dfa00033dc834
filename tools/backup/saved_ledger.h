// The ledger in a backup: the lines of an export in chunks, and its checkpoint in the summary.
#pragma once

#include <functional>

#include "tools/backup/repository.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

using AddChunk = std::function<Task<Status>(ObjectKey key, ByteView content)>;
// Reads only the entries that the previous backup lacks, if the ledger continues that one. A failure leaves the summary
// as it is.
Task<Status> save_ledger(remote::Remote& from, const Repository& repository, AddChunk add, Summary& summary);

// Writes the export to a new file. Blocks.
Status export_saved_ledger(const Repository& repository, const Summary& summary, const std::string& path);

}  // namespace vnetfs::backup
