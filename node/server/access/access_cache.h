// This node's copy of the access records. Each use compares it with the counters, so it is never outdated, and reads
// again only the ranges of the tenants that have changed.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "node/model/access/access_records.h"

namespace vnetfs::node {

// After this time all records are read again: a partition that was recovered while a snapshot had paused it has
// refused the recovery mark.
inline constexpr Duration kAccessCopyLife = std::chrono::minutes(15);

// All pages of a scan.
Task<Result<std::vector<dht::Record>>> read_access_range(Env& env, dht::Records& records, AccessRange range,
                                                         Instant deadline);

class AccessCache {
 public:
  AccessCache(Env& env, dht::Records& records) : env_(env), records_(records) {}

  // Has every change that was committed before the call. If it has a part of a later one, its `version` is outdated.
  Task<Result<AccessRecords>> read(Instant deadline);

 private:
  // The versions of the tenants' counters. 0: the tenant has records, but its counter was lost.
  using TenantVersions = std::map<std::string, dht::Version>;
  // Each version was read before the records that it stands for.
  struct Copy {
    AccessRecords records;
    TenantVersions tenants;
    dht::Version recovery = 0;  // of the recovery mark
    Instant expires;
  };

  // Reads the tenants whose counters differ from those in `copy`.
  Task<Status> update(Copy& copy, Instant deadline);
  Task<Status> add_range(Copy& copy, AccessRange range, Instant deadline);

  Env& env_;
  dht::Records& records_;
  std::shared_ptr<const Copy> copy_;  // shared with the calls in progress; null before the first one has ended
};

}  // namespace vnetfs::node
