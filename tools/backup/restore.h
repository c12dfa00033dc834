// Restores a backup, or a part of it, into a cluster.
#pragma once

#include <string>

#include "tools/backup/problems.h"
#include "tools/backup/repository.h"
#include "tools/remote/progress.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

// What happens to files that are in the cluster already. Those that the backup does not have always stay.
enum class Existing {
  refuse,  // the target must be missing, or an empty directory
  keep,
  replace,
};

struct RestoreOptions {
  std::string part;    // what is restored, below the top directory of the backup: "" or "/a/b"
  std::string target;  // its path in the cluster
  Existing existing = Existing::refuse;
};

struct Restored {
  std::uint64_t files = 0, directories = 0, bytes = 0;
  std::uint64_t kept = 0;  // files that existed
  std::uint64_t accounts = 0, bucket_policies = 0;
  Problems problems;
  Problems caveats;      // in what the rights differ from those at the time of the backup
  bool damaged = false;  // some problems are due to the backup
};

// Each file appears with all its content, or not at all. Memory grows only with the number of files that have several
// names.
Task<Status> restore_backup(remote::Remote& to, const Repository& repository, const Summary& summary,
                            RestoreOptions options, remote::Progress& progress, Restored& restored);

// What the cluster refuses is added to the problems; only its failure is an error.
Task<Status> restore_policies(remote::Remote& to, std::string path, node::DirectorySettings settings,
                              Problems& problems, std::uint64_t mirror_token = 0);

}  // namespace vnetfs::backup
