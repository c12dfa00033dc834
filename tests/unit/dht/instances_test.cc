#include "dht/groups/instances.h"

#include <set>

#include "base/task_group.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht::groups;

namespace {

// A state machine without a state.
class EmptyMachine final : public StateMachine {
 public:
  explicit EmptyMachine(int& running) : running_(running) { ++running_; }
  std::uint32_t format() const override { return 1; }
  Result<ByteVector> apply(Index, ByteView) override { return ByteVector(); }
  std::unique_ptr<FrozenState> freeze() override { return nullptr; }
  std::unique_ptr<SnapshotSource> snapshot() override { return nullptr; }
  void checkpointed() override {}
  Task<Status> load(wal::CheckpointReader&) override { co_return Status(); }
  Task<Status> add_piece(std::uint32_t, ByteVector) override { co_return Status(); }
  Task<Status> pieces_end() override { co_return Status(); }
  std::size_t memory_bytes() const override { return 0; }
  Task<void> stop() override {
    --running_;
    co_return;
  }

 private:
  int& running_;
};

struct EmptyMachines final : StateMachineFactory {
  int running = 0;
  std::unique_ptr<StateMachine> make(GroupId, std::string) override { return std::make_unique<EmptyMachine>(running); }
};

Task<Result<std::uint64_t>> create_two(Env& env, GroupId id) {
  EmptyMachines machines;
  Instances instances(env, machines, "meta");
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("meta"));
  CO_RETURN_IF_ERROR(co_await instances.open());
  CO_ASSIGN_OR_RETURN(auto before, co_await instances.list());
  std::set<std::uint64_t> numbers;
  for (const Instances::Found& found : before) numbers.insert(found.number);
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> first, co_await instances.create(id));
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> second, co_await instances.create(id));
  EXPECT(first->number != second->number);
  EXPECT(!numbers.contains(first->number));
  EXPECT(!numbers.contains(second->number));
  // One is removed; the other one is still in use when everything stops.
  const std::string unneeded = first->directory;
  co_await instances.retire(std::move(first));
  EXPECT_EQ(machines.running, 1);
  co_await instances.remove(unneeded);
  TaskGroup tasks(env.loop());
  tasks.spawn(instances.retire(second));
  co_await tasks.stop();
  EXPECT_EQ(machines.running, 1);
  co_await instances.stop();
  EXPECT_EQ(machines.running, 0);
  CO_ASSIGN_OR_RETURN(auto after, co_await instances.list());
  co_return after.size();
}

Task<Result<std::uint64_t>> remove_group(Env& env, GroupId id) {
  EmptyMachines machines;
  Instances instances(env, machines, "meta");
  CO_RETURN_IF_ERROR(co_await instances.remove_all_of(id, std::nullopt));
  CO_ASSIGN_OR_RETURN(auto left, co_await instances.list());
  co_return left.size();
}

}  // namespace

TEST_CASE("a directory that exists is never used for another instance") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  EXPECT_EQ(world.run(machine, create_two, GroupId(7)).value(), 1);
  EXPECT_EQ(world.run(machine, create_two, GroupId(8)).value(), 2);
  EXPECT_EQ(world.run(machine, create_two, GroupId(7)).value(), 3);
  EXPECT_EQ(world.run(machine, remove_group, GroupId(7)).value(), 1);
}
