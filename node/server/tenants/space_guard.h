// A quota counts what is in a tree. Removed, replaced and unfinished files take space too, and so do records. This
// limits all of it, the footprint, for each tenant that has a quota of bytes (docs/design/tenants.md).
#pragma once

#include <functional>
#include <set>

#include "net/messages/problem.h"
#include "node/server/namespace/tree.h"
#include "node/server/references/tenant_space.h"
#include "node/server/tenants/footprint_counter.h"

namespace vnetfs::node {

class FileService;

// How much a tenant may store beyond its quota.
std::uint64_t footprint_allowance(std::uint64_t quota);

class SpaceGuard final : public TenantSpace {
 public:
  // The arguments must outlive it. `report` gets the text of an event.
  SpaceGuard(FileService& files, FootprintCounter& counter, std::function<void(std::string)> report,
             net::ReportProblems report_problems);
  Task<void> stop();

  // Call it before each request of a tenant: only this tells which tree belongs to a tag.
  void introduce(const KeyIdentity& client);

  Task<Result<Reservation>> reserve(TenantTag tenant, std::uint64_t bytes, SpaceUse use) override;
  Task<Result<Reservation>> reserve_copy(TenantTag tenant, ChunkId chunk, std::uint64_t bytes) override;
  Task<std::optional<std::uint64_t>> scarce_room(std::string tenant, bool recent) override;
  // For shards that this node distributes. `permission_denied` if the chunk must be stored as copies.
  Task<Result<Reservation>> reserve_stripe(TenantTag tenant, ChunkId chunk, std::uint64_t bytes);
  // For the events of a change of accounts, keys or bucket policies. `user` is empty for an administrator.
  Task<Result<Reservation>> reserve_access_change(TenantTag tenant, std::string user, std::uint64_t bytes);

  // Called for each copy or stripe of a tenant that was not refused.
  std::function<void(const KeyIdentity&, std::uint64_t bytes)> on_chunk_admitted;

 private:
  struct Account;
  struct Admitted;
  using AccountPtr = std::shared_ptr<Account>;

  // Null if the tenant has no limit.
  Task<Result<AccountPtr>> limited_account(TenantTag tenant);
  Task<Result<std::shared_ptr<Admitted>>> admit(AccountPtr account, std::uint64_t bytes, SpaceUse use);
  Error refusal(Account& account, std::uint64_t bytes, SpaceUse use);
  void ask_for_count(const AccountPtr& account);
  Task<Status> await_count(AccountPtr account, Instant deadline);
  Task<void> count(AccountPtr account);
  // Counts after a refusal until the tenant has room, also if it has stopped writing.
  Task<void> watch(AccountPtr account);
  // One of the members that count repacks the files of a tenant that is near its limit.
  Task<void> repack(AccountPtr account);
  Task<Status> repack_files(AccountPtr account, Instant& last_success);
  // `stale` if this member should not repack now.
  Task<Status> await_room_to_repack(AccountPtr account);
  void report_full(const std::string& tenant, bool full);
  Reservation chunk_admitted(TenantTag tenant, std::uint64_t bytes, Reservation space);

  Env& env_;
  FileService& files_;
  Tree& tree_;
  FootprintCounter& counter_;
  const std::function<void(std::string)> report_;
  const net::ReportProblems report_problems_;
  std::set<std::string> full_;
  Gauge& full_count_;
  LruCache<std::uint64_t, AccountPtr> accounts_;
  TaskGroup counts_;
};

}  // namespace vnetfs::node
