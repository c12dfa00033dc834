#include "node/server/quotas/usage_counter.h"

#include <algorithm>
#include <list>
#include <map>
#include <unordered_set>

#include "base/join_or_cancel.h"
#include "node/model/schema/summary.h"

namespace vnetfs::node {

namespace {

// A read costs as much as this number of records.
constexpr std::uint64_t kReadWork = 8;
constexpr std::size_t kSourcesAtOnce = 512, kLeasedMax = 65'536;
// Longer than an election takes. A leader that has not responded after a part of it is replaced by this node.
constexpr Duration kStepTimeout = seconds(10), kLeaderTimeout = seconds(1);

// Adds the records of a page to the sums, and returns the directories and parts that they name. A record that cannot be
// decoded must not prevent all changes below a quota.
std::vector<Id> count_page(const dht::Page& page, net::CountUsageResponse& sums, std::uint64_t& unreadable) {
  std::vector<Id> below;
  TreeUsage usage{sums.bytes, sums.files};
  for (const dht::Record& record : page.records) {
    if (name_in(record.key, RecordKind::usage)) {
      usage = usage + usage_in(record.value);
      continue;
    }
    const Result<Branch> branch = decode<Branch>(record.value);
    const BranchKind kind = branch.ok() ? branch->kind : BranchKind::unreadable;
    unreadable += kind == BranchKind::unreadable ? 1 : 0;
    sums.directories += kind == BranchKind::directory ? 1 : 0;
    const std::optional<ByteView> source = name_in(record.key, RecordKind::branch);
    if (source && kind == BranchKind::leased) sums.leased.push_back({record.key.partition_key, to_vector(*source)});
    std::vector<Id>& list = kind == BranchKind::file ? sums.linked : below;
    if (branch.ok()) std::ranges::copy(branch->partition_keys, std::back_inserter(list));
  }
  sums.bytes = usage.bytes;
  sums.files = usage.files;
  sums.work += kReadWork + page.records.size();
  return below;
}

}  // namespace

std::optional<NodeId> UsageCounter::leader_of(const Id& partition_key) const {
  if (leaders_ == nullptr) return std::nullopt;
  return leaders_->leader_of(partition_key);
}

Task<Result<net::CountUsageResponse>> UsageCounter::step(net::CountUsageRequest request, Duration timeout) {
  std::uint64_t unreadable = 0;
  auto sums = co_await read_step(std::move(request), timeout, unreadable);
  if (unreadable > 0) co_return Error(Code::damaged, "a record cannot be decoded");
  co_return sums;
}

Task<Result<net::CountUsageResponse>> UsageCounter::read_step(net::CountUsageRequest request, Duration timeout,
                                                              std::uint64_t& unreadable) {
  const Instant deadline = env_.now() + timeout;
  net::CountUsageResponse sums;
  std::vector<net::UsageSource> here = std::move(request.sources), elsewhere;
  while (!here.empty() && sums.work < kStepWork) {
    net::UsageSource source = std::move(here.back());
    here.pop_back();
    if (source.from.empty()) source.from = begin_of(RecordKind::usage);
    const Duration left = std::max<Duration>(deadline - env_.now(), milliseconds(1));
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(source.partition_key, std::move(source.from),
                                                               end_of(RecordKind::branch), dht::ScanLimits(), left));
    // Depth first, which limits the number of sources that wait.
    if (!page.next.empty()) here.push_back(net::UsageSource{source.partition_key, page.next});
    const std::optional<NodeId> leader = leader_of(source.partition_key);
    for (const Id& key : count_page(page, sums, unreadable))
      (leader_of(key) == leader ? here : elsewhere).push_back(net::UsageSource{key});
  }
  sums.rest = std::move(here);
  std::ranges::move(elsewhere, std::back_inserter(sums.rest));
  co_return sums;
}

Task<void> UsageCounter::step_at(std::optional<NodeId> leader, net::CountUsageRequest request, Duration timeout,
                                 Result<net::CountUsageResponse>& out, std::uint64_t& unreadable) {
  if (leader && !leaders_->is_self(*leader)) {
    out = co_await leaders_->ask(*leader, request, std::min(timeout / 2, kLeaderTimeout));
    if (out.ok() || out.is(Code::cancelled)) co_return;
  }
  out = co_await read_step(std::move(request), timeout, unreadable);
}

Task<Result<CountedUsage>> UsageCounter::count(Id id, Instant deadline) {
  CountedUsage counted;
  std::unordered_set<Id> linked;
  std::vector<net::UsageSource> waiting(1, net::UsageSource{id});
  while (!waiting.empty()) {
    if (env_.now() >= deadline) co_return Code::timed_out;
    const Duration timeout = std::min(deadline - env_.now(), kStepTimeout);
    std::map<std::optional<NodeId>, net::CountUsageRequest> requests;
    const std::size_t left = waiting.size() - std::min(waiting.size(), kSourcesAtOnce);
    for (std::size_t i = left; i < waiting.size(); ++i)
      requests[leader_of(waiting[i].partition_key)].sources.push_back(waiting[i]);
    waiting.resize(left);
    std::list<Result<net::CountUsageResponse>> responses;
    TaskGroup steps(env_.loop());
    for (auto& [leader, request] : requests) {
      Result<net::CountUsageResponse>& response = responses.emplace_back(Code::cancelled);
      steps.spawn(step_at(leader, std::move(request), timeout, response, counted.unreadable));
    }
    co_await join_or_cancel(steps);
    for (Result<net::CountUsageResponse>& sums : responses) {
      if (!sums.ok()) co_return sums.error();
      counted.usage = counted.usage + TreeUsage{sums->bytes, sums->files};
      counted.directories += sums->directories;
      counted.work += sums->work;
      if (counted.leased.size() < kLeasedMax) std::ranges::copy(sums->leased, std::back_inserter(counted.leased));
      std::ranges::move(sums->rest, std::back_inserter(waiting));
      for (const Id& file : sums->linked) {
        if (linked.contains(file)) continue;
        if (linked.size() < kLinkedMax) linked.insert(file);
        waiting.push_back(net::UsageSource{file});
      }
    }
    // Steps on this node may not have waited for anything.
    if (!waiting.empty()) CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(1)));
  }
  co_return counted;
}

}  // namespace vnetfs::node
