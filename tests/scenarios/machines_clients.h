// The clients of the scenarios in machines.cc: the load, the administrator, and the checks of where the copies are.
#pragma once

#include "node/model/schema/chunk_record.h"
#include "tests/scenarios/machines_fleet.h"
#include "tools/remote/remote.h"

namespace vnetfs::sim::failure_domains {

// Low, so that files with chunks are cheap.
inline constexpr std::size_t kSmallFileMax = 1024;
inline constexpr std::size_t kCopies = 3;
inline constexpr Duration kRequestTimeout = seconds(30);

// What the scenario and its clients share. It lives outside the world.
struct Shared {
  Fleet fleet;
  node::AccessKeyText key;
  std::string token;
  Nodes to_drain;
  std::vector<ByteVector> files;  // acknowledged
  std::size_t stores_begun = 0;
  bool under_load = false;
  std::string gateway;                // the host to which the load sends its requests
  std::size_t machines_required = 1;  // that have a file when it is acknowledged
  const FleetNode* full = nullptr;    // its disk has refused chunks
  std::string waits_for;              // why the administrator has not finished

  bool codable_files = false;  // the first file, and some of the others
  chunker::CodePolicy code;
  std::string policy_path = "/";
  ChunkId first_chunk;                       // of the first file
  std::optional<node::Stripe> first_stripe;  // of the first file, at the last check
  int falsified_shard = -1;                  // of that stripe; it may stay wrong until a scrub
  bool scrub_started = false;
};

// Runs a client that is connected. An error is a broken guarantee.
using ClientTask = Task<Status> (*)(remote::Remote&, Shared&);
Task<void> run_client(Env& env, Shared* shared, ClientTask task, std::optional<Status>* outcome);

// Stores and fetches files while `under_load`. Small and chunked files alternate, each in a new directory.
Task<Status> use_files(remote::Remote& at, Shared& shared);
Task<Status> fetch_all_files(remote::Remote& at, Shared& shared);

Task<Status> create_token(remote::Remote& at, Shared& shared);
Task<Status> drain_nodes(remote::Remote& at, Shared& shared);
// The same nodes, as soon as the cluster permits it.
Task<Status> evict_nodes(remote::Remote& at, Shared& shared);
Task<Status> start_scrub(remote::Remote& at, Shared& shared);
// See machines_shards.h.
Task<Status> change_policy(remote::Remote& at, Shared& shared);
Task<Status> await_conversion(remote::Remote& at, Shared& shared);

// Waits until the cluster says that it is healthy. Everything must be spread then, and the tolerance must be true.
Task<Status> check_when_healthy(remote::Remote& at, Shared& shared);
// While nodes are off: waits until everything is on as many running machines as possible.
Task<Status> await_repair(remote::Remote& at, Shared& shared);
// While one of three machines is off: neither of the others may have the majority of a partition.
Task<Status> check_majorities(remote::Remote& at, Shared& shared);
// While nodes are off: waits until the cluster reports what it really tolerates.
Task<Status> await_true_tolerance(remote::Remote& at, Shared& shared);

}  // namespace vnetfs::sim::failure_domains
