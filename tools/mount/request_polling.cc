#include "tools/mount/request_polling.h"

#include <sched.h>

#include <fstream>

namespace vnetfs::mount {

namespace {

constexpr Duration kPolledFor = std::chrono::microseconds(100), kRequestsClose = std::chrono::microseconds(300);
constexpr Duration kLoadChecked = milliseconds(2);

// True if this thread and the program that it serves can both run, besides all others that want to.
bool has_idle_processor() {
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return false;
  std::ifstream load("/proc/loadavg");
  double average = 0;
  int runnable = 0;
  load >> average >> average >> average >> runnable;
  return load && CPU_COUNT(&allowed) > 1 && runnable <= CPU_COUNT(&allowed);
}

}  // namespace

void RequestPolling::note_requests(Instant now) {
  if (now < last_ + kRequestsClose) until_ = now + kPolledFor;
  last_ = now;
}

bool RequestPolling::polls(Instant now) {
  if (now >= until_) return false;
  if (now < checked_ + kLoadChecked) return idle_processor_;
  checked_ = now;
  idle_processor_ = has_idle_processor();
  return false;
}

}  // namespace vnetfs::mount
