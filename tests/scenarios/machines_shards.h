// For the scenario `coding`: what the shards of a file must be, and faults in them.
#pragma once

#include "node/model/schema/chunk_record.h"
#include "tests/scenarios/machines_clients.h"

namespace vnetfs::sim::failure_domains {

// Content of one chunk that is large enough to be coded, also if it is compressed.
ByteVector codable_content(Random& random, bool compressible);

// Whether the active disks can hold the shards, and still survive the loss of a machine.
bool can_hold(Fleet& fleet, chunker::CodePolicy code);

// Gives `policy_path` and everything below it the code of `shared`.
Task<Status> try_policy(remote::Remote& at, Shared& shared);
// `busy` until the files below `policy_path` have this code alone. `damaged` if a recorded shard has wrong bytes.
Task<Status> try_converted(remote::Remote& at, Shared& shared);

// Flips a bit in each shard of the chunk that the drive has, and returns their number.
std::size_t damage_shards(FleetNode& node, const ChunkId& chunk);
// Replaces a shard by one with other data and matching checksums, as bad memory would. Restarts the node.
Status falsify_shard(FleetNode& node, const ChunkId& chunk, node::ValueForm form);

}  // namespace vnetfs::sim::failure_domains
