// Reactions to changes of the member directory, and to comparisons with the directories of others.
#include <algorithm>

#include "dht/heartbeat/failure_detector.h"
#include "dht/heartbeat/heartbeat_link.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kDiffersLong = seconds(30);
}  // namespace

void FailureDetector::changed(const Member& now, const MemberChange& change) {
  if (now.id == options_.self && now.health != Health::alive) refute_ = true;
  last_change_ = env_.now();
  env_.stay_awake();
  if (change.returned) isolation_.member_returned(now.id, env_.now());
  auto link = links_.find(now.id);
  // Silence in the previous incarnation does not count.
  if (change.new_incarnation && link != links_.end()) {
    MemberMonitor& monitor = link->second->monitor;
    change.restarted ? monitor.restart(env_.now()) : monitor.refuted(env_.now(), times_of(*link->second));
  }
  bool linked = link != links_.end() && link->second->active();
  bool concerns = change.added || change.health || change.decision;
  if (concerns && (linked || selection_.may_select(now.id))) choose_soon();
  if (change.address && link != links_.end()) {
    link->second->connect_after = Instant();
    link->second->next_beat = std::min(link->second->next_beat, env_.now());
  }
  // Deaths, refutations and membership decisions must spread quickly; a new member can wait for the next heartbeat.
  if (!change.health && !change.decision) return;
  last_verdict_ = env_.now();
  urgent_gossip_ = true;
  arm(env_.now() + options_.interval / 12);
}

void FailureDetector::choose_soon() {
  selection_.invalidate();
  if (!stopped_) arm(env_.now() + options_.interval / 4);
}

void FailureDetector::choose_links(Instant now) {
  PeerSelection::Selected selected = selection_.select(now);
  for (auto& [id, link] : links_) {
    if (link->watched && !selected.watched.contains(id)) link->watched = false;
    link->random = false;
    link->partner = false;
    link->nearest = selected.nearest.contains(id);
  }
  auto begin = [&](Link& link) {
    link.next_beat = now + Duration(env_.random().below(static_cast<std::uint64_t>(period_of(link).count())));
  };
  for (const NodeId& id : selected.watched) {
    Link& link = link_to(id);
    link.partner = selection_.is_partner(id);
    link.nearest = selected.nearest.contains(id);
    if (link.watched) continue;
    link.watched = true;
    link.monitor.restart(now);
    begin(link);
  }
  for (const NodeId& id : selected.random) {
    Link& link = link_to(id);
    link.random = true;
    if (selected.drawn.contains(id) && !link.watched) begin(link);
  }
  active_.clear();
  for (auto& [id, link] : links_)
    if (link->active()) active_.push_back(link.get());
}

void FailureDetector::notice_difference(Link& link, const net::GossipMessage& message, Instant now) {
  if (message.digest == directory_.digest()) {
    link.differs_since = Instant();
    link.gossip.all_known(directory_);
    return;
  }
  if (link.differs_since == Instant()) link.differs_since = now;
  bool quiet = now > last_change_ + kQuietFor && now > link.differs_since + kQuietFor;
  bool long_enough = now > link.differs_since + kDiffersLong;
  if (!comparison_.may_start(now) || (!quiet && !long_enough && !link.gossip.must_compare())) return;
  link.gossip.compared();
  comparison_.start(link.id);
}

// Corrects received statements before they are merged: ignores reports that contradict this node's own observation, and
// downgrades verdicts of recently isolated members to suspicions, which can be refuted.
void FailureDetector::correct_reports(const NodeId& from, std::vector<Member>& reports) {
  const bool doubtful = !reports.empty() && isolation_.was_isolated(from, env_.now());
  for (Member& member : reports) {
    if (contradicted(member)) member.health = Health::alive;
    if (doubtful && member.health == Health::dead && directory_.health(member.id) != Health::dead)
      member.health = Health::suspect;
  }
}

void FailureDetector::peer_answered(const NodeId& peer) {
  if (!stopped_ && selection_.add_random(peer)) choose_soon();
}

void FailureDetector::comparison_complete() {
  selection_.directory_complete();
  if (selection_.outdated()) choose_soon();
}

void FailureDetector::peer_compares(const NodeId& peer) {
  if (!links_.contains(peer) && links_.size() >= kHeartbeatLinksMax) return;
  Link& link = link_to(peer);
  link.gossip.start_here(directory_);
  link.last_exchange = env_.now();
}

void FailureDetector::comparison_ended(const NodeId& peer) {
  auto found = links_.find(peer);
  if (found != links_.end()) found->second->differs_since = Instant();
}

}  // namespace vnetfs::dht
