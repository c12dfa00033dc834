#include "dht/groups/group_manager.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "dht/groups/limits.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kStepTimeout = seconds(10);
constexpr Duration kAfterFailure = milliseconds(500);
constexpr Duration kBalancePeriod = seconds(1);
constexpr std::size_t kTransfersAtOnce = 16;
// A replica without a leader for this long asks whether it was removed, and repeats that at this interval.
constexpr Duration kAloneFor = seconds(10);
}  // namespace

Task<void> GroupManager::run() {
  while (true) {
    Status slept = co_await routine_pause(env_, options_.period);
    if (!slept.ok()) break;
    if (options_.cut_off) cut_off_ = options_.cut_off();
    host_.avoid_leaderships(!cut_off_.empty());
    if (is_idle()) continue;
    looked_at_ = env_.now();
    misplaced_ = 0;
    waiting_.clear();
    for (GroupId group : host_.groups())
      if (auto view = host_.view(group, WithMembers::no)) check_leaderless(*view);
    for (GroupId group : host_.led())
      if (auto view = host_.view(group); view && view->role == raft::Role::leader) check_placement(*view);
    std::erase_if(alone_since_, [this](const auto& entry) { return !host_.view(entry.first); });
    misplaced_gauge_.set(misplaced_);
    if (misplaced_ == 0) balance();
  }
}

bool GroupManager::is_idle() {
  if (std::exchange(placement_changes_, placement_.changes()) != placement_.changes())
    host_.idle_tracker().note_change(env_.now());
  return misplaced_ == 0 && cut_off_.empty() && env_.now() < host_.idle_tracker().next_check(looked_at_);
}

void GroupManager::check_placement(const GroupView& view) {
  Step step = next(view);
  if (view.configuration.joint() || step.kind != Step::Kind::nothing) ++misplaced_;
  try_begin(view.group, std::move(step));
}

// A replica without a leader may have been removed while it was unreachable, by members that have all left since. So it
// asks the nodes that should hold the group now. The same applies to a damaged replica.
void GroupManager::check_leaderless(const GroupView& view) {
  if (view.role == raft::Role::leader || (view.leader && !view.damaged)) {
    alone_since_.erase(view.group);
    return;
  }
  auto [at, fresh] = alone_since_.try_emplace(view.group, env_.now());
  if (fresh || env_.now() < at->second + kAloneFor) return;
  at->second = env_.now();
  for (const NodeId& node : placement_.owners(view.group, placement_.replicas()))
    if (node != view.self.node) host_.ask_for_dismissal(view.group, node);
}

Step GroupManager::next(const GroupView& view) const {
  if (view.configuration.joint()) return Step();
  GroupFacts facts{.configuration = view.configuration,
                   .self = view.self,
                   .wanted = placement_.owners(view.group, placement_.replicas()),
                   .lost = host_.lost_members(view.group)};
  facts.state = [this](const NodeId& node) { return placement_.state(node); };
  facts.domains = [this](const NodeId& node) { return placement_.domains(node); };
  facts.may_lead = [this](const NodeId& node) {
    return host_.leads_of(node) != kLeadsNoMore && !placement_.in_maintenance(node);
  };
  facts.caught_up = [this, &view](const raft::Replica& replica) {
    auto lag = host_.lag_of(view.group, replica);
    return lag && *lag <= options_.lag_max;
  };
  if (placement_.in_maintenance(view.self.node)) {
    const std::vector<NodeId> others = possible_leaders(facts);
    if (!others.empty()) return transfer_to_any(others);
  }
  Step step = next_step(facts);
  if (step.kind != Step::Kind::nothing || cut_off_.empty()) return step;
  std::vector<NodeId> connected = possible_leaders(facts);
  std::erase_if(connected, [this](const NodeId& node) {
    return host_.leads_of(node) == kLeadsIfNeeded || std::ranges::count(cut_off_, node) > 0;
  });
  return connected.empty() ? step : transfer_to_any(connected);
}

// A random choice spreads the load, and gets past a voter that fails to take over.
Step GroupManager::transfer_to_any(const std::vector<NodeId>& nodes) const {
  return {.kind = Step::Kind::transfer, .node = nodes[env_.random().below(nodes.size())]};
}

bool GroupManager::try_begin(GroupId group, Step step) {
  if (step.kind == Step::Kind::nothing || busy_.contains(group)) return true;
  if (busy_.size() >= options_.changes_at_once || !change_rate_.try_take(1)) {
    waiting_.push_back(group);
    return false;
  }
  busy_.insert(group);
  tasks_.spawn(carry_out(group, std::move(step)));
  return true;
}

Task<void> GroupManager::carry_out(GroupId group, Step step) {
  Status done = co_await begin(group, std::move(step));
  if (done.ok()) changes_.add();
  if (!done.ok() && !done.is(Code::cancelled)) {
    failures_.add();
    env_.log().debug("groups", "abandoned a change of group members", Field("group", group),
                     Field("why", done.error()));
    (void)(co_await sleep_for(env_, kAfterFailure)).ok();
  }
  busy_.erase(group);
  if (tasks_.cancelled()) co_return;
  // A change has several steps. The next one begins without waiting for the next round.
  if (done.ok()) waiting_.push_back(group);
  begin_waiting();
}

void GroupManager::begin_waiting() {
  bool free_space = true;
  while (free_space && !waiting_.empty()) {
    auto view = host_.view(waiting_.back());
    waiting_.pop_back();
    if (view && view->role == raft::Role::leader) free_space = try_begin(view->group, next(*view));
  }
}

Task<Status> GroupManager::begin(GroupId group, Step step) {
  Instant deadline = env_.now() + kStepTimeout;
  if (step.kind == Step::Kind::add_learner) co_return co_await host_.add_learner(group, step.node, deadline);
  if (step.kind == Step::Kind::change) co_return co_await host_.change(group, std::move(step.target), deadline);
  CHECK(step.kind == Step::Kind::transfer);
  if (options_.before_transfer) CO_RETURN_IF_ERROR(co_await options_.before_transfer(group, deadline));
  co_return co_await host_.transfer(group, step.node, deadline);
}

// Transfers leaderships to nodes that lead fewer groups, until the numbers are balanced.
void GroupManager::balance() {
  Instant now = env_.now();
  if (now < next_balance_) return;
  next_balance_ = now + kBalancePeriod;
  std::vector<GroupView> led;
  for (GroupId group : host_.led()) {
    auto view = host_.view(group);
    if (view && view->role == raft::Role::leader && !view->configuration.joint()) led.push_back(std::move(*view));
  }
  std::map<NodeId, std::size_t> given;
  std::size_t here = led.size(), handed = 0;
  for (const GroupView& view : led) {
    std::optional<NodeId> best;
    std::size_t least = here;
    for (const raft::Replica& voter : view.configuration.voters) {
      auto theirs = host_.leads_of(voter.node);
      if (voter == view.self || !theirs || placement_.state(voter.node) != NodeAvailability::available) continue;
      if (placement_.in_maintenance(voter.node)) continue;
      std::size_t count = *theirs + given[voter.node];
      // The transfer must reduce the difference.
      if (count + 1 >= least || host_.lag_of(view.group, voter).value_or(options_.lag_max + 1) > options_.lag_max)
        continue;
      best = voter.node;
      least = count;
    }
    if (!best || busy_.contains(view.group) || !change_rate_.try_take(1)) continue;
    ++given[*best];
    --here;
    transfers_.add();
    busy_.insert(view.group);
    Step step{.kind = Step::Kind::transfer, .node = *best};
    tasks_.spawn(carry_out(view.group, std::move(step)));
    if (++handed >= kTransfersAtOnce) return;
  }
}

}  // namespace vnetfs::dht::groups
