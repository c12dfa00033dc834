#include "node/server/access/key_monitor.h"

#include <algorithm>

#include "base/loop_scheduler.h"
#include "base/yield.h"
#include "node/model/access/bucket_policies.h"

namespace vnetfs::node {

namespace {
constexpr Duration kKeyLookupTimeout = seconds(10);
constexpr Duration kBacklogAwaited = seconds(1);

// The authors of a tenant's policies may belong to no tenant.
bool keeps_its_rights(const std::string& tenant, const AccessCopy& now, const AccessCopy* before) {
  return before && !tenant.empty() && now.has_same_records(*before, tenant) && now.has_same_records(*before, "");
}

std::set<std::string> changed_accounts(const AccessRecords::Accounts& now, const AccessRecords::Accounts& before,
                                       const std::set<std::string>& changed_groups) {
  const auto is_changed = [&changed_groups](const std::string& group) { return changed_groups.contains(group); };
  std::set<std::string> changed;
  for (const auto& [name, earlier] : before) {
    const auto found = now.find(name);
    const bool same = found != now.end() && found->second.rules == earlier.rules &&
                      found->second.groups == earlier.groups && found->second.home == earlier.home;
    if (!same || std::ranges::any_of(earlier.groups, is_changed)) changed.insert(name);
  }
  return changed;
}

// The keys whose rights may differ for another reason than a bucket policy.
std::set<std::string> changed_keys(const AccessCopy& now, const AccessCopy* before) {
  std::set<std::string> changed;
  if (!before || before == &now) return changed;
  const auto groups = changed_accounts(now.records.groups, before->records.groups, {});
  const auto users = changed_accounts(now.records.users, before->records.users, groups);
  for (const auto& [id, key] : now.records.keys) {
    const auto earlier = before->records.keys.find(id);
    if (earlier == before->records.keys.end()) continue;
    if (earlier->second.rules != key.rules || users.contains(key.user)) changed.insert(id);
  }
  return changed;
}
}  // namespace

void KeyMonitor::apply(const std::string& id, const Result<net::AccessKey>& key) {
  if (key.is(Code::not_found)) {
    known_.forget(id);
    connected_.close(id, Error(Code::unauthenticated, "the access key was revoked"));
  } else if (key.ok() && key->expired) {
    connected_.close(
        id, Error(Code::expired, Reason::key_expired, "the access key has expired, or its user or tenant is disabled"));
  } else if (key.ok()) {
    connected_.confirm(id, key->rights);
  }
}

Task<Status> KeyMonitor::compare(std::string spared) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await checking_.acquire(1));
  // A key that connects later may be newer than the records.
  const std::set<std::string> here = connected_.all(), unconfirmed = connected_.unconfirmed();
  CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await registry_.read_shared(kKeyLookupTimeout));
  const AccessRecords& records = current->records;
  const std::int64_t now = registry_.wall_now();
  const SharedPolicies policies = registry_.renew_policies();
  if (report_) report_(policies->problems());
  if (known_.has_expired_key(now)) compared_.reset();
  const std::set<std::string> changed = changed_keys(*current, previous_.get());
  for (const std::string& id : here) {
    const auto found = records.keys.find(GatewayCredential::key_of(id));
    if (found == records.keys.end() || !records.is_in_force(found->second, now)) {
      if (without_use(id) == spared) {
        due_ = env_.now() + kConfirmInterval;
        env_.stay_awake();
      } else {
        apply(id, registry_.cached_key(id));
      }
      continue;
    }
    const std::string tenant(found->second.owning_tenant());
    if (keeps_its_rights(tenant, *current, compared_.get()) && compared_keys_.contains(id) && !unconfirmed.contains(id))
      continue;
    const auto [backlog, added] = backlogs_.try_emplace(tenant, Backlog{.since = env_.now()});
    backlog->second.keys.insert(id);
    if (changed.contains(found->first)) backlog->second.urgent.insert(id);
    if (added) tasks_.spawn(work_off(tenant));
  }
  compared_ = previous_ = current;
  compared_keys_ = here;
  known_.replace(std::shared_ptr<const AccessRecords>(current, &records), now);
  co_return Status();
}

// Goes round the keys, so that each gets its turn although checks add them again. With expensive policies a round
// takes minutes, so urgent keys come first.
Task<void> KeyMonitor::work_off(std::string tenant) {
  const LoopCharge charge(env_.loop(), LoopClient{net::share_of_tenant(tenant), "/monitor"});
  std::set<std::string>& keys = backlogs_.at(tenant).keys;
  std::set<std::string>& urgent = backlogs_.at(tenant).urgent;
  co_await yield(env_.loop());
  for (std::string position; !keys.empty() && !tasks_.cancelled();) {
    if (urgent.empty()) {
      const auto next = keys.upper_bound(position);
      position = next == keys.end() ? *keys.begin() : *next;
    }
    const std::string id = urgent.empty() ? position : *urgent.begin();
    urgent.erase(id);
    keys.erase(id);
    const Result<net::AccessKey> key = registry_.cached_key(id);
    // Only a check closes connections, since it knows which to spare.
    if (key.ok() && !key->expired) apply(id, key);
    (void)(co_await next_turn(env_.loop())).ok();
  }
  backlogs_.erase(tenant);
  worked_off_.notify_all();
}

Task<Status> KeyMonitor::check(std::string spared) {
  const LoopCharge shared(env_.loop());
  CO_RETURN_IF_ERROR(co_await compare(std::move(spared)));
  for (const Instant compared_at = env_.now();;) {
    Instant until = env_.now();
    for (const auto& each : backlogs_)
      if (each.second.since <= compared_at) until = std::max(until, each.second.since + kBacklogAwaited);
    if (until <= env_.now()) co_return Status();
    const Status woken = co_await worked_off_.wait(until);
    if (woken.is(Code::cancelled)) co_return woken;
  }
}

// What cannot be read now is checked the next time.
Task<void> KeyMonitor::run() {
  Status done;
  while (!done.is(Code::cancelled)) {
    compared_.reset();
    done = co_await check();
    if (!done.is(Code::cancelled)) done = co_await routine_pause(env_, kKeyCheckInterval);
  }
}

Task<void> KeyMonitor::confirm() {
  Status done;
  while (!done.is(Code::cancelled)) {
    if (known_.has_expired_key(registry_.wall_now() + (2 * kRestTick).count())) env_.stay_awake();
    done = co_await routine_pause(env_, kConfirmInterval);
    const bool due = due_ && *due_ <= env_.now();
    if (due) due_.reset();
    if (done.ok() && (due || !connected_.unconfirmed().empty() || known_.has_expired_key(registry_.wall_now())))
      done = co_await check();
  }
}

}  // namespace vnetfs::node
