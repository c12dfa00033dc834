#include "node/server/quotas/quota_account.h"

#include <algorithm>

#include "base/check.h"

namespace vnetfs::node {

namespace {
// Changes that wait for others to end do not count all the time.
constexpr Duration kCountPauseMin = milliseconds(1);
}  // namespace

TreeUsage QuotaAccount::least_usage() const {
  return {std::min(last_.bytes, previous_.bytes), std::min(last_.files, previous_.files)};
}

bool QuotaAccount::within_share(const Request& request, std::uint64_t parts) const {
  const TreeUsage uncounted = changing_ + changed_ + request.added;
  const std::uint64_t shares = kUncountedOneIn * std::max<std::size_t>(request.nodes, 1) * parts;
  return uncounted.bytes <= request.limit.bytes / shares && uncounted.files <= request.limit.files / shares;
}

// A count is wrong if something is moved while it runs, so two of them must agree.
QuotaAccount::Verdict QuotaAccount::judge(const Request& request, Instant now) const {
  if (count_number_ == 0) return Verdict::wait_for_count;
  const bool current = counted_since(request.arrived);
  if (exceeds(least_usage(), request.added, request.limit)) {
    // Files may have been removed since an older count.
    return current || (large_ && is_valid(now)) ? Verdict::refuse : Verdict::wait_for_count;
  }
  const TreeUsage most{std::max(last_.bytes, previous_.bytes), std::max(last_.files, previous_.files)};
  if (exceeds(most + changing_ + changed_, request.added, request.limit)) return Verdict::wait_for_count;
  // After a count, a single change may go beyond the share: other nodes have seen the same room.
  const Request earlier{.limit = request.limit, .nodes = request.nodes};
  const bool allowed = current ? within_share(earlier, 1) : (large_ || is_valid(now)) && within_share(request, 1);
  return allowed ? Verdict::allow : Verdict::wait_for_count;
}

bool QuotaAccount::count_is_due(const Request& request, Instant now) const {
  if (!large_) return false;
  return !is_valid(now) || !within_share(request, 2) || exceeds(least_usage(), request.added, request.limit);
}

void QuotaAccount::end_change(const TreeUsage& added) {
  changing_ = changing_ - added;
  changed_ = changed_ + added;
}

void QuotaAccount::begin_count() {
  ++counts_begun_;
  being_counted_ = changed_;
}

void QuotaAccount::end_count(const CountedUsage& counted, Instant now) {
  CHECK_MSG(count_number_ < counts_begun_, "a count that ends twice would subtract its changes twice");
  if (counted.unreadable > unreadable_) hidden_ = last_ + being_counted_ - counted.usage;
  if (counted.unreadable == 0) hidden_ = TreeUsage();
  unreadable_ = counted.unreadable;
  previous_ = count_number_ == 0 ? counted.usage : last_;
  last_ = counted.usage + hidden_;
  changed_ = changed_ - being_counted_;
  count_number_ = counts_begun_;
  const Duration pause = std::max(kPausePerRecord * static_cast<Duration::rep>(counted.work), kCountPauseMin);
  large_ = pause >= kLargeFrom;
  pause_until_ = now + pause;
  valid_until_ = now + std::max(kCountValid, 5 * pause);
}

}  // namespace vnetfs::node
