#include "node/gateway/http/guess_limits.h"

#include <algorithm>

#include "base/log.h"
#include "net/member_hosts.h"

namespace vnetfs::gateway {

namespace {

// The pause after a turn that has failed is a multiple of its time.
constexpr int kGuessPauseFactor = 4;
constexpr Duration kGuessPauseMin = milliseconds(20), kGuessPauseMax = milliseconds(500);
// Guesses must not displace the other events of the node.
constexpr std::size_t kGuessEventsMax = 8;
constexpr Duration kGuessEventsWithin = std::chrono::hours(1);

}  // namespace

struct GuessLimits::Address {
  explicit Address(Loop& loop) : turns(loop, 1) {}
  Failures failures;  // including the turns that have not ended
  Semaphore turns;
  Instant paused_until = Instant::min();
};

void GuessLimits::Failures::add(Instant now) {
  if (count == 0 || now - since >= kFailuresWithin) *this = {.count = 0, .since = now};
  ++count;
}

Status GuessLimits::check(const std::string& name, const std::string& peer) {
  const Failures* failures = secrets_.find(net::host_key(peer) + " " + name);
  if (failures == nullptr || !failures->too_many(env_.now())) return Status();
  return Error(Code::busy, "too many wrong secrets for this name came from this address; try again in a minute");
}

void GuessLimits::note_wrong_secret(const std::string& name, const std::string& peer, const std::optional<Id>& secret,
                                    Account account) {
  Failures& failures = secrets_[net::host_key(peer) + " " + name];
  if (failures.too_many(env_.now()) || (secret && is_noted(name, peer, *secret))) return;
  failures.add(env_.now());
  if (secret) failures.secrets.push_back(secret->prefix());
  if (failures.count < kFailuresMax) return;
  env_.log().warn("http", "too many wrong secrets", Field("name", name), Field("address", peer));
  if (account == Account::exists) report(name, peer);
}

void GuessLimits::report(const std::string& name, const std::string& peer) {
  std::erase_if(reported_, [this](const auto& each) { return env_.now() - each.second >= kGuessEventsWithin; });
  if (!on_event || reported_.size() >= kGuessEventsMax || !reported_.emplace(name, env_.now()).second) return;
  on_event(std::to_string(kFailuresMax) + " wrong secrets for " + name + " came from " + peer + " within a minute");
}

bool GuessLimits::is_noted(const std::string& name, const std::string& peer, const Id& secret) {
  const Failures* failures = secrets_.find(net::host_key(peer) + " " + name);
  return failures != nullptr && env_.now() - failures->since < kFailuresWithin &&
         std::ranges::count(failures->secrets, secret.prefix()) > 0;
}

Task<Result<GuessLimits::Turn>> GuessLimits::begin_turn(Work work, std::string peer) {
  std::shared_ptr<Address>& known =
      addresses_[net::host_key(peer) + (work == Work::key_lookup ? " keys" : " passwords")];
  if (!known) known = std::make_shared<Address>(env_.loop());
  Turn turn{.address = known};
  Address& address = *turn.address;
  if (address.failures.too_many(env_.now())) {
    CO_ASSIGN_OR_RETURN(turn.alone, co_await address.turns.acquire(1));
    if (env_.now() < address.paused_until)
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, address.paused_until - env_.now()));
  }
  turn.begun = env_.now();
  address.failures.add(turn.begun);
  co_return std::move(turn);
}

void GuessLimits::end_turn(Turn turn, bool failed) {
  Failures& failures = turn.address->failures;
  if (!failed && failures.count > 0 && failures.since <= turn.begun) --failures.count;
  if (!failed || !turn.alone) return;
  const Duration pause =
      std::clamp<Duration>(kGuessPauseFactor * (env_.now() - turn.begun), kGuessPauseMin, kGuessPauseMax);
  turn.address->paused_until = env_.now() + pause;
}

}  // namespace vnetfs::gateway
