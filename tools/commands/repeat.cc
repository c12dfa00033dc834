#include "tools/commands/repeat.h"

#include <algorithm>
#include <iostream>

#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/status_line.h"
#include "tools/remote/cluster_state.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

using remote::Remote;

// A step may scan all records. The pause depends on its duration, so that scans take at most a fifth of the time.
constexpr Duration kAskAgainMin = milliseconds(500), kAskAgainMax = seconds(10);
constexpr int kRestShare = 4;

// The speed of rebalancing and the reason for delays, as text. Empty if unknown.
Task<std::string> pace_of_moves(Remote& at) {
  auto state = co_await remote::read_cluster_state(at);
  if (!state.ok()) co_return std::string();
  std::string text;
  const net::WorkReport& work = state->rebalance;
  if (work.rate_bytes > 0) text += ", " + human_size(work.rate_bytes) + "/s";
  auto left = remote::eta_seconds(work);
  if (left && *left > 0) text += ", about " + human_age(*left) + " left";
  if (!work.waits.empty()) text += "; " + work.waits;
  co_return text;
}

}  // namespace

Task<Status> repeat_until_done(Remote& at, RepeatedStep step, const cli::Output& out, Instant last) {
  StatusLine waiting(at, !out.json());
  while (true) {
    const Instant asked = at.env.now();
    Status done = co_await step();
    const Duration pause = std::clamp<Duration>((at.env.now() - asked) * kRestShare, kAskAgainMin, kAskAgainMax);
    if (done.ok() || done.is(Code::cancelled) || !code_info(done.error().code()).retry_may_help) co_return done;
    const std::string why(done.error().message());
    waiting.note(why);
    const bool hopeless = waiting.unchanged() >= at.timeout || at.env.now() >= last;
    if (hopeless || waiting.shown()) {
      const std::string pace = co_await pace_of_moves(at);
      if (hopeless) co_return Error(done.error().code(), why + pace);
      waiting.show(why + pace);
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, pause));
  }
}

}  // namespace vnetfs
