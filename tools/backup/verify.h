// Verifies a backup directory without a cluster.
#pragma once

#include <vector>

#include "tools/backup/problems.h"
#include "tools/backup/repository.h"
#include "tools/remote/progress.h"

namespace vnetfs::backup {

struct Verified {
  std::uint64_t backups = 0, objects = 0, bytes = 0;
  Problems damaged_objects;
  Problems damaged_files;  // "NUMBER:PATH" of what cannot be restored
  std::vector<std::uint32_t> damaged_backups;
  std::uint64_t left_out = 0;  // by the latest backup, when it was made
};

// Reads every object once, then checks that each backup has all that it needs. Damage is a part of the result. With
// `remove_damaged`, damaged objects are removed, so that the next backup reads them from the cluster again.
Task<Result<Verified>> verify_backups(Env& env, const Repository& repository, bool remove_damaged,
                                      remote::Progress& progress);

}  // namespace vnetfs::backup
