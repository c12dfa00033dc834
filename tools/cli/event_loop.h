// Runs the asynchronous part of a command with real disks, sockets and clocks.
#pragma once

#include <functional>

#include "base/env.h"
#include "base/log.h"
#include "tools/cli/command.h"

namespace vnetfs::cli {

// The value of --log-level (default: warn).
Result<LogLevel> log_level_of(const Invocation& invocation);

// Runs the task to its end and logs to stderr from `level` on. The first SIGINT or SIGTERM cancels the task, which is
// reported on stderr; a second one exits at once with status 128 + number.
Status run_in_event_loop(const std::function<Task<Status>(Env&)>& task, LogLevel level = LogLevel::warn,
                         std::size_t pool_threads = 0);
// 0, which is one for each core, unless the threads of the pool wait for an S3 store.
std::size_t pool_threads_for(const Invocation& invocation);

// Returns a `run` function that runs the body in an event loop, for a command that needs no cluster.
Command::Run with_event_loop(Task<Status> (*body)(Env&, const Invocation&, Output&));

}  // namespace vnetfs::cli
