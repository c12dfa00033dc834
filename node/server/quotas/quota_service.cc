#include "node/server/quotas/quota_service.h"

#include "base/bounded_tasks.h"
#include "node/model/access/access_events.h"
#include "node/model/schema/record_codec.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kQuotasListed = 64, kSnapshotsListed = 256, kRecallsAtOnce = 64;
constexpr std::size_t kQuotasOfTenantMax = 500;
// The rest is for the administrators of the cluster, who need one for each new tenant.
constexpr std::size_t kQuotasOfTenantsMax = kQuotasMax / 10 * 8;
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

}  // namespace

// The administrators of a tenant set the quotas below its root.
Task<Status> QuotaService::check_may_set(const Caller& caller, const Namespace::Base& directory, Instant deadline) {
  if (caller.rights->administer()) co_return Status();
  Path above = directory.path;
  if (!above.root()) above.names.pop_back();
  if (!caller.may(Permission::admin, above))
    co_return Error(Code::permission_denied, "permission denied: an administration key is required");
  const std::map<Id, TreeUsage> all = quotas_.table().limits();
  if (all.size() < kQuotasOfTenantMax || all.contains(directory.id)) co_return Status();
  // A tenant leaves as many to others as it has.
  const std::size_t most =
      std::min(kQuotasOfTenantMax, kQuotasOfTenantsMax - std::min(all.size(), kQuotasOfTenantsMax));
  std::size_t own = 0;
  for (const auto& quota : all) {
    const auto path = co_await quotas_.ancestors().present_path(quota.first, left(deadline));
    if (!path.ok() && !path.is(Code::not_found)) co_return path.error();
    if (path.ok() && caller.may(Permission::admin, *path) && ++own >= most)
      co_return Error(Code::too_large, "this tenant can have at most " + std::to_string(own) + " quotas");
  }
  co_return Status();
}

Task<Result<net::SetQuotaResponse>> QuotaService::answer(net::RequestContext context, net::SetQuotaRequest request) {
  Caller caller = files_.caller_of(context);
  if (caller.rights->administer()) caller = Caller::root();
  CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                      co_await files_.names().find_directory(caller, std::move(request.path), Permission::write,
                                                             time_left(env_, context)));
  QuotaTable& table = quotas_.table();
  CO_RETURN_IF_ERROR(co_await table.refresh(time_left(env_, context)));
  CO_RETURN_IF_ERROR(co_await check_may_set(caller, directory, context.deadline));
  if (store_buffered) co_await store_buffered(context.deadline);
  LedgerEvent event = event_by(context.peer->rights.get(), "quota set", directory.path.to_string());
  for (const auto& [name, max] : {std::pair("bytes", request.bytes_max), std::pair("files", request.files_max)})
    if (max) event.with(name, max == kUnlimited ? "none" : std::to_string(*max));
  CO_ASSIGN_OR_RETURN(
      const QuotaTable::Changed changed,
      co_await table.change(directory.id, request.bytes_max, request.files_max, event, time_left(env_, context)));
  // Nodes for which this fails read the change some seconds later.
  (void)(co_await table.refresh(time_left(env_, context) / 2)).ok();
  const net::AnnounceQuotasRequest announcement;
  auto ignore = [](net::Empty) {};
  co_await ask_members<net::AnnounceQuotas>(env_, membership_, announcement, context.deadline, ignore);
  co_return net::SetQuotaResponse{
      .existed = changed.existed, .bytes_max = changed.limit.bytes, .files_max = changed.limit.files};
}

Task<Result<std::optional<net::QuotaReport>>> QuotaService::report(const Caller& caller, Id directory, bool recent,
                                                                   Instant deadline) {
  std::optional<net::QuotaReport> quota;
  auto path = co_await quotas_.ancestors().present_path(directory, left(deadline));
  auto limit = quotas_.table().limits().find(directory);
  if (path.is(Code::not_found) || limit == quotas_.table().limits().end()) co_return quota;
  if (!path.ok()) co_return path.error();
  quota.emplace();
  quota->path = path->to_string();
  quota->bytes_max = limit->second.bytes;
  quota->files_max = limit->second.files;
  if (!caller.may(Permission::read, *path)) co_return quota;
  const auto usage = co_await quotas_.usage(directory, recent, deadline);
  if (usage.is(Code::damaged)) co_return quota;
  if (!usage.ok()) co_return usage.error();
  quota->counted = true;
  quota->bytes = usage->bytes;
  quota->files = usage->files;
  co_return quota;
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
  if (!request.recent) CO_RETURN_IF_ERROR(co_await quotas_.table().refresh(time_left(env_, context)));
  const Ancestors::Source read = request.recent ? Ancestors::Source::cache : Ancestors::Source::records;
  CO_ASSIGN_OR_RETURN(const std::vector<Id> above, co_await quotas_.above(directory, read, time_left(env_, context)));
  net::GetQuotasResponse response;
  for (const Id& id : above) {
    CO_ASSIGN_OR_RETURN(auto quota, co_await report(caller, id, request.recent, deadline));
    // After a move, what is cached can be a directory elsewhere, whose path the caller must not learn.
    if (quota && caller.rights->allow_traversal(quota->path)) response.quotas.push_back(std::move(*quota));
  }
  co_return response;
}

Task<Result<net::ListQuotasResponse>> QuotaService::answer(net::RequestContext context,
                                                           net::ListQuotasRequest request) {
  const Duration timeout = time_left(env_, context);
  const Instant deadline = env_.now() + timeout, enough = env_.now() + timeout / 4;
  const Caller caller = files_.caller_of(context);
  CO_RETURN_IF_ERROR(co_await quotas_.table().refresh(timeout));
  net::ListQuotasResponse response{.next = request.after};
  for (std::size_t seen = 0; seen == 0 || (seen < kQuotasListed && env_.now() < enough); ++seen) {
    const std::map<Id, TreeUsage>& limits = quotas_.table().limits();
    const auto next = response.next ? limits.upper_bound(*response.next) : limits.begin();
    response.next.reset();
    if (next == limits.end()) break;
    response.next = next->first;
    CO_ASSIGN_OR_RETURN(auto quota, co_await report(caller, *response.next, false, deadline));
    if (quota && caller.rights->allow(Permission::read, quota->path)) response.quotas.push_back(std::move(*quota));
  }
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
  CO_ASSIGN_OR_RETURN(const auto turn, co_await measures_.reserve(caller.share(), kMeasureBytes));
  CO_ASSIGN_OR_RETURN(const CountedUsage counted, co_await measure(caller, std::move(request.path), deadline));
  if (counted.unreadable > 0) co_return Error(Code::damaged, "records cannot be read; run 'vortex doctor --deep'");
  const std::uint64_t files = counted.usage.files - std::min(counted.usage.files, counted.directories);
  co_return net::MeasureTreeResponse{counted.usage.bytes, files, counted.directories};
}

Task<Status> QuotaService::answer(net::RequestContext context, net::AnnounceQuotasRequest) {
  return quotas_.table().refresh(time_left(env_, context));
}

void QuotaService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::SetQuota, net::GetQuotas, net::ListQuotas, net::CountUsage, net::AnnounceQuotas, net::MeasureTree>(
      [this](net::RequestContext context, auto request) { return answer(std::move(context), std::move(request)); });
}

}  // namespace vnetfs::node
