#include "node/managers/recovery/recovery_watch.h"

#include <algorithm>

#include "node/managers/recovery/call_member.h"

namespace vnetfs::node {

namespace {
constexpr Duration kWatchPeriod = milliseconds(250), kWatchPeriodAtRest = kOutOfContactFor / 2;
constexpr Duration kHeardWithin = seconds(2);
// A round lasts this long, and again from its first response on.
constexpr Duration kRoundTime = seconds(2);
// Further time for a member whose heartbeats arrive: the connection to it may have to be replaced first.
constexpr Duration kHeardTime = seconds(8);
constexpr Duration kListWithin = seconds(2);
// Between two comparisons with a random member, in case a message was lost.
constexpr Duration kComparePeriod = seconds(5), kComparePeriodAtRest = seconds(30);
constexpr std::size_t kMembersAskedMax = 16;
}  // namespace

RecoveryWatch::RecoveryWatch(Env& env, dht::Membership& membership, dht::groups::GroupRecovery& groups)
    : env_(env), membership_(membership), groups_(groups), tasks_(env.loop()) {
  publish();
}

net::ListRecoveriesResponse RecoveryWatch::list(const net::ListRecoveriesRequest& request) const {
  net::ListRecoveriesResponse response;
  response.current = connected_ && env_.now() < std::min(polled_, contact_) + kOutOfContactFor;
  if (request.digest == groups_.known().digest()) return response;
  const auto& all = groups_.known().all();
  for (auto at = all.lower_bound(request.first); at != all.end() && response.next == 0; ++at) {
    if (response.recoveries.size() < net::kRecoveryPartitionsMax) {
      response.recoveries.push_back(at->second);
    } else {
      response.next = at->first;
    }
  }
  return response;
}

Task<void> RecoveryWatch::run() {
  while (true) {
    poll();
    if (round_) env_.stay_awake();
    Status slept = co_await routine_pause(env_, kWatchPeriod, kWatchPeriodAtRest);
    if (!slept.ok()) co_return;
  }
}

void RecoveryWatch::check_clock() {
  if (env_.now() >= polled_ + kOutOfContactFor) {
    awake_ = connected_ = false;
    ++absences_;
    round_.reset();
  }
  polled_ = env_.now();
}

std::set<NodeId> RecoveryWatch::heard_members() {
  const dht::MemberDirectory& directory = membership_.directory();
  std::set<NodeId> heard;
  for (std::size_t index = 0; index < directory.size(); ++index) {
    const NodeId& id = directory.id_at(index);
    const Instant at = membership_.failure_detector().liveness().heard(id);
    if (at == Instant() || id == membership_.id() || !dht::is_member(directory.state_at(index))) continue;
    contact_ = std::max(contact_, at);
    if (env_.now() < at + kHeardWithin) heard.insert(id);
  }
  return heard;
}

void RecoveryWatch::poll() {
  check_clock();
  const Instant now = env_.now();
  if (connected_ && now >= contact_ + kOutOfContactFor) {
    connected_ = false;
    ++absences_;
  }
  const std::set<NodeId> heard = heard_members();
  if (!connected_ && !round_ && (!awake_ || !heard.empty())) begin_round();
  if (round_) {
    auto is_heard = [&heard](const NodeId& member) { return heard.contains(member); };
    const Instant until = round_->until + (std::ranges::any_of(round_->pending, is_heard) ? kHeardTime : Duration(0));
    if (round_->pending.empty() || now >= until) end_round();
  }
  if (round_)
    for (const NodeId& member : std::set<NodeId>(round_->pending)) ask(member);
  // A member that was not heard for a while may have been on the other side of a network fault.
  std::erase_if(heard_, [&heard](const NodeId& member) { return !heard.contains(member); });
  if (now >= compared_ + (env_.resting() ? kComparePeriodAtRest : kComparePeriod) && !heard_.empty()) {
    compared_ = now;
    heard_.erase(std::next(heard_.begin(), static_cast<std::ptrdiff_t>(env_.random().below(heard_.size()))));
  }
  for (const NodeId& member : heard)
    if (!heard_.contains(member) && asking_.size() < kMembersAskedMax) ask(member);
  if (!groups_.known().saved() && !std::exchange(saving_, true)) tasks_.spawn(save());
  publish();
}

void RecoveryWatch::begin_round() {
  CHECK_MSG(!round_ && !connected_, "only a node that is out of contact begins a round, and one at a time");
  std::vector<dht::Member> members = current_members(membership_);
  std::erase_if(members, [this](const dht::Member& member) { return member.id == membership_.id(); });
  round_ = Round{};
  round_->until = env_.now() + kRoundTime;
  // Those that are alive first, from a random one on.
  const std::size_t first = env_.random().below(std::max<std::size_t>(members.size(), 1));
  std::rotate(members.begin(), members.begin() + static_cast<std::ptrdiff_t>(first), members.end());
  std::ranges::stable_partition(members, [](const dht::Member& member) { return member.health != dht::Health::dead; });
  for (std::size_t i = 0; i < std::min(members.size(), kMembersAskedMax); ++i) round_->pending.insert(members[i].id);
}

void RecoveryWatch::end_round() {
  CHECK_MSG(round_.has_value(), "the node would serve again without having asked for recoveries");
  awake_ = true;
  connected_ = round_->answered;
  round_.reset();
  publish();
}

void RecoveryWatch::ask(const NodeId& member) {
  if (asking_.insert(member).second) tasks_.spawn(compare_with(member));
}

Task<void> RecoveryWatch::compare_with(NodeId member) {
  CHECK_MSG(asking_.contains(member), "the request would not count towards the limit");
  const std::uint64_t absences = absences_;
  auto current = co_await fetch(member);
  asking_.erase(member);
  if (!current.ok()) co_return;
  check_clock();
  if (absences == absences_) {
    heard_.insert(member);
    if (!connected_ && !round_) begin_round();
    if (round_) {
      contact_ = env_.now();
      if (!std::exchange(round_->answered, true)) round_->until = env_.now() + kRoundTime;
      round_->pending.erase(member);
      if (*current || round_->pending.empty()) end_round();
    }
  }
  publish();
}

Task<Result<bool>> RecoveryWatch::fetch(NodeId member) {
  net::ListRecoveriesRequest request;
  while (true) {
    request.digest = groups_.known().digest();
    CO_ASSIGN_OR_RETURN(net::ListRecoveriesResponse listed,
                        co_await call_member<net::ListRecoveries>(env_, membership_, member, request, kListWithin));
    // They apply even if they cannot be saved at the moment.
    if (!listed.recoveries.empty()) (void)(co_await groups_.learn(std::move(listed.recoveries))).ok();
    if (listed.next <= request.first) co_return listed.current;
    request.first = listed.next;
  }
}

Task<void> RecoveryWatch::save() {
  std::vector<net::Recovery> none;
  Status saved = co_await groups_.learn(std::move(none));
  if (!saved.ok()) (void)(co_await sleep_for(env_, kComparePeriod)).ok();
  saving_ = false;
}

// A replica that is the only voter of its group does not depend on contact with other nodes.
void RecoveryWatch::publish() {
  const Instant with_others = std::min(polled_, contact_) + kOutOfContactFor;
  groups_.serve_until(connected_ ? with_others : Instant::min(), awake_ ? polled_ + kOutOfContactFor : Instant::min());
}

}  // namespace vnetfs::node
