// The latest samples of a node's activity, in intervals of one length. Pure: the caller passes the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "net/messages/status.h"

namespace vnetfs::node {

class History {
 public:
  // Intervals begin at multiples of `step_s`, so that those of all nodes can be added.
  History(std::uint32_t step_s, std::size_t samples_max) : step_s_(step_s), samples_max_(samples_max) {}

  // Adds a measurement to the interval that contains its time. If the clock was set back, later samples are dropped.
  void record(net::HistorySample measured);
  net::HistoryReport report() const;

 private:
  const std::uint32_t step_s_;
  const std::size_t samples_max_;
  std::deque<net::HistorySample> samples_;  // in order of time
};

// Adds the report of another node. The sum keeps as many of the latest samples as the longer of the two.
void add_history(net::HistoryReport& sum, const net::HistoryReport& other);

}  // namespace vnetfs::node
