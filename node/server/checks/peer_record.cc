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
// When all disks have become slow, the occasional stall that each has can last for so many ordinary calls, within
// limits.
constexpr int kCallsInStall = 40;
constexpr Duration kShortStall = seconds(4), kLongStall = seconds(12), kStallWeight = seconds(2);
// Responses that are all late need only outnumber the late ones of the reference by so many.
constexpr int kLateInARowMore = 4;
// A starved process waits for a processor for so much of a second, and so much longer than it runs. A busy one runs.
constexpr Duration kStarvedWaitingMin = milliseconds(200);
constexpr int kStarvedTimesRunning = 5;
// A link that carries at least so many bytes a second, and a multiple of the reference's, may just be full.
constexpr std::uint64_t kBusyLinkBytesMin = 100'000, kBusyLinkTimesReference = 2, kBurstTimesReference = 5;
constexpr Duration kTrafficWindow = seconds(4);
// A burst may be reported so long after it has begun: members measure their traffic every one or two seconds.
constexpr Duration kTrafficLag = seconds(3);

// Falls within seconds, and rises within minutes.
void follow_usual(Duration& usual, Duration time) {
  if (usual == Duration(0)) usual = time;
  if (time < kTimesUsual * usual) usual += (time - usual) / (time < usual ? 4 : 256);
}

bool is_late(const CheckResult& result, Duration usual) {
  return result.response > std::max(kSlowResponseMin, kTimesUsual * usual);
}

bool is_busier(const MachineTraffic& own, std::uint64_t times, const MachineTraffic& other) {
  return own.bytes_sent > std::max(kBusyLinkBytesMin, times * other.bytes_sent) ||
         own.bytes_received > std::max(kBusyLinkBytesMin, times * other.bytes_received);
}

}  // namespace

void PeerRecord::add(const CheckResult& result, Instant now) {
  while (!checks_.empty() && checks_.front().at + kCheckWindow < now) checks_.pop_front();
  checks_.push_back({.at = now, .result = result});
  if (result.outcome != CheckOutcome::silent) heard_ = now;
  auto recent_response = [now](const Check& each) {
    return each.result.outcome == CheckOutcome::completed && now <= each.at + kTrafficWindow;
  };
  if (std::ranges::none_of(checks_, recent_response)) latest_traffic_ = {};
  if (result.outcome != CheckOutcome::completed) return;
  if (result.delayed) delayed_ = now;
  latest_traffic_ = result.traffic;
  follow_usual(usual_response_, result.response);
  if (!result.fault) follow_usual(usual_disk_, result.disk);
}

// The mean covers occasional delays, and the latest time one that has just begun.
Duration PeerRecord::level(Duration CheckResult::* time) const {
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

bool PeerRecord::reports_burst(const PeerRecord& reference) const {
  return is_busier(latest_traffic_, kBurstTimesReference, reference.traffic());
}

// A link that is full all the time delays every response, unlike one that loses packets.
bool PeerRecord::link_may_be_full(const PeerRecord& reference) const {
  if (delays_are_sporadic()) return reports_burst(reference);
  return is_busier(latest_traffic_, kBusyLinkTimesReference, reference.traffic());
}

bool PeerRecord::delays_are_sporadic() const {
  auto late = [this](const Check& each) { return is_late(each.result, usual_response_); };
  return !std::all_of(std::ranges::find_if(checks_, late), checks_.end(), late);
}

std::ptrdiff_t PeerRecord::late_responses() const {
  return std::ranges::count_if(checks_, [this](const Check& each) { return is_late(each.result, usual_response_); });
}

bool PeerRecord::disk_has_slowed() const {
  return level(&CheckResult::disk) > std::max(kSlowDiskMin, kTimesUsual * usual_disk_);
}

std::optional<net::Impairment> PeerRecord::judge(const CheckResult& result, const PeerRecord& reference) const {
  auto limit = [&reference](Duration least, Duration usual, Duration CheckResult::* time) {
    return std::max({least, kTimesUsual * usual, kTimesReference * reference.level(time)});
  };
  if (result.outcome == CheckOutcome::no_connection) return net::Impairment::unreachable;
  if (result.fault && !reference.checks_.back().result.fault) return result.fault;
  const bool answered = result.outcome == CheckOutcome::completed;
  const Duration slow = limit(kSlowResponseMin, answered ? usual_response_ : Duration(0), &CheckResult::response);
  if (result.response > slow && (result.delayed || !link_may_be_full(reference))) return net::Impairment::network;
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

// This excuses no member whose own timers are late.
void PeerRecord::excuse_delays(Instant since) {
  if (delayed_ && *delayed_ >= since) return;
  for (Check& check : checks_)
    if (check.at >= since && check.failure == net::Impairment::network) check.failure.reset();
}

bool PeerRecord::judge_latest(const PeerRecord& reference, Duration round) {
  // The fault may be that of this node.
  if (reference.checks_.back().result.outcome != CheckOutcome::completed) return false;
  Check& check = checks_.back();
  if (check.result.outcome == CheckOutcome::silent) {
    note_outage(check.at);
    return false;
  }
  if (check.result.outcome == CheckOutcome::completed && reports_burst(reference))
    excuse_delays(check.at - kTrafficLag);
  check.failure = judge(check.result, reference);
  check.weight = round;
  if (check.failure == net::Impairment::slow_disk && reference.disk_has_slowed()) {
    // However long a stall may be, its checks add up to the same weight, which is too little for a verdict.
    const Duration stall = std::clamp(kCallsInStall * reference.level(&CheckResult::disk), kShortStall, kLongStall);
    if (check.result.disk < stall) check.weight = round * (100 * kStallWeight / stall) / 100;
  }
  return check.failure.has_value();
}

bool PeerRecord::compare(const PeerRecord& reference, Duration round) {
  const bool failed = judge_latest(reference, round);
  // Lost packets delay only some responses, so one round says little. If that happens to the reference, too, the whole
  // network loses them.
  const std::ptrdiff_t there = reference.late_responses();
  const std::ptrdiff_t telling = delays_are_sporadic() ? kTimesReference * there : there + kLateInARowMore;
  if (there > 0 && late_responses() < telling) excuse_delays(checks_.front().at);
  return failed;
}

std::optional<net::Impairment> PeerRecord::failure(Instant now, Standing standing) const {
  auto within = [now](const std::optional<Instant>& at, Duration window) { return at && now < *at + window; };
  std::map<net::Impairment, Duration> by_cause;
  Duration failed{0};
  bool connected = false;
  for (const Check& check : checks_) {
    connected = connected || check.result.outcome <= CheckOutcome::unanswered;
    if (!check.failure) continue;
    by_cause[*check.failure] += check.weight;
    failed += check.weight;
  }
  const bool delayed = within(delayed_, kCheckWindow);
  // Lost packets can stall the connection to one observer for long, and hardly delay that to the other.
  const bool seconded =
      standing == Standing::suspected && !delayed && by_cause[net::Impairment::network] >= kFailedToRemain;
  net::Impairment cause = net::Impairment::network;
  if (failed >= (standing == Standing::impaired ? kFailedToRemain : kFailedToBegin)) {
    cause = std::ranges::max_element(by_cause, {}, [](const auto& entry) { return entry.second; })->first;
  } else if (!seconded && !within(earlier_outage_, kOutageWindow)) {
    return std::nullopt;
  }
  if (cause == net::Impairment::unreachable && connected) cause = net::Impairment::network;
  return cause == net::Impairment::network && delayed ? net::Impairment::processor : cause;
}

}  // namespace vnetfs::node
