// The steps of a change that concern the settings of directories (node/server/settings/README.md).
#pragma once

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

// Gives the header the settings and the salt that the change asks for, if they are valid and the caller may have them.
Task<Status> plan_settings(TreeTransaction& tx, NamespacePlan& plan, const AttributeChange& change,
                           DirectoryHeader& header);
// Adds the writes that keep the index of settings equal to the headers.
void plan_settings_index(PartitionKeys& keys, NamespacePlan& plan);
// Adds the writes by which each SettingsWatch learns of the changes.
void plan_directory_counters(NamespacePlan& plan);
// Updates the cache after a commit that began at `since`.
void note_committed_headers(Ancestors& ancestors, const NamespacePlan& plan, Instant since);
// Returns when no node uses settings from before the call.
Task<Status> await_settings(Env& env);

}  // namespace vnetfs::node
