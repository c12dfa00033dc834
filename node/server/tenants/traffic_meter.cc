#include "node/server/tenants/traffic_meter.h"

#include "base/deadline.h"
#include "base/hash.h"
#include "net/channel.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTrafficTimeout = seconds(2);

struct TrafficRecord {
  std::uint8_t format = kAccessRecordFormat;
  net::TenantTraffic traffic;
  VORTEX_FIELDS(format, traffic, kExtensions)
};

// `node`: its id in hexadecimal digits, or a bound for these.
dht::Key traffic_key(const std::string& tenant, std::int64_t created_ns, const std::string& node) {
  const std::string name = "traffic:" + tenant + "/" + std::to_string(created_ns) + "/" + node;
  return {AccessRegistry::traffic_partition_key(), to_vector(as_bytes(name))};
}

void add_traffic(net::TenantTraffic& sum, const net::TenantTraffic& more) {
  sum.requests += more.requests;
  sum.bytes_in += more.bytes_in;
  sum.bytes_out += more.bytes_out;
  sum.throttled += more.throttled;
}

Task<Result<net::TenantTraffic>> read_traffic(dht::Records& records, std::string name, Duration timeout) {
  net::TenantTraffic sum;
  CO_ASSIGN_OR_RETURN(const auto account,
                      co_await records.get(AccessRecords::key_of_account(net::AccountKind::tenant, name), timeout));
  if (!account) co_return sum;
  CO_ASSIGN_OR_RETURN(const AccountRecord tenant, decode_access_record<AccountRecord>(account->value));
  const dht::Key end = traffic_key(name, tenant.created_ns, "~");
  for (ByteVector from = traffic_key(name, tenant.created_ns, "").name; !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records.scan(end.partition_key, from, end.name, dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(const TrafficRecord of_node, decode_access_record<TrafficRecord>(record.value));
      add_traffic(sum, of_node.traffic);
    }
    from = std::move(page.next);
  }
  co_return sum;
}

}  // namespace

TrafficMeter::TrafficMeter(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records)
    : env_(env), membership_(membership), records_(records), saving_(env.loop(), 1), tasks_(env.loop()) {
  dispatcher.on<net::ReportTraffic>(&TrafficMeter::report, this);
  dispatcher.on<net::SaveTraffic>(
      [this](net::RequestContext, net::SaveTrafficRequest) { return save(kTrafficTimeout); });
}

Task<void> TrafficMeter::stop() {
  save_due_ = true;
  co_await tasks_.stop();
  if (!counted_.empty()) (void)(co_await with_timeout<void>(env_, kTrafficTimeout, save(kTrafficTimeout))).ok();
}

void TrafficMeter::add(const KeyIdentity& client, const net::TenantTraffic& traffic) {
  const Tenant tenant(client.tenant, client.tenant_created_ns);
  auto found = counted_.find(tenant);
  if (found == counted_.end()) {
    Metrics& metrics = env_.metrics();
    const Labels labels = {{"tenant", client.tenant}};
    const Counted fresh{
        metrics.counter("vortex_tenant_requests_total", "Requests of the clients of a tenant", labels),
        metrics.counter("vortex_tenant_received_bytes_total", "Bytes received from the clients of a tenant", labels),
        metrics.counter("vortex_tenant_sent_bytes_total", "Bytes sent to the clients of a tenant", labels),
        metrics.counter("vortex_tenant_throttled_total", "Requests and chunks that met a tenant's rate limit", labels)};
    found = counted_.emplace(tenant, fresh).first;
  }
  Counted& counted = found->second;
  counted.requests.add(traffic.requests);
  counted.bytes_in.add(traffic.bytes_in);
  counted.bytes_out.add(traffic.bytes_out);
  counted.throttled.add(traffic.throttled);
  add_traffic(counted.unsaved, traffic);
  if (!std::exchange(save_due_, true)) tasks_.spawn(save_soon());
}

Task<void> TrafficMeter::save_soon() {
  while (!counted_.empty()) {
    Status saved = co_await sleep_for(env_, kSavedAfter);
    if (saved.ok()) saved = co_await save(kTrafficTimeout);
    if (saved.is(Code::cancelled)) co_return;
  }
  save_due_ = tasks_.cancelled();
}

Task<Status> TrafficMeter::save(Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Permit alone, co_await saving_.acquire(1));
  for (auto next = counted_.begin(); next != counted_.end();) {
    const Tenant tenant = next->first;
    CO_RETURN_IF_ERROR(co_await save(tenant, timeout));
    next = counted_.upper_bound(tenant);
  }
  co_return Status();
}

Task<Status> TrafficMeter::save(Tenant tenant, Duration timeout) {
  const dht::Key key = traffic_key(tenant.first, tenant.second, membership_.id().hex());
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> stored, co_await records_.get(key, timeout));
  TrafficRecord record;
  if (stored) {
    CO_ASSIGN_OR_RETURN(record, decode_access_record<TrafficRecord>(stored->value));
  }
  add_traffic(record.traffic, counted_.extract(tenant).mapped().unsaved);
  dht::Batch batch;
  batch.conditions.push_back({.key = key, .version = stored ? stored->version : 0});
  batch.writes.push_back({key, encode(record)});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(batch), timeout));
  co_return Status();
}

Task<Result<net::ReportTrafficResponse>> TrafficMeter::report(net::RequestContext context,
                                                              net::ReportTrafficRequest request) {
  const auto* rights = dynamic_cast<const Rights*>(context.peer->rights.get());
  if (request.tenants.empty() || request.tenants.size() > kAccountsMax) co_return Code::invalid_argument;
  for (const std::string& name : request.tenants) {
    CO_RETURN_IF_ERROR(check_tenant_name(name));
    if (!rights || !rights->administer(name)) co_return Code::permission_denied;
  }
  const net::SaveTrafficRequest all;
  auto ignore = [](net::Empty) {};
  co_await ask_members<net::SaveTraffic>(env_, membership_, all, context.deadline, ignore);
  (void)(co_await save(kTrafficTimeout)).ok();
  net::ReportTrafficResponse response;
  for (const std::string& name : request.tenants) {
    CO_ASSIGN_OR_RETURN(const auto traffic, co_await read_traffic(records_, name, context.deadline - env_.now()));
    response.traffic.push_back(traffic);
  }
  co_return response;
}

}  // namespace vnetfs::node
