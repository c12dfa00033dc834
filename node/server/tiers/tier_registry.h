// What one node knows of the tiers: their list, and a store for each.
#pragma once

#include <map>

#include "node/server/tiers/tier_store.h"

namespace vnetfs::node {

class TierRegistry {
 public:
  // Shared, because new credentials replace a store while it has requests.
  using Store = std::shared_ptr<TierStore>;
  struct Options {
    std::string directory;  // of the node
    const Cipher* cipher = nullptr;
    BackendPlugins plugins;
  };
  TierRegistry(Env& env, dht::Records& records, Options options)
      : env_(env), records_(records), options_(std::move(options)), file_(env.loop(), 1) {}

  // Reads the record, and returns its version. Writes back what only this node knows, as after a recovery.
  Task<Result<dht::Version>> refresh();
  // Adds or changes a tier, through `records`. `busy` if the record does not have this version any more.
  Task<Status> put(dht::Records& records, dht::Version version, Tier tier);

  const TierList& list() const { return list_; }
  // The stores of the tiers that are not removed.
  const std::map<std::string, Store>& stores() const { return stores_; }
  // Refreshes the list if it has no such tier, and then fails with `io_error`.
  Task<Result<Store>> store(std::string name);
  Store open(Tier tier) const { return std::make_shared<TierStore>(env_, std::move(tier), options_.plugins); }

  // Called when the list has changed.
  std::function<void()> on_change = [] {};

 private:
  void learn(const TierList& list);
  Task<Status> update_file();
  Task<Status> write(dht::Records& records, dht::Version version, const TierList& list);

  Env& env_;
  dht::Records& records_;
  const Options options_;
  TierList list_;
  std::optional<TierList> saved_;  // in the file; nothing until that was read
  std::map<std::string, Store> stores_;
  Semaphore file_;
};

}  // namespace vnetfs::node
