// Salvages all files that the records and chunks of a dead cluster still describe.
#pragma once

#include "tools/remote/progress.h"
#include "tools/salvage/backup_output.h"
#include "tools/salvage/chunk_copies.h"
#include "tools/salvage/metadata.h"
#include "tools/salvage/output_tree.h"
#include "tools/salvage/report.h"
#include "tools/salvage/tiered_chunks.h"

namespace vnetfs::salvage {

struct Remains {
  Metadata& metadata;
  const ChunkCopies& chunks;
  TieredChunks& tiers;
  DamageList& damage;
  ScratchSpace& scratch;
};

struct Outputs {
  OutputTree* tree = nullptr;      // null: nothing is written, and chunks are not verified
  BackupOutput* backup = nullptr;  // if set, it gets the whole files below the root instead
};

// First the tree below the root, then directories whose place is unknown, then content that has no name. What
// is lost is a part of the report, not an error.
Task<Status> salvage_files(Env& env, Remains remains, Outputs outputs, remote::Progress& progress, Report& report);

}  // namespace vnetfs::salvage
