#include "node/server/tenants/space_guard.h"

#include <cmath>

#include "base/units.h"
#include "node/model/access/tenant_names.h"
#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {
// However small its quota is, one of so many parts of a disk harms no other tenant.
constexpr std::uint64_t kHarmlessOneIn = 50;
constexpr Duration kTrashCountTimeout = seconds(5), kTrashCountValid = seconds(2);
constexpr int kTrashCountIdleShare = 10;
constexpr Duration kRefusalReportedEvery = std::chrono::minutes(10);
}  // namespace

std::shared_ptr<SpaceGuard::Account> SpaceGuard::account_of(const std::string& tenant) {
  std::shared_ptr<Account>& account = accounts_[tenant];
  if (!account) account = std::make_shared<Account>(env_);
  const Instant now = env_.now();
  const Duration passed = now - std::exchange(account->received_at, now);
  account->received *= std::exp(-to_seconds(passed) / to_seconds(std::max(options_.reclaim_grace, Duration(1))));
  return account;
}

void SpaceGuard::received(const std::string& tenant, std::size_t bytes) {
  account_of(tenant)->received += static_cast<double>(bytes);
}

Task<Result<std::uint64_t>> SpaceGuard::quota_of(const std::string& tenant) {
  CO_ASSIGN_OR_RETURN(const Path root, Path::parse(tenant_root(tenant)));
  Id directory = kRootDirectory;
  for (const std::string& name : root.names) {
    CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry, co_await tree_.entry(directory, name, kTrashCountTimeout));
    if (!entry) co_return kUnlimited;
    directory = entry->id;
  }
  co_return co_await quota_bytes_in(tree_, directory, kTrashCountTimeout);
}

Task<Status> SpaceGuard::count(const std::string& tenant, Account& account) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t quota, co_await quota_of(tenant));
  account.allowed = quota >= kUnlimited / 2 ? kUnlimited : std::max(2 * quota, options_.capacity / kHarmlessOneIn);
  if (account.allowed == kUnlimited) co_return Status();
  const TrashRange range = trash_range(tenant_root(tenant), true);
  TreeUsage trash;
  for (const Id& bin : tree_.partition_keys().bins()) {
    for (ByteVector from = range.begin; !from.empty() && trash.bytes <= account.allowed;) {
      CO_ASSIGN_OR_RETURN(dht::Page page,
                          co_await tree_.records().scan(bin, from, range.end, dht::ScanLimits(), kTrashCountTimeout));
      for (const dht::Record& record : page.records)
        if (const auto label = trash_label_in(record.key.name)) trash = trash + TreeUsage{label->size, 1};
      from = std::move(page.next);
    }
  }
  account.trash = trash.bytes;
  co_return Status();
}

// After a failure, the earlier figures stay.
Task<void> SpaceGuard::refresh(std::string tenant, std::shared_ptr<Account> account) {
  const Instant begun = env_.now();
  (void)(co_await count(tenant, *account)).ok();
  account->counted_until = env_.now() + std::max(kTrashCountValid, (env_.now() - begun) * kTrashCountIdleShare);
}

Status SpaceGuard::admit(const std::string& tenant) {
  if (disks_.least() >= kScarcePermille) return Status();
  const std::shared_ptr<Account> account = account_of(tenant);
  if (account->counted_until <= env_.now()) {
    account->counted_until = Instant::max();
    counts_.spawn(refresh(tenant, account));
  }
  if (static_cast<double>(account->trash) + account->received <= static_cast<double>(account->allowed)) return Status();
  const std::string why = "disk space is scarce, and the tenant " + tenant +
                          " has removed or recently sent more than " + format_size(account->allowed) +
                          "; empty its trash, wait, or raise its quota";
  if (account->reported_until <= env_.now()) {
    account->reported_until = env_.now() + kRefusalReportedEvery;
    options_.report(why);
  }
  return Error(Code::no_space, Reason::tenant_overuse, why);
}

}  // namespace vnetfs::node
