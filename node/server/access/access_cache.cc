#include "node/server/access/access_cache.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/loop_scheduler.h"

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

bool AccessCopy::has_same_records(const AccessCopy& other, const std::string& tenant) const {
  const auto here = tenants.find(tenant), there = other.tenants.find(tenant);
  if (here == tenants.end() || there == other.tenants.end()) return false;
  return here->second != 0 && here->second == there->second && recovery == other.recovery && expires == other.expires;
}

Task<Result<SharedAccess>> AccessCache::read(Instant deadline) {
  const LoopCharge shared(env_.loop());
  const std::uint64_t earlier = updates_;
  const AccessRange range = AccessRange::of_counter_and_recovery();
  CO_ASSIGN_OR_RETURN(const auto found, co_await read_access_range(env_, records_, range, deadline));
  AccessRecords counter;
  dht::Version recovery = 0;
  for (const dht::Record& record : found) {
    CO_RETURN_IF_ERROR(counter.add(record));
    if (record.key == AccessRecords::key_of_recovery()) recovery = record.version;
  }
  auto usable = [&] { return copy_ && copy_->recovery == recovery && env_.now() < copy_->expires; };
  auto current = [&] { return usable() && (copy_->records.version == counter.version || copy_->number > earlier); };
  if (current()) co_return copy_;
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await with_deadline<Permit>(env_, deadline, updating_.acquire(1)));
  if (current()) co_return copy_;

  const auto copy = std::make_shared<AccessCopy>();
  copy->expires = env_.now() + kAccessCopyLife;
  if (usable()) *copy = *copy_;
  copy->number = ++updates_;
  CO_RETURN_IF_ERROR(co_await update(*copy, deadline));
  copy->records.ids_from = counter.ids_from;
  copy->records.version = counter.version;
  copy->recovery = recovery;
  copy_ = copy;
  co_return copy_;
}

Task<Status> AccessCache::update(AccessCopy& copy, Instant deadline) {
  const AccessRange range = AccessRange::of_tenant_counters();
  CO_ASSIGN_OR_RETURN(const auto counters, co_await read_access_range(env_, records_, range, deadline));
  AccessCopy::TenantVersions current, different;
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

Task<Status> AccessCache::add_range(AccessCopy& copy, AccessRange range, Instant deadline) {
  CO_ASSIGN_OR_RETURN(const auto found, co_await read_access_range(env_, records_, range, deadline));
  for (const dht::Record& record : found) {
    CO_RETURN_IF_ERROR(copy.records.add(record));
    if (const auto name = TenantRecordName::parse(record.key.name)) copy.tenants.emplace(name->tenant, 0);
  }
  co_return Status();
}

}  // namespace vnetfs::node
