#include "node/server/access/access_cache.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
// For more tenants, one scan of all ranges takes fewer round trips.
constexpr std::size_t kTenantScansMax = 16;
}  // namespace

Task<Result<std::vector<dht::Record>>> read_access_range(Env& env, dht::Records& records, AccessRange range,
                                                         Instant deadline) {
  std::vector<dht::Record> found;
  do {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(range.from.partition_key, range.from.name, range.end,
                                                              dht::ScanLimits(), deadline - env.now()));
    std::ranges::move(page.records, std::back_inserter(found));
    range.from.name = std::move(page.next);
  } while (!range.from.name.empty());
  co_return found;
}

Task<Result<AccessRecords>> AccessCache::read(Instant deadline) {
  const std::shared_ptr<const Copy> known = copy_;
  const AccessRange range = AccessRange::of_counter_and_recovery();
  CO_ASSIGN_OR_RETURN(const auto found, co_await read_access_range(env_, records_, range, deadline));
  AccessRecords counter;
  dht::Version recovery = 0;
  for (const dht::Record& record : found) {
    CO_RETURN_IF_ERROR(counter.add(record));
    if (record.key == AccessRecords::key_of_recovery()) recovery = record.version;
  }
  const bool usable = known && known->recovery == recovery && env_.now() < known->expires;
  if (usable && known->records.version == counter.version) co_return known->records;

  const auto copy = std::make_shared<Copy>();
  copy->expires = env_.now() + kAccessCopyLife;
  if (usable) *copy = *known;
  CO_RETURN_IF_ERROR(co_await update(*copy, deadline));
  copy->records.ids_from = counter.ids_from;
  copy->records.version = counter.version;
  copy->recovery = recovery;
  // If this replaces the newer copy of a concurrent call, the next call reads the difference again.
  copy_ = copy;
  co_return copy->records;
}

Task<Status> AccessCache::update(Copy& copy, Instant deadline) {
  const AccessRange range = AccessRange::of_tenant_counters();
  CO_ASSIGN_OR_RETURN(const auto counters, co_await read_access_range(env_, records_, range, deadline));
  TenantVersions current, different;
  for (const dht::Record& each : counters)
    current.emplace(as_text(each.key.name).substr(range.from.name.size()), each.version);
  std::ranges::set_symmetric_difference(copy.tenants, current, std::inserter(different, different.end()));

  std::vector<AccessRange> outdated;
  if (copy.tenants.empty() || different.size() > kTenantScansMax) {
    copy.records = AccessRecords();
    outdated.push_back(AccessRange::of_all_tenants());
  } else {
    for (const auto& tenant : different) {
      copy.records.erase_tenant(tenant.first);
      outdated.push_back(AccessRange::of_tenant(tenant.first));
    }
  }
  copy.tenants = std::move(current);
  for (const AccessRange& each : outdated) CO_RETURN_IF_ERROR(co_await add_range(copy, each, deadline));
  co_return Status();
}

Task<Status> AccessCache::add_range(Copy& copy, AccessRange range, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const auto found, co_await read_access_range(env_, records_, range, deadline));
  for (const dht::Record& record : found) {
    CO_RETURN_IF_ERROR(copy.records.add(record));
    if (const auto name = TenantRecordName::parse(record.key.name)) copy.tenants.emplace(name->tenant, 0);
  }
  co_return Status();
}

}  // namespace vnetfs::node
