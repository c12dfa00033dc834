#include "node/managers/tiering/tier_service.h"

#include "base/bounded_tasks.h"
#include "dht/groups/group_recovery.h"
#include "net/s3/location.h"
#include "net/typed_handlers.h"
#include "node/managers/recovery/call_member.h"
#include "node/model/access/access_events.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/access/rights.h"
#include "node/model/ledger/outbox.h"
#include "node/server/admin/ask_members.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kTierUrlMax = 1024, kTierChecksAtOnce = 64;

Status check_new_tier(const net::AddTierRequest& request, const Placement& placement) {
  const std::string& name = request.name;
  RETURN_IF_ERROR(ClassPolicy().set_class(name));
  if (name != class_of_s3(name))
    return Error(Code::invalid_argument, "the name of a tier has no capitals; S3 clients may write it in capitals");
  const std::array reserved = {"any", "standard", "nvme", "ssd", "hdd"};
  if (placement.has_class(name) || std::ranges::contains(reserved, name))
    return Error(Code::invalid_argument, "the name " + name + " stands for disks; choose another one for the tier");
  if (request.url.size() > kTierUrlMax || std::ranges::any_of(request.url, [](unsigned char c) { return c < ' '; }))
    return Error(Code::invalid_argument, "the location of the tier is too long, or contains control characters");
  return Status();
}

}  // namespace

Task<Result<net::CheckTierResponse>> TierService::check(net::CheckTierRequest request, Instant deadline) {
  CO_RETURN_IF_ERROR(co_await registry_.refresh());
  if (!request.reachable.empty()) {
    CO_ASSIGN_OR_RETURN(Tier tier, decode<Tier>(request.reachable));
    const TierRegistry::Store store = registry_.open(std::move(tier));
    CO_RETURN_IF_ERROR(co_await store->probe());
  }
  net::CheckTierResponse response;
  if (request.unused.empty()) co_return response;
  if (metadata_.host().recovery().known().unchecked()) co_return Error(Code::busy, "a recovery is being checked");
  bool used = false;
  VisitRecord visit = [&](const dht::PackedRecord& packed) {
    const auto record = chunk_record_in(packed);
    used = used || !record.ok() || (*record && (*record)->object && (*record)->object->tier == request.unused);
    return !used;
  };
  const HostRecords led(metadata_.host());
  const std::vector<dht::PartitionNumber> partitions = led.led();
  for (const dht::PartitionNumber partition : partitions) {
    CO_RETURN_IF_ERROR(co_await metadata_.host().read_barrier(partition, deadline));
    CO_RETURN_IF_ERROR(co_await walk_records(env_, led, partition, section_with(RecordKind::chunk), visit));
    if (used) break;
    response.partitions.push_back(partition);
  }
  co_return response;
}

Task<Status> TierService::check_on(NodeId node, net::CheckTierRequest request, Instant deadline,
                                   std::set<std::uint32_t>& unused) {
  auto checking = node == membership_.id()
                      ? check(request, deadline)
                      : call_member<net::CheckTier>(env_, membership_, node, request, deadline - env_.now());
  auto response = co_await std::move(checking);
  if (!response.ok()) co_return std::move(response).error().with_context("node " + placement_.name(node));
  unused.insert(response->partitions.begin(), response->partitions.end());
  co_return Status();
}

Task<Result<std::size_t>> TierService::check_everywhere(net::CheckTierRequest request, Instant deadline) {
  std::set<std::uint32_t> unused;
  BoundedTasks tasks(env_.loop(), kTierChecksAtOnce);
  const std::vector<dht::Member> members = current_members(membership_);
  for (const dht::Member& member : members)
    if (member.health != dht::Health::dead) co_await tasks.start(check_on(member.id, request, deadline, unused));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return unused.size();
}

Task<Status> TierService::decide(Tier tier, dht::Version version, LedgerEvent event, Instant deadline) {
  RecordedAct recorded(env_, metadata_.records(), event.with("name", tier.name).with("url", tier.url));
  CO_RETURN_IF_ERROR(co_await registry_.put(recorded, version, std::move(tier)));
  // A member that misses this reads the list later.
  const net::CheckTierRequest refresh;
  auto ignore = [](const net::CheckTierResponse&) {};
  co_await ask_members<net::CheckTier>(env_, membership_, refresh, deadline, ignore);
  co_return Status();
}

Task<Result<bool>> TierService::is_unused(std::string name, Instant deadline) {
  const net::CheckTierRequest question{.unused = std::move(name)};
  CO_ASSIGN_OR_RETURN(const std::size_t unused, co_await check_everywhere(question, deadline));
  co_return unused >= membership_.settings().partitions;
}

// Each object would be a file, and could move to the tier in turn, without end.
Task<Status> TierService::check_not_own(Tier tier, std::string marker, Instant deadline) {
  const auto s3 = decode<s3_client::Location>(tier.access);
  if (!s3.ok()) co_return Status();
  const std::string path = "/" + s3->bucket + "/" + s3->prefix + marker;
  const auto found = co_await names_.stat(Caller::root(), path, FollowSymlinks::no, deadline - env_.now());
  if (found.ok()) co_return Error(Code::invalid_argument, tier.url + " is in this cluster; choose another store");
  co_return Status();
}

Task<Status> TierService::try_store(Tier tier, bool is_new, Instant deadline) {
  const TierRegistry::Store store = registry_.open(tier);
  CO_RETURN_IF_ERROR(co_await store->list(ChunkId(), std::string()));
  // Records may still name the objects of a tier that was removed by force. In another store these must not count.
  if (is_new && tier.revision > 0) {
    const Status same_store = co_await store->probe();
    is_new = !same_store.ok();
    Result<bool> allowed = true;
    if (is_new) allowed = co_await is_unused(tier.name, deadline);
    if (!allowed.ok()) co_return allowed.error();
    if (!*allowed)
      co_return Error(Code::exists,
                      "files still need the former store of this name; add that one, or choose another name (" +
                          std::string(same_store.error().message()) + ")");
  }
  if (is_new) CO_RETURN_IF_ERROR(co_await store->put_marker());
  const net::CheckTierRequest request{.reachable = encode(tier)};
  const auto reached = co_await check_everywhere(request, deadline);
  Status checked = reached.ok() ? Status() : Status(reached.error());
  if (checked.ok()) checked = co_await check_not_own(tier, store->marker(), deadline);
  // No other request has this key.
  if (!checked.ok() && tier.revision == 0) (void)(co_await store->erase_marker()).ok();
  co_return checked;
}

Task<Status> TierService::add(net::RequestContext context, net::AddTierRequest request) {
  const LedgerEvent event = event_by(context.peer->rights.get(), "tier add");
  CO_RETURN_IF_ERROR(check_new_tier(request, placement_));
  CO_ASSIGN_OR_RETURN(const dht::Version version, co_await registry_.refresh());
  Tier before{.name = request.name, .removed = true};
  env_.random().fill(before.key);
  if (const Tier* known = registry_.list().find(request.name)) before = *known;
  if (!before.removed && before.url != request.url)
    co_return Error(Code::exists, "tier " + before.name + " exists at " + before.url + "; choose another name");
  const Tier tier{before.name, before.key, before.revision, request.url, request.access};
  CO_RETURN_IF_ERROR(co_await try_store(tier, before.removed, context.deadline));
  if (tier == before) co_return Status();
  co_return co_await decide(tier, version, event, context.deadline);
}

Task<Result<net::RemoveTierResponse>> TierService::remove(net::RequestContext context, net::RemoveTierRequest request) {
  LedgerEvent event = event_by(context.peer->rights.get(), "tier remove");
  CO_ASSIGN_OR_RETURN(const dht::Version version, co_await registry_.refresh());
  const Tier* known = registry_.list().find(request.name);
  if (!known) co_return Error(Code::not_found, "there is no such tier; 'vortex tier list' shows all");
  Tier tier = *known;
  if (tier.removed) co_return net::RemoveTierResponse{true};
  if (request.force) {
    event.with("force", "yes");
  } else if (tier.removing) {
    CO_ASSIGN_OR_RETURN(const bool unused, co_await is_unused(tier.name, context.deadline));
    if (!unused) co_return net::RemoveTierResponse{false};
  } else {
    event.action = "tier drain";
  }
  tier.removed = std::exchange(tier.removing, true) || request.force;
  if (tier.removed) tier.access.clear();
  CO_RETURN_IF_ERROR(co_await decide(tier, version, event, context.deadline));
  co_return net::RemoveTierResponse{tier.removed};
}

Task<Result<net::ListTiersResponse>> TierService::list(net::RequestContext context, net::ListTiersRequest) {
  const bool with_places = reads_everything(*context.peer);
  CO_RETURN_IF_ERROR(co_await registry_.refresh());
  const auto* rights = dynamic_cast<const Rights*>(context.peer->rights.get());
  net::ListTiersResponse response{.disk_classes = placement_.ring().classes()};
  for (const Tier& tier : registry_.list().tiers) {
    if (tier.removed || (rights && !rights->allow_tier(tier.name))) continue;
    response.tiers.push_back({.name = tier.name, .removing = tier.removing});
    if (!with_places) continue;
    response.tiers.back().url = tier.url;
    if (const auto s3 = decode<s3_client::Location>(tier.access); s3.ok())
      response.tiers.back().endpoint = s3->endpoint;
  }
  co_return response;
}

void TierService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::AddTier>(&TierService::add, this);
  dispatcher.on<net::RemoveTier>(&TierService::remove, this);
  dispatcher.on<net::ListTiers>(&TierService::list, this);
  dispatcher.on<net::CheckTier>(
      [this](net::RequestContext context, auto request) { return check(std::move(request), context.deadline); });
}

}  // namespace vnetfs::node
