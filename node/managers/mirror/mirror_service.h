// Serves the administration of mirrors, and the requests with which they use their targets.
#pragma once

#include "node/server/service/file_service.h"

namespace vnetfs::dht {
class Membership;
}

namespace vnetfs::node {

// The references must outlive the use of the dispatcher. `plain`: this cluster does not use TLS.
void serve_mirror_sources(net::Dispatcher& dispatcher, FileService& files, dht::Membership& membership, bool plain);
void serve_mirror_targets(net::Dispatcher& dispatcher, FileService& files);

// Both sides need all rights: a mirror takes snapshots, and copies whatever any other key may create.
Status check_mirror_rights(const Caller& caller);

}  // namespace vnetfs::node
