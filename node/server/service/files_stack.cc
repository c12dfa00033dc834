#include "node/server/service/files_stack.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::node {

namespace {
// Keys for a purpose, derived from each of the cluster's secrets.
std::function<std::vector<Id>()> member_keys(dht::Membership& membership, Id (*derive)(ByteView)) {
  return [&membership, derive] {
    std::vector<Id> keys;
    for (const net::ClusterKey& key : membership.keys()) keys.push_back(derive(key.secret.view()));
    return keys;
  };
}
}  // namespace

FilesStack::FilesStack(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records,
                       ChunkStore& chunks, TreeOptions tree, DurableAt durable_at, dht::PartitionClient& partitions,
                       dht::EpochCoordinator& epochs)
    : membership_(membership),
      sealer_(member_keys(membership, ReceiptSealer::key_of)),
      tokens_(env.clock(), member_keys(membership, ChunkTokenSealer::key_of)),
      chunk_records_(env, records),
      chunk_service_(env, membership.id(), chunks, sealer_, chunk_access()),
      view_(membership.directory()),
      others_(env, membership.peers(), view_),
      holders_(membership.id(), chunks, chunk_service_, others_),
      tree_(env, records, std::move(tree)),
      names_(tree_, FileHandles(env.clock())),
      snapshots_(env, names_, partitions, epochs),
      locator_(chunk_records_),
      reader_(env, locator_, holders_),
      service_(env, names_, chunk_records_, reader_, sealer_, service_options(std::move(durable_at))) {
  chunk_service_.serve(dispatcher);
  holders_.encoder().serve(dispatcher);
  service_.serve(dispatcher);
}

ChunkAccess FilesStack::chunk_access() {
  ChunkAccess access;
  access.tokens = &tokens_;
  access.used_by = [this](ChunkId chunk, std::string access_key, Duration timeout) {
    return chunk_records_.used_by(chunk, sha256(as_bytes(access_key)), timeout);
  };
  return access;
}

FileServiceOptions FilesStack::service_options(DurableAt durable_at) {
  FileServiceOptions options;
  options.replicas = [this] { return membership_.settings().replicas; };
  options.member = [this](const NodeId& node) {
    return !membership_.directory().knows(node) || dht::is_member(membership_.directory().membership_state(node));
  };
  options.throttle = &chunk_service_.throttle();
  options.holders = &holders_;
  options.snapshots = &snapshots_;
  options.tokens = &tokens_;
  options.active = [this] {
    const dht::Ring& ring = view_.ring();
    return ring.size() == 0 ? Redundancy() : Redundancy::of(ring.disks(), ring.machines());
  };
  options.durable_at = std::move(durable_at);
  options.prove = [this](NodeId node, ChunkId chunk, Duration timeout) {
    return vnetfs::node::prove(holders_, node, chunk, timeout);
  };
  return options;
}

Task<void> FilesStack::stop() {
  co_await service_.stop();
  co_await snapshots_.stop();
  co_await tree_.stop();
}

}  // namespace vnetfs::node
