#include "node/gateway/s3/bucket_cache.h"

#include "base/loop_scheduler.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/object_path.h"

namespace vnetfs::gateway {

namespace {

// Short, since nothing waits when another interface gives the name of a public bucket to another directory.
constexpr Duration kBucketKnownFor = milliseconds(400);
static_assert(kBucketKnownFor <= node::kSettingsKnownFor);
constexpr Duration kConfirmedFor = std::chrono::minutes(15);
constexpr std::size_t kSettingLookupsAtOnce = 32;

// Nodes do not parse the documents; what is malformed has no effect.
void read_settings(node::Inode directory, BucketSettings& into) {
  const node::DirectorySettings& own = own_settings(directory);
  if (auto cors = read_cors_rules(own.cors); cors.ok()) into.cors = std::move(*cors);
  const auto lifecycle = read_lifecycle_rules(split_lifecycle(own.lifecycle).xml);
  if (lifecycle.ok()) into.lifecycle = *lifecycle;
  into.versioning = own.versioning;
  into.directory = std::move(directory);
}

}  // namespace

BucketCache::BucketCache(Env& env, FindFile find, ReadPolicies policies, IsEncrypted is_encrypted)
    : env_(env),
      find_(std::move(find)),
      policies_(std::move(policies)),
      is_encrypted_(std::move(is_encrypted)),
      lookups_(env.loop(), kSettingLookupsAtOnce),
      reading_(env.loop(), 1) {}

// Requests that arrive during a read wait for it. They share its failure, or each would wait for a timeout in turn.
Task<Result<BucketCache::Settings>> BucketCache::find(std::string bucket) {
  const Instant arrived = env_.now();
  const Known* known = known_.find(bucket);
  if (known && known->serves(arrived)) co_return known->settings;
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const KeyedSemaphore::Permit turn, co_await reading_.acquire(bucket));
  known = known_.find(bucket);
  if (known && known->serves(arrived)) co_return known->settings;
  const auto path = path_of_bucket(bucket);
  if (!path.ok()) co_return std::make_shared<const BucketSettings>();
  Confirmation confirmed;
  if (confirm_) {
    CO_ASSIGN_OR_RETURN(confirmed, co_await confirm_());
  }
  if (Known* expired = confirmed ? known_.find(bucket) : nullptr) {
    expired->confirm(*confirmed, *path);
    if (expired->serves(arrived)) co_return expired->settings;
  }
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await lookups_.acquire(1));
  Known fresh{.asked = env_.now()};
  bool covered = confirmed.has_value();
  fresh.settings = co_await read(*path, covered);
  fresh.answered = env_.now();
  if (covered && fresh.settings.ok()) fresh.directories = confirmed->directories;
  if (!fresh.settings.is(Code::cancelled)) known_[bucket] = fresh;
  co_return fresh.settings;
}

void BucketCache::Known::confirm(const node::ConfirmedSettings& confirmed, const std::string& path) {
  if (directories != confirmed.directories || !confirmed.policies) return;
  if (confirmed.asked <= asked || confirmed.asked - answered > kConfirmedFor) return;
  asked = confirmed.asked;
  if ((*settings)->policies == confirmed.policies) return;
  const auto renewed = std::make_shared<BucketSettings>(**settings);
  renewed->policies = confirmed.policies;
  renewed->access = renewed->policies->find(path);
  settings = Settings(renewed);
}

bool BucketCache::Known::serves(Instant arrived) const {
  return settings.ok() ? arrived - asked < kBucketKnownFor : arrived < answered;
}

// Nodes watch neither missing directories nor symbolic links.
Task<Result<node::Inode>> BucketCache::find_directory(std::string path, bool& covered) {
  for (std::size_t end = 0; covered;) {
    end = path.find('/', end + 1);
    auto step = co_await find_(path.substr(0, end));
    covered = step.ok() && step->type == node::FileType::directory;
    if (!step.ok() || (covered && end == path.npos)) co_return step;
  }
  // With the slash, a symbolic link is followed.
  co_return co_await find_(path + "/");
}

Task<Result<BucketCache::Settings>> BucketCache::read(std::string path, bool& covered) {
  auto settings = std::make_shared<BucketSettings>();
  auto directory = co_await find_directory(path, covered);
  if (!directory.ok() && !is_absent(directory.error())) co_return directory.error();
  if (directory.ok()) read_settings(std::move(*directory), *settings);
  CO_ASSIGN_OR_RETURN(settings->policies, co_await policies_());
  settings->access = settings->policies->find(path);
  if (is_encrypted_) {
    CO_ASSIGN_OR_RETURN(settings->cluster_encrypted, co_await is_encrypted_());
  }
  co_return Settings(settings);
}

Task<Result<Versioning>> BucketCache::versioning(std::string bucket) {
  CO_ASSIGN_OR_RETURN(const Settings settings, co_await find(std::move(bucket)));
  co_return settings->versioning;
}

// Clocks may run at different speeds.
Task<Status> BucketCache::wait_for_all_nodes() { return sleep_for(env_, kBucketKnownFor * 5 / 4); }

Task<Result<node::Inode>> BucketCache::find_file(std::string path) {
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await lookups_.acquire(1));
  co_return co_await find_(std::move(path));
}

}  // namespace vnetfs::gateway
