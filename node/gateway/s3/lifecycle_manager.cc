#include "node/gateway/s3/lifecycle_manager.h"

#include <algorithm>
#include <string>

#include "base/deadline.h"
#include "base/log.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/key_walk.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_target.h"
#include "node/gateway/s3/authorization.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "node/gateway/s3/storage_classes.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway {

namespace {

// This attribute of a bucket tells when a pass last began or made progress, in nanoseconds since 1970.
constexpr std::string_view kPassAttribute = "user.s3.lifecycle-pass";
constexpr int kPassesInDay = 6;
// How often a gateway looks at the buckets between two passes.
constexpr int kLooksInPeriod = 4;
// Thousands of tenants are not looked at all at once. Each pass has a page of keys in memory.
constexpr std::size_t kBucketLookupsAtOnce = 4, kPassesOfTenantsMax = 64;
constexpr Duration kWalksAwaited = std::chrono::minutes(1), kWalkStalledAfter = std::chrono::hours(1);
// A request that sets rules is answered within this time after its commit, when all nodes know them.
constexpr Duration kRulesConfirmedWithin = 2 * node::kSettingsKnownFor;

std::string_view lifecycle_in(const node::Inode& bucket) { return own_settings(bucket).lifecycle; }

constexpr std::uint32_t kExpiryPage = 256;

using FindVersioning = std::function<Task<Result<Versioning>>()>;

// What the keys of all rules for objects begin with; nothing if there is no such rule.
std::optional<std::string> common_prefix(const std::vector<LifecycleRule>& rules) {
  std::optional<std::string> common;
  for (const LifecycleRule& rule : rules) {
    if (!rule.enabled ||
        !(rule.days || rule.date_s || rule.expires_markers || rule.noncurrent_days || !rule.transitions.empty()))
      continue;
    if (!common) common = rule.prefix;
    common->erase(std::ranges::mismatch(*common, rule.prefix).in1, common->end());
  }
  return common;
}

// Listings do not enter symbolic links, except for those in their prefix.
Task<Status> check_no_links(node::ClientParts& client, std::string bucket, std::string prefix) {
  const std::string directories = natural_directories(prefix);
  for (std::size_t end = directories.find('/'); end != std::string::npos; end = directories.find('/', end + 1)) {
    const std::string path = "/" + bucket + "/" + directories.substr(0, end);
    auto inode = co_await client.names.stat(path, false, client.timeout);
    if (!inode.ok()) co_return is_absent(inode.error()) ? Status() : inode.error();
    if (inode->type == node::FileType::symlink)
      co_return Error(Code::invalid_path, "nothing expires behind a symbolic link, as in " + path);
  }
  co_return Status();
}

// Applies the lifecycle rules of a bucket once. Everything is removed on condition that it has not changed, so passes
// can overlap with each other and with clients.
class LifecyclePass {
 public:
  struct Counts {
    std::uint64_t objects = 0, versions = 0, uploads = 0;  // that were removed
  };
  // `confirm` is called for each key and before each removal. It fails if the rules have changed, which ends the pass.
  LifecyclePass(node::ClientParts& client, std::string bucket, std::vector<LifecycleRule> rules, Duration day,
                FindVersioning confirm)
      : client_(client),
        bucket_(std::move(bucket)),
        rules_(std::move(rules)),
        day_(day),
        confirm_(std::move(confirm)),
        now_(client.env.clock().wall_now().time_since_epoch().count()) {}

  // Goes on after a key has failed, and returns the first error at the end.
  Task<Status> run();
  const Counts& counts() const { return counts_; }

 private:
  bool is_due(node::FileTime since, const std::optional<std::uint64_t>& days) const;
  Task<Status> expire_key(const WalkedKey& found);
  Task<Status> expire_noncurrent(const WalkedKey& found, const NoncurrentVersions& versions);
  Task<Status> remove_version(const ObjectFile& file);
  Task<Status> transition(const std::string& key, const ObjectFile& file, std::optional<NoncurrentAge> age);
  // Expires the uploads in the directory of this prefix of keys, and in all directories below it.
  Task<Status> expire_uploads_below(std::string prefix);
  Task<Status> expire_uploads(std::string directory);

  node::ClientParts& client_;
  const std::string bucket_;
  const std::vector<LifecycleRule> rules_;
  const Duration day_;
  const FindVersioning confirm_;
  const node::FileTime now_;
  Counts counts_;
};

bool LifecyclePass::is_due(node::FileTime since, const std::optional<std::uint64_t>& days) const {
  return days && days_after(since, *days, day_) <= now_;
}

Task<Status> LifecyclePass::remove_version(const ObjectFile& file) {
  CO_RETURN_IF_ERROR(co_await confirm_());
  CO_RETURN_IF_ERROR(co_await remove_unchanged(client_, file));
  ++counts_.versions;
  co_return Status();
}

Task<Status> LifecyclePass::transition(const std::string& key, const ObjectFile& file,
                                       std::optional<NoncurrentAge> age) {
  const std::string name = due_class(rules_, key, file.inode, age, now_, day_);
  if (name.empty()) co_return Status();
  const Status moved = co_await transition_object(client_, file, name);
  // If the tier was removed, other versions must still expire.
  co_return moved.is(Code::invalid_argument) ? Status() : moved;
}

Task<Status> LifecyclePass::expire_noncurrent(const WalkedKey& found, const NoncurrentVersions& versions) {
  NoncurrentVersions::Reader reader(versions, std::string(), kExpiryPage);
  const auto current = found.inode ? label_of(*found.inode) : std::nullopt;
  // When the version before was replaced.
  node::FileTime replaced = found.inode ? found.inode->attributes.modified : 0;
  std::optional<ObjectFile> marker;  // if one is the latest version
  std::uint64_t newer = 0, left = 0;
  while (true) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version) break;
    if (version->label == current) continue;
    const node::Inode& file = version->file.inode;
    const node::FileTime since = std::max(std::exchange(replaced, file.attributes.modified), file.attributes.born);
    if (!found.inode && !marker && newer == 0 && version->label.marker) {
      marker = std::move(version->file);
      continue;
    }
    auto expires = [&](const LifecycleRule& rule) {
      return is_due(since, rule.noncurrent_days) && newer >= rule.noncurrent_kept.value_or(0) &&
             rule.applies_to(found.key, file);
    };
    const bool due = std::ranges::any_of(rules_, expires);
    const NoncurrentAge age{since, newer++};
    Status removed;
    if (due) removed = co_await remove_version(version->file);
    if (!due && !version->label.marker) removed = co_await transition(found.key, version->file, age);
    if (!removed.ok() && !node::is_file_locked(removed.error())) co_return removed;
    if (!due || !removed.ok()) ++left;
  }
  auto ends_marker = [&](const LifecycleRule& rule) {
    const node::Inode& file = marker->inode;
    return (rule.expires_markers || is_due(stored_at(file), rule.days)) && rule.applies_to(found.key, file);
  };
  if (marker && left == 0 && std::ranges::any_of(rules_, ends_marker))
    CO_RETURN_IF_ERROR(co_await remove_version(*marker));
  if (left == 0) co_await versions.remove_if_empty();
  co_return Status();
}

Task<Status> LifecyclePass::expire_key(const WalkedKey& found) {
  CO_ASSIGN_OR_RETURN(KeyPaths paths, paths_of(bucket_, found.key));
  ObjectVersions versions(client_, paths);
  if (found.has_versions) CO_RETURN_IF_ERROR(co_await expire_noncurrent(found, versions.noncurrent()));
  if (!found.inode || found.inode->type != node::FileType::regular) co_return Status();
  const auto expiry = expiry_of(rules_, found.key, *found.inode, day_);
  if (!expiry || expiry->at > now_) {
    if (due_class(rules_, found.key, *found.inode, std::nullopt, now_, day_).empty()) co_return Status();
    CO_ASSIGN_OR_RETURN(const auto place, co_await locate_object(client_, paths, SymbolicLinks::refuse));
    if (!place.file) co_return Status();
    co_return co_await transition(found.key, *place.file, std::nullopt);
  }
  CO_ASSIGN_OR_RETURN(const Versioning versioning, co_await confirm_());
  ObjectConditions unchanged;
  unchanged.file_version = found.inode->version;
  CO_RETURN_IF_ERROR(co_await versions.remove_current(versioning, std::move(unchanged)));
  ++counts_.objects;
  co_return Status();
}

Task<Status> LifecyclePass::expire_uploads_below(std::string prefix) {
  auto concerns = [&prefix](const LifecycleRule& rule) {
    return rule.enabled && rule.upload_days && (rule.prefix.starts_with(prefix) || prefix.starts_with(rule.prefix));
  };
  if (prefix.size() > kKeyMax || std::ranges::none_of(rules_, concerns)) co_return Status();
  node::DirectoryCursor cursor(client_.names, "/" + bucket_ + "/" + prefix, client_.timeout);
  while (cursor.more()) {
    CO_RETURN_IF_ERROR(co_await confirm_());
    auto page = co_await cursor.next();
    if (!page.ok()) co_return is_absent(page.error()) ? Status() : page.error();
    for (const node::ListedInode& entry : *page) {
      if (entry.inode.type != node::FileType::directory) continue;
      if (entry.name == node::kUploadsDirectory)
        CO_RETURN_IF_ERROR(co_await expire_uploads(uploads_of(bucket_, prefix)));
      if (is_natural(entry.name)) CO_RETURN_IF_ERROR(co_await expire_uploads_below(prefix + entry.name + "/"));
    }
  }
  co_return Status();
}

Task<Status> LifecyclePass::expire_uploads(std::string directory) {
  node::DirectoryCursor cursor(client_.names, directory, client_.timeout);
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (!page.ok()) co_return is_absent(page.error()) ? Status() : page.error();
    for (const node::ListedInode& upload : *page) {
      const std::string key(text_in(upload.inode.attributes.xattrs, kUploadKeyAttribute));
      auto expires = [&](const LifecycleRule& rule) {
        return is_due(upload.inode.attributes.born, rule.upload_days) && rule.applies_to(key, upload.inode);
      };
      // A tree is removed without a condition, so its name must be one that only an upload has.
      if (key.empty() || !node::is_upload_id(upload.name) || !std::ranges::any_of(rules_, expires)) continue;
      CO_RETURN_IF_ERROR(co_await confirm_());
      const std::string path = directory + "/" + upload.name;
      auto removed = co_await client_.names.remove_tree(path, client_.timeout);
      if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
      if (removed.ok()) ++counts_.uploads;
    }
  }
  co_await remove_implied(client_, directory);
  co_return Status();
}

Task<Status> LifecyclePass::run() {
  Status first = co_await expire_uploads_below(std::string());
  const auto prefix = common_prefix(rules_);
  if (!prefix || first.is(Code::cancelled)) co_return first;
  CO_RETURN_IF_ERROR(co_await check_no_links(client_, bucket_, *prefix));
  BucketReader directories(client_, "/" + bucket_);
  KeyWalk walk(directories, {.prefix = *prefix, .versions = true, .page = kExpiryPage});
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto found, co_await walk.next());
    if (!found) co_return first;
    CO_RETURN_IF_ERROR(co_await confirm_());
    Status expired = co_await expire_key(*found);
    if (expired.is(Code::cancelled)) co_return expired;
    // What a client has changed meanwhile is left to the next pass, and so is what is locked.
    if (first.ok() && !expired.ok() && !expired.is(Code::precondition_failed) && !node::is_file_locked(expired.error()))
      first = std::move(expired);
  }
}

}  // namespace

struct LifecycleManager::Visit {
  std::string bucket;
  BucketCache::Settings settings;  // when it began
  std::shared_ptr<KeyClient> client;
  Instant recorded;
};

LifecycleManager::LifecycleManager(Env& env, Metrics& metrics, KeyClients& keys, BucketCache& buckets, ListNames list,
                                   Duration day)
    : env_(env),
      metrics_(metrics),
      keys_(keys),
      buckets_(buckets),
      list_(std::move(list)),
      day_(day),
      period_(day / kPassesInDay),
      failures_(metrics.counter("vortex_lifecycle_failures_total", "passes over a bucket that could not be completed")),
      lookups_(env.loop(), kBucketLookupsAtOnce),
      passes_of_tenants_(env.loop(), kPassesOfTenantsMax),
      walk_ended_(env.loop()),
      walking_(env.loop()) {
  for (const char* kind : {"object", "version", "upload"}) expired(kind);
}

Counter& LifecycleManager::expired(const char* kind) {
  return metrics_.counter("vortex_lifecycle_expired_total", "removals by the lifecycle rules of buckets",
                          {{"kind", kind}});
}

Task<Status> LifecycleManager::record_pass(Visit& visit, const node::Inode& directory) {
  visit.recorded = env_.now();
  node::AttributeChange change;
  const bool first = text_in(directory.attributes.xattrs, kPassAttribute).empty();
  const WallTime at = env_.clock().wall_now() + (first ? kRulesConfirmedWithin : Duration(0));
  change.xattrs.push_back(text_attribute(kPassAttribute, std::to_string(at.time_since_epoch().count())));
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

Task<Result<std::vector<std::string>>> LifecycleManager::list_in_turn(std::string directory, std::string after) {
  CO_ASSIGN_OR_RETURN(const Permit turn, co_await lookups_.acquire(1));
  co_return co_await list_(std::move(directory), std::move(after));
}

Task<Result<BucketCache::Settings>> LifecycleManager::find_in_turn(std::string bucket) {
  CO_ASSIGN_OR_RETURN(const Permit turn, co_await lookups_.acquire(1));
  co_return co_await buckets_.find(bucket);
}

Task<Status> LifecycleManager::visit(std::string bucket, Instant& progressed) {
  Visit visit{.bucket = std::move(bucket)};
  auto settings = co_await find_in_turn(visit.bucket);
  // A symbolic link that must not be followed has no rules.
  if (settings.is(Code::permission_denied)) co_return Status();
  CO_ASSIGN_OR_RETURN(visit.settings, std::move(settings));
  const node::Inode& directory = visit.settings->directory;
  const auto now = static_cast<std::uint64_t>(env_.clock().wall_now().time_since_epoch().count());
  // The first pass waits as long as any other after the rules are confirmed, which leaves time to correct them.
  const auto period = static_cast<std::uint64_t>(period_.count());
  const auto confirming = static_cast<std::uint64_t>(kRulesConfirmedWithin.count());
  const auto changed = static_cast<std::uint64_t>(directory.attributes.changed);
  const auto recorded = parse_number(text_in(directory.attributes.xattrs, kPassAttribute));
  const std::uint64_t last = recorded.value_or(changed + confirming);
  // A time far in the future comes from a wrong clock.
  const bool due = last <= now ? now - last >= period : last - now >= period + confirming;
  if (visit.settings->lifecycle.empty() || (recorded && !due)) co_return Status();
  const LifecycleText text = split_lifecycle(lifecycle_in(directory));
  const std::string id(text.key);
  auto key = co_await keys_.find(id, "lifecycle of " + visit.bucket);
  if (key.is(Code::not_found)) co_return Error(Code::unauthenticated, "their key is revoked");
  if (!key.ok()) co_return key.error();
  const std::string genuine = join_lifecycle(id, key->secret, directory.id, text.xml);
  if (!equal_constant_time(as_bytes(genuine), as_bytes(lifecycle_in(directory))))
    co_return Error(Code::unauthenticated, "they were not set over S3 for this bucket");
  const node::Rights& rights = rights_of(*key).own();
  if (key->expired) co_return Error(Code::unauthenticated, "their key has expired, or its user or tenant is disabled");
  if (!rights.allow(node::Permission::manage, "/" + visit.bucket))
    co_return Error(Code::permission_denied, "their author has lost the right m for the bucket");
  // The pass may take days, and the rules have been repaired now.
  failed_.erase("/" + visit.bucket);
  // As with AWS, the policy of the bucket does not apply to its lifecycle rules.
  CO_ASSIGN_OR_RETURN(visit.client, co_await client_for(keys_, id, *key, visit.settings->access != nullptr, 0));
  CO_RETURN_IF_ERROR(co_await record_pass(visit, directory));
  // The wait begins now: the time of change of a busy bucket never gets old.
  if (!due) co_return Status();
  Permit place;
  if (!rights.tenant().empty()) {
    CO_ASSIGN_OR_RETURN(place, co_await passes_of_tenants_.acquire(1));
  }
  auto confirmed = [this, &visit, &progressed] {
    progressed = env_.now();
    return confirm(visit);
  };
  const LoopCharge charge(env_.loop(), net::loop_client_of(key->rights.get(), id));
  LifecyclePass pass(visit.client->parts, visit.bucket, visit.settings->lifecycle, day_, confirmed);
  Status passed = co_await pass.run();
  expired("object").add(pass.counts().objects);
  expired("version").add(pass.counts().versions);
  expired("upload").add(pass.counts().uploads);
  co_return passed;
}

Task<Status> LifecycleManager::visit_all(std::string directory) {
  Instant& progressed = running_.at(directory);
  for (std::string after;;) {
    CO_ASSIGN_OR_RETURN(const std::vector<std::string> names, co_await list_in_turn(directory, after));
    if (names.empty()) co_return Status();
    after = names.back();
    for (const std::string& name : names) {
      const std::string path = directory + name, bucket = path.substr(1);
      if (!node::is_bucket_path(path)) continue;
      const Status visited = co_await visit(bucket, progressed);
      progressed = env_.now();
      if (visited.is(Code::cancelled)) co_return visited;
      failed_.erase(path);
      // Another gateway was first, or the rules have changed.
      if (visited.ok() || visited.is(Code::precondition_failed)) continue;
      failures_.add();
      failed_.emplace(path, Failure{visited.error(), directory, env_.now()});
      env_.log().warn("http", "cannot apply the lifecycle rules of a bucket", Field("bucket", bucket),
                      Field("error", visited.error()));
    }
  }
}

Task<void> LifecycleManager::walk(std::string directory) {
  const Status listed = co_await visit_all(directory);
  failed_.erase(directory);
  if (!listed.ok() && !is_absent(listed.error()))
    failed_.emplace(directory, Failure{listed.error(), directory, env_.now()});
  running_.erase(directory);
  walk_ended_.notify_all();
}

void LifecycleManager::begin_walk(std::string directory) {
  if (running_.emplace(directory, env_.now()).second) walking_.spawn(walk(std::move(directory)));
}

Task<Status> LifecycleManager::begin_walks() {
  begin_walk("/");
  const std::string tenants = std::string(node::kTenantsDirectory) + "/";
  for (std::string after;;) {
    const auto names = co_await list_(tenants, after);
    if (!names.ok()) co_return is_absent(names.error()) ? Status() : names.error();
    if (names->empty()) co_return Status();
    after = names->back();
    for (const std::string& name : *names) begin_walk(tenants + name + "/");
  }
}

Task<Status> LifecycleManager::await_walks() {
  while (!running_.empty()) CO_RETURN_IF_ERROR(co_await walk_ended_.notified());
  co_return Status();
}

// Gateways that were started together do not look at the same time.
Duration LifecycleManager::random_pause() {
  const auto spread = static_cast<std::uint64_t>((2 * period_ / kLooksInPeriod).count());
  return Duration(static_cast<std::int64_t>(env_.random().next() % spread));
}

void LifecycleManager::start(node::JobScheduler& jobs, net::ReportProblems report) {
  if (day_ != kDay) env_.log().warn("http", "lifecycle rules expire objects early", Field("day", day_));
  jobs.start(
      {.name = "lifecycle", .run_once = [this, report] { return run_once(report); }, .first_after = random_pause()});
}

Status LifecycleManager::report_failures(const net::ReportProblems& report, Instant round_begun) {
  std::erase_if(failed_, [&](const auto& each) {
    return each.second.found < round_begun && !running_.contains(each.second.directory);
  });
  Status status;
  std::vector<net::Problem> problems;
  for (const auto& [path, failure] : failed_) {
    const Error& error = failure.error;
    status = Error(error).with_context(path);
    if ((error.is(Code::unauthenticated) || error.is(Code::permission_denied)) && problems.size() < net::kProblemsMax)
      problems.push_back({"the lifecycle rules of " + path + " are not applied: " + std::string(error.message()),
                          "if their author or tenant is disabled, they resume when that is enabled; otherwise set them "
                          "again, or remove them, with a key that has the rights rwm for the bucket"});
  }
  report(std::move(problems));
  for (const auto& [directory, progressed] : running_)
    if (env_.now() - progressed > kWalkStalledAfter)
      status = Error(Code::timed_out, "the pass over a bucket in " + directory + " makes no progress");
  return status;
}

Task<node::JobRun> LifecycleManager::run_once(net::ReportProblems report) {
  const Instant begun = env_.now();
  CO_RETURN_IF_ERROR(co_await begin_walks());
  const Status ended = co_await with_timeout(env_, std::min(period_ / kLooksInPeriod, kWalksAwaited), await_walks());
  if (ended.is(Code::cancelled)) co_return ended.error();
  co_return node::JobRun(env_.now() + random_pause(), report_failures(report, begun));
}

}  // namespace vnetfs::gateway
