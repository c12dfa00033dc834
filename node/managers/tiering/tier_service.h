// Adds, lists and removes tiers.
#pragma once

#include <set>

#include "dht/cluster/membership.h"
#include "net/messages/tiers.h"
#include "node/model/ledger/ledger_event.h"
#include "node/server/metadata/metadata.h"
#include "node/server/namespace/namespace.h"
#include "node/server/scan/placement.h"
#include "node/server/tiers/tier_registry.h"

namespace vnetfs::node {

class TierService {
 public:
  // The arguments must outlive it.
  TierService(Env& env, dht::Membership& membership, Metadata& metadata, TierRegistry& registry,
              MemberPlacement& placement, Namespace& names)
      : env_(env),
        membership_(membership),
        metadata_(metadata),
        registry_(registry),
        placement_(placement),
        names_(names) {}
  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Status> add(net::RequestContext context, net::AddTierRequest request);
  Task<Result<net::RemoveTierResponse>> remove(net::RequestContext context, net::RemoveTierRequest request);
  Task<Result<net::ListTiersResponse>> list(net::RequestContext context, net::ListTiersRequest);
  Task<Result<net::CheckTierResponse>> check(net::CheckTierRequest request, Instant deadline);

  Task<Status> try_store(Tier tier, bool is_new, Instant deadline);
  Task<Status> check_not_own(Tier tier, std::string marker, Instant deadline);
  Task<Result<bool>> is_unused(std::string name, Instant deadline);
  // On all members that are not dead. Returns the number of partitions in which the tier is unused.
  Task<Result<std::size_t>> check_everywhere(net::CheckTierRequest request, Instant deadline);
  Task<Status> check_on(NodeId node, net::CheckTierRequest request, Instant deadline, std::set<std::uint32_t>& unused);
  Task<Status> decide(Tier tier, dht::Version version, LedgerEvent event, Instant deadline);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  TierRegistry& registry_;
  MemberPlacement& placement_;
  Namespace& names_;
};

}  // namespace vnetfs::node
