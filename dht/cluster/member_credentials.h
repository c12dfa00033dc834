// The credentials that handshakes check, from the node's state, the member directory and the credential store.
#pragma once

#include "dht/cluster/credential_store.h"
#include "dht/cluster/node_state.h"
#include "dht/members/member_directory.h"
#include "net/credentials.h"

namespace vnetfs::dht {

class MemberCredentials final : public net::Credentials {
 public:
  // The state and the directory must outlive this object.
  MemberCredentials(const NodeState& state, const MemberDirectory& directory, std::optional<net::Secret> peers_secret)
      : state_(state), directory_(directory), peers_secret_(std::move(peers_secret)) {}
  // Until this is called, access keys and join tokens are rejected with `busy`.
  void use(CredentialStore& credential_store) { credential_store_ = &credential_store; }

  // Zero until this node has joined, even if it has a token for a cluster.
  ClusterId cluster() const override { return state_.cluster; }
  std::vector<net::ClusterKey> cluster_keys() const override { return state_.keys; }
  net::FormatLevel format_level() const override { return state_.settings.format_level; }
  net::MemberStatus member_status(const NodeId& id) const override;
  Task<Result<net::AccessKey>> find_access_key(std::string id) override;
  Task<Result<net::Secret>> find_join_token(std::string id) override;
  Task<Status> redeem_join_token(std::string id, NodeId joiner) override;

 private:
  const NodeState& state_;
  const MemberDirectory& directory_;
  const std::optional<net::Secret> peers_secret_;
  CredentialStore* credential_store_ = nullptr;
};

}  // namespace vnetfs::dht
