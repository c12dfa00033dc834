#include <filesystem>
#include <fstream>

#include "base/endian.h"
#include "base/hash.h"
#include "dht/cluster/node_state.h"
#include "dht/groups/group_context.h"
#include "dht/partition/partition_machine.h"
#include "node/model/schema/keys.h"
#include "tests/unit/base/real_world.h"
#include "tests/unit/tools/support.h"
#include "tools/cli/event_loop.h"
#include "tools/salvage/partition_replay.h"
#include "tools/salvage/salvage_command.h"
#include "tools/salvage/sources.h"

namespace vnetfs::salvage {
namespace {

ScratchSpace& test_scratch() {
  static ScratchSpace scratch{std::filesystem::temp_directory_path()};
  return scratch;
}

std::size_t count_of(const ScratchRecords& records) {
  std::size_t count = 0;
  for (auto record = records.first(dht::Key()); record; record = records.after(*record)) ++count;
  return count;
}

Task<void> compare_scratch_map(Env& env) {
  const Cipher cipher(SecretKey::generate(env.random()), env.random());
  for (const Cipher* used : {&cipher, static_cast<const Cipher*>(nullptr)}) {
    TestDirectory directory;
    ScratchSpace scratch{directory.path(), used, 0};
    ScratchMap map(scratch);
    std::map<std::string, ByteVector> model;
    for (std::uint64_t i = 0; i < 20'000; ++i) {
      const std::uint64_t drawn = xxh3(encode(i)), number = drawn % 8000;
      std::string key = std::to_string(number);
      if (number % 3 == 0) key.resize(ScratchMap::kKeyMax);
      REQUIRE_EQ(map.find(as_bytes(key)).has_value(), model.contains(key));
      map.put(as_bytes(key), model[key] = ByteVector((drawn >> 32) % 1400, static_cast<std::uint8_t>(i)));
    }
    auto item = map.first();
    for (const auto& wanted : model) {
      REQUIRE((item && as_text(item->key) == wanted.first && item->value == wanted.second));
      item = map.after(item->key);
    }
    EXPECT((!item && scratch.status.ok() && std::filesystem::is_empty(directory.path())));
  }
  co_return;
}

TEST_CASE("a scratch map that is far larger than its cache behaves like std::map") {
  in_real_world(compare_scratch_map);
}

TEST_CASE("a scratch map that cannot be written reports it, and returns nothing") {
  TestDirectory directory;
  ScratchSpace scratch{directory / "missing", nullptr, 0};
  ScratchMap map(scratch);
  for (std::uint64_t i = 0; i < 2000; ++i) map.put(encode(i), ByteVector(1000));
  EXPECT(scratch.status.is(Code::not_found));
  EXPECT(!map.first());
}

using Terms = std::vector<dht::raft::Term>;

// The terms of the entries from index 1 on; 0: the entry is lost.
ReplicaLog replica_with(const Terms& terms) {
  ReplicaLog replica;
  for (std::size_t i = 0; i < terms.size(); ++i)
    if (terms[i] != 0) replica.entries.push_back(LoggedEntry{i + 1, terms[i]});
  return replica;
}

Terms merged_terms(const std::vector<ReplicaLog>& replicas) {
  const MergedLog log = merge_logs(replicas);
  Terms terms(log.last);
  for (const LoggedEntry& entry : log.entries) terms.at(entry.index - 1) = entry.term;
  return terms;
}

TEST_CASE("salvage takes the most up-to-date log, and fills its gaps from the others") {
  EXPECT_EQ(merged_terms({replica_with({1, 1, 1, 1}), replica_with({1, 2})}), Terms{1, 2});
  EXPECT_EQ(merged_terms({replica_with({1, 0, 3}), replica_with({0, 1, 0})}), Terms{1, 1, 3});
  EXPECT_EQ(merged_terms({replica_with({1, 0, 3}), replica_with({1})}), Terms{1, 0, 3});
  // The leader of term 2 has appended an entry that was never committed.
  EXPECT_EQ(merged_terms({replica_with({1, 0, 3}), replica_with({1, 2}), replica_with({1, 1, 3})}), Terms{1, 1, 3});
}

dht::Key numbered_key(std::uint32_t number) {
  return dht::Key{Id(), {static_cast<std::uint8_t>(number >> 8), static_cast<std::uint8_t>(number)}};
}

// A command of the session that the first entry opens.
dht::Command command_writing(std::uint64_t sequence, std::vector<dht::Write> writes) {
  dht::Command command;
  command.operation = {1, sequence};
  command.acknowledged = sequence;
  command.batch.writes = std::move(writes);
  return command;
}

dht::Command replacing(std::uint64_t sequence, std::uint32_t key, dht::Version version) {
  dht::Command command = command_writing(sequence, {dht::Write{numbered_key(key), ByteVector{1}}});
  command.batch.conditions.push_back(dht::Condition{numbered_key(key), dht::Must::have_version, version, {}});
  return command;
}

TEST_CASE("after lost entries and sessions, salvage executes commands unless a known record contradicts them") {
  PartitionReplay replay(0, test_scratch());
  replay.take(9000, replacing(5000, 1, 8000));
  replay.take(9001, replacing(5001, 1, 8000));
  replay.take(9002, replacing(5002, 1, 0));
  EXPECT(!replay.complete());
  REQUIRE(replay.records().find(numbered_key(1)).get() != nullptr);
  EXPECT_EQ(replay.records().find(numbered_key(1))->version(), 9000);
}

TEST_CASE("salvage refuses the commands that a record with a large value has contradicted") {
  CheckpointRemains checkpoint(0, test_scratch());
  checkpoint.has_head = false;
  checkpoint.records.put(dht::PackedRecord::make(numbered_key(0x2001), 7, encode(dht::ValueLocation()), true)->view());
  PartitionReplay replay(0, test_scratch());
  replay.take(std::move(checkpoint), 10);
  replay.take(11, replacing(1, 0x2001, 6));
  for (const std::uint32_t end : {0x2002u, 0x2001u}) {
    dht::Command command = replacing(replay.index(), 5, 0);
    command.batch.conditions.push_back({numbered_key(0x1000), dht::Must::range_empty, 0, numbered_key(end).name});
    replay.take(replay.index() + 1, command);
    EXPECT_EQ(count_of(replay.records()), end == 0x2001 ? 2u : 1u);
  }
  EXPECT(replay.records().find(numbered_key(0x2001))->in_file());
}

constexpr std::uint32_t kCheckpointedRecords = 3000;

// The second checkpoint deletes the first record. Its table is too small to include the first one.
Task<Status> write_checkpoint(Env& env, std::string directory) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(directory));
  dht::PartitionMachineFactory machines(env);
  const dht::groups::Instance replica{1, directory, machines.make(0, directory)};
  std::vector<dht::Command> commands(3, command_writing(0, {}));
  commands[0].kind = dht::CommandKind::open_session;
  commands[0].operation = {};
  for (std::uint32_t i = 0; i <= kCheckpointedRecords; ++i) {
    ByteVector value(i % 200);
    env.random().fill(value);
    commands[1].batch.writes.push_back({numbered_key(i), std::move(value)});
  }
  commands[2] = command_writing(1, {dht::Write{numbered_key(0), std::nullopt}});
  for (std::size_t i = 0; i < commands.size(); ++i) {
    CO_RETURN_IF_ERROR(replica.machine->apply(i + 1, dht::encode_command(commands[i])));
    CO_RETURN_IF_ERROR(co_await replica.save(env, i, nullptr));
  }
  co_await replica.machine->stop();
  co_return Status();
}

CheckpointRemains remains_after(const std::string& file, std::vector<std::uint64_t> offsets, DamageList& damage) {
  TestDirectory directory;
  REQUIRE(cli::run_in_event_loop([&](Env& env) { return write_checkpoint(env, directory.path()); }).ok());
  for (const std::uint64_t offset : offsets)
    flip_byte(directory / file, std::min(offset, std::filesystem::file_size(directory / file) - 1));
  return read_checkpoint(directory / "state-2", 0, test_scratch(), damage).value();
}

TEST_CASE("salvage combines checkpoints that are damaged in different blocks") {
  PartitionReplay replay(0, test_scratch());
  DamageList damage;
  for (const std::uint64_t offset : {1000u, 200'000u}) {
    CheckpointRemains remains = remains_after("table-1", {offset}, damage);
    EXPECT_EQ(remains.lost.size(), 1);
    EXPECT_GT(count_of(remains.records), kCheckpointedRecords - 200);
    replay.take(std::move(remains), 5);
    EXPECT_EQ(replay.complete(), offset > 1000);
  }
  EXPECT_EQ(count_of(replay.records()), kCheckpointedRecords);
  EXPECT_EQ(damage.listed().size(), 2);
}

TEST_CASE("salvage does not bring back a record whose deletion another disk knows") {
  DamageList damage;
  PartitionReplay replay(0, test_scratch());
  replay.take(remains_after("table-1", {200'000}, damage), 5);
  CheckpointRemains without_deletion = remains_after("table-2", {30}, damage);
  EXPECT(without_deletion.records.find(numbered_key(0)).get() != nullptr);
  replay.take(std::move(without_deletion), 5);
  EXPECT(replay.records().find(numbered_key(0)).get() == nullptr);
  EXPECT_EQ(count_of(replay.records()), kCheckpointedRecords);
}

TEST_CASE("salvage reads the blocks of a table between two damaged ones, and tables without their checkpoint") {
  DamageList damage;
  const CheckpointRemains remains = remains_after("table-1", {1000, UINT64_MAX}, damage);
  REQUIRE_EQ(remains.lost.size(), 2);
  EXPECT(!remains.lost.front().after);
  EXPECT(!remains.lost.back().before);
  EXPECT_GT(count_of(remains.records), kCheckpointedRecords - 200);
  const CheckpointRemains unnamed = remains_after("state-2", {100}, damage);
  EXPECT(!unnamed.intact());
  EXPECT_EQ(count_of(unnamed.records), kCheckpointedRecords);
}

// The commands of each partition, after the one that opens the session. Without any, the replica has just been created.
using Commands = std::map<dht::PartitionNumber, std::vector<dht::Command>>;

Task<Status> write_commands(Env& env, std::string directory, const Commands& commands) {
  wal::Options options;
  options.segment_bytes = wal::kSegmentBytesMin;
  options.group_bytes = wal::kSegmentBytesMin / 4;
  CO_ASSIGN_OR_RETURN(auto log, co_await wal::Log::open(env, std::move(directory), options));
  for (const auto& partition : commands) {
    dht::groups::Batch batch(partition.first);
    std::vector<dht::Command> all(1);
    all[0].kind = dht::CommandKind::open_session;
    all.insert(all.end(), partition.second.begin(), partition.second.end());
    if (partition.second.empty()) {
      all.clear();
      batch.add(dht::groups::Base());
    }
    for (std::size_t i = 0; i < all.size(); ++i)
      batch.add(dht::raft::Entry{1, i + 1, dht::raft::EntryKind::command, dht::encode_command(all[i])});
    const std::vector<wal::Record> records = batch.records();
    CO_RETURN_IF_ERROR(co_await log->append(records));
  }
  co_return co_await log->close();
}

using Paths = std::set<std::string>;

CommandResult listed_after(const Commands& commands) {
  TestDirectory directory;
  REQUIRE(cli::run_in_event_loop([&](Env& env) { return write_commands(env, directory / "wal", commands); }).ok());
  return run_json(salvage_command(), {"salvage", "--list", "--from", directory.path()});
}

TEST_CASE("salvage does not take a replica without data for an empty partition") {
  Commands commands;
  commands[0] = std::vector<dht::Command>();
  const CommandResult result = listed_after(commands);
  EXPECT_EQ(result.json.at("partitions_incomplete").size(), 1);
}

Result<Sources> sources_with_identity(const ByteVector& copy) {
  TestDirectory directory;
  std::filesystem::create_directory(directory / "chunks");
  std::ofstream(directory / "identity") << std::string(copy.begin(), copy.end());
  DamageList damage;
  return find_sources({directory.path()}, damage, UserKeys());
}

Task<void> offer_disks_of_other_versions(Env& env) {
  dht::NodeState state(net::Identity::generate(env.random()));
  state.cluster.bytes[0] = 1;
  ByteVector file = dht::encode_state(state);
  EXPECT(sources_with_identity(file).ok());

  --file[4];  // the format; with a wrong checksum, this is only damage
  EXPECT(sources_with_identity(file).ok());
  const std::size_t covered = file.size() - sizeof(std::uint64_t);
  store_le(file.data() + covered, xxh3(ByteView(file).first(covered)));
  EXPECT(sources_with_identity(file).is(Code::unsupported_version));

  state.promised_level = net::kProgramLevels.newest + 1;
  EXPECT(sources_with_identity(dht::encode_state(state)).is(Code::unsupported_version));
  co_return;
}

TEST_CASE("salvage refuses the disks of older and newer versions") { in_real_world(offer_disks_of_other_versions); }

Paths whole_after(const Commands& commands) {
  const CommandResult result = listed_after(commands);
  Paths paths;
  for (const nlohmann::json& entry : result.json.at("entries"))
    if (entry.at("state") == "whole") paths.insert(entry.at("path").get<std::string>());
  return paths;
}

dht::Write empty_file_in(const Id& partition_key, std::string_view name) {
  return {node::entry_key(partition_key, name), node::encode_record(node::entry_with(node::Inode()))};
}

TEST_CASE("salvage finishes a rename between partitions as it was decided") {
  const dht::TransactionId transaction{0, {1, 1}};
  dht::Command removes = command_writing(1, {dht::Write{node::entry_key(node::kRootDirectory, "old"), std::nullopt}});
  dht::Command adds = command_writing(1, {empty_file_in(node::kRootDirectory, "new")});
  removes.kind = adds.kind = dht::CommandKind::prepare;
  removes.participants = {1};
  dht::Command decides;
  decides.kind = dht::CommandKind::decide;
  decides.commit = true;
  removes.transaction = adds.transaction = decides.transaction = transaction;
  const dht::Command creates = command_writing(0, {empty_file_in(node::kRootDirectory, "old")});
  EXPECT_EQ(whole_after({{0, {creates, removes}}, {1, {adds}}}), Paths{"/old"});
  EXPECT_EQ(whole_after({{0, {creates, removes, decides}}, {1, {adds}}}), Paths{"/new"});
  EXPECT_EQ(whole_after({{1, {adds}}}), Paths{"/new"});
}

TEST_CASE("salvage joins the parts of directories, and finds directories without their entries") {
  using node::RecordKind;
  auto directory_in = [](const Id& parent, std::uint8_t number, std::string name) {
    node::DirectoryHeader header;
    header.id.bytes[0] = number;
    header.parent = parent;
    header.name = std::move(name);
    return dht::Write{node::key_of(header.id, RecordKind::header), node::encode_record(header)};
  };
  Id unknown;
  unknown.bytes[0] = 9;
  const dht::Write split = directory_in(node::kRootDirectory, 1, "split"), orphan = directory_in(unknown, 2, "orphan");
  const Id& id = split.key.partition_key;
  const dht::Write fork{node::key_of(id, RecordKind::fork),
                        node::encode_record(node::PartFork{id, node::Part(), true})};
  const dht::Command command =
      command_writing(0, {split, fork, empty_file_in(id, "a"), empty_file_in(node::partition_key_of(id, {1, 0}), "b"),
                          empty_file_in(node::partition_key_of(id, {1, 1}), "c"), empty_file_in(id, "../escape"),
                          orphan, empty_file_in(orphan.key.partition_key, "d")});
  EXPECT_EQ(whole_after({{0, {command}}}),
            Paths{"/split/a", "/split/b", "/split/c", "lost+found/directories/" + unknown.hex() + "/orphan/d"});
}

}  // namespace
}  // namespace vnetfs::salvage
