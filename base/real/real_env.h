// The Env of production: system clock, TCP, files and threads.
#pragma once

#include <cstddef>
#include <memory>

#include "base/env.h"
#include "base/log.h"
#include "base/metrics.h"

namespace vnetfs {

class SharedListener;

// The exit status after fail_stop() (EX_SOFTWARE).
inline constexpr int kFailStopStatus = 70;

struct RealOptions {
  LogSink* log_sink = nullptr;  // must outlive the Env; null: text to stderr
  LogLevel log_level = LogLevel::info;
  std::size_t disk_threads = 16;       // started on demand; measurements: base/README.md
  std::size_t pool_threads = 0;        // 0: one per core, and at least four
  SharedListener* listener = nullptr;  // if set, Network::listen() accepts from it instead of opening one; not owned

  RealOptions() {}
};

std::unique_ptr<Env> make_real_env(asio::io_context& context, const RealOptions& options);

}  // namespace vnetfs
