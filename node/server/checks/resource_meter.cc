#include "node/server/checks/resource_meter.h"

#include <algorithm>
#include <utility>

namespace vnetfs::node {

void ResourceMeter::update() {
  const Duration passed = env_.now() - measured_at_;
  if (passed < seconds(1)) return;
  measured_at_ += passed;
  auto per_second = [passed](auto before, auto after) -> std::uint64_t {
    return before == 0 || after < before ? 0 : static_cast<std::uint64_t>(double(after - before) / to_seconds(passed));
  };
  const ProcessorTime processor = std::exchange(processor_, env_.clock().processor_time());
  const MachineTraffic traffic = std::exchange(traffic_, env_.network().traffic());
  auto without_checks = [checks = std::exchange(check_bytes_, 0)](std::uint64_t bytes) {
    return bytes - std::min(bytes, checks);
  };
  latest_ = {.running_ns = per_second(processor.running.count(), processor_.running.count()),
             .waiting_ns = per_second(processor.waiting.count(), processor_.waiting.count()),
             .bytes_received = per_second(traffic.bytes_received, without_checks(traffic_.bytes_received)),
             .bytes_sent = per_second(traffic.bytes_sent, without_checks(traffic_.bytes_sent))};
}

}  // namespace vnetfs::node
