#include "tests/sim/link.h"

#include <algorithm>
#include <utility>

#include "tests/sim/fabric.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {
// The longest delay between the end of a cut and a retransmission.
constexpr Duration kRetransmitMax = seconds(3);
constexpr Duration kRetransmitMin = milliseconds(200);
constexpr Duration kLoopback = microseconds(10);
}  // namespace

Delivery::~Delivery() { cancel(); }

void Delivery::cancel() {
  if (armed()) link_->fabric_.world().event_queue().disarm(*this);
  if (held_) std::erase(link_->held_, this);
  held_ = false;
}

void Delivery::send(Link& link, Duration at) {
  cancel();
  link_ = &link;
  link.fabric_.world().event_queue().arm(*this, at);
}

void Delivery::fire() {
  if (link_->carries(bytes())) {
    arrive();
    return;
  }
  held_ = true;
  held_since_ = link_->fabric_.world().now();
  link_->held_.push_back(this);
  on_held();
}

bool Link::open() const { return !cut_ && !clogged_ && to_.powered(); }

bool Link::carries(std::size_t bytes) const {
  auto drops = [bytes](const MachineFaults& end) {
    return end.link_down || (end.packet_max > 0 && bytes > end.packet_max);
  };
  return open() && (&from_ == &to_ || !(drops(from_.faults()) || drops(to_.faults())));
}

// The delay of a segment by lost packets. As in TCP, the timeout doubles with each loss.
Duration Link::retransmissions() {
  const double loss = std::max(from_.faults().packet_loss, to_.faults().packet_loss);
  Duration delay{0};
  while (loss > 0 && delay < kRetransmitMax && fabric_.dice().chance(loss)) delay += delay + kRetransmitMin;
  return delay;
}

void Link::set_cut(bool cut) {
  cut_ = cut;
  deliver_held();
}

void Link::set_clogged(bool clogged) {
  clogged_ = clogged;
  deliver_held();
}

void Link::set_speed(Duration extra_delay, std::uint64_t bytes_per_second) {
  extra_delay_ = extra_delay;
  bytes_per_second_ = bytes_per_second;
}

Duration Link::arrival(std::size_t bytes) {
  const NetworkOptions& options = fabric_.options();
  Duration now = fabric_.world().now();
  if (&from_ == &to_) return now + kLoopback;
  std::uint64_t speed = bytes_per_second_ ? bytes_per_second_ : options.bytes_per_second;
  if (speed > 0) {
    auto transfer = static_cast<Duration::rep>(bytes * 1'000'000'000 / speed);
    now = busy_until_ = std::max(busy_until_, now) + Duration(transfer);
  }
  if (Bottleneck* line = bottleneck_) {
    line->bytes += bytes;
    line->busy_until = std::max(line->busy_until, now) + Duration(bytes * 1'000'000'000 / line->bytes_per_second);
    now = line->busy_until + line->delay;
  }
  now += retransmissions();
  return now + extra_delay_ + options.latency.sample(fabric_.dice());
}

void Link::deliver_held() {
  if (!open()) return;
  World& world = fabric_.world();
  for (Delivery* delivery : std::exchange(held_, {})) {
    delivery->held_ = false;
    // The longer a sender has waited, the less often it retries.
    Duration waited = std::min(world.now() - delivery->held_since_, kRetransmitMax);
    world.event_queue().arm(*delivery, world.now() + fabric_.dice().between(Duration(0), waited));
  }
}

}  // namespace vnetfs::sim
