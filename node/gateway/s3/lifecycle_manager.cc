#include "node/gateway/s3/lifecycle_manager.h"

#include <algorithm>

#include "base/log.h"
#include "node/gateway/http/uri.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/lifecycle_pass.h"

namespace vnetfs::gateway {

namespace {

// Of a bucket: when a pass last began or made progress, in nanoseconds since 1970.
constexpr std::string_view kPassAttribute = "user.s3.lifecycle-pass";
constexpr int kPassesInDay = 6;
// How often a gateway looks at the buckets between two passes.
constexpr int kLooksInPeriod = 4;

std::string_view lifecycle_in(const node::Inode& bucket) {
  return text_in(bucket.attributes.xattrs, kLifecycleAttribute);
}

}  // namespace

struct LifecycleManager::Visit {
  std::string bucket;
  BucketCache::Settings settings;  // when it began
  std::shared_ptr<KeyClient> client;
  Instant recorded;
};

LifecycleManager::LifecycleManager(Env& env, Metrics& metrics, KeyClients& keys, BucketCache& buckets, ListRoot list,
                                   Duration day)
    : env_(env),
      metrics_(metrics),
      keys_(keys),
      buckets_(buckets),
      list_(std::move(list)),
      day_(day),
      period_(day / kPassesInDay),
      failures_(
          metrics.counter("vortex_lifecycle_failures_total", "passes over a bucket that could not be completed")) {
  for (const char* kind : {"object", "version", "upload"}) expired(kind);
}

Counter& LifecycleManager::expired(const char* kind) {
  return metrics_.counter("vortex_lifecycle_expired_total", "removals by the lifecycle rules of buckets",
                          {{"kind", kind}});
}

Task<Status> LifecycleManager::record_pass(Visit& visit, const node::Inode& directory) {
  visit.recorded = env_.now();
  node::AttributeChange change;
  const std::string now = std::to_string(env_.clock().wall_now().time_since_epoch().count());
  change.xattrs.push_back(text_attribute(kPassAttribute, now));
  const ObjectFile bucket("/" + visit.bucket, directory);
  co_return co_await set_unchanged(visit.client->parts, bucket, std::move(change));
}

Task<Result<Versioning>> LifecycleManager::confirm(Visit& visit) {
  CO_ASSIGN_OR_RETURN(const BucketCache::Settings now, co_await buckets_.find(visit.bucket));
  const node::Inode& before = visit.settings->directory;
  if (now->directory.id != before.id || lifecycle_in(now->directory) != lifecycle_in(before))
    co_return Error(Code::precondition_failed, "the rules have changed");
  // A long pass keeps other gateways from beginning another one.
  if (env_.now() - visit.recorded > period_ / 2) (void)(co_await record_pass(visit, now->directory)).ok();
  co_return now->versioning;
}

Task<Status> LifecycleManager::visit(std::string bucket) {
  Visit visit{.bucket = std::move(bucket)};
  CO_ASSIGN_OR_RETURN(visit.settings, co_await buckets_.find(visit.bucket));
  const node::Inode& directory = visit.settings->directory;
  const auto now = static_cast<std::uint64_t>(env_.clock().wall_now().time_since_epoch().count());
  // The first pass waits as long as any other, which leaves time to correct the rules.
  const auto changed = static_cast<std::uint64_t>(directory.attributes.changed);
  const auto recorded = parse_number(text_in(directory.attributes.xattrs, kPassAttribute));
  const std::uint64_t last = recorded.value_or(changed);
  // A time in the future comes from a wrong clock.
  const bool due = std::max(now, last) - std::min(now, last) >= static_cast<std::uint64_t>(period_.count());
  if (visit.settings->lifecycle.empty() || (recorded && !due)) co_return Status();
  const LifecycleText text = split_lifecycle(lifecycle_in(directory));
  const std::string id(text.key);
  auto key = co_await keys_.find(id, "lifecycle of " + visit.bucket);
  if (key.is(Code::not_found))
    co_return Error(Code::unauthenticated, "the key that set them is revoked; set them again");
  if (!key.ok()) co_return key.error();
  const std::string genuine = join_lifecycle(id, key->secret, directory.id, text.xml);
  if (!equal_constant_time(as_bytes(genuine), as_bytes(lifecycle_in(directory))))
    co_return Error(Code::unauthenticated, "they were not set over S3 for this bucket; set them again");
  CO_ASSIGN_OR_RETURN(visit.client, co_await keys_.client(id, key->secret));
  CO_RETURN_IF_ERROR(co_await record_pass(visit, directory));
  // The wait begins now: the time of change of a busy bucket never gets old.
  if (!due) co_return Status();
  auto confirmed = [this, &visit] { return confirm(visit); };
  LifecyclePass pass(visit.client->parts, visit.bucket, visit.settings->lifecycle, day_, confirmed);
  Status passed = co_await pass.run();
  expired("object").add(pass.counts().objects);
  expired("version").add(pass.counts().versions);
  expired("upload").add(pass.counts().uploads);
  co_return passed;
}

Task<Status> LifecycleManager::visit_all() {
  for (std::string after;;) {
    CO_ASSIGN_OR_RETURN(const std::vector<std::string> names, co_await list_(after));
    if (names.empty()) co_return Status();
    after = names.back();
    for (const std::string& bucket : names) {
      Status visited = co_await visit(bucket);
      if (visited.is(Code::cancelled)) co_return visited;
      // Another gateway was first, or the rules have changed.
      if (visited.ok() || visited.is(Code::precondition_failed)) continue;
      failures_.add();
      env_.log().warn("http", "cannot apply the lifecycle rules of a bucket", Field("bucket", bucket),
                      Field("error", visited.error()));
    }
  }
}

Task<void> LifecycleManager::run() {
  if (day_ != kDay) env_.log().warn("http", "lifecycle rules expire objects early", Field("day", day_));
  Status status;
  while (!status.is(Code::cancelled)) {
    // Gateways that were started together do not look at the same time.
    const auto spread = static_cast<std::uint64_t>((2 * period_ / kLooksInPeriod).count());
    status = co_await sleep_for(env_, Duration(static_cast<std::int64_t>(env_.random().next() % spread)));
    if (status.ok()) status = co_await visit_all();
  }
}

}  // namespace vnetfs::gateway
