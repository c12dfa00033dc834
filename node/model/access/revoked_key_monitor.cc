#include "node/model/access/revoked_key_monitor.h"

namespace vnetfs::node {

namespace {
constexpr Duration kKeyLookupTimeout = seconds(10);
}  // namespace

Task<void> RevokedKeyMonitor::run() {
  while (true) {
    const std::set<std::string> here = connected_.all();
    auto current = co_await registry_.all_keys(kKnownKeysMax, kKeyLookupTimeout);
    if (current.is(Code::cancelled)) co_return;
    // Keys that cannot be looked up now are checked again the next time.
    for (const std::string& key : here) {
      if (!current.ok() || current->contains(key)) continue;
      auto found = co_await registry_.find_key(key, kKeyLookupTimeout);
      if (found.is(Code::cancelled)) co_return;
      if (found.is(Code::not_found) || (found.ok() && found->expired)) connected_.close_revoked(key);
    }
    if (current.ok()) known_.replace(std::move(*current));
    Status slept = co_await sleep_for(env_, kRevokedKeyCheckInterval);
    if (!slept.ok()) co_return;
  }
}

Task<void> RevokedKeyMonitor::confirm() {
  while (true) {
    Status slept = co_await sleep_for(env_, kConfirmInterval);
    if (!slept.ok()) co_return;
    const std::set<std::string> waiting = connected_.unconfirmed();
    for (const std::string& key : waiting) {
      auto found = co_await registry_.find_key(key, kKeyLookupTimeout);
      if (found.is(Code::cancelled)) co_return;
      if (found.is(Code::not_found)) known_.forget(key);
      if (found.is(Code::not_found) || (found.ok() && found->expired)) connected_.close_revoked(key);
      if (found.ok() && !found->expired) connected_.confirm(key, found->rights);
    }
  }
}

}  // namespace vnetfs::node
