// A gateway on one of twelve nodes serves 96 buckets, with a request a second. Each must go straight to its leader, and
// read no settings. Yet when a change of settings has returned, the gateway and the leaders must know of it, also while
// nodes fail.
#include <algorithm>

#include "base/metrics.h"
#include "net/messages/admin.h"
#include "tests/scenarios/features_http.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kBucketsLatency = microseconds(10);

class BucketVisitor final : public features::S3Actor {
 public:
  BucketVisitor(Env& env, Address gateway, const node::AccessKeyText& key)
      : S3Actor(env, std::move(gateway), features::Key::admin, key) {}
  Task<Status> ask(std::string method, std::string target) {
    std::string body(method == "PUT" ? kKiB : 0, 'x');
    return node::without_response(send(request_for(std::move(method), std::move(target)), std::move(body)));
  }
};

class ManyBuckets {
 public:
  ManyBuckets(Run& run, World& world) : run_(run), world_(world), dice_(world.dice("buckets")) {}
  void run();

 private:
  static constexpr std::size_t kBuckets = 96, kChanges = 12;
  static constexpr Duration kTimeout = seconds(30);
  static constexpr std::uint64_t kGetFramesMax = 2, kPutFramesMax = 6;

  static std::string bucket(std::size_t number) { return "/bucket-" + std::to_string(number); }
  std::uint64_t frames_so_far();
  Task<Status> fill(FullClient& admin, BucketVisitor& s3);
  Task<Status> count_frames(Env& env, BucketVisitor& s3, std::string method, std::uint64_t max);
  Task<Status> visit(Env& env, BucketVisitor& s3, std::string object);
  Task<Status> change_and_check(FullClient& admin, BucketVisitor& s3, std::size_t number);
  Task<Status> use_buckets(FullClient& admin, BucketVisitor& s3);
  Task<Status> serve(Env& env);
  Task<Result<std::string>> make_token(Env& env);

  Run& run_;
  World& world_;
  Dice dice_;
  const ClusterPlan plan_{.nodes = 12, .partitions = 32};
  node::AccessKeyText key_;
  bool inlines_ = true;
};

std::uint64_t ManyBuckets::frames_so_far() {
  std::uint64_t frames = 0;
  for (std::size_t number = 1; number <= plan_.nodes; ++number)
    frames += world_.machine(number).env().metrics().total("vortex_net_frames_received_total");
  return frames;
}

// The later rounds find the node watching.
Task<Status> ManyBuckets::fill(FullClient& admin, BucketVisitor& s3) {
  const node::Attributes usual;
  for (std::size_t number = 0; number < kBuckets; ++number)
    CO_RETURN_IF_ERROR(co_await admin.names.make_directory(bucket(number), false, usual, kTimeout));
  for (std::size_t number = 0; number < 3 * kBuckets; ++number) {
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", bucket(number % kBuckets) + "/object"));
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.env, milliseconds(15)));
  }
  co_return Status();
}

// Heartbeats and the readings of SettingsWatch fall into some of the requests, and a leader that was not used for a
// while begins with a reading. So this takes the median.
Task<Status> ManyBuckets::count_frames(Env& env, BucketVisitor& s3, std::string method, std::uint64_t max) {
  std::vector<std::uint64_t> frames;
  for (std::size_t number = 0; number < kBuckets; ++number) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, dice_.between(milliseconds(900), milliseconds(1100))));
    const std::uint64_t before = frames_so_far();
    CO_RETURN_IF_ERROR(co_await s3.ask(method, bucket(dice_.below(kBuckets)) + "/object"));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, 4 * kBucketsLatency));
    frames.push_back(frames_so_far() - before);
  }
  std::ranges::sort(frames);
  const std::uint64_t usual = frames[frames.size() / 2];
  run_.measure(method + ": frames", usual);
  co_return usual <= max ? Status() : features::violation(method + " takes " + std::to_string(usual) + " frames");
}

Task<Status> ManyBuckets::visit(Env& env, BucketVisitor& s3, std::string object) {
  const Instant deadline = env.now() + kTimeout;
  while (true) {
    Status done = co_await s3.ask("PUT", object);
    if (done.ok()) done = co_await s3.ask("HEAD", object);
    if (done.ok() || env.now() >= deadline) co_return done;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  }
}

// Only the gateway decides whether a response names the version, and only the leader whether a file is inline.
Task<Status> ManyBuckets::change_and_check(FullClient& admin, BucketVisitor& s3, std::size_t number) {
  const std::string path = bucket(number), object = path + "/object";
  for (int visits = 0; visits < 3; ++visits) {
    CO_RETURN_IF_ERROR(co_await visit(admin.env, s3, object));
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.env, node::kSettingsKnownFor));
  }
  const bool of_root = dice_.one_in(3), replaces = !of_root && dice_.one_in(2);
  node::SettingsChange change;
  if (of_root) inlines_ = !inlines_;
  if (of_root) CO_RETURN_IF_ERROR(change.add(inlines_ ? "inline-max=4KiB" : "inline-max=0", node::DirectorySettings()));
  if (!of_root) change = node::SettingsChange::of({.versioning = node::Versioning::enabled});
  const std::string changed = of_root ? "/" : replaces ? path + "-next" : path;
  const node::Attributes usual;
  if (replaces) CO_RETURN_IF_ERROR(co_await admin.names.make_directory(changed, false, usual, kTimeout));
  CO_RETURN_IF_ERROR(co_await admin.names.change_settings(changed, change, kTimeout));
  if (replaces) {
    CO_RETURN_IF_ERROR(co_await visit(admin.env, s3, object));
    CO_RETURN_IF_ERROR(co_await admin.names.exchange(changed, path, kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.env, node::kSettingsKnownFor));
  }
  CO_RETURN_IF_ERROR(co_await visit(admin.env, s3, object));
  if (s3.last_version().empty() != of_root) co_return features::violation("the gateway has old settings of " + path);
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await admin.names.stat(object, false, kTimeout));
  co_return !inlines_ && file.small() ? features::violation("a node has old settings of the root") : Status();
}

Task<Status> ManyBuckets::use_buckets(FullClient& admin, BucketVisitor& s3) {
  CO_RETURN_IF_ERROR(co_await admin.session.connect(kTimeout));
  CO_RETURN_IF_ERROR(co_await fill(admin, s3));
  CO_RETURN_IF_ERROR(co_await count_frames(admin.env, s3, "GET", kGetFramesMax));
  CO_RETURN_IF_ERROR(co_await count_frames(admin.env, s3, "PUT", kPutFramesMax));
  for (std::size_t number = 0; number < kChanges; ++number) {
    Machine& failing = world_.machine(dice_.between(2, plan_.nodes));
    world_.after(dice_.between(seconds(1), seconds(5)), [&failing] { failing.faults().link_down = true; });
    const Status checked = co_await change_and_check(admin, s3, number);
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.env, seconds(2)));
    failing.faults().link_down = false;
    CO_RETURN_IF_ERROR(checked);
  }
  co_return Status();
}

Task<Status> ManyBuckets::serve(Env& env) {
  Machine& machine = world_.machine(1);
  FullClient admin(env, plan_, key_);
  features::SimulatedGateway gateway(env, session_options(plan_, key_), *machine.as<FullNode>().node());
  BucketVisitor s3(env, gateway.listen(machine.host()).value(), key_);
  const Status used = co_await use_buckets(admin, s3);
  co_await gateway.stop();
  co_await admin.session.stop();
  co_return used;
}

Task<Result<std::string>> ManyBuckets::make_token(Env& env) {
  FullClient admin(env, plan_, key_);
  net::CreateTokenRequest request;
  request.life_s = 3600;
  CO_RETURN_IF_ERROR(co_await admin.session.connect(kTimeout));
  CO_ASSIGN_OR_RETURN(const auto made, co_await admin.session.ask<net::CreateToken>(request, kTimeout));
  co_await admin.session.stop();
  co_return made.token;
}

void ManyBuckets::run() {
  const KilledAtEnd killed(world_);
  // The token of a new cluster admits ten nodes.
  ClusterPlan first = plan_;
  --first.nodes;
  key_ = start_cluster(world_, first);
  if (world_.failure() != FailureKind::none) return;
  add_node(world_, plan_, world_.run(world_.machine(1), [this](Env& env) { return make_token(env); }).value());
  // Replicas and leaderships spread.
  world_.run_for(seconds(40));
  const Status served = world_.run(world_.machine(1), [this](Env& env) { return serve(env); });
  if (!served.ok()) world_.violation(FailureKind::safety, served.error().to_string());
}

void many_buckets(Run& run) {
  WorldOptions options;
  const Delay instant{microseconds(1), Duration(0), 0, Duration(0)};
  options.network.latency = {kBucketsLatency, Duration(0), 0, Duration(0)};
  options.pool_delay = options.drive.read = options.drive.write = options.drive.sync = options.drive.names = instant;
  ManyBuckets(run, run.make_world(options)).run();
}

const Registration many_buckets_registration("many-buckets", "requests read no settings, and never use old ones",
                                             many_buckets);

}  // namespace

}  // namespace vnetfs::sim
