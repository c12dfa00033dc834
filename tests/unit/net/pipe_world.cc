#include "tests/unit/net/pipe_world.h"

#include <algorithm>

namespace vnetfs::net::test {

TimerId SteppedClock::call_at(Instant at, std::move_only_function<void()> action) {
  ++timers_set;
  timers_.emplace(std::make_pair(at, ++last_), std::move(action));
  return last_;
}

void SteppedClock::cancel(TimerId timer) {
  std::erase_if(timers_, [timer](const auto& entry) { return entry.first.second == timer; });
}

void SteppedClock::advance(Duration by, const std::function<void()>& run_until_idle) {
  Instant end = now_ + by;
  run_until_idle();
  while (!timers_.empty() && timers_.begin()->first.first <= end) {
    auto due = timers_.extract(timers_.begin());
    now_ = std::max(now_, due.key().first);
    due.mapped()();
    run_until_idle();
  }
  now_ = end;
}

void SteppedClock::oversleep(Duration by) {
  now_ += by;
  while (!timers_.empty() && timers_.begin()->first.first <= now_) {
    auto due = timers_.extract(timers_.begin());
    due.mapped()();
  }
}

PipeWorld::~PipeWorld() {
  tasks.cancel();
  for (int i = 0; i < 100 && tasks.size() > 0; ++i) {
    run_until_idle();
    advance(seconds(1));
  }
}

void PipeWorld::run_until_idle() {
  context_.restart();
  context_.poll();
}

namespace {
PeerInfo peer_with(Role role, std::uint16_t version) {
  PeerInfo peer;
  peer.role = role;
  peer.version = version;
  return peer;
}
}  // namespace

RunningChannel::RunningChannel(PipeWorld& world, NetworkContext& net_context, std::unique_ptr<Connection> connection,
                               Role peer_role, std::uint16_t version)
    : RunningChannel(world, net_context, std::move(connection), peer_with(peer_role, version)) {}

RunningChannel::RunningChannel(PipeWorld& world, NetworkContext& net_context, std::unique_ptr<Connection> connection,
                               PeerInfo peer)
    : world_(world) {
  peer.address = connection->peer();
  channel_ = std::make_unique<Channel>(net_context, AuthenticatedConnection(std::move(connection), std::move(peer)));
  world.tasks.spawn(live(*channel_, ended_));
}

RunningChannel::~RunningChannel() {
  channel_->close(Error(Code::closed, "the test has ended"));
  world_.advance(2 * kLinger);
  CHECK(ended_);
}

Task<void> RunningChannel::live(Channel& channel, bool& ended) {
  co_await channel.run();
  ended = true;
}

}  // namespace vnetfs::net::test
