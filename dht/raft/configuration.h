// The members of a group, and what counts as a majority of them.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

// If `outgoing` is not empty, the configuration is joint: every decision needs a majority of `voters` and a majority of
// `outgoing`. The lists are sorted and without duplicates, and no learner is a voter.
struct Configuration {
  std::vector<Replica> voters;
  std::vector<Replica> outgoing;
  std::vector<Replica> learners;
  std::vector<Replica> demoted;  // outgoing voters that become learners when the change is complete

  bool operator==(const Configuration&) const = default;
  bool joint() const { return !outgoing.empty(); }
  bool is_voter(const Replica& replica) const;  // includes outgoing voters
  bool is_learner(const Replica& replica) const;
  bool contains(const Replica& replica) const { return is_voter(replica) || is_learner(replica); }
  // All members, sorted and without duplicates.
  std::vector<Replica> members() const;

  // Checks these invariants; called on everything that is received or read from disk.
  Status validate() const;

  // The joint configuration between this one and `target`.
  Configuration towards(const Configuration& target) const;
  // The configuration that follows this joint one.
  Configuration without_outgoing() const;

  // Are the replicas for which `agrees` returns true a majority (of both halves)?
  bool majority(const std::function<bool(const Replica&)>& agrees) const;
  // The greatest value that a majority (of both halves) has reached.
  template <class Value, class Of>
  Value reached(Value none, const Of& of) const {
    auto reached_by = [&](const std::vector<Replica>& half) -> Value {
      // Groups are small, so comparing all pairs is cheaper than a list to sort.
      std::optional<Value> greatest;
      for (const Replica& replica : half) {
        const Value value = of(replica);
        auto has_reached = [&](const Replica& other) { return &other == &replica || !(Value(of(other)) < value); };
        if ((!greatest || *greatest < value) && 2 * std::ranges::count_if(half, has_reached) > std::ssize(half))
          greatest = value;
      }
      return greatest.value_or(none);
    };
    return joint() ? std::min(reached_by(voters), reached_by(outgoing)) : reached_by(voters);
  }

  VORTEX_FIELDS(voters, outgoing, learners, demoted)
};

// Also validates it. `invalid_argument`.
Result<Configuration> decode_configuration(ByteView bytes);

}  // namespace vnetfs::dht::raft
