#include "tools/vortex/commands.h"

#include <algorithm>
#include <iterator>

#include "tools/backup/backup_commands.h"
#include "tools/commands/quota_commands.h"
#include "tools/salvage/salvage_command.h"
#include "tools/vortex/doctor_deep.h"

namespace vnetfs {

// Help lists the commands in this order, below their groups.
std::vector<cli::Command> commands() {
  std::vector<cli::Command> all;
  for (auto family : {transfer_commands, list_commands, file_commands, attribute_commands, mount_commands,
                      cluster_commands, nodes_commands, repair_commands, policy_commands, quota_commands,
                      removal_commands, access_commands, snapshot_commands, trash_commands, dev_commands})
    std::ranges::move(family(), std::back_inserter(all));
  std::ranges::move(backup::backup_commands(), std::back_inserter(all));
  all.push_back(salvage::salvage_command());
  for (auto one : {where_command, mounts_command, top_command, metrics_command, doctor_command, bench_command,
                   chunk_command, wal_inspect_command, chunks_inspect_command, completion_command, version_command})
    all.push_back(one());
  all.push_back(recover_command());
  add_deep_check(all);
  return all;
}

}  // namespace vnetfs
