// What a node knew of all buckets at a recent moment.
#pragma once

#include <cstdint>
#include <memory>

#include "base/time.h"

namespace vnetfs::node {

class BucketPolicies;

struct ConfirmedSettings {
  std::uint64_t directories = 0;                   // differs after any change of a bucket's directory
  std::shared_ptr<const BucketPolicies> policies;  // null if the node has yet to read those of that moment
  Instant asked;                                   // no later than that moment
};

}  // namespace vnetfs::node
