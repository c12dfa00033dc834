#include "node/server/admin/history_service.h"

#include <utility>

#include "node/model/access/chunk_tokens.h"
#include "node/server/throttle/client_metrics.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kHourStepS = 10, kDayStepS = 300;
constexpr std::size_t kHourSamples = 3600 / kHourStepS, kDaySamples = 86'400 / kDayStepS;

}  // namespace

HistoryService::HistoryService(Env& env, StatusService& status, Sources sources)
    : env_(env),
      sources_(std::move(sources)),
      hour_(kHourStepS, kHourSamples),
      day_(kDayStepS, kDaySamples),
      tasks_(env.loop()) {
  status.provide(net::status::kLastHour, [this](auto& report) { report.history = hour_.report(); });
  status.provide(net::status::kLastDay, [this](auto& report) { report.history = day_.report(); });
}

Task<void> HistoryService::run() {
  constexpr Duration kStep = seconds(kHourStepS);
  while (true) {
    const Duration now = env_.clock().wall_now().time_since_epoch();
    Duration left = kStep - now % kStep;
    // The timer may end a moment before the wall clock reaches the next interval.
    if (left < seconds(1)) left += kStep;
    Status slept = co_await sleep_for(env_, left);
    if (!slept.ok()) co_return;
    net::HistorySample sample = measure();
    sample.time_s = (now + left - kStep) / seconds(1);
    sample.seconds = static_cast<std::uint32_t>((left + milliseconds(500)) / seconds(1));
    hour_.record(sample);
    day_.record(sample);
  }
}

net::HistorySample HistoryService::measure() {
  auto increase = [](std::uint64_t& before, std::uint64_t now) { return now - std::exchange(before, now); };
  const ClientMetrics clients(env_.metrics());
  net::HistorySample sample;
  sample.bytes_received = increase(counted_.bytes_received, clients.received.value());
  sample.bytes_sent = increase(counted_.bytes_sent, clients.sent.value());
  sample.requests = increase(counted_.requests, clients.requests.count());
  sample.requests_us = increase(counted_.requests_us, clients.requests.sum() / 1000);
  sample.bytes_copied = increase(counted_.bytes_copied, copied_bytes(env_.metrics()).value());
  const net::NodeReport node = sources_.node();
  sample.used = node.used;
  sample.capacity = node.capacity;
  sample.chunks_under = sources_.chunks_under();
  return sample;
}

}  // namespace vnetfs::node
