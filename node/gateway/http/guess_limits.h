// Limits for clients that send wrong credentials. Honest clients may share their address, as behind a proxy. So only
// the credential that is guessed is ever refused, and only there; other work for that address is slowed down.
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
  struct Address;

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
  bool is_noted(const std::string& name, const std::string& peer, const Id& secret);

  // What a client can cause without credentials. Each kind has turns of its own.
  enum class Work { key_lookup, password_check };
  struct Turn {
    std::shared_ptr<Address> address;
    std::optional<Permit> alone;
    Instant begun;
  };
  // After too many failures, an address gets one turn at a time, and a pause follows each that fails.
  Task<Result<Turn>> begin_turn(Work work, std::string peer);
  void end_turn(Turn turn, bool failed);

 private:
  struct Failures {
    unsigned count = 0;
    Instant since;
    std::vector<std::uint64_t> secrets;  // prefixes of the hashes that were counted
    bool too_many(Instant now) const { return count >= kFailuresMax && now - since < kFailuresWithin; }
    void add(Instant now);
  };

  void report(const std::string& name, const std::string& peer);

  // Names that do not exist are added only after a turn, so one address cannot displace its own entries in time.
  static constexpr std::size_t kSecretsMax = 65'536, kAddressesMax = 1024;
  Env& env_;
  std::map<std::string, Instant> reported_;                                   // the names of recent events
  LruCache<std::string, Failures> secrets_{kSecretsMax};                      // by address and name
  LruCache<std::string, std::shared_ptr<Address>> addresses_{kAddressesMax};  // by address and work
};

}  // namespace vnetfs::gateway
