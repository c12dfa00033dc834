#include "dht/heartbeat/gossip_cursor.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {
// Is `a` before `b`? Positions wrap around.
bool before(std::uint32_t a, std::uint32_t b) { return static_cast<std::int32_t>(b - a) > 0; }
}  // namespace

void GossipCursor::reset() {
  started_ = introduced_ = confirmed_once_ = lost_ = false;
  received_ = 0;
  skipped_.clear();
}

void GossipCursor::rewind() {
  sent_ = confirmed_;
  lost_ = true;
  if (!confirmed_once_) introduced_ = false;
}

void GossipCursor::start_here(const MemberDirectory& directory) {
  if (started_) return;
  started_ = true;
  sent_ = confirmed_ = directory.position();
  skipped_.clear();
}

void GossipCursor::all_known(const MemberDirectory& directory) {
  if (!started_) return;
  sent_ = confirmed_ = directory.position();
  must_compare_ = false;
  skipped_.clear();
}

bool GossipCursor::add_changes(const MemberDirectory& directory, const NodeId& self, net::GossipMessage& message,
                               bool sparing) {
  message.received = received_;
  message.lost = lost_;
  // Earlier changes are left to the comparison of digests.
  start_here(directory);
  if (!introduced_) {
    introduced_ = true;
    if (auto member = directory.find(self)) message.changed.push_back(*member);
  }
  if (sparing && directory.position() - sent_ > kManyChanges) {
    message.position = sent_;
    return false;
  }
  if (before(sent_, directory.oldest_position())) {
    must_compare_ = true;
    sent_ = directory.oldest_position();
  }
  std::size_t bytes = 0;
  bool more = false;
  auto passed = skipped_.begin();
  auto add = [&](std::size_t index, std::uint32_t position) {
    while (passed != skipped_.end() && before(*passed, position)) ++passed;
    if (passed != skipped_.end() && *passed == position) return true;
    Member member = directory.at(index);
    bytes += encode(member).size();
    more = bytes > kChangesBytesMax;
    if (more) return false;
    message.changed.push_back(std::move(member));
    sent_ = position;
    return true;
  };
  directory.changed_since(sent_, add);
  if (!more) sent_ = directory.position();
  forget_skipped();
  message.position = sent_;
  return more;
}

Status GossipCursor::merge_changes(MemberDirectory& directory, const net::GossipMessage& message) {
  lost_ = false;
  if (message.received != 0 && started_) {
    confirmed_once_ = true;
    if (before(confirmed_, message.received) && !before(sent_, message.received)) confirmed_ = message.received;
  }
  if (message.lost) sent_ = confirmed_;
  received_ = message.position;
  Status status;
  for (const Member& member : message.changed) {
    auto merged = directory.merge(member);
    if (merged.ok() && merged->exact) skip(directory, member.id);
    if (!merged.ok() && status.ok()) status = std::move(merged).error();
  }
  return status;
}

// The peer sent this change itself.
void GossipCursor::skip(const MemberDirectory& directory, const NodeId& id) {
  std::uint32_t position = directory.last_change(id);
  if (!before(sent_, position) || skipped_.size() >= kSkippedMax) return;
  auto at = skipped_.end();
  while (at != skipped_.begin() && before(position, *std::prev(at))) --at;
  if (at == skipped_.begin() || *std::prev(at) != position) skipped_.insert(at, position);
}

// Positions up to sent_ are no longer needed; usually that is all of them.
void GossipCursor::forget_skipped() {
  auto first = std::find_if(skipped_.begin(), skipped_.end(), [this](std::uint32_t it) { return before(sent_, it); });
  if (first == skipped_.end()) {
    skipped_ = std::vector<std::uint32_t>();
  } else {
    skipped_.erase(skipped_.begin(), first);
  }
}

}  // namespace vnetfs::dht
