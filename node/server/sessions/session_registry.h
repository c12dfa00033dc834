// The records of client sessions. A session exists as long as its record, and removing the record ends it: no clock
// decides about that, and nothing that belongs to the session has to be changed in the same moment.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "dht/records.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

class SessionRegistry {
 public:
  SessionRegistry(Env& env, dht::Records& records) : env_(env), records_(records) {}

  // Opens the session if `record.renewals` is 0, otherwise renews it. `expired` when it has ended.
  Task<Status> renew(Id session, SessionRecord record, Duration timeout);
  Task<Status> end(Id session, Duration timeout);
  // Ends the session unless it was renewed after this version. Returns whether it did.
  Task<Result<bool>> end_silent(Id session, dht::Version version, Duration timeout);
  Task<Result<bool>> exists(Id session, Duration timeout);
  // Fails while a client could not renew a session of this group: a new connection needs the access keys, and a new
  // leader holds back writes until the leases of the old one have ended.
  Task<Status> probe(std::uint8_t group, Duration timeout);
  // Changes with each renewal; 0 when the session has ended.
  Task<Result<dht::Version>> version(Id session, Duration timeout);
  // Those of the sessions that have ended, except for the last `kKnownFor`.
  Task<Result<std::vector<Id>>> ended(std::vector<Id> sessions, Duration timeout);
  // `expired` if ended() returns it: only sessions that exist may get open files, locks and leases.
  Task<Status> require(Id session, Duration timeout);
  static constexpr Duration kKnownFor = seconds(2);

  struct Listed {
    Id id;
    SessionRecord record;
  };
  // At most `max` sessions after this one, in a fixed order.
  Task<Result<std::vector<Listed>>> list(std::optional<Id> after, std::size_t max, Duration timeout);

 private:
  // Limits for each of the `kSessionGroups`: for all access keys, and for one.
  static constexpr std::size_t kGroupMax = 4096, kGroupOfKeyMax = 1024;
  // Sessions that are being opened are not counted yet, so an access key can exceed its limit by this many per member.
  static constexpr std::size_t kOpeningOfKeyMax = 16;
  Task<Status> write(Id session, SessionRecord record, Duration timeout);
  // `busy` if there are too many sessions.
  Task<Status> may_open(Id session, std::string access_key, Duration timeout);

  Env& env_;
  dht::Records& records_;
  static constexpr std::size_t kKnownMax = 16 * 1024;
  LruCache<Id, Instant> known_{kKnownMax};      // when these sessions existed
  std::map<std::string, std::size_t> opening_;  // sessions that are being opened, by access key; never 0
};

}  // namespace vnetfs::node
