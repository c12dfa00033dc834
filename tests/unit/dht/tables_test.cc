// A partition with tables gives the results of a std::map, whenever it is flushed, merged, sent, or loses power.
#include <map>

#include "dht/groups/group_context.h"
#include "dht/partition/loss.h"
#include "dht/partition/partition_machine.h"
#include "dht/partition/readers.h"
#include "dht/partition/table_repair.h"
#include "tests/sim/dice.h"
#include "tests/sim/drive.h"
#include "tests/sim/program.h"
#include "tests/sim/world.h"
#include "tests/unit/dht/tables_script.h"
#include "tests/unit/test.h"

// No anonymous namespace: in a unity file, g++ 16.2 crashes if a coroutine has a pointer to a function of such types.
namespace vnetfs::dht::tables_test {

constexpr std::size_t kTiny = 4 * kKiB, kAmple = 64 * kMiB;

Error mismatch(const std::string& what) { return Error(Code::failed, what); }

// Does what a group's host does with its state machine.
class Replica {
 public:
  Replica(Env& env, std::string directory, std::size_t memory, const Cipher* cipher = nullptr)
      : env_(env), cipher_(cipher), machines_(env, options_with(memory, cipher)) {
    instance_ = {1, directory, machines_.make(3, directory)};
  }
  PartitionMachine& machine() { return static_cast<PartitionMachine&>(*instance_.machine); }
  Env& env() { return env_; }
  Version applied() { return machine().state().applied(); }

  Task<Status> open() {
    CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(instance_.directory));
    CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory("."));
    const auto base = co_await read_file(env_.disk(), instance_.directory + ".base", 8);
    if (base.is(Code::not_found)) co_return Status();
    CO_RETURN_IF_ERROR(base);
    checkpoint_ = *decode<std::uint64_t>(*base);
    const std::string path = instance_.checkpoint_path(checkpoint_);
    CO_ASSIGN_OR_RETURN(auto reader, co_await wal::CheckpointReader::open(env_, path, cipher_));
    co_return co_await machine().load(*reader);
  }

  Task<Result<Outcome>> apply(ByteVector command) {
    const Version index = applied() + 1;
    Result<ByteVector> answer = machine().apply(index, command);
    if (answer.is(Code::busy)) {
      CO_RETURN_IF_ERROR(co_await machine().prepare(index, std::vector<raft::Content>(2, command)));
      answer = machine().apply(index, command);
    }
    CO_RETURN_IF_ERROR(answer);
    co_return decode<Outcome>(*answer);
  }

  Task<Status> write(std::vector<Write> writes) {
    Command command{.kind = CommandKind::open_session};
    if (applied() == 0) CO_RETURN_IF_ERROR(co_await apply(encode_command(command)));
    command = {.operation = {1, applied()}, .acknowledged = applied(), .batch = {.writes = std::move(writes)}};
    CO_ASSIGN_OR_RETURN(const Outcome outcome, co_await apply(encode_command(command)));
    if (outcome.kind != OutcomeKind::done) co_return mismatch("a batch was refused");
    co_return Status();
  }

  Task<Status> checkpoint() {
    CO_RETURN_IF_ERROR(co_await instance_.save(env_, checkpoint_ + 1, cipher_));
    CO_RETURN_IF_ERROR(co_await replace_file(env_.disk(), instance_.directory + ".base", encode(checkpoint_ + 1)));
    machine().checkpointed();
    co_await instance_.remove_checkpoint(env_, checkpoint_++);
    co_return Status();
  }

  // Until merges and checkpoints have nothing more to do.
  Task<Status> settle() {
    do {
      CO_RETURN_IF_ERROR(co_await checkpoint());
      machine().maintain(applied(), true);
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(10)));
    } while (machine().wants_checkpoint());
    machine().maintain(applied(), true);
    co_return co_await sleep_for(env_, seconds(1));
  }

  // Checkpoints and merges overlap with the commands. `horizon`: how far other replicas are.
  Task<Status> follow(const Script& script, Version last, Version horizon = kPresent) {
    TaskGroup background(env_.loop());
    Status status, saved;
    while (status.ok() && applied() < last) {
      status = co_await take_step(script);
      if (background.size() == 0 && env_.random().chance(0.25)) background.spawn(checkpoint_into(saved));
      if (env_.random().chance(0.2)) machine().maintain(std::min(horizon, applied()), env_.random().chance(0.5));
      if (status.ok()) status = co_await sleep_for(env_, microseconds(env_.random().below(4000)));
    }
    co_await background.join();
    co_return status.ok() ? saved : status;
  }

  // Returns the size of the snapshot.
  Task<Result<std::size_t>> receive(Replica& from) {
    const std::unique_ptr<groups::SnapshotSource> source = from.machine().snapshot();
    std::unique_ptr<groups::StateMachine> successor = machine().successor();
    std::size_t bytes = 0;
    while (true) {
      CO_ASSIGN_OR_RETURN(ByteVector piece, co_await source->next_piece(successor->settled()));
      if (piece.empty()) break;
      EXPECT_LE(piece.size(), groups::kSnapshotPieceMax);
      bytes += piece.size();
      CO_RETURN_IF_ERROR(co_await successor->add_piece(kStateFormat, std::move(piece)));
    }
    CO_RETURN_IF_ERROR(co_await successor->pieces_end());
    co_await machine().stop();
    instance_.machine = std::move(successor);
    CO_RETURN_IF_ERROR(co_await checkpoint());
    co_return bytes;
  }

  void scrub() { machines_.scrub(); }
  std::uint64_t stored_bytes() const { return machines_.stored_bytes(); }

  Task<Result<Content>> read_all(Version position) {
    Content content;
    for (std::uint64_t number = 0; number < 6; ++number) {
      const Id partition_key = Script::key_number(number).partition_key;
      const ScanLimits limits{.records = 1 + static_cast<std::uint32_t>(env_.random().below(30))};
      ByteVector from;
      do {
        PageReader reader(machine().state(), partition_key, from, ByteVector(), limits, position);
        while (!reader.ready()) CO_RETURN_IF_ERROR(co_await reader.fetch(env_));
        ScanResult page = reader.take();
        for (const PackedRecordPtr& record : page.records)
          content[record->key().copy()] = {record->version(), to_vector(record->value())};
        from = std::move(page.next);
      } while (!from.empty());
    }
    co_return content;
  }

  Task<Status> verify(const Script& script) {
    const Model& model = *script.commands.at(applied() - 1).after;
    CO_ASSIGN_OR_RETURN(const Content present, co_await read_all(kPresent));
    if (present != model.present) co_return mismatch("wrong records at " + std::to_string(applied()));
    if (machine().state().records().size() != present.size()) co_return mismatch("wrong number of records");
    for (const auto& epoch : model.epochs) {
      CO_ASSIGN_OR_RETURN(const Content then, co_await read_all(*machine().state().epochs().position_of(epoch.first)));
      if (then != epoch.second) co_return mismatch("wrong records of epoch " + std::to_string(epoch.first));
    }
    CO_ASSIGN_OR_RETURN(const bool matches,
                        co_await matches_totals(env_, machine().state().records().view(), machine().state()));
    if (!matches) co_return mismatch("wrong totals");
    for (std::uint64_t number = 0; number < 60; ++number) {
      const Key key = Script::key_number(number);
      CO_ASSIGN_OR_RETURN(const PackedRecordPtr record, co_await read_record(machine().state().records().view(), key));
      const auto expected = present.find(key);
      if (expected == present.end() ? bool(record) : !record || !equal(record->value(), expected->second.second))
        co_return mismatch("a lookup has found the wrong record");
    }
    co_return Status();
  }

 private:
  static PartitionMachineFactory::Options options_with(std::size_t memory, const Cipher* cipher) {
    PartitionMachineFactory::Options options;
    options.memory = memory;
    options.cipher = cipher;
    options.summarizer = kCounting;
    return options;
  }
  Task<void> checkpoint_into(Status& saved) {
    const Status status = co_await checkpoint();
    if (!status.ok() && !status.is(Code::no_space)) saved = status;
  }
  Task<Status> take_step(const Script& script) {
    const Script::Step& step = script.commands.at(applied());
    CO_ASSIGN_OR_RETURN(const Outcome outcome, co_await apply(step.command));
    const bool right = step.failed ? outcome.kind == OutcomeKind::condition_failed && outcome.failed == *step.failed
                                   : outcome.kind == OutcomeKind::done;
    if (!right || (outcome.found ? std::optional(outcome.found->key) : std::nullopt) != step.found)
      co_return mismatch("wrong outcome at " + std::to_string(applied()));
    if (applied() % 50 == 0) co_return co_await verify(script);
    co_return Status();
  }

  Env& env_;
  const Cipher* const cipher_;
  PartitionMachineFactory machines_;
  groups::Instance instance_;
  std::uint64_t checkpoint_ = 0;
};

// Runs body(replica, arguments…) on the replica in this directory. Every third seed encrypts.
template <class Body, class... Arguments>
Task<Status> with_replica(Env& env, std::string directory, std::size_t memory, Body body, Arguments&... arguments) {
  const Cipher cipher(SecretKey(), env.random());
  Replica replica(env, directory, memory, sim::World::current()->seed() % 3 == 0 ? &cipher : nullptr);
  Status status = co_await replica.open();
  if (status.ok()) status = co_await body(replica, arguments...);
  co_await replica.machine().stop();
  co_return status;
}

template <class Body, class... Arguments>
void expect_of_replica(sim::World& world, std::size_t memory, Body body, Arguments&... arguments) {
  auto run = [&](Env& env) { return with_replica(env, "replica", memory, body, arguments...); };
  const Status status = world.run(world.machines() == 0 ? world.add_machine() : world.machine(1), run);
  if (!status.ok()) FAIL(status.error().to_string());
}

Task<Status> follow_to_end(Replica& replica, const Script& script) {
  if (replica.applied() > 0) CO_RETURN_IF_ERROR(co_await replica.verify(script));
  CO_RETURN_IF_ERROR(co_await replica.follow(script, script.commands.size()));
  co_return co_await replica.verify(script);
}

std::uint64_t counter_of(Env& env, const char* name) { return env.metrics().counter(name, "").value(); }

// Returns whether the fault has happened.
bool survives(const Script& script, std::uint64_t call, sim::DiskEffect effect) {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  machine.drive().fail_call(call, effect);
  std::optional<Status> first;
  auto run = [](Env& env, const Script* commands, std::optional<Status>* into) -> Task<void> {
    into->emplace(co_await with_replica(env, "replica", kTiny, follow_to_end, *commands));
  };
  machine.start(sim::program(run, &script, &first));
  world.run_until([&] { return !machine.running(); });
  if (first && first->is(Code::failed)) FAIL(first->error().to_string());
  const bool happened = machine.drive().calls() > call;
  machine.drive().clear_faults();
  machine.power_cut();
  expect_of_replica(world, kTiny, follow_to_end, script);
  return happened;
}

Write numbered(std::uint32_t number, std::optional<std::size_t> size) {
  Write write{.key = {.name = ByteVector(5, 0x30)}};
  for (std::size_t i = 0; i < 4; ++i) write.key.name[4 - i] = static_cast<std::uint8_t>(number >> 8 * i);
  if (!size) return write;
  sim::Dice dice(number);
  for (std::uint8_t& byte : write.value.emplace(*size)) byte = static_cast<std::uint8_t>(dice.next());
  return write;
}

// Writes or deletes every `stride`-th record in [from, end), with a checkpoint after each batch.
Task<Status> write_range(Replica& replica, std::uint32_t from, std::uint32_t end, std::optional<std::size_t> size,
                         std::uint32_t stride = 1) {
  while (from < end) {
    std::vector<Write> writes;
    const std::size_t count = std::min<std::size_t>(2000, 500'000 / (size.value_or(0) + 1));
    for (; from < end && writes.size() < count; from += stride) writes.push_back(numbered(from, size));
    CO_RETURN_IF_ERROR(co_await replica.write(std::move(writes)));
    CO_RETURN_IF_ERROR(co_await replica.checkpoint());
  }
  co_return Status();
}

TEST_CASE("tables give the results of a map, with any memory, and encrypted") {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    CAPTURE(seed);
    const Script script(seed, 400, seed % 2 == 0 ? 40 : 400);
    sim::World world(seed);
    for (int start = 0; start < 2; ++start) {
      expect_of_replica(world, seed % 4 == 3 ? kAmple : kTiny, follow_to_end, script);
      if (start == 0 && seed % 4 != 3) EXPECT_GT(counter_of(world.machine(1).env(), "vortex_metadata_merges_total"), 0);
      world.machine(1).power_cut();
    }
  }
}

TEST_CASE("tables survive a power cut, a kill and a full disk at every disk call") {
  const Script script(5, 110, 60);
  std::uint64_t call = 0;
  for (; survives(script, call, sim::DiskEffect::power_cut); ++call) {
    CAPTURE(call);
    if (call % 5 == 0) survives(script, call, call % 2 == 0 ? sim::DiskEffect::kill : sim::DiskEffect::no_space);
  }
  EXPECT_GT(call, 300);
}

TEST_CASE("a late replica that receives the changes, or everything, has the same records") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    const Script script(seed, 300, 100);
    sim::World world(seed);
    auto catch_up = [](Replica& leader, Replica& late, const Script& commands) -> Task<Status> {
      sim::Dice dice(leader.env().random().next());
      while (leader.applied() < 250) {
        // The leader may not know that the replica is late.
        const Version horizon = dice.one_in(3) ? kPresent : late.machine().settled();
        CO_RETURN_IF_ERROR(co_await leader.follow(commands, leader.applied() + dice.between(11, 40), horizon));
        CO_RETURN_IF_ERROR(co_await late.receive(leader));
        CO_RETURN_IF_ERROR(co_await late.verify(commands));
        CO_RETURN_IF_ERROR(co_await late.follow(commands, late.applied() + dice.below(10)));
      }
      co_return Status();
    };
    auto with_leader = [&](Replica& late) { return with_replica(late.env(), "leader", kTiny, catch_up, late, script); };
    expect_of_replica(world, kTiny, with_leader);
    world.machine(1).power_cut();
    expect_of_replica(world, kTiny, follow_to_end, script);
  }
}

TEST_CASE("a late replica receives no more than it has missed, although the leader has merged its tables") {
  sim::World world(1);
  auto catch_up = [](Replica& leader, Replica& late) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await write_range(leader, 0, 20'000, 100));
    CO_ASSIGN_OR_RETURN(const std::size_t all, co_await late.receive(leader));
    EXPECT_GT(all, 20'000 * 100);
    for (int round = 0; round < 10; ++round) CO_RETURN_IF_ERROR(co_await write_range(leader, 0, 1000, 100));
    CO_RETURN_IF_ERROR(co_await write_range(leader, 5000, 6000, std::nullopt));
    leader.machine().maintain(late.applied(), true);
    CO_RETURN_IF_ERROR(co_await write_range(leader, 6000, 9000, std::nullopt));
    CO_ASSIGN_OR_RETURN(const std::size_t missed, co_await late.receive(leader));
    EXPECT_LT(missed, 1000 * 120 + 4000 * 10);
    EXPECT_EQ(late.machine().state().records().size(), 16'000);
    co_return Status();
  };
  expect_of_replica(world, kAmple,
                    [&](Replica& late) { return with_replica(late.env(), "leader", kAmple, catch_up, late); });
  EXPECT_GT(counter_of(world.machine(1).env(), "vortex_metadata_merges_total"), 0);
}

TEST_CASE("a damaged block or value is reported, and never taken for an absent or older record") {
  const Script script(2, 60, 60);
  sim::World world(1);
  auto write = [](Replica& replica, const Script& commands) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await follow_to_end(replica, commands));
    co_return co_await replica.checkpoint();
  };
  expect_of_replica(world, kTiny, write, script);
  sim::Machine& machine = world.machine(1);
  std::size_t reported = 0;
  auto read = [](Replica& replica, const Script& commands, std::size_t& count) -> Task<Status> {
    const Status status = co_await replica.verify(commands);
    count += status.is(Code::damaged) && replica.machine().damage();
    co_return status.is(Code::damaged) ? Status() : status;
  };
  const auto files = world.run(machine, [](Env& env) { return env.disk().list("replica"); }).value();
  for (const DirectoryEntry& file : files) {
    const auto parsed = parse_file_name(file.name);
    for (std::uint64_t at = 0; parsed && at < file.size; at += parsed->first == FileKind::table ? 61 : 2003) {
      CAPTURE(file.name);
      CAPTURE(at);
      REQUIRE(machine.drive().flip_bit("replica/" + file.name, at, at % 8).ok());
      expect_of_replica(world, kTiny, read, script, reported);
      REQUIRE(machine.drive().flip_bit("replica/" + file.name, at, at % 8).ok());
    }
  }
  EXPECT_GT(reported, 20);
}

struct Neighbours final : groups::OtherReplicas {
  std::size_t count() const override { return replicas.size(); }
  Task<Result<ByteVector>> ask(std::size_t which, ByteVector question) override {
    return replicas[which]->machine().answer_repair(std::move(question));
  }
  std::vector<Replica*> replicas;
};

// Flips a bit in each table, this far into it.
void damage_tables(Replica& replica, std::uint64_t percent) {
  for (const TablePtr& table : *replica.machine().state().records().view().tables) {
    const std::uint64_t at = (table->file()->size - 1) * percent / 100;
    CHECK(sim::World::current()->machine(1).drive().flip_bit(table->file()->path(), at, 0).ok());
  }
}

TEST_CASE("replicas that are damaged at different places repair each other, with their snapshot epochs") {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    const Script script(seed, 170, 200);
    sim::World world(seed);
    auto repair = [](Replica& first, Replica& second, const Script& commands) -> Task<Status> {
      CO_RETURN_IF_ERROR(co_await follow_to_end(first, commands));
      CO_RETURN_IF_ERROR(co_await first.settle());
      CO_RETURN_IF_ERROR(co_await second.receive(first));
      CO_RETURN_IF_ERROR(co_await second.settle());
      damage_tables(first, 0);
      damage_tables(second, 100);
      Neighbours of_first, of_second;
      (void)(co_await first.machine().repair(of_first)).ok();
      of_second.replicas.push_back(&first);
      of_first.replicas.push_back(&second);
      CO_RETURN_IF_ERROR(co_await second.machine().repair(of_second));
      CO_RETURN_IF_ERROR(co_await first.machine().repair(of_first));
      EXPECT(!first.machine().damage());
      CO_RETURN_IF_ERROR(co_await first.verify(commands));
      co_return co_await second.verify(commands);
    };
    expect_of_replica(world, kTiny, [&](Replica& second) {
      return with_replica(second.env(), "first", kTiny, repair, second, script);
    });
  }
}

TEST_CASE("a repair takes records from the intact blocks of a damaged replica, and nothing that is outdated") {
  sim::World world(1);
  auto repair = [](Replica& ahead, Replica& behind) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await write_range(ahead, 0, 300, 50));
    CO_RETURN_IF_ERROR(co_await write_range(ahead, 0, 300, 50));
    CO_RETURN_IF_ERROR(co_await ahead.settle());
    CO_RETURN_IF_ERROR(co_await write_range(behind, 0, 300, 50));
    damage_tables(ahead, 0);
    Neighbours others, none;
    others.replicas.push_back(&behind);
    const Status from_outdated = co_await ahead.machine().repair(others);
    EXPECT(from_outdated.is(Code::damaged));
    EXPECT(ahead.machine().damage());

    CO_RETURN_IF_ERROR(co_await write_range(behind, 0, 300, 50));
    CO_RETURN_IF_ERROR(co_await behind.settle());
    for (std::uint64_t percent = 50; percent <= 100; percent += 5) damage_tables(behind, percent);
    const Status alone = co_await behind.machine().repair(none);
    EXPECT(alone.is(Code::damaged));
    CO_RETURN_IF_ERROR(co_await ahead.machine().repair(others));
    CO_ASSIGN_OR_RETURN(const Content content, co_await ahead.read_all(kPresent));
    EXPECT_EQ(content.size(), 300);
    co_return Status();
  };
  expect_of_replica(world, kTiny,
                    [&](Replica& behind) { return with_replica(behind.env(), "ahead", kTiny, repair, behind); });
}

TEST_CASE("a damaged value needs no other replica once its record is deleted") {
  sim::World world(1);
  auto body = [](Replica& replica, sim::Drive& drive) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 20, 2000));
    CO_RETURN_IF_ERROR(drive.flip_bit("replica/values-2", 500, 1));
    Neighbours none;
    const Status needed = co_await replica.machine().repair(none);
    EXPECT(needed.is(Code::damaged));
    CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 1, std::nullopt));
    CO_RETURN_IF_ERROR(co_await replica.machine().repair(none));
    CO_ASSIGN_OR_RETURN(const Content content, co_await replica.read_all(kPresent));
    EXPECT_EQ(content.size(), 19);
    co_return Status();
  };
  expect_of_replica(world, kAmple, body, world.add_machine().drive());
}

TEST_CASE("salvaging a log keeps the changes that depend on lost ones, but not those that were refused") {
  static constexpr auto key = [](std::uint8_t number) { return Key{Id(), {number}}; };
  groups::ReplicaRemains remains{.rebuilt_at = 100};
  auto add = [&](Version index, std::vector<Condition> conditions, std::uint8_t written, CommandKind kind) {
    const Command command{.kind = kind,
                          .operation = {1, index},
                          .batch = {.conditions = std::move(conditions), .writes = {{key(written), ByteVector()}}},
                          .transaction = {9, {index, 0}}};
    remains.entries.push_back({1, index, raft::EntryKind::command, encode_command(command)});
  };
  // Lost: 1 has opened the session, 5 has committed the transaction, and 6 has written key 4 and erased key 1.
  add(2, {}, 1, CommandKind::batch);
  add(3, {}, 2, CommandKind::batch);
  add(4, {}, 3, CommandKind::prepare);
  add(7, {{.key = key(4), .version = 6}}, 4, CommandKind::batch);
  add(8, {{.key = key(4), .version = 6}}, 4, CommandKind::batch);
  add(9, {{.key = key(3), .version = 4}}, 3, CommandKind::batch);
  add(10, {{.key = key(1)}}, 5, CommandKind::batch);
  add(11, {{.key = key(2)}}, 2, CommandKind::batch);
  auto body = [](Replica& replica, const groups::ReplicaRemains& left) -> Task<Status> {
    Neighbours none;
    CO_RETURN_IF_ERROR(co_await replica.machine().salvage(left, none));
    CO_ASSIGN_OR_RETURN(const Content content, co_await replica.read_all(kPresent));
    std::vector<Version> versions;
    for (const auto& record : content) versions.push_back(record.second.first);
    EXPECT(versions == std::vector<Version>({2, 3, 9, 7, 10, 100, 100}));
    EXPECT(decode<Loss>(content.rbegin()->second.second)->key == key(2));
    co_return Status();
  };
  sim::World world(1);
  expect_of_replica(world, kAmple, body, remains);
}

TEST_CASE("scrubbing finds damage that no client reads") {
  for (const char* file : {"replica/table-1", "replica/values-2"}) {
    sim::World world(1);
    auto body = [](Replica& replica, sim::Drive& drive, const char* path) -> Task<Status> {
      CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 200, 2000));
      CO_RETURN_IF_ERROR(drive.flip_bit(path, 500, 1));
      replica.scrub();
      replica.machine().maintain(0, true);
      CO_RETURN_IF_ERROR(co_await sleep_for(replica.env(), seconds(10)));
      EXPECT(replica.machine().damage());
      co_return Status();
    };
    expect_of_replica(world, kAmple, body, world.add_machine().drive(), file);
  }
}

TEST_CASE("the space of replaced and deleted records returns") {
  for (const std::uint32_t bytes : {200u, 4096u}) {
    CAPTURE(bytes);
    sim::World world(bytes);
    auto body = [](Replica& replica, std::uint32_t size) -> Task<Status> {
      for (int round = 0; round < 4; ++round) CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 2000, size));
      CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 2000, std::nullopt, 2));
      CO_RETURN_IF_ERROR(co_await replica.settle());
      replica.machine().maintain(0, true);
      EXPECT_LT(replica.stored_bytes(), 1000 * size * 12 / 10);
      // These add little to the log, which would not ask for a checkpoint.
      for (std::uint32_t i = 1; i < 600; i += 2)
        CO_RETURN_IF_ERROR(co_await replica.write(std::vector<Write>(1, numbered(i, std::nullopt))));
      replica.machine().maintain(replica.applied(), true);
      EXPECT_EQ(replica.machine().wants_checkpoint(), size > kTableValueMax);
      CO_RETURN_IF_ERROR(co_await write_range(replica, 601, 2000, std::nullopt, 2));
      CO_RETURN_IF_ERROR(co_await replica.settle());
      CO_ASSIGN_OR_RETURN(const auto files, co_await replica.env().disk().list("replica"));
      EXPECT_EQ(files.size(), 1);
      co_return Status();
    };
    expect_of_replica(world, kAmple, body, bytes);
  }
}

TEST_CASE("the space of purged records returns, although a merge has found that an epoch has them") {
  sim::World world(1);
  auto body = [](Replica& replica) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 400, 4096));
    Command command{.kind = CommandKind::pause, .epoch = 1};
    CO_RETURN_IF_ERROR(co_await replica.apply(encode_command(command)));
    command.kind = CommandKind::keep;
    CO_RETURN_IF_ERROR(co_await replica.apply(encode_command(command)));
    CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 400, std::nullopt));
    CO_RETURN_IF_ERROR(co_await replica.settle());
    EXPECT_GT(replica.stored_bytes(), 400 * 4096);
    command.kind = CommandKind::purge;
    for (std::uint32_t i = 100; i < 400; ++i) command.keys.push_back(numbered(i, std::nullopt).key);
    CO_RETURN_IF_ERROR(co_await replica.apply(encode_command(command)));
    replica.machine().maintain(replica.applied(), true);
    EXPECT(replica.machine().wants_checkpoint());
    CO_RETURN_IF_ERROR(co_await replica.settle());
    replica.machine().maintain(replica.applied(), true);
    EXPECT_LT(replica.stored_bytes(), 120 * 4096);
    co_return Status();
  };
  expect_of_replica(world, kAmple, body);
}

TEST_CASE("a checkpoint that does not fit the disk leaves nothing behind") {
  for (const std::size_t left : {8u, 100u, 330u}) {
    CAPTURE(left);
    sim::World world(left);
    auto body = [](Replica& replica, sim::Drive& drive, std::size_t left_kib) -> Task<Status> {
      CO_RETURN_IF_ERROR(co_await write_range(replica, 0, 10, 4096));
      const std::uint64_t used = drive.space().used;
      drive.set_capacity(used + left_kib * kKiB);
      const Status saved = co_await write_range(replica, 10, 110, 4096);
      EXPECT(saved.is(Code::no_space));
      EXPECT_EQ(drive.space().used, used);
      drive.set_capacity(kGiB);
      CO_RETURN_IF_ERROR(co_await replica.checkpoint());
      CO_ASSIGN_OR_RETURN(const Content content, co_await replica.read_all(kPresent));
      EXPECT_EQ(content.size(), 110);
      co_return Status();
    };
    expect_of_replica(world, kAmple, body, world.add_machine().drive(), left);
  }
}

TEST_CASE("a cold lookup reads one data block, and a queue does not pass its tombstones again and again") {
  sim::World world(1);
  expect_of_replica(world, kAmple, [](Replica& replica) -> Task<Status> {
    for (std::uint32_t first = 0; first < 7; ++first)
      CO_RETURN_IF_ERROR(co_await write_range(replica, first, 42'000, 100, 7));
    co_return co_await replica.settle();
  });
  expect_of_replica(world, 1 * kMiB, [](Replica& replica) -> Task<Status> {
    const RecordTree& records = replica.machine().state().records();
    EXPECT_GT(records.view().tables->size(), 1);
    EXPECT_LT(records.view().tables->size(), kTablesCrowded);
    const std::uint64_t before = counter_of(replica.env(), "vortex_metadata_cache_misses_total");
    for (std::uint32_t i = 0; i < 1000; ++i) {
      const Key key = numbered(i * 7919 % 42'000, 0).key;
      CO_ASSIGN_OR_RETURN(const PackedRecordPtr record, co_await read_record(records.view(), key));
      EXPECT(record);
    }
    EXPECT_LT(counter_of(replica.env(), "vortex_metadata_cache_misses_total") - before, 1200);
    const Key other{replica.env().random().id(), numbered(0, 0).key.name};
    for (const TablePtr& table : *records.view().tables) EXPECT(table->lacks_prefix_of(SortKey(other).view()));
    std::size_t skipped = 0;
    for (std::uint32_t i = 0; i < 3000; ++i) {
      CO_RETURN_IF_ERROR(co_await replica.write(std::vector<Write>(1, numbered(i, std::nullopt))));
      if (i % 500 == 499) CO_RETURN_IF_ERROR(co_await replica.write(std::vector<Write>(1, numbered(i / 2, 1))));
      const auto cursor = records.scan(Id(), ByteVector(), ByteVector());
      while (!cursor->ready()) CO_RETURN_IF_ERROR(co_await cursor->fetch(replica.env()));
      EXPECT(key_in(cursor->get().key) == numbered(i % 500 == 499 ? i / 2 : i + 1, 0).key);
      CO_RETURN_IF_ERROR(co_await replica.write(std::vector<Write>(1, numbered(i / 2, std::nullopt))));
      skipped += cursor->skipped();
    }
    EXPECT_LT(skipped, 3000 * 100);
    co_return Status();
  });
}

}  // namespace vnetfs::dht::tables_test
