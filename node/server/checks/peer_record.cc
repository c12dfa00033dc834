#include "node/server/checks/peer_record.h"

#include <algorithm>
#include <map>

#include "node/server/disks/disk_probe.h"

namespace vnetfs::node {

namespace {

using CheckOutcome = CheckResult::Outcome;

// A member becomes impaired if it has failed for so much of the window, and remains so with less.
constexpr Duration kCheckWindow = seconds(8), kFailedToBegin = seconds(3), kFailedToRemain = seconds(1);
// One outage is left to the failure detector. A second one within this time makes a member impaired.
constexpr Duration kOutageWindow = seconds(20);
// Slow means slower than all three: a fixed time, a multiple of the member's usual time, and one of the reference's.
constexpr Duration kSlowResponseMin = milliseconds(100);
constexpr int kTimesUsual = 10, kTimesReference = 5;
// The usual time of a disk is capped at this, to detect one that is slow from the first check on.
constexpr Duration kUsualDiskMax = milliseconds(50);
// A starved process waits for a processor for so much of a second, and so much longer than it runs. A busy one runs.
constexpr Duration kStarvedWaitingMin = milliseconds(200);
constexpr int kStarvedTimesRunning = 5;
// A link that carries at least so many bytes a second, and a multiple of the reference's, may just be full.
constexpr std::uint64_t kBusyLinkBytesMin = 100'000, kBusyLinkTimesReference = 2;
constexpr Duration kTrafficWindow = seconds(4);

// Falls within seconds, and rises within minutes.
void follow_usual(Duration& usual, Duration time) {
  if (usual == Duration(0)) usual = time;
  if (time < kTimesUsual * usual) usual += (time - usual) / (time < usual ? 4 : 256);
}

bool is_late(const CheckResult& result, Duration usual) {
  return result.response > std::max(kSlowResponseMin, kTimesUsual * usual);
}

}  // namespace

void PeerRecord::add(const CheckResult& result, Instant now) {
  while (!checks_.empty() && checks_.front().at + kCheckWindow < now) checks_.pop_front();
  checks_.push_back({.at = now, .result = result});
  if (result.outcome != CheckOutcome::silent) heard_ = now;
  if (result.outcome != CheckOutcome::completed) return;
  if (result.delayed) delayed_ = now;
  follow_usual(usual_response_, result.response);
  if (!result.fault) follow_usual(usual_disk_, result.disk);
}

// The mean covers occasional delays, and the latest time one that has just begun.
Duration PeerRecord::level(Duration CheckResult::*time) const {
  Duration sum{0};
  for (const Check& check : checks_) sum += check.result.*time;
  return std::max<Duration>(sum / std::ssize(checks_), checks_.back().result.*time);
}

MachineTraffic PeerRecord::traffic() const {
  MachineTraffic sum;
  std::uint64_t count = 0;
  for (const Check& check : checks_) {
    if (check.result.outcome != CheckOutcome::completed || check.at + kTrafficWindow < checks_.back().at) continue;
    sum.bytes_received += check.result.traffic.bytes_received;
    sum.bytes_sent += check.result.traffic.bytes_sent;
    ++count;
  }
  return count == 0 ? sum : MachineTraffic{sum.bytes_received / count, sum.bytes_sent / count};
}

bool PeerRecord::has_busier_link(const PeerRecord& reference) const {
  const MachineTraffic own = traffic(), other = reference.traffic();
  return own.bytes_sent > std::max(kBusyLinkBytesMin, kBusyLinkTimesReference * other.bytes_sent) ||
         own.bytes_received > std::max(kBusyLinkBytesMin, kBusyLinkTimesReference * other.bytes_received);
}

std::optional<net::Impairment> PeerRecord::judge(const CheckResult& result, const PeerRecord& reference) const {
  auto limit = [&reference](Duration least, Duration usual, Duration CheckResult::*time) {
    return std::max({least, kTimesUsual * usual, kTimesReference * reference.level(time)});
  };
  if (result.outcome == CheckOutcome::no_connection) return net::Impairment::unreachable;
  if (result.fault && !reference.checks_.back().result.fault) return result.fault;
  const bool answered = result.outcome == CheckOutcome::completed;
  const Duration slow = limit(kSlowResponseMin, answered ? usual_response_ : Duration(0), &CheckResult::response);
  if (result.response > slow && (result.delayed || !has_busier_link(reference))) return net::Impairment::network;
  const Duration starved = std::max(kStarvedWaitingMin, kStarvedTimesRunning * result.running);
  if (result.waiting > limit(starved, Duration(0), &CheckResult::waiting)) return net::Impairment::processor;
  // A busy process also takes longer to notice that its disk has finished.
  const Duration disk = result.disk - std::max(Duration(0), 2 * (result.response - usual_response_));
  if (disk > limit(kSlowDiskMin, std::min(usual_disk_, kUsualDiskMax), &CheckResult::disk))
    return net::Impairment::slow_disk;
  return std::nullopt;
}

void PeerRecord::note_outage(Instant now) {
  if (!heard_) return;
  if (outage_ && *heard_ > *outage_) earlier_outage_ = outage_;
  outage_ = now;
}

// Lost packets delay only some responses, so one round says little. If that happens to the reference, too, the whole
// network loses them. This excuses no member whose responses are all late, or whose own timers are.
void PeerRecord::excuse_common_losses(const PeerRecord& reference) {
  auto late = [this](const Check& each) { return is_late(each.result, usual_response_); };
  auto late_there = [&reference](const Check& each) { return is_late(each.result, reference.usual_response_); };
  const bool sporadic = !std::all_of(std::ranges::find_if(checks_, late), checks_.end(), late);
  const bool common =
      std::ranges::count_if(checks_, late) < kTimesReference * std::ranges::count_if(reference.checks_, late_there);
  if (!sporadic || !common || (delayed_ && *delayed_ >= checks_.front().at)) return;
  for (Check& check : checks_)
    if (check.failure == net::Impairment::network) check.failure.reset();
}

bool PeerRecord::compare(const PeerRecord& reference, Duration round) {
  excuse_common_losses(reference);
  // The fault may be that of this node.
  if (reference.checks_.back().result.outcome != CheckOutcome::completed) return false;
  Check& check = checks_.back();
  if (check.result.outcome == CheckOutcome::silent) {
    note_outage(check.at);
    return false;
  }
  check.failure = judge(check.result, reference);
  check.round = round;
  return check.failure.has_value();
}

std::optional<net::Impairment> PeerRecord::failure(Instant now, bool impaired) const {
  auto within = [now](const std::optional<Instant>& at, Duration window) { return at && now < *at + window; };
  std::map<net::Impairment, Duration> by_cause;
  Duration failed{0};
  bool connected = false;
  for (const Check& check : checks_) {
    connected = connected || check.result.outcome <= CheckOutcome::unanswered;
    if (!check.failure) continue;
    by_cause[*check.failure] += check.round;
    failed += check.round;
  }
  net::Impairment cause = net::Impairment::network;
  if (failed >= (impaired ? kFailedToRemain : kFailedToBegin)) {
    cause = std::ranges::max_element(by_cause, {}, [](const auto& entry) { return entry.second; })->first;
  } else if (!within(earlier_outage_, kOutageWindow)) {
    return std::nullopt;
  }
  if (cause == net::Impairment::unreachable && connected) cause = net::Impairment::network;
  return cause == net::Impairment::network && within(delayed_, kCheckWindow) ? net::Impairment::processor : cause;
}

}  // namespace vnetfs::node
