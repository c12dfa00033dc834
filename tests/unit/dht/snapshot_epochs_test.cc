#include "dht/partition/snapshot_epochs.h"

#include <map>

#include "base/task_group.h"
#include "dht/partition/limits.h"
#include "dht/partition/partition_machine.h"
#include "dht/partition/state_stream.h"
#include "tests/sim/dice.h"
#include "tests/sim/world.h"
#include "tests/unit/dht/partition_rig.h"
#include "tests/unit/test.h"
#include "wal/checkpoint.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

struct EpochsRig : PartitionRig {
  dht::Outcome epoch(CommandKind kind, SnapshotEpoch epoch) {
    Command command;
    command.kind = kind;
    command.epoch = epoch;
    return apply(command).outcome;
  }
  void keep(SnapshotEpoch id) {
    REQUIRE(epoch(CommandKind::pause, id).kind == OutcomeKind::done);
    REQUIRE(epoch(CommandKind::keep, id).kind == OutcomeKind::done);
  }
  using Content = std::map<std::string, std::string>;
  // What the pages of this size contain; nothing if the epoch is not kept.
  std::optional<Content> at(SnapshotEpoch id, std::uint32_t page_size = 1000) const {
    Content content;
    ScanLimits limits;
    limits.records = page_size;
    ByteVector from, end;
    while (true) {
      auto page = partition.scan_epoch(id, key("").partition_key, from, end, limits);
      if (!page) return std::nullopt;
      for (const PackedRecordPtr& record : page->records)
        content[std::string(as_text(record->key().name))] = std::string(as_text(record->value()));
      if (page->next.empty()) return content;
      EXPECT(from < page->next);
      from = page->next;
    }
  }
  Content now() const {
    Content content;
    auto take = [&content](const PackedRecord& record) {
      content[std::string(as_text(record.key().name))] = std::string(as_text(record.value()));
      return true;
    };
    partition.records().visit(Key(), take);
    return content;
  }
};

// The state as a checkpoint contains it.
ByteVector state_of(const Partition& partition) {
  ByteVector tables, state;
  Encoder encoder(tables);
  partition.encode_tables(encoder);
  write_tables(tables, state);
  if (partition.epochs().used()) write_epochs(partition.epochs(), state);
  std::uint64_t records = 0;
  const std::vector<const RecordMap*> maps = partition.all_records();
  for (std::size_t map = 0; map < maps.size(); ++map) {
    if (map > 0) write_next_map(map, state);
    auto write = [&state, &records](const PackedRecord& record) {
      ++records;
      write_record(record.key(), record.version(), record.value(), false, state);
      return true;
    };
    maps[map]->visit(Key(), write);
  }
  write_end(records, state);
  return state;
}

Condition unused_range(std::string_view from, std::string_view end) {
  Condition condition = empty_range(from, end);
  condition.must = Must::range_unused;
  return condition;
}

}  // namespace

TEST_CASE("an epoch shows replaced, deleted and unchanged records, and no later ones") {
  EpochsRig rig;
  rig.batch({}, {put("a", "1"), put("b", "1"), put("c", "1")});
  rig.keep(5);
  rig.batch({}, {put("a", "2"), without("b"), put("d", "2")});
  rig.batch({}, {put("a", "3"), put("b", "3"), without("d")});
  const EpochsRig::Content then = {{"a", "1"}, {"b", "1"}, {"c", "1"}};
  EXPECT(rig.at(5) == then);
  EXPECT(rig.at(5, 1) == then);
  EXPECT(!rig.at(4));
  EXPECT(rig.epoch(CommandKind::forget, 5).kind == OutcomeKind::done);
  EXPECT(!rig.at(5));
}

// All epochs have their content after any sequence of changes, while others are forgotten, records are removed in the
// background, and the state is saved and loaded.
TEST_CASE("every epoch that is kept stays as it was") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    sim::Dice dice(seed);
    EpochsRig rig;
    std::map<SnapshotEpoch, EpochsRig::Content> model;
    SnapshotEpoch last = 0;
    for (int step = 0; step < 400; ++step) {
      const std::string name = std::string(1, static_cast<char>('a' + dice.below(12)));
      const std::uint64_t kind = dice.below(20);
      if (kind < 8) {
        rig.batch({}, {put(name, std::to_string(step))});
      } else if (kind < 14) {
        rig.batch({}, {without(name)});
      } else if (kind < 16 && model.size() < 6) {
        last += 1 + dice.below(3);
        model[last] = rig.now();
        rig.keep(last);
      } else if (kind == 16 && !model.empty()) {
        auto old = std::next(model.begin(), static_cast<std::ptrdiff_t>(dice.below(model.size())));
        rig.epoch(CommandKind::forget, old->first);
        model.erase(old);
      } else if (kind == 17) {
        rig.partition.clean_up_epochs(1 + dice.below(5));
      } else if (kind == 18) {
        Partition loaded(3);
        StateReader reader(loaded);
        REQUIRE(reader.feed(state_of(rig.partition), kRecordValueMax).ok());
        REQUIRE(reader.finish().ok());
        rig.partition = std::move(loaded);
      }
      if (step % 7 != 0) continue;
      for (const auto& [id, content] : model)
        REQUIRE(rig.at(id, static_cast<std::uint32_t>(1 + dice.below(20))) == content);
      // A name is in use if it exists now or at an epoch.
      bool used = rig.now().contains(name);
      for (const auto& [id, content] : model) used = used || content.contains(name);
      const std::string next(1, static_cast<char>(name[0] + 1));
      EXPECT_EQ(rig.batch({unused_range(name, next)}, {}).kind == OutcomeKind::done, !used);
    }
    for (const auto& [id, content] : model) rig.epoch(CommandKind::forget, id);
    while (rig.partition.clean_up_epochs(10)) {
    }
    EXPECT(rig.partition.epochs().retained().empty());
    EXPECT_EQ(rig.partition.epochs().footprint(), 0);
  }
}

TEST_CASE("nothing changes during a pause, and an epoch is kept only at the end of an uninterrupted one") {
  EpochsRig rig;
  const TransactionId pending = rig.transaction();
  REQUIRE(rig.prepare(pending, {}, {put("t", "1")}).kind == OutcomeKind::done);
  dht::Outcome blocked = rig.epoch(CommandKind::pause, 7);
  REQUIRE(blocked.kind == OutcomeKind::blocked);
  EXPECT(blocked.transactions == std::vector<TransactionId>{pending});
  EXPECT(rig.epoch(CommandKind::keep, 7).kind == OutcomeKind::without_effect);
  EXPECT(rig.batch({}, {put("a", "1")}).kind == OutcomeKind::busy);
  EXPECT(rig.prepare(rig.transaction(), {}, {put("u", "1")}).kind == OutcomeKind::busy);
  rig.decide(pending, true);
  EXPECT(rig.epoch(CommandKind::pause, 7).kind == OutcomeKind::done);

  // The leader ends the pause: the epoch cannot be kept any more, also if the commands are repeated.
  rig.epoch(CommandKind::resume, 7);
  EXPECT(rig.batch({}, {put("a", "2")}).kind == OutcomeKind::done);
  EXPECT(rig.epoch(CommandKind::pause, 7).kind == OutcomeKind::without_effect);
  EXPECT(rig.epoch(CommandKind::keep, 7).kind == OutcomeKind::without_effect);
  EXPECT(!rig.at(7));

  // Commands of an epoch that was given up may arrive late.
  rig.epoch(CommandKind::forget, 9);
  EXPECT(rig.epoch(CommandKind::pause, 9).kind == OutcomeKind::without_effect);
  EXPECT(rig.batch({}, {put("a", "3")}).kind == OutcomeKind::done);
  rig.keep(10);
  EXPECT(rig.epoch(CommandKind::pause, 10).kind == OutcomeKind::done);
  EXPECT(rig.epoch(CommandKind::keep, 10).kind == OutcomeKind::done);
  EXPECT(rig.batch({}, {put("a", "4")}).kind == OutcomeKind::done);
  const EpochsRig::Content then = {{"a", "3"}, {"t", "1"}};
  EXPECT(rig.at(10) == then);
}

TEST_CASE("partitions without epochs have the same state and the same commands as before") {
  EpochsRig rig;
  rig.batch({}, {put("a", "1")});
  const std::size_t before = state_of(rig.partition).size();
  EXPECT_EQ(rig.partition.epochs().footprint(), 0);
  EXPECT_EQ(encode_command(rig.batch_command({}, {})).size(), encode_command(Command()).size());
  rig.keep(1);
  rig.epoch(CommandKind::forget, 1);
  rig.partition.clean_up_epochs(1);
  EXPECT_EQ(state_of(rig.partition).size(), before + 5 + 8 + 8 + 4);
}

namespace {

// The two checkpoints with values of this size make a file large enough to be compacted.
constexpr std::size_t kLarge = 90'000;

Task<Status> save(Env& env, PartitionMachine& machine) {
  std::unique_ptr<groups::FrozenState> frozen = machine.freeze();
  CO_ASSIGN_OR_RETURN(auto writer, co_await wal::CheckpointWriter::create(env, "ck", "three", machine.format()));
  CO_RETURN_IF_ERROR(co_await frozen->save(*writer));
  CO_RETURN_IF_ERROR(co_await writer->finish());
  frozen.reset();
  machine.checkpointed();
  co_return Status();
}

Task<Status> expect_values(PartitionMachine& machine, SnapshotEpoch epoch, std::size_t size) {
  ByteVector from, end;
  auto page = machine.state().scan_epoch(epoch, key("").partition_key, from, end, ScanLimits());
  REQUIRE(page);
  REQUIRE_EQ(page->records.size(), 10);
  for (const PackedRecordPtr& record : page->records) {
    CO_ASSIGN_OR_RETURN(ByteVector value, co_await machine.value(record));
    EXPECT_EQ(value, ByteVector(size, 'v'));
  }
  co_return Status();
}

// The next start, and another replica, have the same epochs.
Task<Status> load_elsewhere(Env& env, PartitionMachineFactory& machines, PartitionMachine& machine) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("other"));
  auto next = machines.make(3, "values"), other = machines.make(3, "other");
  CO_ASSIGN_OR_RETURN(auto reader, co_await wal::CheckpointReader::open(env, "ck/three"));
  EXPECT_EQ(reader->label(), kStateFormatWithEpochs);
  CO_RETURN_IF_ERROR(co_await next->load(*reader));
  std::unique_ptr<groups::FrozenState> frozen = machine.freeze();
  while (true) {
    CO_ASSIGN_OR_RETURN(ByteVector piece, co_await frozen->next_piece());
    if (piece.empty()) break;
    CO_RETURN_IF_ERROR(co_await other->add_piece(machine.format(), std::move(piece)));
  }
  CO_RETURN_IF_ERROR(co_await other->pieces_end());
  frozen.reset();
  for (SnapshotEpoch epoch = 1; epoch <= 6; ++epoch) {
    CO_RETURN_IF_ERROR(co_await expect_values(static_cast<PartitionMachine&>(*next), epoch, 3000 + epoch));
    CO_RETURN_IF_ERROR(co_await expect_values(static_cast<PartitionMachine&>(*other), epoch, 3000 + epoch));
  }
  co_await next->stop();
  co_await other->stop();
  co_return Status();
}

// Large values are replaced before and after checkpoints have moved them to files, and after these were compacted.
Task<Status> keep_large_values(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("ck"));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories("values"));
  PartitionMachineFactory machines(env);
  auto made = machines.make(3, "values");
  auto& machine = static_cast<PartitionMachine&>(*made);
  Version index = 0;
  auto apply = [&machine, &index](Command command) {
    auto answer = decode<ApplyResult>(*machine.apply(++index, encode_command(command)));
    return answer->outcome.kind;
  };
  Command open;
  open.kind = CommandKind::open_session;
  apply(open);
  auto write_all = [&apply, &index](std::size_t size) {
    Command command;
    command.operation.session = 1;
    command.operation.sequence = command.acknowledged = index;
    for (int i = 0; i < 10; ++i) command.batch.writes.push_back(put("k" + std::to_string(i), std::string(size, 'v')));
    EXPECT(apply(command) == OutcomeKind::done);
  };
  auto keep = [&apply](SnapshotEpoch epoch) {
    Command command;
    command.epoch = epoch;
    for (CommandKind kind : {CommandKind::pause, CommandKind::keep}) {
      command.kind = kind;
      EXPECT(apply(command) == OutcomeKind::done);
    }
  };
  for (SnapshotEpoch epoch = 1; epoch <= 6; ++epoch) {
    write_all(3000 + epoch);
    if (epoch % 2 == 0) CO_RETURN_IF_ERROR(co_await save(env, machine));
    keep(epoch);
    write_all(kLarge);
    if (epoch % 3 == 0) CO_RETURN_IF_ERROR(co_await save(env, machine));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    for (SnapshotEpoch earlier = 1; earlier <= epoch; ++earlier)
      CO_RETURN_IF_ERROR(co_await expect_values(machine, earlier, 3000 + earlier));
  }
  CO_RETURN_IF_ERROR(co_await save(env, machine));

  CO_RETURN_IF_ERROR(co_await load_elsewhere(env, machines, machine));
  // Forgotten epochs release their memory and their values.
  Command forget;
  forget.kind = CommandKind::forget;
  for (forget.epoch = 1; forget.epoch <= 6; ++forget.epoch) apply(forget);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  EXPECT(machine.state().epochs().retained().empty());
  // The first checkpoint finds files that are hardly in use, the second one moves the rest of their values.
  for (int i = 0; i < 3; ++i) {
    CO_RETURN_IF_ERROR(co_await save(env, machine));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  }
  EXPECT_LE(machine.values().bytes(), 10 * kLarge * 3 / 2);
  co_await machine.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("large values that epochs need are saved, sent to other replicas, and finally removed") {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), keep_large_values).ok());
}
