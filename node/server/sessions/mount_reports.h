// What mounts have reported to this node lately. It is kept in memory only, and added to the node's metrics.
#pragma once

#include <map>
#include <string>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "net/dispatcher.h"
#include "net/messages/mount_reports.h"

namespace vnetfs::node {

class FileService;

class MountReports {
 public:
  static constexpr Duration kKeptFor = seconds(15);
  // An access key may have as many as it leaves to the others.
  static constexpr std::size_t kMountsMax = 4096;

  MountReports(Env& env, std::size_t limit_scale);
  Task<void> stop() { return tasks_.stop(); }
  // Messages 260 and 261. `files` must outlive it.
  void serve(net::Dispatcher& dispatcher, FileService& files);

  // `busy` if there are too many mounts.
  Status add(const std::string& access_key, const Id& session, net::MountActivity activity);
  // Those of an access key; without one, all.
  net::ListMountReportsResponse list(const std::optional<std::string>& access_key, std::optional<Id> after) const;

 private:
  struct Reported {
    std::string access_key;
    net::MountActivity activity;
    Instant at{};
  };
  Task<void> expire();

  Env& env_;
  const std::size_t mounts_max_;
  Counter &operations_, &bytes_read_, &bytes_written_, &errors_, &losses_;
  Counter &cache_hits_, &cache_misses_, &cache_failures_;
  Gauge &mounts_, &buffered_, &cache_bytes_;
  std::map<Id, Reported> reports_;  // by session id
  bool expiring_ = false;           // expire() is running
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
