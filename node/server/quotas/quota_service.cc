#include "node/server/quotas/quota_service.h"

#include "base/bounded_tasks.h"
#include "node/model/access/tenant_names.h"
#include "node/model/ledger/outbox.h"
#include "node/server/namespace/settings_index.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kQuotasListed = 64, kSnapshotsListed = 256, kRecallsAtOnce = 64;
// A list reads from every partition, so only a few of one access key run at once.
constexpr std::size_t kQuotaListingBytes = ResponseMemory::kKeyBytesMax / 4;
// Eight trees are measured at once, and two of them for one access key or tenant.
constexpr std::size_t kMeasureBytes = ResponseMemory::kKeyBytesMax / 2;

// Has the holder of a write lease store its changes. If it does not respond, what is stored will do.
Task<Status> await_stored(Tree& tree, net::LeasedRecordKey leased, Instant until) {
  const Duration left = std::max<Duration>(until - tree.env().now(), Duration(1));
  dht::Key key{leased.partition_key, std::move(leased.name)};
  const auto found = co_await read_lease(tree.records(), std::move(key), left);
  if (found.ok() && *found) (void)(co_await tree.options().leases->await_end(**found, until)).ok();
  co_return Status();
}

// A directory without a known path may be anywhere.
bool may_see_usage(const Caller& caller, const std::string& path) {
  return caller.rights->allow(Permission::read, path.empty() ? "/" : path);
}

}  // namespace

Task<Result<net::QuotaReport>> QuotaService::report(const Caller& caller, AppliedQuota quota, std::string path,
                                                    bool recent, Instant deadline) {
  net::QuotaReport shown{.path = path, .bytes_max = quota.limit.bytes, .files_max = quota.limit.files};
  if (path.empty()) shown.path = unknown_path(quota.directory);
  if (!may_see_usage(caller, path)) co_return shown;
  const auto usage = co_await quotas_.usage(quota.directory, recent, deadline);
  if (usage.is(Code::damaged)) co_return shown;
  if (!usage.ok()) co_return usage.error();
  shown.counted = true;
  shown.bytes = usage->bytes;
  shown.files = usage->files;
  co_return shown;
}

Task<Result<net::GetQuotasResponse>> QuotaService::answer(net::RequestContext context, net::GetQuotasRequest request) {
  const Instant deadline = env_.now() + time_left(env_, context);
  const Caller caller = files_.caller_of(context);
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await files_.names().resolve(caller, request.path, Permission::read, FollowSymlinks::yes,
                                                      time_left(env_, context)));
  Id directory = at.directory.id;
  if (!at.root() && !at.file) {
    CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry,
                        co_await files_.names().tree().entry(directory, at.name, time_left(env_, context)));
    if (!entry) co_return Code::not_found;
    if (entry->kind == EntryKind::directory) directory = entry->id;
  }
  SettingsIndex index(files_.names().tree());
  Ancestors& ancestors = request.recent ? files_.names().tree().ancestors() : index.ancestors();
  CO_ASSIGN_OR_RETURN(const auto above,
                      co_await ancestors.quotas_in(directory, Ancestors::Source::cache, left(deadline)));
  net::GetQuotasResponse response;
  for (const AppliedQuota& quota : above) {
    CO_ASSIGN_OR_RETURN(const std::string path, co_await index.path_of(quota.directory, left(deadline)));
    // After a move, what is cached can be a directory elsewhere, whose path the caller must not learn.
    if (!may_see_usage(caller, path) && (path.empty() || !caller.rights->allow_traversal(path))) continue;
    CO_ASSIGN_OR_RETURN(auto shown, co_await report(caller, quota, path, request.recent, deadline));
    const std::string tenant(tenant_of_path(path));
    if (shown.counted && shown.bytes_max != kUnlimited && !tenant.empty() && path == tenant_root(tenant))
      shown.tenant_room = co_await files_.names().tree().tenant_space->scarce_room(tenant, request.recent);
    response.quotas.push_back(std::move(shown));
  }
  co_return response;
}

Task<Result<net::ListQuotasResponse>> QuotaService::answer(net::RequestContext context,
                                                           net::ListQuotasRequest request) {
  const Duration timeout = time_left(env_, context);
  const Instant deadline = env_.now() + timeout, enough = env_.now() + timeout / 4;
  const Caller caller = files_.caller_of(context);
  CO_ASSIGN_OR_RETURN(const auto turn, co_await listings_.reserve(caller, kQuotaListingBytes));
  SettingsIndex index(files_.names().tree(), request.after);
  net::ListQuotasResponse response;
  do {
    CO_ASSIGN_OR_RETURN(const auto found, co_await index.next(left(deadline)));
    response.next.reset();
    if (!found) break;
    response.next = found->directory;
    if (found->settings.ok() && !found->settings->has_quota()) continue;
    CO_ASSIGN_OR_RETURN(const std::string path, co_await index.path_of(found->directory, left(deadline)));
    // The header has what is enforced, even if a recovery has left the index with something else.
    CO_ASSIGN_OR_RETURN(const DirectorySettings own, co_await index.ancestors().settings_of(
                                                         found->directory, Ancestors::Source::cache, left(deadline)));
    if (!own.has_quota() || !may_see_usage(caller, path)) continue;
    const AppliedQuota quota{found->directory, own.quota()};
    CO_ASSIGN_OR_RETURN(auto shown, co_await report(caller, quota, path, false, deadline));
    response.quotas.push_back(std::move(shown));
  } while (response.quotas.size() < kQuotasListed && env_.now() < enough);
  co_return response;
}

Task<Result<net::CountUsageResponse>> QuotaService::answer(net::RequestContext context,
                                                           net::CountUsageRequest request) {
  return quotas_.counter().step(std::move(request), time_left(env_, context));
}

Task<Result<CountedUsage>> QuotaService::measure_snapshots(const Caller& caller, std::string path, Instant deadline) {
  CountedUsage all;
  for (std::string after;;) {
    CO_ASSIGN_OR_RETURN(const DetailedListing page,
                        co_await files_.list_details(caller, path, after, kSnapshotsListed, left(deadline)));
    for (const ListedInode& snapshot : page.entries) {
      after = snapshot.name;
      std::string inside = path + "/" + after;
      const auto one = co_await measure(caller, std::move(inside), deadline);
      if (one.is(Code::not_found)) continue;
      if (!one.ok()) co_return one.error();
      all.usage = all.usage + one->usage + TreeUsage{0, 1};
      all.directories += one->directories + 1;
      all.unreadable += one->unreadable;
    }
    if (!page.more) co_return all;
  }
}

// Permissions apply to everything below a path, so those for the directory are enough.
Task<Result<CountedUsage>> QuotaService::measure(const Caller& caller, std::string path, Instant deadline) {
  CO_ASSIGN_OR_RETURN(FileService::ReadAt at, co_await files_.read_at(caller, path, left(deadline)));
  if (at.list_of) co_return co_await measure_snapshots(caller, std::move(path), deadline);
  CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                      co_await at.names->find_directory(caller, std::move(at.path), Permission::read, left(deadline)));
  Tree& tree = at.names->tree();
  UsageCounter of_snapshot(env_, tree.records(), nullptr);
  UsageCounter& counter = at.snapshot ? of_snapshot : quotas_.counter();
  CO_ASSIGN_OR_RETURN(CountedUsage counted, co_await counter.count(directory.id, deadline));
  if (counted.leased.empty() || tree.options().leases == nullptr) co_return counted;
  const Instant until = env_.now() + std::min(kWriteLeaseRevoked, left(deadline) / 2);
  BoundedTasks recalls(env_.loop(), kRecallsAtOnce);
  for (const net::LeasedRecordKey& file : counted.leased) co_await recalls.start(await_stored(tree, file, until));
  CO_RETURN_IF_ERROR(co_await recalls.join());
  co_return co_await counter.count(directory.id, deadline);
}

Task<Result<net::MeasureTreeResponse>> QuotaService::answer(net::RequestContext context,
                                                            net::MeasureTreeRequest request) {
  const Instant deadline = env_.now() + time_left(env_, context);
  const Caller caller = files_.caller_of(context);
  CO_ASSIGN_OR_RETURN(const auto turn, co_await measures_.reserve(caller, kMeasureBytes));
  CO_ASSIGN_OR_RETURN(const CountedUsage counted, co_await measure(caller, std::move(request.path), deadline));
  if (counted.unreadable > 0) co_return Error(Code::damaged, "records cannot be read; run 'vortex doctor --deep'");
  const std::uint64_t files = counted.usage.files - std::min(counted.usage.files, counted.directories);
  co_return net::MeasureTreeResponse{counted.usage.bytes, files, counted.directories};
}

void QuotaService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::GetQuotas, net::ListQuotas, net::CountUsage, net::MeasureTree>(
      [this](net::RequestContext context, auto request) { return answer(std::move(context), std::move(request)); });
}

}  // namespace vnetfs::node
