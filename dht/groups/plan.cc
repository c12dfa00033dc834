#include "dht/groups/plan.h"
#include "dht/ring/spread.h"

#include <algorithm>
#include <utility>

namespace vnetfs::dht::groups {

namespace {

using raft::Configuration;
using raft::Replica;

template <class T>
bool is_listed(const std::vector<T>& list, const T& item) {
  return std::ranges::contains(list, item);
}

const Replica* member_on(const Configuration& configuration, const NodeId& node) {
  for (const auto* list : {&configuration.voters, &configuration.learners})
    for (const Replica& member : *list)
      if (member.node == node) return &member;
  return nullptr;
}

Step change_to(Configuration target) {
  std::sort(target.voters.begin(), target.voters.end());
  std::sort(target.learners.begin(), target.learners.end());
  return Step{.kind = Step::Kind::change, .target = std::move(target)};
}

// Removes learners that have lost their data or are not wanted.
std::optional<Step> drop_learners(const GroupFacts& facts) {
  Configuration target = facts.configuration;
  auto useless = [&facts](const Replica& learner) {
    return is_listed(facts.lost, learner) || !is_listed(facts.wanted, learner.node) ||
           facts.state(learner.node) == NodeAvailability::gone;
  };
  if (std::erase_if(target.learners, useless) == 0) return std::nullopt;
  return change_to(std::move(target));
}

bool is_away(const GroupFacts& facts, const Replica& voter) {
  return !is_listed(facts.wanted, voter.node) && facts.state(voter.node) == NodeAvailability::unavailable;
}

// A voter that may return keeps its vote while no node can take its place. Otherwise three voters of which one is
// away would become a single one, whose disk alone would have what is committed.
std::size_t votes_wanted(const GroupFacts& facts) {
  auto may_return = std::bind_front(is_away, std::cref(facts));
  const std::vector<Replica>& voters = facts.configuration.voters;
  const auto away = static_cast<std::size_t>(std::ranges::count_if(voters, may_return));
  const std::size_t count = std::max(facts.wanted.size(), std::min(facts.wanted.size() + away, voters.size()));
  return count % 2 == 1 ? count : std::max<std::size_t>(count, 2) - 1;
}

// A machine gets a majority only if the cluster has too few machines for good. While one is just away, its voters stay:
// the two others then both have what is committed.
std::size_t votes_per_machine(const GroupFacts& facts) {
  const std::vector<Replica>& voters = facts.configuration.voters;
  const Spread wanted = spread_of(facts.wanted, facts), now = spread_of(voters, facts, &Replica::node);
  const bool machine_away = std::ranges::any_of(voters, [&](const Replica& voter) {
    return is_away(facts, voter) && wanted.beside(facts.domains(voter.node), Spread::kMachine) == 0;
  });
  return std::max(votes_wanted(facts) / 2, (machine_away ? now : wanted).most(Spread::kMachine));
}

// Gives a vote to the learner that spreads the voters best. False if none may get one.
bool give_vote(const GroupFacts& facts, std::vector<Replica> ready, Configuration& target) {
  const Spread voters = spread_of(target.voters, facts, &Replica::node);
  auto crowding = [&](const Replica& learner) { return voters.crowding(facts.domains(learner.node)); };
  std::erase_if(ready, [&](const Replica& learner) { return is_listed(target.voters, learner); });
  const auto best = std::ranges::min_element(ready, {}, crowding);
  if (best == ready.end() || crowding(*best).first >= votes_per_machine(facts)) return false;
  std::erase(target.learners, *best);
  target.voters.push_back(*best);
  return true;
}

// Learners that may become voters now, best first.
std::vector<Replica> ready_learners(const GroupFacts& facts) {
  std::vector<Replica> ready;
  for (const NodeId& node : facts.wanted) {
    const Replica* member = member_on(facts.configuration, node);
    if (!member || !facts.configuration.is_learner(*member)) continue;
    if (facts.state(node) == NodeAvailability::available && facts.caught_up(*member)) ready.push_back(*member);
  }
  return ready;
}

// Voters that should lose their vote now, most urgent first. Those that work keep it until all their successors are
// ready: the wanted nodes are spread over the zones, but a mix of old and new voters may have its majority in one.
std::vector<Replica> unwanted_voters(const GroupFacts& facts, std::size_t learners_ready) {
  std::vector<Replica> lost, gone, unavailable, working;
  std::size_t successors = learners_ready;
  for (const Replica& voter : facts.configuration.voters) {
    const NodeAvailability state = facts.state(voter.node);
    if (is_listed(facts.lost, voter)) {
      lost.push_back(voter);
    } else if (state == NodeAvailability::gone) {
      gone.push_back(voter);
    } else if (is_listed(facts.wanted, voter.node)) {
      // A group that shrinks must not come to depend on voters that are down.
      if (state != NodeAvailability::unavailable || facts.configuration.voters.size() <= votes_wanted(facts))
        ++successors;
    } else if (state == NodeAvailability::unavailable) {
      unavailable.push_back(voter);
    } else {
      // The leader comes last.
      working.insert(voter == facts.self ? working.end() : working.begin(), voter);
    }
  }
  if (successors < votes_wanted(facts)) working.clear();
  for (const auto* more : {&gone, &unavailable, &working}) lost.insert(lost.end(), more->begin(), more->end());
  return lost;
}

// Transfers leadership, so that this leader can lose its vote. Only to a voter that remains in `target`: any other one
// would transfer it back.
std::optional<Step> hand_over(const GroupFacts& facts, const Configuration& target) {
  for (bool only_wanted : {true, false})
    for (const NodeId& node : possible_leaders(facts)) {
      if (std::ranges::count(target.voters, node, &Replica::node) == 0) continue;
      if (!only_wanted || is_listed(facts.wanted, node)) return Step{.kind = Step::Kind::transfer, .node = node};
    }
  return std::nullopt;
}

std::optional<Step> move_votes(const GroupFacts& facts) {
  std::vector<Replica> ready = ready_learners(facts), unwanted = unwanted_voters(facts, ready.size());
  Configuration target = facts.configuration;
  std::size_t wanted = votes_wanted(facts);
  for (const Replica& voter : unwanted) {
    bool lost = is_listed(facts.lost, voter);
    bool spare = target.voters.size() > wanted;
    Configuration without = target;
    std::erase(without.voters, voter);
    const bool replaced = !spare && give_vote(facts, ready, without);
    if (!replaced && !spare && !lost) continue;
    if (voter == facts.self) {
      if (auto other = hand_over(facts, target)) return other;
      // One of the new voters may lead afterwards.
      if (target != facts.configuration) break;
    }
    if (without.voters.empty()) break;
    target = std::move(without);
  }
  // Add voters, but keep their number odd.
  for (Configuration more = target; more.voters.size() < wanted && give_vote(facts, ready, more);)
    if (more.voters.size() % 2 == 1) target = more;
  if (target == facts.configuration) return std::nullopt;
  return change_to(std::move(target));
}

// If there are more voters than wanted, the last ones become learners. Voters on other nodes have to go first.
std::optional<Step> take_votes(const GroupFacts& facts) {
  auto stays = [&facts](const Replica& voter) { return is_listed(facts.wanted, voter.node); };
  if (!std::ranges::all_of(facts.configuration.voters, stays)) return std::nullopt;
  std::size_t wanted = votes_wanted(facts);
  Configuration target = facts.configuration;
  for (auto node = facts.wanted.rbegin(); node != facts.wanted.rend() && target.voters.size() > wanted; ++node) {
    const Replica* member = member_on(facts.configuration, *node);
    if (!member || *member == facts.self || !facts.configuration.is_voter(*member)) continue;
    std::erase(target.voters, *member);
    target.learners.push_back(*member);
  }
  if (target == facts.configuration) return std::nullopt;
  return change_to(std::move(target));
}

}  // namespace

std::vector<NodeId> possible_leaders(const GroupFacts& facts) {
  std::vector<NodeId> nodes;
  for (const Replica& voter : facts.configuration.voters) {
    if (voter == facts.self || is_listed(facts.lost, voter)) continue;
    if (facts.state(voter.node) == NodeAvailability::available && facts.may_lead(voter.node) && facts.caught_up(voter))
      nodes.push_back(voter.node);
  }
  return nodes;
}

Step next_step(const GroupFacts& facts) {
  if (facts.wanted.empty()) return Step();
  if (auto step = drop_learners(facts)) return std::move(*step);
  if (auto step = move_votes(facts)) return std::move(*step);
  for (const NodeId& node : facts.wanted) {
    if (facts.state(node) != NodeAvailability::available || member_on(facts.configuration, node)) continue;
    return Step{.kind = Step::Kind::add_learner, .node = node};
  }
  if (auto step = take_votes(facts)) return std::move(*step);
  return Step();
}

}  // namespace vnetfs::dht::groups
