#include "node/server/admin/history.h"

#include <algorithm>
#include <map>

namespace vnetfs::node {

namespace {

void add_activity(net::HistorySample& sum, const net::HistorySample& one) {
  sum.bytes_received += one.bytes_received;
  sum.bytes_sent += one.bytes_sent;
  sum.requests += one.requests;
  sum.requests_us += one.requests_us;
  sum.bytes_copied += one.bytes_copied;
}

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

}  // namespace vnetfs::node
