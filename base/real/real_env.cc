#include "base/real/real_env.h"

#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <thread>

#include "base/loop_scheduler.h"
#include "base/processor_shares.h"
#include "base/real/descriptors.h"
#include "base/real/host.h"
#include "base/real/log_sink.h"
#include "base/real/os_random.h"
#include "base/real/posix_disk.h"
#include "base/real/real_clock.h"
#include "base/real/tcp.h"
#include "base/real/thread_pool.h"

namespace vnetfs {

namespace {
std::size_t pool_threads(const RealOptions& options) {
  if (options.pool_threads > 0) return options.pool_threads;
  // With fewer, a short job would often wait behind the hashing of whole chunks.
  constexpr std::size_t kPoolThreadsMin = 4;
  return std::max<std::size_t>(std::thread::hardware_concurrency(), kPoolThreadsMin);
}

// The time in which the thread was preempted must not count. Asking for its processor time takes a system call, so
// short steps are measured by the clock alone, as is the first long one in a while.
class ThreadStepTimer final : public StepTimer {
 public:
  explicit ThreadStepTimer(const Clock& clock) : clock_(clock) {}

  void start() override {
    started_ = clock_.now();
    if (started_ >= sample_until_ || started_ - kShortStep < sampled_at_) return;
    sample_ = thread_time();
    started_ = sampled_at_ = clock_.now();
  }
  Duration stop() override {
    const Duration passed = clock_.now() - started_;
    if (passed < kShortStep) return passed;
    const bool sampled = started_ < std::exchange(sample_until_, started_ + passed + kSampledFor);
    return sampled ? std::min(passed, thread_time() - sample_) : passed;
  }

 private:
  static constexpr Duration kShortStep = std::chrono::microseconds(250), kSampledFor = milliseconds(200);

  static Duration thread_time() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return seconds(time.tv_sec) + Duration(time.tv_nsec);
  }

  const Clock& clock_;
  Instant started_, sampled_at_ = Instant::min(), sample_until_ = Instant::min();
  Duration sample_{0};
};

// A kernel without these statistics seems to have processors to spare.
ThreadTimes sample_thread_times() {
  thread_local ThreadTimes total;
  std::int64_t running = 0, runnable = 0;
  if (!(std::ifstream("/proc/thread-self/schedstat") >> running >> runnable)) return {};
  const ThreadTimes before = std::exchange(total, {Duration(running), Duration(runnable)});
  return {total.running - before.running, total.runnable - before.runnable};
}

// Never destroyed: loops may run while the program ends.
ProcessorShares* processor_shares() {
  static auto* const shares = new ProcessorShares(usable_cores(), sample_thread_times);
  return shares;
}

class RealEnv final : public Env {
 public:
  RealEnv(asio::io_context& context, const RealOptions& options)
      : loop_(context),
        log_(clock_, options.log_sink != nullptr ? *options.log_sink : stderr_sink_, options.log_level),
        network_(loop_, clock_, options.listener, pool_threads(options)),
        disk_(loop_, options.disk_threads),
        pool_(loop_, pool_threads(options)) {}
  ~RealEnv() override { log_.flush_suppressed(); }

  Loop& loop() override { return loop_; }
  Clock& clock() override { return clock_; }
  Network& network() override { return network_; }
  Disk& disk() override { return disk_; }
  Random& random() override { return random_; }
  Pool& pool() override { return pool_; }
  Log& log() override { return log_; }
  Metrics& metrics() override { return metrics_; }
  bool buggify(const char*) override { return false; }
  void fail_stop(std::string_view reason) override {
    log_.error("process", "fatal error, exiting", Field("reason", reason));
    release_network_sockets();
    ::_exit(kFailStopStatus);
  }

 private:
  Loop loop_;
  RealClock clock_{loop_};
  LoopScheduler scheduler_{loop_, clock_, std::make_unique<ThreadStepTimer>(clock_), processor_shares()};
  DescriptorLogSink stderr_sink_{STDERR_FILENO, LogFormat::text};
  Log log_;
  Metrics metrics_;
  OsRandom random_;
  TcpNetwork network_;
  PosixDisk disk_;
  ThreadPool pool_;
};
}  // namespace

std::unique_ptr<Env> make_real_env(asio::io_context& context, const RealOptions& options) {
  return std::make_unique<RealEnv>(context, options);
}

}  // namespace vnetfs
