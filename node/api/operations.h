// What the calls of the public API do on the loop thread, for other interfaces that offer the same operations.
#pragma once

#include "net/messages/access.h"
#include "net/messages/quotas.h"
#include "node/api/convert.h"
#include "node/client/health/cluster_summary.h"

namespace vortex {

Task<vnetfs::Status> apply_if(node::ClientParts& parts, std::string path, node::FileOperation operation,
                              Condition only_if);
Task<vnetfs::Result<std::optional<std::uint64_t>>> seek_in(node::ClientParts& parts, std::string path,
                                                           std::uint64_t offset, Seek what);

std::vector<Quota> quotas_of(std::vector<net::QuotaReport> reports);
Task<vnetfs::Result<Space>> space_in(node::ClientParts& parts, std::string path);

Snapshot snapshot_of(const std::string& directory, const std::string& name, const node::Inode& inode);
vnetfs::Status check_snapshot(const std::string& directory, const std::string& name);
Task<vnetfs::Result<std::vector<Snapshot>>> list_snapshots(node::ClientParts& parts, std::string directory);
Task<vnetfs::Result<std::vector<TrashItem>>> list_trash(node::ClientParts& parts, std::string path);
Task<vnetfs::Result<Restored>> restore_trash(node::ClientParts& parts, std::string path, RestoreOptions options);
Task<vnetfs::Result<std::uint64_t>> empty_trash(node::ClientParts& parts, std::string path);

ClusterStatus cluster_status_of(const node::ClusterSummary& summary);
Result<NewKey> new_key_of(const net::CreateKeyResponse& made);
std::vector<KeyInfo> keys_of(const std::vector<net::KeyReport>& listed);

}  // namespace vortex
