#include "node/server/quotas/quota_service.h"

#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kQuotasListed = 64;
}  // namespace

Task<Result<net::SetQuotaResponse>> QuotaService::answer(net::RequestContext context, net::SetQuotaRequest request) {
  CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                      co_await files_.names().find_directory(Caller::root(), std::move(request.path), Permission::write,
                                                             time_left(env_, context)));
  QuotaTable& table = quotas_.table();
  CO_RETURN_IF_ERROR(co_await table.refresh(time_left(env_, context)));
  if (store_buffered) co_await store_buffered(context.deadline);
  CO_ASSIGN_OR_RETURN(
      const QuotaTable::Changed changed,
      co_await table.change(directory.id, request.bytes_max, request.files_max, time_left(env_, context)));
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
  auto path = co_await quotas_.ancestry().path_of(directory, std::max<Duration>(deadline - env_.now(), Duration(1)));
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
  const Ancestry::Read read = request.recent ? Ancestry::Read::cached : Ancestry::Read::now;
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

Task<Status> QuotaService::answer(net::RequestContext context, net::AnnounceQuotasRequest) {
  return quotas_.table().refresh(time_left(env_, context));
}

void QuotaService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::SetQuota, net::GetQuotas, net::ListQuotas, net::CountUsage, net::AnnounceQuotas>(
      [this](net::RequestContext context, auto request) { return answer(std::move(context), std::move(request)); });
}

}  // namespace vnetfs::node
