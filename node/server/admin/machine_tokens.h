// The join tokens, as text, that a node makes for new disks of its own machine: see docs/guides/machines.md.
#pragma once

#include "dht/cluster/membership.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

// Has only the address of this node. Without a lifetime, it is a spare token.
Task<Result<std::string>> create_machine_token(dht::Membership& membership, AccessRegistry& registry,
                                               std::optional<Duration> lifetime);
// `old` may be any text.
Task<Result<std::string>> keep_or_replace_spare(dht::Membership& membership, AccessRegistry& registry, std::string old);
// Changes as little as possible, and nothing while no other machine is alive.
Result<std::string> readdress_token(dht::Membership& membership, Random& random, const std::string& text);

}  // namespace vnetfs::node
