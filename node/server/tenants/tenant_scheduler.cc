#include "node/server/tenants/tenant_scheduler.h"

#include "base/deadline.h"
#include "net/channel.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRenewalsAtOnce = 16;
// Then a request is refused, so that its client knows that it was not executed.
constexpr Duration kThrottledMax = seconds(5);

enum class Traffic {
  watch,    // waits for an event
  renewal,  // keeps or ends what a client holds: a delay would cost it its locks, and others their time
  chunk,    // a part of a transfer, which the bandwidth limits
  request,
};

Traffic traffic_of(const net::MethodInfo& method) {
  auto among = [&method](std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, std::string_view(method.name)) > 0;
  };
  if (among({"WatchLeases", "WatchWriteLeases", "AwaitBandwidth"})) return Traffic::watch;
  if (among({"RenewSession", "EndSession", "RenewUpload", "ReturnWriteLease", "UnlockFile", "CancelAttempt",
             "ReportMount", "ListMembers", "FindPartitions", "RenewReadHold"}))
    return Traffic::renewal;
  const bool chunk = among({"TouchChunk", "SyncChunks", "AddCopies", "FindChunks"});
  return chunk || method.priority == net::Priority::bulk ? Traffic::chunk : Traffic::request;
}

// A chunk is billed only when it is admitted.
bool brings_chunk(const net::MethodInfo& method) {
  const std::string_view name = method.name;
  return name == "PutChunk" || name == "EncodeChunk";
}

// Null unless the client belongs to a tenant. The rights of a connection can be replaced at any time.
std::shared_ptr<const KeyIdentity> tenant_identity(const net::PeerInfo& client) {
  if (client.tenant().empty()) return nullptr;
  return {client.rights, &static_cast<const Rights&>(*client.rights).identity()};
}

}  // namespace

TenantScheduler::Tenant::Tenant(RateSchedules& schedules, const std::string& name)
    : requests(schedules, name + " requests"),
      messages(schedules, name + " bandwidth"),
      announced(schedules, name + " bandwidth"),
      copies(schedules, name + " copies"),
      renewals(schedules.env().loop(), kRenewalsAtOnce) {}

TenantScheduler::TenantScheduler(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Tree& tree,
                                 SpaceGuard& space)
    : env_(env),
      membership_(membership),
      schedules_(env, dispatcher, membership),
      meter_(env, dispatcher, membership, tree.records()),
      space_(space),
      queue_(env) {
  dispatcher.on<net::AwaitBandwidth>(&TenantScheduler::await_bandwidth, this);
  space_.on_chunk_admitted = [this](const KeyIdentity& client, std::uint64_t bytes) {
    meter_.add(client, {.bytes_in = bytes});
  };
  membership.server().schedule_with(*this);
}

Task<void> TenantScheduler::stop() { co_await meter_.stop(); }

std::shared_ptr<TenantScheduler::Tenant> TenantScheduler::find(const std::string& name) {
  std::shared_ptr<Tenant>& tenant = tenants_[name];
  if (!tenant) tenant = std::make_shared<Tenant>(schedules_, name);
  return tenant;
}

// A client sends each copy of a chunk, and sometimes one more to a substitute.
std::uint64_t TenantScheduler::copies_rate(const KeyIdentity& client) const {
  return client.bytes_per_s * (membership_.settings().replicas + 1);
}

Task<Status> TenantScheduler::take(const KeyIdentity& client, SharedRate& rate, std::uint64_t units,
                                   std::uint64_t units_per_s, Duration wait_max) {
  if (units_per_s == 0 || rate.ready()) {
    rate.charge(units, units_per_s);
    co_return Status();
  }
  const Result<bool> reached = co_await with_timeout<bool>(env_, wait_max, rate.take(units, units_per_s));
  if (reached.is(Code::cancelled)) co_return reached.error();
  if (!reached.ok() || *reached) meter_.add(client, net::TenantTraffic{.throttled = 1});
  if (reached.ok()) co_return Status();
  co_return Error(Code::busy, "the tenant " + client.tenant + " exceeds its limit for requests or bandwidth")
      .with_retry_after(net::kBusyRetryMs);
}

bool TenantScheduler::concerns(const net::PeerInfo& client) const {
  return client.rights && (!client.rights->administrator() || env_.now() < shared_until_);
}

Task<Status> TenantScheduler::run(const net::PeerInfo& client, const net::MethodInfo& method, std::size_t bytes,
                                  Task<void> handler) {
  const Traffic traffic = traffic_of(method);
  const std::shared_ptr<const KeyIdentity> of = tenant_identity(client);
  const std::shared_ptr<Tenant> tenant = of ? find(of->tenant) : nullptr;
  if (tenant) space_.introduce(*of);
  if (traffic < Traffic::chunk) {
    Permit place;
    if (tenant && traffic == Traffic::renewal) {
      CO_ASSIGN_OR_RETURN(place, co_await tenant->renewals.acquire(1));
    }
    // They have a share of their own, so that they do not wait behind the other requests.
    LoopClient payer = net::loop_client_of(client.rights.get(), client.credential);
    if (!payer.party.empty()) payer.party += " renewals";
    const LoopCharge charge(env_.loop(), payer);
    CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
    co_await std::move(handler);
    co_return Status();
  }
  if (tenant && traffic == Traffic::request) {
    CO_RETURN_IF_ERROR(co_await take(*of, tenant->requests, 1, of->requests_per_s, kThrottledMax));
    CO_RETURN_IF_ERROR(co_await take(*of, tenant->messages, bytes, of->bytes_per_s, kThrottledMax));
  } else if (tenant) {
    CO_RETURN_IF_ERROR(co_await take(*of, tenant->copies, bytes, copies_rate(*of), net::kCallTimeoutMax));
  }
  const LoopClient payer = net::loop_client_of(client.rights.get(), client.credential);
  if (!payer.party.empty()) shared_until_ = env_.now() + net::FairQueue::kActiveFor;
  // Keys without a user are the cluster's own.
  const std::string party = tenant || !payer.user.empty() ? payer.party : std::string();
  CO_ASSIGN_OR_RETURN(const net::FairQueue::Turn turn, co_await queue_.enter(party, payer.user));
  const LoopCharge charge(env_.loop(), payer);
  CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
  if (tenant && !brings_chunk(method))
    meter_.add(*of, net::TenantTraffic{.requests = traffic == Traffic::request, .bytes_in = bytes});
  co_await std::move(handler);
  co_return Status();
}

void TenantScheduler::responded(const net::PeerInfo& client, const net::MethodInfo& method, std::size_t bytes) {
  const std::shared_ptr<const KeyIdentity> of = tenant_identity(client);
  const Traffic traffic = of ? traffic_of(method) : Traffic::watch;
  if (traffic == Traffic::request) find(of->tenant)->messages.charge(bytes, of->bytes_per_s);
  if (traffic == Traffic::chunk) find(of->tenant)->copies.charge(bytes, copies_rate(*of));
  if (traffic >= Traffic::chunk) count_sent(client, bytes);
}

void TenantScheduler::count_sent(const net::PeerInfo& client, std::size_t bytes) {
  const std::shared_ptr<const KeyIdentity> of = tenant_identity(client);
  if (!of) return;
  meter_.add(*of, {.bytes_out = bytes});
}

Task<Status> TenantScheduler::admit_relayed(const KeyIdentity& client, std::size_t bytes) {
  if (client.tenant.empty()) co_return Error(Code::invalid_argument, "the tenant has no name");
  const std::shared_ptr<Tenant> tenant = find(client.tenant);
  space_.introduce(client);
  tenant->copies.charge(bytes, copies_rate(client));
  co_return Status();
}

Task<Status> TenantScheduler::await_bandwidth(net::RequestContext context, net::AwaitBandwidthRequest request) {
  const std::shared_ptr<const KeyIdentity> of = tenant_identity(*context.peer);
  if (!of) co_return Status();
  const std::shared_ptr<Tenant> tenant = find(of->tenant);
  const std::uint64_t bytes = std::min<std::uint64_t>(request.bytes, kChunkStoredMax);
  co_return co_await take(*of, tenant->announced, bytes, of->bytes_per_s, net::kCallTimeoutMax);
}

}  // namespace vnetfs::node
