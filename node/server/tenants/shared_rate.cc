#include "node/server/tenants/shared_rate.h"

#include "base/hash.h"
#include "net/channel.h"

namespace vnetfs::node {

namespace {
// Each node waits behind one slice of each other node.
constexpr Duration kSlicesTogether = milliseconds(500), kSliceMin = milliseconds(5), kSliceMax = milliseconds(100);
constexpr Duration kKeeperTimeout = milliseconds(500);
constexpr Duration kMicrosecond = std::chrono::microseconds(1);
}  // namespace

RateSchedules::RateSchedules(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership)
    : env_(env), membership_(membership) {
  dispatcher.on<net::ReserveRate>(
      [this](net::RequestContext&, net::ReserveRateRequest& request) -> Result<net::ReserveRateResponse> {
        const Duration wait = reserve_here(request.limit, request.time_us * kMicrosecond);
        return net::ReserveRateResponse{static_cast<std::uint32_t>(wait / kMicrosecond)};
      });
}

Duration RateSchedules::reserve_here(const std::string& limit, Duration length) {
  const Instant now = env_.now();
  const Instant* known = reserved_until_.find(limit);
  const Instant begin = known ? std::max(*known, now) : now;
  reserved_until_[limit] = begin + length;
  return std::max(begin - now - kBurst, Duration(0));
}

// Chooses the member that keeps this limit, by rendezvous hashing.
net::Target RateSchedules::keeper_of(const std::string& limit) const {
  net::Target keeper(membership_.id(), membership_.address());
  std::uint64_t highest = 0;
  membership_.directory().for_each([&](const dht::Member& member) {
    const std::uint64_t weight = xxh3(member.id.bytes, xxh3(as_bytes(limit)));
    if (!dht::is_member(member.state) || member.health == dht::Health::dead || weight <= highest) return;
    highest = weight;
    keeper = net::Target(member.id, member.address);
  });
  return keeper;
}

Task<Result<RateSchedules::Slice>> RateSchedules::reserve(std::string limit) {
  const int members = std::max(static_cast<int>(membership_.directory().member_count()), 1);
  const Duration length = std::clamp(kSlicesTogether / members, kSliceMin, kSliceMax);
  const net::Target keeper = keeper_of(limit);
  if (keeper.id == membership_.id()) co_return Slice{length, env_.now() + reserve_here(limit, length)};
  const net::ReserveRateRequest request{limit, static_cast<std::uint32_t>(length / kMicrosecond)};
  auto reply = co_await membership_.peers().call<net::ReserveRate>(keeper, request, net::CallOptions(kKeeperTimeout));
  if (reply.is(Code::cancelled)) co_return reply.error();
  const Duration wait = reply.ok() ? reply->response.wait_us * kMicrosecond : reserve_here(limit, length * members);
  co_return Slice{length, env_.now() + wait};
}

void SharedRate::charge(std::uint64_t units, std::uint64_t units_per_s) {
  if (units_per_s != 0) credit_ -= Duration(static_cast<std::int64_t>(units * 1'000'000'000 / units_per_s));
}

Task<Result<bool>> SharedRate::take(std::uint64_t units, std::uint64_t units_per_s) {
  if (units_per_s == 0) co_return false;
  Env& env = schedules_.env();
  const Instant begun = env.now();
  CO_ASSIGN_OR_RETURN(const Permit first, co_await line_.acquire(1));
  while (credit_ <= Duration(0)) {
    if (!reserved_) {
      CO_ASSIGN_OR_RETURN(reserved_, co_await schedules_.reserve(limit_));
    }
    if (reserved_->usable_from > env.now()) {
      reached_at_ = reserved_->usable_from;
      CO_RETURN_IF_ERROR(co_await sleep_for(env, reached_at_ - env.now()));
    }
    credit_ += std::exchange(reserved_, std::nullopt)->length;
  }
  charge(units, units_per_s);
  co_return reached_at_ > begun;
}

}  // namespace vnetfs::node
