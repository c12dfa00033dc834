#include "node/server/admin/history_service.h"

#include <utility>

#include "net/typed_handlers.h"
#include "node/model/access/chunk_tokens.h"
#include "node/server/admin/ask_members.h"
#include "node/server/throttle/client_metrics.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kHourStepS = 10, kDayStepS = 300;
constexpr std::size_t kHourSamples = 3600 / kHourStepS, kDaySamples = 86'400 / kDayStepS;

}  // namespace

HistoryService::HistoryService(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Sources sources)
    : env_(env),
      membership_(membership),
      sources_(std::move(sources)),
      hour_(kHourStepS, kHourSamples),
      day_(kDayStepS, kDaySamples),
      tasks_(env.loop()) {
  dispatcher.on<net::ReportHistory>([this](net::RequestContext context, net::ReportHistoryRequest request) {
    return report(std::move(context), request);
  });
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

Task<Result<net::ReportHistoryResponse>> HistoryService::report(net::RequestContext context,
                                                                net::ReportHistoryRequest request) {
  if (!reads_everything(*context.peer))
    co_return Error(Code::permission_denied, "the history is only shown to access keys that may read everything (r:/)");
  const History& history = request.day ? day_ : hour_;
  net::ReportHistoryResponse sum = history.report();
  if (!std::exchange(request.everywhere, false)) co_return sum;
  auto take = [&sum, &history](net::ReportHistoryResponse other) { history.add_to(sum, other); };
  co_await ask_members<net::ReportHistory>(env_, membership_, request, context.deadline, take);
  co_return sum;
}

}  // namespace vnetfs::node
