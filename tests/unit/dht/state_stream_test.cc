#include "dht/partition/state_stream.h"

#include "base/task_group.h"
#include "dht/partition/limits.h"
#include "dht/partition/partition_machine.h"
#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/dht/partition_rig.h"
#include "tests/unit/test.h"
#include "wal/checkpoint.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

// Covers everything: small and large records, sessions, a local pending transaction and a foreign one.
Command one(CommandKind kind, std::uint64_t session, std::uint64_t sequence, std::vector<Write> writes) {
  Command command;
  command.kind = kind;
  command.operation.session = session;
  command.operation.sequence = sequence;
  command.batch.writes = std::move(writes);
  return command;
}

struct Replica {
  PartitionMachineFactory machines;
  std::unique_ptr<groups::StateMachine> machine;
  Replica(Env& env, const std::string& directory) : machines(env), machine(machines.make(3, directory)) {}
  PartitionMachine& get() { return static_cast<PartitionMachine&>(*machine); }
  Outcome apply(Version index, const Command& command) {
    auto answer = decode<ApplyResult>(*machine->apply(index, encode_command(command)));
    return answer->outcome;
  }
};

void fill(Replica& replica) {
  replica.apply(1, one(CommandKind::open_session, 0, 0, {}));
  for (int i = 0; i < 600; ++i) {
    const std::string name = "n" + std::to_string(1000 + i);
    replica.apply(static_cast<Version>(2 + i),
                  one(CommandKind::batch, 1, static_cast<std::uint64_t>(i),
                      {put(name, std::string(i % 10 == 0 ? 5'000 + static_cast<std::size_t>(i) : 40, 'v'))}));
  }
  Command prepare = one(CommandKind::prepare, 1, 700, {put("t", "transaction")});
  prepare.transaction.home = 3;
  prepare.transaction.operation = prepare.operation;
  replica.apply(700, prepare);
}

// Checks that the sessions, the transaction and all values are unchanged.
Task<Status> expect_filled(Replica& replica) {
  for (int i = 0; i < 600; ++i) {
    ReadResult seen = replica.get().state().get(key("n" + std::to_string(1000 + i)));
    REQUIRE(seen.record);
    REQUIRE_EQ(seen.record->version(), static_cast<Version>(2 + i));
    CO_ASSIGN_OR_RETURN(ByteVector value, co_await replica.get().value(seen.record));
    REQUIRE_EQ(value.size(), i % 10 == 0 ? 5'000 + static_cast<std::size_t>(i) : 40);
  }
  Outcome again = replica.apply(800, one(CommandKind::batch, 1, 5, {put("n1005", "twice")}));
  EXPECT(again.kind == OutcomeKind::done);
  EXPECT_EQ(again.version, 7);
  Command decide = one(CommandKind::decide, 0, 0, {});
  decide.transaction.home = 3;
  decide.transaction.operation.session = 1;
  decide.transaction.operation.sequence = 700;
  decide.commit = true;
  EXPECT(replica.apply(801, decide).state == TransactionState::committed);
  EXPECT_EQ(replica.get().state().get(key("t")).record->version(), 700);
  co_return Status();
}

Task<Status> save(Env& env, Replica& replica) {
  std::unique_ptr<groups::FrozenState> frozen = replica.machine->freeze();
  CO_ASSIGN_OR_RETURN(auto writer, co_await wal::CheckpointWriter::create(env, "ck", "three", kStateFormat));
  CO_RETURN_IF_ERROR(co_await frozen->save(*writer));
  CO_RETURN_IF_ERROR(co_await writer->finish());
  frozen.reset();
  replica.machine->checkpointed();
  co_return Status();
}

Task<Status> checkpoint_and_load(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  {
    Replica first(env, "values");
    fill(first);
    const std::size_t before = first.machine->memory_bytes();
    CO_RETURN_IF_ERROR(co_await save(env, first));
    // Large values are stored in files now.
    EXPECT_LT(first.machine->memory_bytes() + 200'000, before);
    EXPECT_EQ(first.get().values().bytes(), 60 * 5'000 + 59 * 300);
    co_await first.machine->stop();
  }
  Replica second(env, "values");
  CO_ASSIGN_OR_RETURN(auto reader, co_await wal::CheckpointReader::open(env, "ck/three"));
  CO_RETURN_IF_ERROR(co_await second.machine->load(*reader));
  CO_RETURN_IF_ERROR(co_await expect_filled(second));
  co_await second.machine->stop();
  co_return Status();
}

Task<Status> snapshot(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("from"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("to"));
  Replica from(env, "from");
  Replica to(env, "to");
  fill(from);
  CO_RETURN_IF_ERROR(co_await save(env, from));
  {
    std::unique_ptr<groups::FrozenState> frozen = from.machine->freeze();
    // Later changes are not part of the snapshot.
    from.apply(900, one(CommandKind::batch, 1, 710, {put("n1003", "later"), without("n1010"), put("new", "x")}));
    while (true) {
      CO_ASSIGN_OR_RETURN(ByteVector piece, co_await frozen->next_piece());
      if (piece.empty()) break;
      EXPECT_LE(piece.size(), groups::kSnapshotPieceMax);
      CO_RETURN_IF_ERROR(co_await to.machine->add_piece(kStateFormat, std::move(piece)));
    }
  }
  CO_RETURN_IF_ERROR(co_await to.machine->pieces_end());
  EXPECT(!to.get().state().get(key("new")).record);
  CO_RETURN_IF_ERROR(co_await expect_filled(to));
  co_await from.machine->stop();
  co_await to.machine->stop();
  co_return Status();
}

Task<Status> rewrite(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  Replica replica(env, "values");
  replica.apply(1, one(CommandKind::open_session, 0, 0, {}));
  Version index = 1;
  std::uint64_t sequence = 0;
  for (int round = 0; round < 12; ++round) {
    for (int i = 0; i < 100; ++i) {
      Command command = one(CommandKind::batch, 1, sequence,
                            {put("k" + std::to_string(i % 50 + (round % 2) * 25), std::string(20'000, 'r'))});
      command.acknowledged = sequence++;
      replica.apply(++index, command);
    }
    CO_RETURN_IF_ERROR(co_await save(env, replica));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  }
  // 75 values are live; the space of the replaced ones was reclaimed.
  EXPECT_LT(replica.get().values().bytes(), 6 * 75 * 20'000);
  for (int i = 0; i < 75; ++i) {
    ReadResult seen = replica.get().state().get(key("k" + std::to_string(i)));
    REQUIRE(seen.record);
    CO_ASSIGN_OR_RETURN(ByteVector value, co_await replica.get().value(seen.record));
    EXPECT_EQ(value.size(), 20'000);
  }
  co_await replica.machine->stop();
  co_return Status();
}

Task<Status> write_and_erase(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  Replica replica(env, "values");
  replica.apply(1, one(CommandKind::open_session, 0, 0, {}));
  Version index = 1;
  for (int round = 0; round < 3; ++round) {
    const std::string name = "k" + std::to_string(round);
    ++index;
    replica.apply(index, one(CommandKind::batch, 1, index, {put(name, std::string(20'000, 'e'))}));
    CO_RETURN_IF_ERROR(co_await save(env, replica));
    EXPECT_EQ(replica.get().values().bytes(), 20'000);
    ++index;
    replica.apply(index, one(CommandKind::batch, 1, index, {without(name)}));
    CO_RETURN_IF_ERROR(co_await save(env, replica));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    EXPECT_EQ(replica.get().values().bytes(), 0);
    CO_ASSIGN_OR_RETURN(std::vector<DirectoryEntry> left, co_await env.disk().list("values"));
    for (const DirectoryEntry& file : left) EXPECT_EQ(file.size, 0);
  }
  co_await replica.machine->stop();
  co_return Status();
}

Task<void> remove_after(Env& env, ValueFiles& files, Duration pause) {
  Status slept = co_await sleep_for(env, pause);
  if (slept.ok()) co_await files.remove_dead();
}

Task<Status> read_what_goes(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  OpenFiles open(env, 4);
  ValueFiles files(env, open, "values");
  TaskGroup removing(env.loop());
  const ByteVector value(20'000, 7);
  const std::vector<ByteView> values(1, value);
  int read = 0, gone = 0;
  for (int round = 0; round < 200; ++round) {
    CO_ASSIGN_OR_RETURN(std::vector<ValueLocation> written, co_await files.append(values));
    CO_RETURN_IF_ERROR(co_await files.sync());
    files.count(std::map<std::uint32_t, std::uint64_t>());
    removing.spawn(remove_after(env, files, microseconds(round * 2)));
    auto found = co_await files.read(written.front());
    EXPECT((found.ok() || found.is(Code::not_found)));
    ++(found.ok() ? read : gone);
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  }
  EXPECT_GT(read, 0);
  EXPECT_GT(gone, 0);
  co_await removing.stop();
  co_return Status();
}

// A value is stored and erased; its file is truncated, but this is not durable yet.
Task<Status> empty_values(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  CO_RETURN_IF_ERROR(co_await env.disk().sync_directory("."));
  Replica replica(env, "values");
  replica.apply(1, one(CommandKind::open_session, 0, 0, {}));
  replica.apply(2, one(CommandKind::batch, 1, 2, {put("old", std::string(20'000, 'o'))}));
  CO_RETURN_IF_ERROR(co_await save(env, replica));
  replica.apply(3, one(CommandKind::batch, 1, 3, {without("old")}));
  CO_RETURN_IF_ERROR(co_await save(env, replica));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  EXPECT_EQ(replica.get().values().bytes(), 0);
  co_await replica.machine->stop();
  co_return Status();
}

// The next start loads the state, applies further commands if `more` is set, and finds all values stored since.
Task<Status> load_and_store(Env& env, std::size_t there, bool more) {
  Replica replica(env, "values");
  CO_ASSIGN_OR_RETURN(auto reader, co_await wal::CheckpointReader::open(env, "ck/three"));
  CO_RETURN_IF_ERROR(co_await replica.machine->load(*reader));
  EXPECT(!replica.get().state().get(key("old")).record);
  for (std::size_t i = 0; i < there; ++i) {
    ReadResult seen = replica.get().state().get(key("new" + std::to_string(i)));
    REQUIRE(seen.record);
    CO_ASSIGN_OR_RETURN(ByteVector value, co_await replica.get().value(seen.record));
    EXPECT_EQ(value.size(), 10'000 + i);
  }
  const std::string name = "new" + std::to_string(there);
  const Version index = 10 + there;
  if (more) replica.apply(index, one(CommandKind::batch, 1, index, {put(name, std::string(10'000 + there, 'n'))}));
  if (more) CO_RETURN_IF_ERROR(co_await save(env, replica));
  co_await replica.machine->stop();
  co_return Status();
}

// The disk is full except for `left` bytes while a checkpoint with large values is written.
Task<Status> save_on_full_disk(Env& env, sim::Machine* machine, std::uint64_t left) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  Replica replica(env, "values");
  fill(replica);
  sim::Drive& drive = machine->drive();
  const std::uint64_t used = drive.space().used;
  drive.set_capacity(used + left);
  std::unique_ptr<groups::FrozenState> frozen = replica.machine->freeze();
  CO_ASSIGN_OR_RETURN(auto writer, co_await wal::CheckpointWriter::create(env, "ck", "three", kStateFormat));
  Status saved = co_await frozen->save(*writer);
  if (saved.ok()) saved = co_await writer->finish();
  EXPECT(saved.is(Code::no_space));
  EXPECT_GT(drive.space().used, used);
  frozen.reset();
  co_await writer->abandon();
  co_await replica.machine->checkpoint_failed();
  EXPECT_EQ(drive.space().used, used);
  drive.set_capacity(kGiB);
  CO_RETURN_IF_ERROR(co_await save(env, replica));
  CO_RETURN_IF_ERROR(co_await expect_filled(replica));
  co_await replica.machine->stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a checkpoint that does not fit the disk leaves nothing behind") {
  for (std::size_t left : {8u, 100u, 330u}) {
    CAPTURE(left);
    sim::World world(left);
    sim::Machine& machine = world.add_machine();
    REQUIRE(world.run(machine, save_on_full_disk, &machine, left * kKiB).ok());
  }
}

TEST_CASE("a checkpoint restores records, large values, sessions and transactions") {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), checkpoint_and_load).ok());
}

TEST_CASE("a snapshot is a consistent state of one epoch, while commands continue") {
  sim::World world(2);
  EXPECT(world.run(world.add_machine(), snapshot).ok());
}

TEST_CASE("files with mostly dead values are compacted") {
  sim::World world(3);
  EXPECT(world.run(world.add_machine(), rewrite).ok());
}

TEST_CASE("erased values are removed from the disk") {
  sim::World world(4);
  EXPECT(world.run(world.add_machine(), write_and_erase).ok());
}

TEST_CASE("a value that is erased during a read is reported as missing, not as damaged") {
  sim::World world(5);
  EXPECT(world.run(world.add_machine(), read_what_goes).ok());
}

TEST_CASE("a crash after truncating a value file loses nothing") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    sim::World world(seed);
    sim::Machine& machine = world.add_machine();
    REQUIRE(world.run(machine, empty_values).ok());
    for (std::size_t there = 0; there < 3; ++there) {
      const bool power = there > 0 || seed % 2 == 0;
      power ? machine.power_cut() : machine.kill();
      REQUIRE(world.run(machine, load_and_store, there, there < 2).ok());
    }
  }
}

TEST_CASE("a state that is truncated, too long or out of order is reported as damaged") {
  PartitionRig rig;
  rig.batch({}, {put("a", "1"), put("b", "2")});
  ByteVector tables, state;
  Encoder encoder(tables);
  rig.partition.encode_tables(encoder);
  write_tables(tables, state);
  auto write = [&state](const PackedRecord& record) {
    write_record(record.key(), record.version(), record.value(), false, state);
    return true;
  };
  rig.partition.records().visit(Key(), write);
  write_end(2, state);
  for (std::size_t size = 0; size <= state.size() + 1; ++size) {
    ByteVector part(state.begin(), state.begin() + static_cast<std::ptrdiff_t>(std::min(size, state.size())));
    if (size > state.size()) part.push_back(0);
    Partition partition(3);
    StateReader reader(partition);
    Status fed = reader.feed(part, kRecordValueMax);
    EXPECT_EQ(fed.ok() && reader.finish().ok(), size == state.size());
  }
  Partition partition(3);
  StateReader reader(partition);
  ByteVector disorder;
  write_tables(tables, disorder);
  write_record(key("b"), 5, ByteVector(), false, disorder);
  write_record(key("a"), 6, ByteVector(), false, disorder);
  EXPECT(reader.feed(disorder, kRecordValueMax).is(Code::damaged));
}
