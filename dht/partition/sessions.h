// Remembers which operations of each session were executed, so that a retried operation is executed only once.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <vector>

#include "dht/partition/command.h"

namespace vnetfs::dht {

// Part of the replicated state: deterministic.
class Sessions {
 public:
  // Returns the sessions that were closed to stay within the limit.
  std::vector<std::uint64_t> open(std::uint64_t session);
  bool close(std::uint64_t session);
  // After commands were lost: opens the session if necessary, and moves its window however far that is.
  void resume(std::uint64_t session, std::uint64_t acknowledged);
  bool known(std::uint64_t session) const { return sessions_.contains(session); }
  // All operations below this number are acknowledged; 0 for an unknown session.
  std::uint64_t acknowledged(std::uint64_t session) const;
  // The outcome if the operation must not be executed (again). Records the acknowledgement and the use of the session.
  std::optional<Outcome> lookup(OperationId operation, std::uint64_t acknowledged);
  // Stores the result of a new operation: its version, or 0 if it had no effect.
  void remember(OperationId operation, Version version);

  std::size_t size() const { return sessions_.size(); }
  std::size_t footprint() const { return sessions_.size() * kSessionBytes + outcomes_ * sizeof(Version); }
  void encode(Encoder& out) const;
  // False if invalid.
  bool decode(Decoder& in);

 private:
  static constexpr Version kFresh = ~Version(0);
  struct Session {
    std::uint64_t base = 0;        // operations below this number are acknowledged and no longer stored
    std::deque<Version> outcomes;  // starting with operation `base`
    std::list<std::uint64_t>::iterator position;
  };
  // The nodes of the map and the list, and the blocks of an empty deque.
  static constexpr std::size_t kSessionBytes = sizeof(Session) + 700;
  std::map<std::uint64_t, Session> sessions_;
  std::list<std::uint64_t> by_use_;  // least recently used first
  std::size_t outcomes_ = 0;         // in all sessions
};

}  // namespace vnetfs::dht
