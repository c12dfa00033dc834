// Fault sequences that depend on timing: they wait for a certain state and then force the one order of events that
// would break a guarantee.
#include <algorithm>

#include "tests/unit/dht/raft_cluster.h"

namespace vnetfs::dht::raft::test {

namespace {
// The rates of any two clocks differ by a factor of 1.25 at most.
constexpr double kSlow = 0.9, kFast = 1.125;
constexpr Duration kStep = milliseconds(2);
constexpr Duration kWaitMax = milliseconds(2500);
}  // namespace

// A leader with a slow clock trusts its lease the longest, and followers with fast clocks give it up the earliest.
void Cluster::slow_down(int slow) {
  for (int node = 0; node < options_.nodes; ++node) set_rate(node, node == slow ? kSlow : kFast);
  run(milliseconds(200));
}

std::vector<int> Cluster::other_voters(int led) {
  std::vector<int> voters;
  if (!raft(led)) return voters;
  for (const Replica& voter : raft(led)->configuration().voters) {
    int node = index_of(voter.node);
    if (node != led && raft(node)) voters.push_back(node);
  }
  for (std::size_t i = 0; i + 1 < voters.size(); ++i)
    std::swap(voters[i], voters[i + random_.below(voters.size() - i)]);
  return voters;
}

// Nodes that gave up the leader hear it again and promise it a lease before they are asked for their votes.
void Cluster::promise_before_vote(int led) {
  slow_down(led);
  std::vector<int> voters = other_voters(led);
  if (voters.empty()) return;
  cut_off(led);
  votes_late_ = milliseconds(50 + random_.below(250));
  auto candidate = [this, &voters] {
    return std::ranges::find_if(voters, [this](int node) { return raft(node)->role() == Role::candidate; });
  };
  auto moment = [this, &voters, &candidate] {
    auto gone = [this](int node) { return raft(node)->leader().has_value(); };
    return candidate() != voters.end() && std::ranges::none_of(voters, gone);
  };
  for (Duration waited{}; waited < kWaitMax && !moment() && raft(led)->is_leader(); waited += kStep) run(kStep);
  if (!moment()) return;
  int standing = *candidate();
  for (int node : voters) {
    if (node == standing) continue;
    cut_.erase({led, node});
    cut_.erase({node, led});
    mute_.insert({led, node});
    mute_.insert({node, led});
  }
  busy(milliseconds(1000));
}

// Another leader is elected, and its voters acknowledge the old leader's heartbeats before it knows.
void Cluster::acknowledge_after_vote(int led) {
  slow_down(led);
  cut_off(led);
  auto another = [this, led] { return leader() && *leader() != led; };
  for (Duration waited{}; waited < kWaitMax && !another() && raft(led)->is_leader(); waited += kStep) run(kStep);
  if (!another()) return;
  int next = *leader();
  for (int node = 0; node < options_.nodes; ++node) {
    if (node == led || node == next) continue;
    cut_.erase({led, node});
    cut_.erase({node, led});
    mute_.insert({led, node});
    mute_.insert({node, led});
  }
  busy(milliseconds(1000));
}

// The request to take over arrives long after the leader has considered the transfer failed.
void Cluster::late_transfer(int led) {
  std::vector<int> voters = other_voters(led);
  if (voters.empty()) return;
  int next = voters.front();
  transfers_late_ = true;
  (void)raft(led)->transfer_to(replica(next), nodes_clock(led)).ok();
  poke(led);
  auto standing = [this, next] { return raft(next) && raft(next)->role() == Role::candidate; };
  for (Duration waited{}; waited < kWaitMax && !standing(); waited += kStep) run(kStep);
  if (raft(led)) cut_off(led);
  transfers_late_ = false;
  busy(milliseconds(1200));
}

// Two candidates compete in one term, and the voter that decides is asked twice, with a restart in between.
void Cluster::vote_twice(int led) {
  std::vector<int> voters = other_voters(led);
  if (voters.size() != 2) return vote_and_die(led);
  int deciding_voter = voters.front();
  for (int from = 0; from < options_.nodes; ++from)
    for (int to = 0; to < options_.nodes; ++to)
      if (from != deciding_voter && to != deciding_voter) cut(from, to);
  for (int node = 0; node < options_.nodes; ++node) set_rate(node, node == deciding_voter ? kSlow : kFast);
  die_and_return(led);
  forgetful_ = deciding_voter;
  votes_late_ = milliseconds(600 + random_.below(170));
  const std::uint64_t life = health_version_of(deciding_voter);
  auto died = [this, deciding_voter, life] { return health_version_of(deciding_voter) != life; };
  for (Duration waited{}; waited < kWaitMax && !died(); waited += kStep) run(kStep);
  // It may vote again before the others have given up.
  for (int node = 0; node < options_.nodes; ++node) set_rate(node, node == deciding_voter ? kFast : kSlow);
  run(milliseconds(1500));
}

}  // namespace vnetfs::dht::raft::test
