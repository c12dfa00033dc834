// Sends heartbeats, answers them, and processes what they carry.
#include "dht/heartbeat/failure_detector.h"

#include <algorithm>

#include "base/log.h"
#include "dht/heartbeat/heartbeat_link.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
// Groups in one acknowledgement. A full list may be incomplete.
constexpr std::size_t kNewerTermsMax = 1000;
// A heartbeat waits for its response for so many intervals.
constexpr int kResponseIntervals = 10;
constexpr Duration kConnectWithin = seconds(5);
constexpr Duration kForgetLink = seconds(60);
constexpr Duration kForgetLiveness = std::chrono::minutes(10);
// If the timer fires later than this share of an interval, the process was delayed.
constexpr int kLateShare = 2;
// Urgent changes are sent after this share of an interval at the earliest.
constexpr int kUrgentShare = 4;
// Random members serve the spread of gossip, and the second neighbours on the ring are a reserve in case the first ones
// die together. Without changes to send, neither needs frequent heartbeats.
constexpr int kRelaxedPeriods = 3;
// At rest, partners get their heartbeats together, and this share of the period later. Leases still do not lapse.
constexpr int kLongerAtRestShare = 3;
constexpr Duration kVerdictsSpread = seconds(5);
// Connections that were made for heartbeats and are not needed any more are closed after this idle time.
constexpr Duration kCloseIdleAfter = seconds(5);
}  // namespace

FailureDetector::FailureDetector(Env& env, net::Peers& peers, net::Dispatcher& dispatcher, MemberDirectory& directory,
                                 FailureDetectorOptions options)
    : env_(env),
      peers_(peers),
      directory_(directory),
      options_(options),
      selection_(directory, env.random(), options.self, options.topology),
      isolation_(directory, options_.self),
      comparison_(env, peers, directory, isolation_, options.self, *this),
      beats_(env.metrics().counter("vortex_heartbeats_sent_total", "Heartbeats sent")),
      suspicions_(env.metrics().counter("vortex_members_suspected_total", "Members suspected by this node")),
      declared_dead_(env.metrics().counter("vortex_members_declared_dead_total", "Members declared dead by this node")),
      refutations_(
          env.metrics().counter("vortex_members_refutations_total", "Suspicions of this node that it has refuted")),
      late_(env.metrics().counter("vortex_heartbeats_delayed_total",
                                  "Times that this process was delayed and missed a heartbeat")),
      tasks_(env.loop()) {
  dispatcher.on<net::Heartbeat>(&FailureDetector::serve, this);
  auto compare = [this](net::RequestContext& context,
                        net::CompareMembersRequest& request) -> Result<net::CompareMembersResponse> {
    if (stopped_) return Error(Code::busy, "not in service");
    return comparison_.serve(context.peer->id, request);
  };
  dispatcher.on<net::CompareMembers>(compare);
  dispatcher.on<net::Probe>(&FailureDetector::probe, this);
}

FailureDetector::~FailureDetector() { CHECK(stopped_ && timer_ == kNoTimer); }

void FailureDetector::start() {
  CHECK(stopped_ && directory_.knows(options_.self));
  stopped_ = false;
  observer_ = directory_.observe([this](const Member& now, const MemberChange& change) { changed(now, change); });
  // A node that had to repeat its request to join may have been declared dead meanwhile.
  refute_ = directory_.health(options_.self) != Health::alive;
  selection_.start(env_.now());
  next_retry_ = env_.now() + seconds(1);
  arm(env_.now());
}

Task<void> FailureDetector::stop() {
  if (!stopped_) directory_.unobserve(observer_);
  stopped_ = true;
  env_.clock().cancel(timer_);
  timer_ = kNoTimer;
  co_await comparison_.stop();
  co_await tasks_.stop();
  active_.clear();
  links_.clear();
}

void FailureDetector::set_partners(std::vector<NodeId> partners) {
  selection_.set_partners(std::move(partners));
  if (!stopped_) arm(env_.now());
}

void FailureDetector::set_versions(std::uint32_t settings, std::uint32_t key_epoch) {
  settings_version_ = settings;
  key_epoch_ = key_epoch;
}

void FailureDetector::set_topology(Topology topology) {
  if (selection_.topology() == topology) return;
  selection_.set_topology(topology);
  choose_soon();
}

void FailureDetector::set_interval(Duration interval) { options_.interval = interval; }

void FailureDetector::connection_down(const NodeId& id) {
  auto found = links_.find(id);
  if (found == links_.end() || stopped_) return;
  Link& link = *found->second;
  if (link.partner && !peers_.connected(id, net::Purpose::control)) env_.stay_awake();
  link.monitor.connection_lost();
  link.gossip.rewind();
  // Reconnect at once; the monitor requests probes meanwhile.
  if (link.active()) link.next_beat = env_.now();
  arm(env_.now());
  if (on_lease_in_doubt_) on_lease_in_doubt_(id);
}

FailureDetector::Link& FailureDetector::link_to(const NodeId& id) {
  auto& link = links_[id];
  if (!link) link = std::make_unique<Link>(id, env_.now());
  return *link;
}

Duration FailureDetector::usual_period(const Link& link) const {
  if (link.partner) return std::min(options_.interval, options_.lease / 3);
  bool closely = link.watched && (link.nearest || topology() == Topology::all_to_all);
  return closely ? options_.interval : kRelaxedPeriods * options_.interval;
}

Duration FailureDetector::period_of(const Link& link) const {
  Duration usual = usual_period(link);
  return link.gossip.behind(directory_) ? std::min(usual, options_.interval) : usual;
}

void FailureDetector::arm(Instant at) {
  // Work that is already due is no sign of a delay.
  at = std::max(at, env_.now());
  if (stopped_ || (timer_ != kNoTimer && timer_at_ <= at)) return;
  env_.clock().cancel(timer_);
  timer_at_ = at;
  timer_ = env_.clock().call_at(at, [this] {
    timer_ = kNoTimer;
    tick();
  });
}

void FailureDetector::tick() {
  Instant now = env_.now();
  if (now - timer_at_ > options_.interval / kLateShare) {
    late_.add();
    env_.stay_awake();
    for (auto& [id, link] : links_) link->monitor.delayed(now, now - timer_at_, times_of(*link));
  }
  refute();
  if (selection_.due(now)) choose_links(now);
  bool urgent_gossip = std::exchange(urgent_gossip_, false);
  retry_dead(now);
  Instant next = env_.resting() ? env_.loop().rest().tick_from(next_retry_) : next_retry_;
  if (selection_.outdated()) next = std::min(next, now + options_.interval / 4);
  for (Link* link : active_) next = std::min(next, serve_link(*link, urgent_gossip, now));
  arm(std::max(next, now + std::min(options_.interval, options_.lease / 3) / 12));
}

// Does what is due and returns when to call again.
Instant FailureDetector::serve_link(Link& link, bool urgent_gossip, Instant now) {
  if (link.watched) check_member(link, now);
  if (urgent_gossip && now >= link.last_beat + options_.interval / kUrgentShare && link.gossip.behind(directory_))
    link.next_beat = now;
  if (due_at(link) <= now) beat(link, now);
  Instant next = due_at(link);
  if (link.watched) next = std::min(next, link.monitor.next_tick(now, times_of(link)));
  return next;
}

// One of the two nodes sends heartbeats and the other one responds; if the first is silent, the other one takes over.
// Partners need acknowledgements in both directions.
Instant FailureDetector::due_at(const Link& link) const {
  Duration period = period_of(link);
  if (link.partner && env_.resting())
    return env_.loop().rest().tick_from(link.last_beat + Duration(1), period + period / kLongerAtRestShare);
  Instant due = link.next_beat;
  // Changes may have been added since.
  if (link.last_beat != Instant()) due = std::min(due, link.last_beat + period);
  if (link.partner || link.calls_first(options_.self)) return due;
  return std::max(due, link.last_exchange + period * 3 / 2);
}

void FailureDetector::beat(Link& link, Instant now) {
  Duration period = period_of(link);
  link.next_beat += period;
  if (link.next_beat <= now) link.next_beat = now + period;
  // The groups must be awake before their election timeout.
  if (link.partner && liveness_.acknowledged(link.id) < link.last_beat) env_.stay_awake();
  link.last_beat = now;
  if (net::Channel* channel = peers_.connected(link.id, net::Purpose::control)) return send(link, *channel);
  if (link.connecting || env_.now() < link.connect_after) return;
  link.connecting = true;
  tasks_.spawn(connect_and_beat(link.id));
}

Task<void> FailureDetector::connect_and_beat(NodeId id) {
  auto member = directory_.find(id);
  net::Target target(id, member ? member->address : Address());
  Instant deadline = env_.now() + kConnectWithin;
  auto channel = co_await peers_.channel(std::move(target), net::Purpose::control, deadline);
  auto found = links_.find(id);
  if (found == links_.end()) co_return;
  Link& link = *found->second;
  link.connecting = false;
  if (channel.ok()) {
    if (!stopped_) send(link, **channel);
    co_return;
  }
  link.monitor.connection_lost();
  link.gossip.rewind();
  link.connect_after = env_.now() + options_.interval;
  arm(env_.now());
  // This class has its own retry interval.
  peers_.renew(id, net::Purpose::control, Error(Code::closed, "reconnecting"));
}

void FailureDetector::send(Link& link, net::Channel& channel) {
  auto free = std::find_if(link.beats.begin(), link.beats.end(), [](const auto& it) { return !it->attached(); });
  if (free == link.beats.end()) {
    if (link.beats.size() >= Link::kBeatsMax) return;  // no response to any: the timeout decides
    link.beats.push_back(std::make_unique<HeartbeatCall>(*this, link));
    free = std::prev(link.beats.end());
  }
  HeartbeatCall& beat = **free;
  beat.sent = env_.now();
  beat.boot_epoch = channel.peer().boot_epoch;
  net::HeartbeatRequest request{.gossip = message_for(link)};
  if (piggyback_ && link.partner) request.leaderships = piggyback_->leaderships_for(link.id);
  Status sent = channel.start<net::Heartbeat>(
      beat, request, kResponseIntervals * options_.interval + link.congestion.stall(beat.sent));
  if (!sent.ok()) return link.gossip.rewind();
  beats_.add();
}

// Called within the channel.
void FailureDetector::answered(HeartbeatCall& beat, Result<net::Reply<net::Heartbeat>> result) {
  Link& link = beat.link();
  if (stopped_) return;
  // A refusal counts, too. Otherwise two nodes could refuse each other for ever.
  if (result.ok() || result.is(Code::precondition_failed)) link.one_way.reset();
  if (!result.ok()) return link.gossip.rewind();
  Instant now = env_.now();
  net::HeartbeatResponse& response = result->response;
  if (!note_heard(link, beat.boot_epoch, now)) return;
  Duration took = now - beat.sent;
  round_trip_ += (took - round_trip_) / 16;
  if (peers_.is_distant(link.id)) link.congestion.add_round_trip(took, now);
  if (piggyback_ && !response.newer_terms.empty()) piggyback_->on_newer_terms(link.id, response.newer_terms);
  // If the list is incomplete, the acknowledgement does not extend the leases: a group that was left out would keep its
  // superseded leader. The listed groups step down, and the next acknowledgement lists others.
  const bool all_named = response.newer_terms.size() < kNewerTermsMax;
  if (all_named) liveness_.acknowledge(link.id, beat.boot_epoch, beat.sent);
  take_message(link, response.gossip);
}

Result<net::HeartbeatResponse> FailureDetector::serve(net::RequestContext& context, net::HeartbeatRequest& request) {
  const NodeId id = context.peer->id;
  if (stopped_) return Error(Code::busy, "this node is starting or shutting down");
  if (id.is_zero() || id == options_.self) return Error(Code::invalid_argument, "heartbeat without a valid sender");
  // A member that left may be returning.
  if (directory_.membership_state(id) == MembershipState::evicted)
    return Error(Code::permission_denied, "the sender was evicted from the cluster");
  if (!links_.contains(id) && links_.size() >= kHeartbeatLinksMax)
    return Error(Code::busy, "too many nodes exchange heartbeats with this one");
  net::HeartbeatResponse response;
  if (piggyback_) response.newer_terms = piggyback_->newer_terms_for(id);
  if (response.newer_terms.size() > kNewerTermsMax) response.newer_terms.resize(kNewerTermsMax);
  Instant now = env_.now();
  Link& link = link_to(id);
  // After a restart, its gossip may bring a new address.
  if (context.peer->boot_epoch > liveness_.boot_epoch(id)) link.one_way.reset();
  if (!link.partner && link.one_way.in_doubt() && now >= link.last_beat + options_.interval) beat(link, now);
  if ((link.partner || link.one_way.in_doubt()) && !link.one_way.detected()) {
    link.one_way.received(now, kResponseIntervals * options_.interval + link.congestion.stall(now));
    if (link.one_way.detected())
      env_.log().warn("members", "a member sends heartbeats but cannot be reached; check its firewall and address",
                      Field("member", directory_.name(id)));
  }
  if (link.one_way.detected()) {
    link.last_exchange = now;
    return Error(Code::precondition_failed, "the sender of the heartbeat cannot be reached");
  }
  if (!note_heard(link, context.peer->boot_epoch, now))
    return Error(Code::superseded, "heartbeat from before the sender's latest start");
  if (piggyback_ && request.leaderships) piggyback_->on_leaderships(id, *request.leaderships);
  take_message(link, request.gossip);
  response.gossip = message_for(link);
  liveness_.promise(id, now + options_.lease);
  return response;
}

bool FailureDetector::note_heard(Link& link, std::uint64_t boot_epoch, Instant now) {
  std::uint64_t before = liveness_.boot_epoch(link.id);
  if (!liveness_.note_heard(link.id, boot_epoch, now)) return false;
  link.monitor.heard(now);
  link.last_exchange = now;
  isolation_.contacted(link.id, now);
  if (before != 0 && boot_epoch != before) {
    link.gossip.reset();
    env_.stay_awake();
    if (on_lease_in_doubt_) on_lease_in_doubt_(link.id);
  }
  return true;
}

// Postpones changes for neighbours on the ring while many nodes join: random links spread them, and neighbours receive
// what they still lack once the directory is quiet. Changes of health and membership state are never postponed.
net::GossipMessage FailureDetector::message_for(Link& link) {
  Instant now = env_.now();
  bool neighbour = link.watched && !link.random && !link.partner;
  const bool postpones = topology() == Topology::ring && neighbour && now < last_change_ + kQuietFor &&
                         now > last_verdict_ + kVerdictsSpread;
  net::GossipMessage message;
  bool more = link.gossip.add_changes(directory_, options_.self, message, postpones);
  // On other links the peer sends the next heartbeat.
  if (more && link.active()) {
    link.next_beat = std::min(link.next_beat, env_.now() + options_.interval / kUrgentShare);
    arm(link.next_beat);
  }
  // The peer must learn what is reported about it, however old the report is.
  if (link.reported != Health::alive && link.reported_version != directory_.health_version(link.id))
    link.reported = Health::alive;
  Health known = directory_.unreachable(link.id) ? Health::alive : directory_.health(link.id);
  Health worst = std::max(known, link.reported);
  if (worst != Health::alive)
    if (auto peer = directory_.find(link.id)) {
      peer->health = worst;
      message.changed.push_back(std::move(*peer));
    }
  message.digest = directory_.digest();
  message.settings = settings_version_;
  message.key_epoch = key_epoch_;
  return message;
}

// Did this node just hear from the member, although the report says that it is not alive?
bool FailureDetector::contradicted(const Member& reported) {
  if (reported.health == Health::alive || directory_.health(reported.id) != Health::alive) return false;
  auto found = links_.find(reported.id);
  if (found == links_.end() || health_version_of(reported) != directory_.health_version(reported.id)) return false;
  Link& link = *found->second;
  link.one_way.doubt();
  bool hears = link.watched && link.monitor.state() == MemberMonitor::State::healthy &&
               env_.now() < link.monitor.heard_at() + period_of(link) * 3 / 2;
  if (!hears) return false;
  link.reported = std::max(link.reported, reported.health);
  link.reported_version = health_version_of(reported);
  return true;
}

// The heartbeat counts as a sign of life even if its changes are refused because a limit was reached.
void FailureDetector::take_message(Link& link, net::GossipMessage& message) {
  correct_reports(link.id, message.changed);
  Status taken = link.gossip.merge_changes(directory_, message);
  if (!taken.ok())
    env_.log().warn("members", "rejected invalid gossip", Field("from", directory_.name(link.id)),
                    Field("error", taken.error()));
  refute();
  notice_difference(link, message, env_.now());
  bool behind = message.settings > settings_version_ || message.key_epoch > key_epoch_;
  if (behind && on_outdated_) on_outdated_(link.id);
}

// Removes state of links that have been unused for long.
void FailureDetector::remove_idle(Instant now) {
  for (auto& [id, link] : links_) {
    if (link->active()) continue;
    net::Channel* channel = peers_.connected(id, net::Purpose::control);
    if (channel && now > channel->last_used() + kCloseIdleAfter) peers_.close_if_idle(net::Target(id, Address()));
  }
  auto idle = [&](const auto& item) {
    const Link& link = *item.second;
    auto attached = [](const auto& beat) { return beat->attached(); };
    return !link.active() && !link.connecting && now > link.last_exchange + kForgetLink &&
           std::none_of(link.beats.begin(), link.beats.end(), attached);
  };
  std::erase_if(links_, idle);
  isolation_.forget_old(now);
  liveness_.forget_silent(now - kForgetLiveness, now);
}

std::size_t FailureDetector::memory() const {
  std::size_t bytes = sizeof *this;
  for (const auto& [id, link] : links_) bytes += sizeof(Link) + link->beats.size() * sizeof(HeartbeatCall) + 64;
  return bytes + liveness_.size() * 96;
}

}  // namespace vnetfs::dht
