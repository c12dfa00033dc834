#include "node/server/access/key_monitor.h"

#include <algorithm>

#include "base/yield.h"
#include "node/model/access/bucket_policies.h"

namespace vnetfs::node {

namespace {
constexpr Duration kKeyLookupTimeout = seconds(10);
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

Task<Status> KeyMonitor::check(std::string spared) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await checking_.acquire(1));
  // A key that connects later may be newer than the records.
  const std::set<std::string> here = connected_.all();
  CO_ASSIGN_OR_RETURN(AccessRecords current, co_await registry_.read_all(kKeyLookupTimeout));
  const std::int64_t now = registry_.wall_now();
  const SharedPolicies policies = registry_.renew_policies(current);
  if (report_) report_(policies->problems());
  for (const std::string& id : here) {
    const auto found = current.keys.find(GatewayCredential::key_of(id));
    Result<net::AccessKey> key = Code::not_found;
    if (found != current.keys.end()) key = policies->apply(current.resolve(found->second, now), id);
    if (without_use(id) == spared && (!key.ok() || key->expired)) {
      due_ = env_.now() + kConfirmInterval;
    } else {
      apply(id, key);
    }
    // The cost of policies is limited for one key, and a node may have thousands.
    if (key.ok() && static_cast<const Rights&>(*key->rights).policy_limits()) co_await yield(env_.loop());
  }
  known_.replace(std::move(current), now);
  co_return Status();
}

bool KeyMonitor::has_expired_key() const {
  return std::ranges::any_of(known_.all(), [now = registry_.wall_now()](const auto& known) {
    const std::int64_t expires = static_cast<const Rights&>(*known.second.rights).identity().expires_ns;
    return !known.second.expired && expires != 0 && expires <= now;
  });
}

// What cannot be read now is checked the next time.
Task<void> KeyMonitor::run() {
  Status done;
  while (!done.is(Code::cancelled)) {
    done = co_await check();
    if (!done.is(Code::cancelled)) done = co_await sleep_for(env_, kKeyCheckInterval);
  }
}

Task<void> KeyMonitor::confirm() {
  Status done;
  while (!done.is(Code::cancelled)) {
    done = co_await sleep_for(env_, kConfirmInterval);
    const bool due = due_ && *due_ <= env_.now();
    if (due) due_.reset();
    if (done.ok() && (due || !connected_.unconfirmed().empty() || has_expired_key())) done = co_await check();
  }
}

}  // namespace vnetfs::node
