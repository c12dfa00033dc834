// Object lock against attackers with every kind of key and interface, while nodes fail and the clock of one machine is
// wrong by a year. Afterwards: short retentions end, drafts are closed, and changed rights reach connected clients.
#include <list>

#include "tests/scenarios/features_cluster.h"
#include "tests/scenarios/features_vault.h"
#include "tests/scenarios/killed_at_end.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kYear = std::chrono::hours(24 * 365);

struct LockStages {
  bool created = false, attacking = true, ended = false;
  std::uint64_t steps = 0;
};

class Attackers {
 public:
  Attackers(Env& env, Run& run, const ClusterPlan& plan, const KeyTexts& keys, const KeyRecords& records)
      : env_(env),
        keys_(keys),
        admin_(env, plan, Key::admin, keys.at(Key::admin)),
        gateway_(env, session_options(plan, keys.at(Key::admin)), records, admin_.client()),
        vault_(env, run, admin_, actors_) {
    actors_.push_back(&admin_);
    for (Key key : {Key::tenant, Key::payroll}) actors_.push_back(&limited_.emplace_back(env, plan, key, keys.at(key)));
    for (const auto& [key, text] : keys) actors_.push_back(&mounts_.emplace_back(env, plan, key, text, kVaultBucket));
  }

  Task<Status> run(LockStages& stages) {
    CO_RETURN_IF_ERROR(co_await start());
    for (stages.created = true; stages.attacking; ++stages.steps) {
      CO_RETURN_IF_ERROR(co_await vault_.step());
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(300)));
    }
    CO_RETURN_IF_ERROR(co_await outlive_short_retention());
    vault_.end_drafts();
    for (unsigned left = 30; left > 0; --left) CO_RETURN_IF_ERROR(co_await vault_.step());
    CO_RETURN_IF_ERROR(co_await vault_.verify_all());
    co_return co_await lose_rights();
  }

  Task<void> stop() {
    for (MountActor& actor : mounts_) co_await actor.mount().stop();
    co_await gateway_.stop();
    for (LibraryActor& actor : limited_) co_await actor.client().session.stop();
    co_await admin_.client().session.stop();
  }

 private:
  Task<Status> start() {
    CO_RETURN_IF_ERROR(co_await admin_.client().session.connect(kActorTimeout));
    for (LibraryActor& actor : limited_) CO_RETURN_IF_ERROR(co_await actor.client().session.connect(kActorTimeout));
    CO_ASSIGN_OR_RETURN(const Address address, gateway_.listen("clients"));
    for (const auto& [key, text] : keys_) {
      actors_.push_back(&s3_.emplace_back(env_, address, key, text));
      actors_.push_back(&webdav_.emplace_back(env_, address, key, text));
      actors_.push_back(&multipart_.emplace_back(env_, address, key, text));
    }
    CO_RETURN_IF_ERROR(co_await vault_.create(s3_.front()));
    for (MountActor& actor : mounts_) CO_RETURN_IF_ERROR(co_await actor.mount().start());
    co_return Status();
  }

  // Clocks may differ by seconds.
  Task<Status> outlive_short_retention() {
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(60)));
    CO_RETURN_IF_ERROR(co_await admin_.store("/brief", "soon free"));
    node::AttributeChange change;
    change.lock.retention = {node::RetentionMode::compliance,
                             (env_.clock().wall_now() + node::kDraftTime / 2).time_since_epoch().count()};
    CO_RETURN_IF_ERROR(co_await admin_.client().names.set("/brief", false, std::move(change), kActorTimeout));
    const Status early = co_await admin_.remove("/brief");
    if (early.ok()) co_return violation("a file is removed during its retention");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, node::kDraftTime + seconds(60)));
    co_return co_await admin_.remove("/brief");
  }

  // The key of the tenant is that of a user, and has its rights through a group.
  Task<Status> lose_rights() {
    net::ChangeAccountRequest request{.kind = net::AccountKind::group, .name = name_of(Key::tenant)};
    request.change.rules.emplace(1, "r:" + kVaultBucket);
    CO_RETURN_IF_ERROR(co_await limited_.front().store(kVaultBucket + "/before", "permitted"));
    CO_RETURN_IF_ERROR(co_await admin_.client().session.ask<net::ChangeAccount>(request, kActorTimeout));
    const Status stored = co_await limited_.front().store(kVaultBucket + "/after", "forbidden");
    if (!stored.is(Code::permission_denied))
      co_return violation("a connected client keeps a right that its group has lost");
    co_return Status();
  }

  Env& env_;
  const KeyTexts keys_;
  LibraryActor admin_;
  std::list<LibraryActor> limited_;
  std::list<MountActor> mounts_;
  SimulatedGateway gateway_;
  std::list<S3Actor> s3_;  // the first one has the administrator's key
  std::list<MultipartActor> multipart_;
  std::list<WebDavActor> webdav_;
  std::vector<Actor*> actors_;
  Vault vault_;
};

Task<void> attack_vault(Env& env, Run* run, ClusterPlan plan, KeyTexts keys, KeyRecords records, LockStages* stages) {
  Attackers attackers(env, *run, plan, keys, records);
  const Status status = co_await attackers.run(*stages);
  if (!status.ok() && !status.is(Code::cancelled))
    run->expect(false, status.is(Code::failed) ? FailureKind::safety : FailureKind::liveness,
                status.error().to_string());
  co_await attackers.stop();
  stages->ended = true;
}

Task<Status> make_limited_keys(Env& env, ClusterPlan plan, KeyTexts* keys) {
  FullClient admin(env, plan, keys->at(Key::admin));
  Status made = co_await admin.session.connect(kActorTimeout);
  if (made.ok()) made = co_await create_key(admin, Key::tenant, keys);
  if (made.ok()) made = co_await create_key(admin, Key::payroll, keys);
  co_await admin.session.stop();
  co_return made;
}

void object_lock(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  ClusterPlan plan;
  plan.nodes = run.seed() % 3 == 0 ? 5 : 3;
  KeyTexts keys = {{Key::admin, start_cluster(world, plan)}};
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));
  LockStages stages;
  KilledAtEnd killed(world);
  const Status made = world.run(world.add_machine(), make_limited_keys, plan, &keys);
  if (!run.expect(made.ok(), FailureKind::liveness, "the keys are not created")) return;
  KeyRecords records;
  node::Node& node = *world.machine(1).as<FullNode>().node();
  for (const auto& key : keys)
    records.keys[key.second.id()] =
        world.run(world.machine(1), [&](Env&) { return node.find_access_key(key.second.id()); }).value();
  world.add_machine("clients").start(program(attack_vault, &run, plan, keys, records, &stages));
  auto make_steps = [&](std::uint64_t count) {
    const std::uint64_t end = stages.steps + count;
    const bool done = world.run_until([&] { return stages.created && stages.steps >= end; }, std::chrono::hours(1));
    return run.expect(done, FailureKind::liveness, "the attackers are stuck");
  };
  if (!make_steps(30)) return;
  const Duration error = run.seed() % 4 == 3 ? -kYear : kYear;
  Machine& wrong = world.machine(1 + world.dice("clock").below(plan.nodes));
  wrong.jump_wall_clock(error);
  world.run_for(seconds(15));
  if (!make_steps(60)) return;
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= plan.nodes; ++number) faults.machines.push_back(world.machine(number).name());
  faults.disk_full = faults.wall_jump = 0;
  run.inject_faults(faults);
  world.run_for(seconds(90));
  if (!make_steps(10)) return;
  run.stop_faults();
  wrong.jump_wall_clock(-error);
  stages.attacking = false;
  run.expect(world.run_until([&] { return stages.ended; }, std::chrono::hours(1)), FailureKind::liveness,
             "the clients do not finish");
}

const Registration object_lock_registration("object-lock", "no key and no wrong clock destroys a locked file",
                                            object_lock);

}  // namespace

}  // namespace vnetfs::sim::features
