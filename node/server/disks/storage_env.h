// The Env of the parts that store data. They end the process when a write fails; this lets the node say why first.
#pragma once

#include <functional>

#include "base/delegating_env.h"
#include "node/server/disks/watched_disk.h"

namespace vnetfs::node {

class StorageEnv final : public DelegatingEnv {
 public:
  explicit StorageEnv(Env& inner) : DelegatingEnv(inner), disk_(inner) {}
  WatchedDisk& disk() override { return disk_; }
  void fail_stop(std::string_view reason) override {
    if (before_fail_stop) before_fail_stop(reason);
    DelegatingEnv::fail_stop(reason);
  }

  std::function<void(std::string_view reason)> before_fail_stop;

 private:
  WatchedDisk disk_;
};

}  // namespace vnetfs::node
