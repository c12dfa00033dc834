#include "dht/groups/checkpointer.h"

#include "tests/sim/world.h"
#include "tests/unit/dht/replica_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::dht::groups {

namespace {

constexpr GroupId kBusyGroup = 1, kIdleGroup = 2;

Task<Status> checkpoint_now(ReplicaRig& rig, GroupId id) {
  rig.checkpointer.request(*rig.find(id));
  auto done = [&rig, id] { return !rig.find(id)->checkpointing; };
  const bool ended = co_await rig.wait_until(done);
  co_return ended ? Status() : Status(Code::timed_out);
}

Task<Status> checkpoint_twice(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kBusyGroup));
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 5; ++i) CO_RETURN_IF_ERROR(co_await rig.propose(kBusyGroup, 100));
    CO_RETURN_IF_ERROR(co_await checkpoint_now(rig, kBusyGroup));
    EXPECT_EQ(rig.find(kBusyGroup)->base().index, rig.find(kBusyGroup)->raft().applied_index());
    EXPECT_EQ(rig.find(kBusyGroup)->unsaved_bytes(), 0);
  }
  CO_ASSIGN_OR_RETURN(auto files, co_await env.disk().list(rig.find(kBusyGroup)->instance()->directory));
  EXPECT_EQ(files.size(), 1);
  CO_RETURN_IF_ERROR(co_await rig.propose(kBusyGroup, 100));
  co_await rig.stop();
  co_return Status();
}

// The state as of the checkpoint, and after the remaining log was applied.
Task<Status> continue_from_checkpoint(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  EXPECT_EQ(rig.commands(kBusyGroup), 10);
  rig.start();
  auto complete = [&rig] { return rig.commands(kBusyGroup) == 11; };
  const bool applied = co_await rig.wait_until(complete);
  EXPECT(applied);
  co_await rig.stop();
  co_return Status();
}

Task<Status> release_segments(Env& env) {
  ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(kIdleGroup));
  CO_RETURN_IF_ERROR(co_await rig.propose(kIdleGroup, 100));
  CO_RETURN_IF_ERROR(co_await rig.create(kBusyGroup));
  while (rig.log->live_segments() < 16) {
    rig.log_space.release(0);
    EXPECT(!rig.find(kIdleGroup)->checkpointing);
    CO_RETURN_IF_ERROR(co_await rig.propose(kBusyGroup, 150 * kKiB));
  }
  while (!rig.find(kIdleGroup)->checkpointing && rig.log->live_segments() < 20) {
    CO_RETURN_IF_ERROR(co_await rig.propose(kBusyGroup, 150 * kKiB));
    rig.log_space.release(0);
  }
  // After a slow sync, the busy group's last checkpoint can be several segments old.
  auto saved = [&rig] { return !rig.find(kBusyGroup)->checkpointing; };
  (void)co_await rig.wait_until(saved);
  CO_RETURN_IF_ERROR(co_await checkpoint_now(rig, kBusyGroup));
  auto released = [&rig] { return rig.log->live_segments() < 3; };
  const bool fewer = co_await rig.wait_until(released);
  EXPECT(fewer);
  co_await rig.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a checkpoint replaces the previous one, and the next start continues from it") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  REQUIRE(world.run(machine, checkpoint_twice).ok());
  REQUIRE(world.run(machine, continue_from_checkpoint).ok());
}

TEST_CASE("an idle group is checkpointed when it alone keeps many log segments in use") {
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), release_segments).ok());
}

}  // namespace vnetfs::dht::groups
