// The CORS rules of buckets. They are read from the node, and kept for some seconds.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/env.h"
#include "base/semaphore.h"
#include "tools/gateway/cors.h"
#include "tools/gateway/real_path.h"

namespace vnetfs::gateway {

class CorsCache {
 public:
  using Rules = std::shared_ptr<const std::vector<CorsRule>>;
  CorsCache(Env& env, FindFile find);

  // No rules for a bucket that does not exist, or cannot be read now.
  Task<Rules> find(std::string bucket);

 private:
  struct Known {
    Rules rules;
    Instant found;
  };

  Env& env_;
  const FindFile find_;
  Semaphore lookups_;
  std::map<std::string, Known> known_;
};

}  // namespace vnetfs::gateway
