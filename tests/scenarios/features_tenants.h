// Two tenants with rate limits, which store the same contents. Their administrators try to reach each other's files and
// accounts. Each attempt must be refused, in the same way as for a tenant that does not exist.
#pragma once

#include <list>

#include "tests/scenarios/features_library.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

class Tenants {
 public:
  static constexpr std::uint64_t kRequestsPerSecond = 50, kBytesPerSecond = 1 * kMiB;
  struct Tenant {
    Tenant(Env& env, const ClusterPlan& plan, std::string of, const node::AccessKeyText& text)
        : name(std::move(of)), root("/tenants/" + name), key(text), actor(env, plan, Key::tenant, text) {}
    const std::string name, root;
    const node::AccessKeyText key;
    LibraryActor actor;
    std::vector<std::size_t> files;  // the numbers of those that were acknowledged
    std::size_t next_file = 0;
  };

  // `admin` must outlive it.
  Tenants(Run& run, const ClusterPlan& plan, LibraryActor& admin)
      : run_(run), plan_(plan), dice_(run.world().dice("tenants")), admin_(admin) {}
  Task<Status> create();
  Task<void> stop();
  Tenant& first() { return tenants_.front(); }
  Tenant& second() { return tenants_.back(); }

  // These fail only with violation() or `cancelled`.
  Task<Status> step();
  // Requires that the cluster answers.
  Task<Status> verify_all();

 private:
  Task<Status> create(std::string name);
  Task<Status> add_file(Tenant& tenant);
  Task<Status> attack(Tenant& attacker, std::string victim, std::uint64_t choice);

  Run& run_;
  const ClusterPlan plan_;
  Dice dice_;
  LibraryActor& admin_;
  std::list<Tenant> tenants_;
};

}  // namespace vnetfs::sim::features
