#include "node/gateway/http/guess_limits.h"

#include <algorithm>

#include "base/log.h"
#include "base/pool.h"
#include "net/member_hosts.h"

namespace vnetfs::gateway {

namespace {

// An address has a queue for the names with no recent wrong password, one for those with one, and so on up to this.
constexpr unsigned kLastPasswordQueue = 3;
constexpr Duration kRefusalsRemembered = std::chrono::hours(1);
// Several times as long as a hash.
constexpr Duration kRefusalStep = seconds(1);
constexpr Duration kUnknownKeyDelay = milliseconds(250);
// The last queue pauses after a wrong password for a multiple of the time of its hash.
constexpr int kGuessPauseFactor = 4;
constexpr Duration kGuessPauseMin = milliseconds(20), kGuessPauseMax = milliseconds(500);
// Guesses must not displace the other events of the node.
constexpr std::size_t kGuessEventsMax = 8;
constexpr Duration kGuessEventsWithin = std::chrono::hours(1);

}  // namespace

struct GuessLimits::Queue {
  explicit Queue(Loop& loop) : turns(loop, 1) {}
  Failures failures;  // including the lookups that have not ended
  Semaphore turns;
  Instant paused_until = Instant::min();
};

void GuessLimits::Failures::add(Instant now) {
  if (count == 0 || now - since >= kFailuresWithin) *this = {.count = 0, .since = now};
  ++count;
}

GuessLimits::Guesses* GuessLimits::find(const std::string& name, const std::string& peer) {
  const std::string key = net::host_key(peer) + " " + name;
  Guesses* found = existing_.find(key);
  return found != nullptr ? found : invented_.find(key);
}

// The name of a key may be that of no user.
GuessLimits::Guesses& GuessLimits::entry(const std::string& name, const std::string& peer, Account account) {
  const std::string key = net::host_key(peer) + " " + name;
  return account == Account::exists || existing_.contains(key) ? existing_[key] : invented_[key];
}

std::shared_ptr<GuessLimits::Queue> GuessLimits::queue_of(const std::string& peer, const std::string& kind) {
  std::shared_ptr<Queue>& queue = queues_[net::host_key(peer) + " " + kind];
  if (!queue) queue = std::make_shared<Queue>(env_.loop());
  return queue;
}

Status GuessLimits::check(const std::string& name, const std::string& peer) {
  const Guesses* guesses = find(name, peer);
  if (guesses == nullptr || !guesses->failures.too_many(env_.now())) return Status();
  return Error(Code::busy, "too many wrong secrets for this name came from this address; try again in a minute");
}

void GuessLimits::note_wrong_secret(const std::string& name, const std::string& peer, const std::optional<Id>& secret,
                                    Account account) {
  WrongSecret wrong{name, peer, secret, account};
  if (count(wrong) && tell_others) tell_others(std::move(wrong));
}

bool GuessLimits::count(const WrongSecret& wrong) {
  const auto& [name, peer, secret, account] = wrong;
  Failures& failures = entry(name, peer, account).failures;
  if (failures.too_many(env_.now()) || (secret && is_noted(name, peer, *secret))) return false;
  failures.add(env_.now());
  if (secret) failures.secrets.push_back(secret->prefix());
  if (failures.count < kFailuresMax || !reports_too_many) return true;
  env_.log().warn("http", "too many wrong secrets", Field("name", name), Field("address", peer));
  if (account == Account::exists)
    report(name,
           std::to_string(kFailuresMax) + " wrong secrets for " + name + " came from " + peer + " within a minute");
  return true;
}

// A client that tries one password for many names reaches the limit of none.
void GuessLimits::count_refused_name(const Guesses& before, const std::string& peer) {
  Failures& names = queue_of(peer, "names")->failures;
  const bool counted = before.refusals > 0 && before.refused >= names.since;
  if (counted && env_.now() - names.since < kFailuresWithin) return;
  names.add(env_.now());
  if (names.count != kFailuresMax) return;
  env_.log().warn("http", "wrong passwords for many names", Field("address", peer));
  report("from " + net::host_key(peer),
         "wrong passwords for " + std::to_string(kFailuresMax) + " names came from " + peer + " within a minute");
}

void GuessLimits::report(const std::string& topic, std::string text) {
  std::erase_if(reported_, [this](const auto& each) { return env_.now() - each.second >= kGuessEventsWithin; });
  if (!on_event || reported_.size() == kGuessEventsMax || !reported_.emplace(topic, env_.now()).second) return;
  if (reported_.size() == kGuessEventsMax)
    text += "; for up to an hour, only the log of this node names further guesses";
  on_event(std::move(text));
}

bool GuessLimits::is_noted(const std::string& name, const std::string& peer, const Id& secret) {
  const Guesses* guesses = find(name, peer);
  return guesses != nullptr && env_.now() - guesses->failures.since < kFailuresWithin &&
         std::ranges::count(guesses->failures.secrets, secret.prefix()) > 0;
}

// The hash for an invented name only makes its refusal take the usual time. Beside other checks it would delay them, so
// all refusals take whole steps of time instead.
Task<Result<bool>> GuessLimits::check_password(std::string name, std::string peer, Id secret, Account account,
                                               std::function<bool()> compare) {
  const Instant begun = env_.now();
  const bool alone = checking_.used() == 0, dispensable = !alone && account == Account::invented;
  const std::optional<Permit> counted = checking_.try_acquire(1);
  // Simultaneous guesses for a name take the last queue, which skips no hash: their total time would reveal that.
  const std::shared_ptr<Queue> of_name = queue_of("", "name " + name);
  const std::optional<Permit> first = of_name->turns.try_acquire(1);
  CO_ASSIGN_OR_RETURN(const bool right,
                      co_await compare_in_turn(name, peer, secret, std::move(compare), dispensable, !first));
  if (right) co_return true;
  note_wrong_secret(name, peer, secret, account);
  Guesses& guesses = entry(name, peer, account);
  count_refused_name(guesses, peer);
  guesses.refusals = std::min(guesses.refusals + 1, kLastPasswordQueue);
  guesses.refused = env_.now();
  if (!alone) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRefusalStep - (env_.now() - begun) % kRefusalStep));
  co_return false;
}

Task<Result<bool>> GuessLimits::compare_in_turn(std::string name, std::string peer, Id secret,
                                                std::function<bool()> compare, bool dispensable, bool simultaneous) {
  Guesses* guesses = find(name, peer);
  if (guesses != nullptr && env_.now() - guesses->refused >= kRefusalsRemembered) guesses->refusals = 0;
  const unsigned refusals = simultaneous ? kLastPasswordQueue : guesses != nullptr ? guesses->refusals : 0;
  const std::shared_ptr<Queue> queue = queue_of(peer, std::to_string(refusals));
  CO_ASSIGN_OR_RETURN(const Permit turn, co_await queue->turns.acquire(1));
  if (env_.now() < queue->paused_until) CO_RETURN_IF_ERROR(co_await sleep_for(env_, queue->paused_until - env_.now()));
  // These wait for no hash of another queue, which would hold up their own.
  if (dispensable && refusals < kLastPasswordQueue) co_return false;
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await hashing_.acquire(1));
  if (!is_noted(name, peer, secret)) CO_RETURN_IF_ERROR(check(name, peer));
  const Instant begun = env_.now();
  const bool right = co_await env_.pool().run(std::move(compare));
  if (right || refusals < kLastPasswordQueue) co_return right;
  queue->failures.add(env_.now());
  const Duration pause = std::clamp<Duration>(kGuessPauseFactor * (env_.now() - begun), kGuessPauseMin, kGuessPauseMax);
  if (queue->failures.too_many(env_.now())) queue->paused_until = env_.now() + pause;
  co_return false;
}

Task<Result<GuessLimits::Turn>> GuessLimits::begin_lookup(std::string peer) {
  Turn turn{.queue = queue_of(peer, "keys")};
  if (turn.queue->failures.too_many(env_.now())) {
    CO_ASSIGN_OR_RETURN(turn.alone, co_await turn.queue->turns.acquire(1));
  }
  turn.begun = env_.now();
  turn.queue->failures.add(turn.begun);
  co_return std::move(turn);
}

void GuessLimits::end_lookup(Turn turn, bool unknown) {
  Failures& failures = turn.queue->failures;
  if (!unknown && failures.count > 0 && failures.since <= turn.begun) --failures.count;
}

Task<Status> GuessLimits::delay_refusal(std::string peer) {
  if (!queue_of(peer, "keys")->failures.too_many(env_.now())) co_return Status();
  co_return co_await sleep_for(env_, kUnknownKeyDelay);
}

}  // namespace vnetfs::gateway
