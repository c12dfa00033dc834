// A report that is read from the cluster once for all viewers who may see the same, and only while one of them asks.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/env.h"
#include "base/event.h"
#include "base/result.h"

namespace vnetfs::console {

class SharedReport {
 public:
  // Viewers keep a text while they send it. The pointer stays the same while the text does.
  using Text = std::shared_ptr<const std::string>;
  using Read = std::function<Task<Result<std::string>>()>;

  // A report is read again after `interval`, or later if reading takes long.
  SharedReport(Env& env, Duration interval) : env_(env), interval_(interval), has_read_(env.loop()) {}

  // Calls `read` if the report is old and no other caller is reading it. Errors are shared too, except those that
  // concern only this caller.
  Task<Result<Text>> get(Read read);
  Instant due() const { return due_; }
  // The cluster has changed: neither the report nor one that is being read is recent.
  void expire();

 private:
  void keep(Result<std::string> text, Duration took);

  Env& env_;
  const Duration interval_;
  Result<Text> latest_ = Code::internal;  // valid until `due_`
  Instant due_ = Instant::min();
  Duration took_{};  // the previous read
  bool reading_ = false, expired_ = false;
  Event has_read_;
};

}  // namespace vnetfs::console
