// This node's copy of the access records. Each use compares it with the counters, so it is never outdated, and reads
// again only the ranges of the tenants that have changed.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/semaphore.h"
#include "node/model/access/access_records.h"

namespace vnetfs::node {

// After this time all records are read again: a partition that was recovered while a snapshot had paused it has
// refused the recovery mark.
inline constexpr Duration kAccessCopyLife = std::chrono::minutes(15);

// All pages of a scan.
Task<Result<std::vector<dht::Record>>> read_access_range(Env& env, dht::Records& records, AccessRange range,
                                                         Instant deadline);

// The access records at one time. Each version was read before the records that it stands for.
struct AccessCopy {
  // The versions of the tenants' counters. 0: the tenant has records, but its counter was lost.
  using TenantVersions = std::map<std::string, dht::Version>;

  AccessRecords records;
  TenantVersions tenants;
  dht::Version recovery = 0;  // of the recovery mark
  Instant expires;
  std::uint64_t number = 0;  // of the update that has made it

  // False if in doubt.
  bool has_same_records(const AccessCopy& other, const std::string& tenant) const;
};
using SharedAccess = std::shared_ptr<const AccessCopy>;

class AccessCache {
 public:
  AccessCache(Env& env, dht::Records& records) : env_(env), records_(records), updating_(env.loop(), 1) {}

  // Has every change that was committed before the call. If it has a part of a later one, its `version` is outdated.
  Task<Result<SharedAccess>> read(Instant deadline);
  // Null before the first read() has succeeded.
  const SharedAccess& latest() const { return copy_; }
  // A copy with a higher number has every change that is committed now.
  std::uint64_t updates_begun() const { return updates_; }

 private:
  // Reads the tenants whose counters differ from those in `copy`.
  Task<Status> update(AccessCopy& copy, Instant deadline);
  Task<Status> add_range(AccessCopy& copy, AccessRange range, Instant deadline);

  Env& env_;
  dht::Records& records_;
  SharedAccess copy_;
  std::uint64_t updates_ = 0;
  Semaphore updating_;  // one update serves all calls that wait
};

}  // namespace vnetfs::node
