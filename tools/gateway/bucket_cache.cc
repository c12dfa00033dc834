#include "tools/gateway/cors_cache.h"

#include <algorithm>

#include "tools/gateway/object_metadata.h"
#include "tools/gateway/object_path.h"

namespace vnetfs::gateway {

namespace {

// A change of the rules has an effect at all nodes after this time.
constexpr Duration kRulesKnownFor = seconds(3);
constexpr std::size_t kRulesKnownMax = 1024;
constexpr std::size_t kRuleLookupsAtOnce = 32;

}  // namespace

CorsCache::CorsCache(Env& env, FindFile find)
    : env_(env), find_(std::move(find)), lookups_(env.loop(), kRuleLookupsAtOnce) {}

Task<CorsCache::Rules> CorsCache::find(std::string bucket) {
  auto rules = std::make_shared<std::vector<CorsRule>>();
  const auto path = path_of_bucket(bucket);
  if (!path.ok()) co_return rules;
  auto known = known_.find(bucket);
  if (known != known_.end() && env_.now() - known->second.found < kRulesKnownFor) co_return known->second.rules;
  auto permit = co_await lookups_.acquire(1);
  if (!permit.ok()) co_return rules;
  auto directory = co_await find_(*path);
  if (directory.ok()) {
    // Others can set any attribute.
    auto cors = read_cors_rules(text_in(directory->attributes.xattrs, kCorsAttribute));
    if (cors.ok()) *rules = std::move(*cors);
  }
  if (known_.size() >= kRulesKnownMax) {
    auto by_age = [](const auto& a, const auto& b) { return a.second.found < b.second.found; };
    known_.erase(std::ranges::min_element(known_, by_age));
  }
  Known& entry = known_[std::move(bucket)];
  entry.rules = rules;
  entry.found = env_.now();
  co_return rules;
}

}  // namespace vnetfs::gateway
