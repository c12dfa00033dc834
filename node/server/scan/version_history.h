// Determines how long records have been unchanged. It does not depend on wall clocks: versions only increase, so a
// record with a version that existed some time ago has not changed since.
#pragma once

#include <vector>

#include "base/time.h"
#include "dht/records.h"

namespace vnetfs::node {

class VersionHistory {
 public:
  // Notes that all versions up to this one exist now. `now` must not decrease.
  void record(Instant now, dht::Version version);
  // Records with a version up to the returned one have not changed for `age`. A record may be included too late, by at
  // most a sixteenth of `age`. 0 if the history is too short.
  dht::Version unchanged_for(Duration age, Instant now) const;
  std::size_t size() const { return seen_.size(); }

 private:
  struct Seen {
    Instant at{};
    dht::Version version = 0;
  };
  std::vector<Seen> seen_;  // in ascending order; older samples are further apart
};

}  // namespace vnetfs::node
