// Ends a process at a named step (node/model/protocol/kill_points.h).
#pragma once

#include <functional>
#include <memory>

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
class KillPointEnv final : public Env {
 public:
  KillPointEnv(Env& env, std::shared_ptr<ArmedPoint> armed_point)
      : env_(env), sink_(env, std::move(armed_point)), log_(env.clock(), sink_, LogLevel::debug) {}
  Loop& loop() override { return env_.loop(); }
  Clock& clock() override { return env_.clock(); }
  Network& network() override { return env_.network(); }
  Disk& disk() override { return env_.disk(); }
  Random& random() override { return env_.random(); }
  Pool& pool() override { return env_.pool(); }
  Log& log() override { return log_; }
  Metrics& metrics() override { return env_.metrics(); }
  bool buggify(const char* site) override { return env_.buggify(site); }
  void fail_stop(std::string_view reason) override { env_.fail_stop(reason); }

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
  Env& env_;
  KillPointSink sink_;
  Log log_;
};

}  // namespace vnetfs::sim
