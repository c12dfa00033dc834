// What the mounts of a cluster do, as they have reported it to the nodes.
#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>

#include "net/messages/mount_reports.h"
#include "tools/remote/remote.h"

namespace vnetfs {

// The last report of each mount, by the id of its session.
using MountActivities = std::map<Id, net::MountReport>;

// Asks all nodes that are alive, and leaves out those that do not answer soon.
Task<MountActivities> read_mount_activities(remote::Remote& from);

// Adds the totals, the rates and the present state to a JSON object.
void put_activity(nlohmann::json& mount, const net::MountActivity& activity);
// A table of the mounts that are busiest at the moment; empty without mounts.
std::string busiest_mounts(const MountActivities& all);

}  // namespace vnetfs
