#include "node/server/admin/history_service.h"

#include <algorithm>
#include <map>
#include <utility>

#include "node/server/throttle/client_metrics.h"

namespace vnetfs::node {
namespace {

void add_activity(net::HistorySample& sum, const net::HistorySample& one) {
  sum.bytes_received += one.bytes_received;
  sum.bytes_sent += one.bytes_sent;
  sum.requests += one.requests;
  sum.requests_us += one.requests_us;
  sum.bytes_copied += one.bytes_copied;
}

constexpr std::uint32_t kHourStepS = 10, kDayStepS = 300;
constexpr std::size_t kHourSamples = 3600 / kHourStepS, kDaySamples = 86'400 / kDayStepS;

}  // namespace

void History::record(net::HistorySample measured) {
  const std::int64_t begin = measured.time_s - measured.time_s % step_s_;
  const std::int64_t too_old = begin - static_cast<std::int64_t>(samples_max_ * step_s_);
  std::erase_if(samples_, [&](const net::HistorySample& one) { return one.time_s > begin || one.time_s <= too_old; });
  if (samples_.empty() || samples_.back().time_s != begin) samples_.emplace_back().time_s = begin;
  net::HistorySample& sample = samples_.back();
  add_activity(sample, measured);
  sample.seconds += measured.seconds;
  sample.used = measured.used;
  sample.capacity = measured.capacity;
  sample.chunks_under = std::max(sample.chunks_under, measured.chunks_under);
}

net::HistoryReport History::report() const {
  return {.step_s = step_s_, .samples = {samples_.begin(), samples_.end()}};
}

void add_history(net::HistoryReport& sum, const net::HistoryReport& other) {
  if (sum.step_s == 0) sum.step_s = other.step_s;
  if (other.step_s != sum.step_s) return;
  std::map<std::int64_t, net::HistorySample> by_time;
  for (const net::HistorySample& one : sum.samples) by_time[one.time_s] = one;
  for (const net::HistorySample& one : other.samples) {
    net::HistorySample& sample = by_time[one.time_s];
    add_activity(sample, one);
    sample.time_s = one.time_s;
    sample.seconds = std::max(sample.seconds, one.seconds);
    sample.used += one.used;
    sample.capacity += one.capacity;
    sample.chunks_under += one.chunks_under;
  }
  while (by_time.size() > std::max(sum.samples.size(), other.samples.size())) by_time.erase(by_time.begin());
  sum.samples.clear();
  for (const auto& [time, sample] : by_time) sum.samples.push_back(sample);
}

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
  net::HistorySample sample{.bytes_received = increase(counted_.bytes_received, clients.received.value()),
                            .bytes_sent = increase(counted_.bytes_sent, clients.sent.value()),
                            .requests = increase(counted_.requests, clients.requests.count()),
                            .requests_us = increase(counted_.requests_us, clients.requests.sum() / 1000),
                            .bytes_copied = increase(counted_.bytes_copied, copied_bytes(env_.metrics()).value())};
  const net::NodeReport node = sources_.node();
  sample.used = node.used;
  sample.capacity = node.capacity;
  sample.chunks_under = sources_.chunks_under();
  return sample;
}

}  // namespace vnetfs::node
