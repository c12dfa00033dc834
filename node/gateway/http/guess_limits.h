// Limits for clients that send wrong credentials. Honest clients may share their address, as behind a proxy. So only
// the credential that is guessed is ever refused, and only there; and refusals are delayed, not checks.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"

namespace vnetfs::gateway {

class GuessLimits {
  struct Queue;

 public:
  static constexpr unsigned kFailuresMax = 32;
  static constexpr Duration kFailuresWithin = seconds(60);

  explicit GuessLimits(Env& env) : env_(env) {}

  // Gets a text for administrators when a name is being guessed; may be empty.
  std::function<void(std::string)> on_event;

  // `busy` if `peer` has recently sent too many wrong secrets for the user or key with this name.
  Status check(const std::string& name, const std::string& peer);
  enum class Account { exists, invented };  // an invented one causes no event
  // `secret`: a hash of it, if it is known. Repeating one is no further guess.
  void note_wrong_secret(const std::string& name, const std::string& peer, const std::optional<Id>& secret,
                         Account account = Account::exists);
  struct WrongSecret {
    std::string name, peer;
    std::optional<Id> secret;
    Account account;
  };
  // The gateways of a node count each other's wrong secrets, and one of them reports that there are too many.
  std::function<void(WrongSecret)> tell_others;
  bool reports_too_many = true;
  // Returns false if it is no further guess.
  bool count(const WrongSecret& wrong);
  bool is_noted(const std::string& name, const std::string& peer, const Id& secret);

  // Runs `compare`, a slow hash, in the pool, and returns its result. Names with fewer wrong passwords from `peer` do
  // not wait for those with more. A refusal takes the same time for both kinds of account. Fails like check().
  Task<Result<bool>> check_password(std::string name, std::string peer, Id secret, Account account,
                                    std::function<bool()> compare);

  struct Turn {
    std::shared_ptr<Queue> queue;
    std::optional<Permit> alone;
    Instant begun;
  };
  // After too many unknown keys, an address has one lookup at a time.
  Task<Result<Turn>> begin_lookup(std::string peer);
  void end_lookup(Turn turn, bool unknown);
  // Await it before an unknown key is refused.
  Task<Status> delay_refusal(std::string peer);

 private:
  struct Failures {
    unsigned count = 0;
    Instant since;
    std::vector<std::uint64_t> secrets;  // prefixes of the hashes that were counted
    bool too_many(Instant now) const { return count >= kFailuresMax && now - since < kFailuresWithin; }
    void add(Instant now);
  };

  struct Guesses {
    Failures failures;
    unsigned refusals = 0;  // by check_password(), without a long break
    Instant refused;
  };

  Guesses* find(const std::string& name, const std::string& peer);
  Guesses& entry(const std::string& name, const std::string& peer, Account account);
  std::shared_ptr<Queue> queue_of(const std::string& peer, const std::string& kind);
  Task<Result<bool>> compare_in_turn(std::string name, std::string peer, Id secret, std::function<bool()> compare,
                                     bool dispensable, bool simultaneous);
  void count_refused_name(const Guesses& before, const std::string& peer);
  // One event an hour for each topic.
  void report(const std::string& topic, std::string text);

  static constexpr std::size_t kNamesMax = 65'536, kQueuesMax = 4096;
  Env& env_;
  std::map<std::string, Instant> reported_;  // the topics of recent events
  // By address and name. They are separate, so that invented names cannot displace the others.
  LruCache<std::string, Guesses> existing_{kNamesMax}, invented_{kNamesMax};
  LruCache<std::string, std::shared_ptr<Queue>> queues_{kQueuesMax};  // by address and kind
  Semaphore hashing_{env_.loop(), 1};                                 // each hash takes 32 MiB
  Semaphore checking_{env_.loop(), SIZE_MAX};                         // counts the calls of check_password()
};

}  // namespace vnetfs::gateway
