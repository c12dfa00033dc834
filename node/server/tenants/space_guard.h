// A quota counts what is in a tree. Removed, replaced and unfinished files take space too, so a tenant could fill the
// disks, and the trash of all others would be emptied. While space is scarce, this stops such a tenant.
#pragma once

#include <functional>

#include "base/lru_cache.h"
#include "base/task_group.h"
#include "node/model/access/access_changes.h"
#include "node/server/namespace/tree.h"
#include "node/server/scan/free_space.h"

namespace vnetfs::node {

class SpaceGuard {
 public:
  struct Options {
    std::uint64_t capacity = 0;  // of this node
    Duration reclaim_grace{};
    std::function<void(std::string)> report;
  };
  // `tree` and `disks` must outlive it.
  SpaceGuard(Tree& tree, const FreeSpace& disks, Options options)
      : env_(tree.env()), tree_(tree), disks_(disks), options_(std::move(options)), counts_(env_.loop()) {}
  Task<void> stop() { return counts_.stop(); }

  void received(const std::string& tenant, std::size_t bytes);
  // `no_space` if the tenant must not send more data. The figures are some seconds old.
  Status admit(const std::string& tenant);

 private:
  struct Account {
    explicit Account(Env& env) : received_at(env.now()) {}
    double received = 0;  // bytes; they fade as garbage is reclaimed
    Instant received_at;
    std::uint64_t allowed = kUnlimited, trash = 0;
    Instant counted_until = Instant::min(), reported_until = Instant::min();
  };
  std::shared_ptr<Account> account_of(const std::string& tenant);
  Task<Result<std::uint64_t>> quota_of(const std::string& tenant);
  Task<Status> count(const std::string& tenant, Account& account);
  Task<void> refresh(std::string tenant, std::shared_ptr<Account> account);

  Env& env_;
  Tree& tree_;
  const FreeSpace& disks_;
  const Options options_;
  LruCache<std::string, std::shared_ptr<Account>> accounts_{kAccountsMax};
  TaskGroup counts_;
};

}  // namespace vnetfs::node
