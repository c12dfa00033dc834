// Clients that store, fetch, rename and remove files in a cluster of complete nodes, and check their content.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/scenarios/full_node.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

struct Archived {
  Id content;
  std::size_t size = 0;
};

// The acknowledged files. Lives outside the world. Every name is stored only once, so its content is certain.
struct Archive {
  std::vector<std::string> directories = {""};  // where files are stored
  std::map<std::string, Archived> files;
  std::uint64_t stored = 0, stores_failed = 0, fetched = 0, fetches_failed = 0, renamed = 0, removed = 0;
  std::uint64_t next_name = 0;
};

// Runs until it is cancelled.
Task<void> archive_client(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Archive* archive);
// Fetches every file. `first_error`: the first one that cannot be fetched within a minute; empty if there is none.
Task<void> fetch_archive(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Archive* archive,
                         std::optional<std::string>* first_error);

}  // namespace vnetfs::sim
