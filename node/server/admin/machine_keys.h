// Access keys with all rights that machines keep on their disks. Each is valid while its node is a member
// (docs/design/bootstrap.md). The references must outlive the jobs.
#pragma once

#include <functional>
#include <string>

#include "base/env.h"
#include "dht/cluster/membership.h"
#include "net/messages/problem.h"
#include "node/server/access/access_registry_adapter.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::node {

inline std::string machine_key_label(const std::string& machine) { return "root of " + machine; }

struct MachineKeyFile {
  std::function<Task<Result<std::string>>()> read;
  std::function<Task<Status>(std::string text)> write;
};

// Writes a new key whenever the file is missing or has no key, or its key was revoked.
Job keep_machine_key(Env& env, dht::Membership& membership, AccessRegistryAdapter& registry, std::string machine,
                     MachineKeyFile file);

// Starts a job that revokes the keys of nodes that have left or were evicted. Those that administrators may depend on
// are reported instead. `in_charge` selects one node to do so; it is harmless if there are several.
void revoke_keys_of_former_members(Env& env, JobScheduler& jobs, dht::Membership& membership, AccessRegistry& registry,
                                   std::function<bool()> in_charge, net::ReportProblems report);

}  // namespace vnetfs::node
