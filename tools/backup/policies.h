// Saves and restores the policies that a listing does not contain: quotas, times for the trash, schedules of snapshots,
// and the number of copies of single files.
#pragma once

#include <map>
#include <string>

#include "tools/backup/format.h"
#include "tools/backup/problems.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

// As they are now, by the ids of all directories that the access key may read.
Task<Result<std::map<Id, DirectoryPolicies>>> read_policies(remote::Remote& from);

// Gives the saved entry a policy if its first chunk is to have another number of copies than `usual`. Does nothing if
// the cluster does not tell that, as for keys that may not read everything.
Task<void> note_replicas(remote::Remote& from, std::string path, std::uint8_t usual, Entry& entry);

// What the cluster refuses is added to the problems; only its failure is an error.
Task<Status> restore_policies(remote::Remote& to, std::string path, DirectoryPolicies policies, Problems& problems);

}  // namespace vnetfs::backup
