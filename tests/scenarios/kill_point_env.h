// Ends a process at a named step (node/model/protocol/kill_points.h).
#pragma once

#include <functional>
#include <memory>

#include "base/delegating_env.h"
#include "base/env.h"
#include "base/log.h"

namespace vnetfs::sim {

// Lives outside the world. The first process that logs the armed kill point ends there.
struct ArmedPoint {
  std::string armed;
  bool reached = false;
  std::function<void()> instead;  // if set, this happens there instead
};

// An Env that watches the log for kill points.
class KillPointEnv final : public DelegatingEnv {
 public:
  KillPointEnv(Env& env, std::shared_ptr<ArmedPoint> armed_point)
      : DelegatingEnv(env), sink_(env, std::move(armed_point)), log_(env.clock(), sink_, LogLevel::debug) {}
  Log& log() override { return log_; }

 private:
  class KillPointSink final : public LogSink {
   public:
    KillPointSink(Env& env, std::shared_ptr<ArmedPoint> armed_point)
        : env_(env), armed_point_(std::move(armed_point)) {}
    void write(const LogRecord& record) override {
      if (env_.log().enabled(record.level)) env_.log().write(record.level, record.area, record.message, record.fields);
      if (record.area != "kill-point" || record.message != armed_point_->armed) return;
      armed_point_->armed.clear();
      armed_point_->reached = true;
      if (armed_point_->instead) return armed_point_->instead();
      env_.fail_stop(record.message);
    }

   private:
    Env& env_;
    const std::shared_ptr<ArmedPoint> armed_point_;
  };
  KillPointSink sink_;
  Log log_;
};

}  // namespace vnetfs::sim
