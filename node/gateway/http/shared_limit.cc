#include "node/gateway/http/shared_limit.h"

#include <tuple>

#include "base/deadline.h"
#include "base/decrease.h"
#include "base/loop_scheduler.h"
#include "net/member_hosts.h"
#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

namespace {

using Term = node::TransferMemory::Term;

constexpr Duration kAcquireTimeout = seconds(30);
// One thread moves less than this in the time that a disk takes to respond.
constexpr std::size_t kBorrowedMax = 256 * kMiB;

std::size_t balance_of(const std::map<std::string, std::size_t>& accounts, const std::string& name) {
  const auto account = accounts.find(name);
  return account == accounts.end() ? 0 : account->second;
}

void replace_charge(std::map<std::string, std::size_t>& accounts, const std::string& name, std::size_t before,
                    std::size_t after) {
  const auto account = accounts.try_emplace(name).first;
  decrease(account->second, before);
  account->second += after;
  if (account->second == 0) accounts.erase(account);
}

}  // namespace

ShareHolder::ShareHolder(const node::ClientParts& client, std::string_view address)
    : group(client.tenant.empty() ? client.user : client.tenant + "/"),
      user(client.user),
      administrator(client.administrator) {
  if (client.anonymous) user = "*" + std::exchange(group, "*");
  if (client.anonymous && !address.empty()) host = net::host_key(std::string(address));
}

KeyPermit::KeyPermit(SharedLimit& limit, ShareHolder holder, std::size_t units)
    : limit_(&limit), holder_(std::move(holder)), units_(units) {
  limit.charge(holder_, 0, units);
}

KeyPermit& KeyPermit::operator=(KeyPermit&& other) noexcept {
  release();
  limit_ = std::exchange(other.limit_, nullptr);
  holder_ = std::move(other.holder_);
  units_ = std::exchange(other.units_, 0);
  borrowed_ = std::exchange(other.borrowed_, 0);
  term_ = other.term_;
  return *this;
}

void KeyPermit::release() {
  try_borrow(0, Term::brief);
  shrink_to(0);
  limit_ = nullptr;
}

void KeyPermit::merge(KeyPermit other) {
  // The user of the client may have become known meanwhile, so all is charged anew.
  *this = KeyPermit(*other.limit_, other.holder_, units_ + other.units_);
}

void KeyPermit::shrink_to(std::size_t units) {
  if (units >= units_) return;
  limit_->charge(holder_, units_, units);
  units_ = units;
  limit_->admit_waiting();
}

bool KeyPermit::try_borrow(std::size_t units, Term term) {
  if (units == borrowed_) return true;
  if (units < borrowed_) term = term_;
  const std::size_t kept = term == term_ ? borrowed_ : 0;
  if (!limit_ || (units > kept && !limit_->may_lend(holder_, units - kept, term))) return false;
  SharedLimit::Loans &before = limit_->loans(std::exchange(term_, term)), &after = limit_->loans(term);
  replace_charge(after.groups, holder_.group, 0, units);
  replace_charge(before.groups, holder_.group, borrowed_, 0);
  after.units += units;
  decrease(before.units, std::exchange(borrowed_, units));
  return true;
}

// In the list from its construction until it has a permit or is destroyed.
struct SharedLimit::Waiter {
  Waiter(SharedLimit& of, ShareHolder who, std::size_t wanted)
      : limit(of),
        holder(std::move(who)),
        units(wanted),
        admitted(of.loop_),
        entry(of.waiting_.insert(of.waiting_.end(), this)) {}
  ~Waiter() {
    if (!permit) limit.waiting_.erase(entry);
  }
  auto rank() const {
    return std::tuple(!holder.administrator, balance_of(limit.groups_, holder.group),
                      balance_of(limit.users_, holder.user), balance_of(limit.hosts_, holder.host));
  }

  SharedLimit& limit;
  const ShareHolder holder;
  const std::size_t units;
  WaitPoint admitted;
  const std::list<Waiter*>::iterator entry;
  std::optional<KeyPermit> permit;
};

void SharedLimit::charge(const ShareHolder& holder, std::size_t before, std::size_t after) {
  decrease(used_, before);
  used_ += after;
  replace_charge(groups_, holder.group, before, after);
  replace_charge(users_, holder.user, before, after);
  if (!holder.host.empty()) replace_charge(hosts_, holder.host, before, after);
}

bool SharedLimit::fits(const ShareHolder& holder, std::size_t units) const {
  if (holder.administrator) return used_ == 0 || used_ + units <= limit_ + limit_ / 8;
  const std::size_t left_to_others =
      (balance_of(groups_, holder.group) + balance_of(users_, holder.user) + balance_of(hosts_, holder.host)) / 8;
  return used_ == 0 || used_ + left_to_others + units <= limit_;
}

SharedLimit::Loans& SharedLimit::loans(Term term) { return term == Term::brief ? brief_ : open_ended_; }

bool SharedLimit::may_lend(const ShareHolder& holder, std::size_t units, Term term) {
  // Many transfers keep the disks busy with what they have reserved.
  const std::size_t useful = kBorrowedMax - std::min(used_ / 2, kBorrowedMax * 3 / 4);
  const std::size_t most = std::min(limit_ / 4, useful) / (term == Term::brief ? 1 : 2);
  return loans(term).units + balance_of(loans(term).groups, holder.group) / 4 + units <= most;
}

std::optional<KeyPermit> SharedLimit::try_acquire(const node::ClientParts& client, std::size_t units,
                                                  std::string_view address) {
  ShareHolder holder(client, address);
  if (!fits(holder, units)) return std::nullopt;
  return KeyPermit(*this, std::move(holder), units);
}

Task<Result<KeyPermit>> SharedLimit::acquire(node::ClientParts& client, std::size_t units, std::string_view address) {
  if (auto permit = try_acquire(client, units, address)) co_return std::move(*permit);
  auto waiting = wait_for_units(ShareHolder(client, address), units);
  auto permit = co_await with_timeout(client.env, kAcquireTimeout, std::move(waiting));
  if (!permit.is(Code::timed_out)) co_return permit;
  ++refusals_;
  co_return Error(Code::busy, "too many requests are in progress; try again");
}

Task<Result<KeyPermit>> SharedLimit::wait_for_units(ShareHolder holder, std::size_t units) {
  if (fits(holder, units)) co_return KeyPermit(*this, std::move(holder), units);
  Waiter waiter(*this, std::move(holder), units);
  co_await waiter.admitted.wait();
  if (!waiter.permit) co_return Code::cancelled;
  co_return std::move(*waiter.permit);
}

void SharedLimit::admit_waiting() {
  while (true) {
    Waiter* next = nullptr;
    for (Waiter* each : waiting_)
      if (fits(each->holder, each->units) && (!next || each->rank() < next->rank())) next = each;
    if (!next) return;
    waiting_.erase(next->entry);
    next->permit = KeyPermit(*this, next->holder, next->units);
    next->admitted.wake();
  }
}

Task<Status> SharedTransferMemory::reserve(std::size_t bytes) {
  LoopScheduler::note_transfer(client_.env.loop());
  permit_.try_borrow(0, Term::brief);
  while (!permit_ || permit_.units() < overhead_ + bytes) {
    auto acquired = co_await limit_.acquire(client_, overhead_ + bytes - permit_.units());
    if (acquired.is(Code::busy) && client_.env.now() < deadline_) continue;
    CO_ASSIGN_OR_RETURN(KeyPermit more, std::move(acquired));
    permit_.merge(std::move(more));
  }
  co_return Status();
}

bool SharedTransferMemory::try_hold(std::size_t bytes, Term term) {
  return permit_.try_borrow(std::max(overhead_ + bytes, permit_.units()) - permit_.units(), term);
}

}  // namespace vnetfs::gateway
