#include "dht/records_client/records_client.h"

#include <set>

#include "dht/partition/limits.h"
#include "dht/records_client/epoch_coordinator.h"
#include "dht/records_client/epoch_records.h"
#include "tests/sim/world.h"
#include "tests/support/local_partition_client.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

Key at(std::uint8_t place, std::string_view name = "x") {
  Key key;
  key.partition_key.bytes[0] = place;
  key.name = to_vector(as_bytes(name));
  return key;
}

Write write_at(std::uint8_t place, std::string_view value, std::string_view name = "x") {
  Write write;
  write.key = at(place, name);
  write.value = to_vector(as_bytes(value));
  return write;
}

Condition version_at(std::uint8_t place, Version version) {
  Condition condition;
  condition.key = at(place);
  condition.version = version;
  return condition;
}

// Two partition keys in different partitions, the first in the lower one.
std::pair<std::uint8_t, std::uint8_t> two_places(std::uint32_t partitions) {
  for (std::uint8_t i = 0; i < 255; ++i)
    if (partition_of(at(i).partition_key, partitions) < partition_of(at(255).partition_key, partitions))
      return {i, 255};
  return {0, 0};
}

struct RecordsRig {
  Env& env;
  LocalPartitions& partitions;
  LocalNetwork network;
  LocalPartitionClient port;
  RecordsClient client;
  EpochCoordinator epochs{env, port, client, client.operations()};

  RecordsRig(Env& e, LocalPartitions& p, LocalPartitionClientOptions options = LocalPartitionClientOptions(),
             RecordsClientOptions client_options = RecordsClientOptions())
      : env(e),
        partitions(p),
        network(p,
                [&e](Duration delay, std::move_only_function<void()> action) {
                  e.clock().call_at(e.now() + delay, std::move(action));
                }),
        port(e, network, options),
        client(e, port, client_options) {}
  // Waits until no part of any transaction is left.
  Task<Status> await_transactions() {
    for (PartitionNumber p = 0; p < partitions.count(); ++p)
      while (partitions.partition(p).intents().size() > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(1)));
    co_return Status();
  }
  Task<Result<SnapshotEpoch>> keep_epoch() { return epochs.keep({}, seconds(30)); }
  Task<Result<Commit>> confirm(SnapshotEpoch epoch) {
    Batch batch;
    EpochCoordinator::confirm(batch, EpochHold{.epoch = epoch});
    return client.commit(std::move(batch), seconds(5));
  }
  Task<void> stop() {
    co_await client.stop();
    // Delayed messages arrive while their receivers still exist.
    (void)(co_await sleep_for(env, seconds(4))).ok();
  }
};

template <class Body>
void with_partitions(std::uint64_t seed, Body body, std::uint32_t count = 16) {
  sim::World world(seed);
  LocalPartitions partitions(count);
  auto whole = [](Env& env, LocalPartitions* shared, Body run) -> Task<Status> {
    co_return co_await run(env, *shared);
  };
  Status status = world.run(world.add_machine(), whole, &partitions, body);
  EXPECT(status.ok());
  if (!status.ok()) FAIL(status.error().to_string());
}

}  // namespace

TEST_CASE("the client supports puts, conditions, scans and transactions") {
  with_partitions(1, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    auto [low, high] = two_places(partitions.count());
    Batch both;
    both.writes.push_back(write_at(low, "1"));
    both.writes.push_back(write_at(high, "2"));
    both.conditions.push_back(version_at(high, 0));
    CO_ASSIGN_OR_RETURN(Commit made, co_await rig.client.commit(both, seconds(5)));
    EXPECT(made.done);
    CO_ASSIGN_OR_RETURN(auto record, co_await rig.client.get(at(high), seconds(5)));
    EXPECT(record.has_value());
    EXPECT_EQ(record->version, made.versions[1]);
    CO_ASSIGN_OR_RETURN(Commit again, co_await rig.client.commit(both, seconds(5)));
    EXPECT(!again.done);
    EXPECT_EQ(again.failed, 0);
    EXPECT_EQ(as_text(again.found->value), "2");
    CO_ASSIGN_OR_RETURN(Page page, co_await rig.client.scan(at(low).partition_key, ByteVector(), ByteVector(),
                                                            ScanLimits(), seconds(5)));
    EXPECT_EQ(page.records.size(), 1);
    co_await rig.stop();
    for (PartitionNumber p = 0; p < partitions.count(); ++p) {
      EXPECT(partitions.partition(p).intents().empty());
      EXPECT_EQ(partitions.partition(p).transaction_records().size(), 0);
      EXPECT_EQ(partitions.partition(p).sessions().size(), 1);
    }
    co_return Status();
  });
}

TEST_CASE("a transaction can span all partitions of a typical cluster") {
  auto everywhere = [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    Batch batch;
    std::set<PartitionNumber> in;
    for (int place = 0; in.size() < partitions.count(); ++place) {
      Write write = write_at(static_cast<std::uint8_t>(place), "1");
      write.key.partition_key.bytes[1] = static_cast<std::uint8_t>(place >> 8);
      if (in.insert(partition_of(write.key.partition_key, partitions.count())).second)
        batch.writes.push_back(std::move(write));
    }
    CO_ASSIGN_OR_RETURN(Commit made, co_await rig.client.commit(std::move(batch), seconds(5)));
    EXPECT(made.done);
    co_await rig.stop();
    co_return Status();
  };
  with_partitions(1, everywhere, 256);
}

TEST_CASE("if too many transactions await cleanup, a new one is answered only after its own cleanup") {
  with_partitions(1, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    LocalPartitionClientOptions slow;
    slow.delay_max = milliseconds(10);
    RecordsClientOptions no_cleaners;
    no_cleaners.cleaners_max = 0;
    RecordsRig rig(env, partitions, slow, no_cleaners);
    auto [low, high] = two_places(partitions.count());
    Batch both;
    both.writes.push_back(write_at(low, "1"));
    both.writes.push_back(write_at(high, "2"));
    CO_ASSIGN_OR_RETURN(Commit made, co_await rig.client.commit(both, seconds(5)));
    EXPECT(made.done);
    for (PartitionNumber p = 0; p < partitions.count(); ++p) EXPECT(partitions.partition(p).intents().empty());
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE("a put over a bad network takes effect once, however often it was sent") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    with_partitions(seed, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
      LocalPartitionClientOptions bad;
      bad.refused = bad.answer_lost = bad.late = bad.doubled = 0.2;
      RecordsRig rig(env, partitions, bad);
      Version last = 0;
      for (int i = 0; i < 40; ++i) {
        // Each depends on the previous one: if one were executed twice, it or the next one would be refused.
        Batch next;
        next.conditions.push_back(version_at(7, last));
        next.writes.push_back(write_at(7, std::to_string(i)));
        CO_ASSIGN_OR_RETURN(Commit commit, co_await rig.client.commit(next, seconds(60)));
        EXPECT(commit.done);
        if (!commit.done) break;
        EXPECT_GT(commit.versions[0], last);
        last = commit.versions[0];
      }
      co_await rig.stop();
      co_return Status();
    });
  }
}

TEST_CASE("a commit that times out tells whether it may have taken effect") {
  with_partitions(3, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    Batch batch;
    batch.writes.push_back(write_at(7, "1"));
    CO_RETURN_IF_ERROR(co_await rig.client.commit(batch, seconds(5)));
    LocalPartitionClientOptions closed;
    closed.refused = 1;
    rig.port.set_options(closed);
    auto nothing = co_await rig.client.commit(batch, milliseconds(300));
    EXPECT(nothing.is(Code::timed_out));
    LocalPartitionClientOptions silent;
    silent.answer_lost = 1;
    rig.port.set_options(silent);
    auto unknown = co_await rig.client.commit(batch, milliseconds(300));
    EXPECT(unknown.is(Code::outcome_unknown));
    rig.port.set_options(LocalPartitionClientOptions());
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE(
    "a client whose session was forgotten opens another one, and repeats only what certainly did not take effect") {
  with_partitions(4, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    Batch batch;
    batch.writes.push_back(write_at(7, "1"));
    CO_RETURN_IF_ERROR(co_await rig.client.commit(batch, seconds(5)));
    const PartitionNumber partition = partition_of(at(7).partition_key, partitions.count());
    auto forget = [&partitions, partition] {
      Command open;
      open.kind = CommandKind::open_session;
      for (std::size_t i = 0; i < kSessionsMax; ++i) partitions.apply(partition, open);
    };
    forget();
    CO_ASSIGN_OR_RETURN(Commit commit, co_await rig.client.commit(batch, seconds(5)));
    EXPECT(commit.done);
    // The first attempt is executed, then its answer is lost, and then the session.
    const Version before = partitions.get(at(7))->version;
    LocalPartitionClientOptions silent;
    silent.answer_lost = 1;
    silent.delay_max = milliseconds(10);
    rig.port.set_options(silent);
    TaskGroup group(env.loop());
    std::optional<Result<Commit>> late;
    auto commit_late = [](RecordsClient& client, Batch what, std::optional<Result<Commit>>& into) -> Task<void> {
      auto result = co_await client.commit(std::move(what), seconds(5));
      into.emplace(std::move(result));
    };
    group.spawn(commit_late(rig.client, batch, late));
    while (partitions.get(at(7))->version == before) CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(1)));
    forget();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(30)));
    rig.port.set_options(LocalPartitionClientOptions());
    co_await group.join();
    EXPECT(late->is(Code::outcome_unknown));
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE("more operations than a session allows wait, and all take effect") {
  with_partitions(5, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    TaskGroup group(env.loop());
    int done = 0;
    auto put_one = [](RecordsClient& client, int number, int& count) -> Task<void> {
      Batch batch;
      batch.writes.push_back(write_at(7, "v", std::to_string(number)));
      auto result = co_await client.commit(std::move(batch), seconds(60));
      count += result.ok() && result->done;
    };
    for (int i = 0; i < 3 * static_cast<int>(kSessionWindow); ++i) group.spawn(put_one(rig.client, i, done));
    co_await group.join();
    EXPECT_EQ(done, 3 * static_cast<int>(kSessionWindow));
    co_await rig.stop();
    co_return Status();
  });
}

namespace {

// A coordinator that died after preparing both partitions, before or after the decision.
TransactionId abandoned(LocalPartitions& partitions, std::uint8_t low, std::uint8_t high, bool decided) {
  const PartitionNumber home = partition_of(at(low).partition_key, partitions.count());
  const PartitionNumber other = partition_of(at(high).partition_key, partitions.count());
  auto open = [&partitions](PartitionNumber partition) {
    Command command;
    command.kind = CommandKind::open_session;
    return partitions.apply(partition, command).version;
  };
  Command prepare;
  prepare.kind = CommandKind::prepare;
  prepare.operation.session = open(home);
  prepare.transaction.home = home;
  prepare.transaction.operation = prepare.operation;
  prepare.participants.push_back(other);
  prepare.batch.writes.push_back(write_at(low, "new"));
  EXPECT(partitions.apply(home, prepare).kind == OutcomeKind::done);
  prepare.operation.session = open(other);
  prepare.participants.clear();
  prepare.batch.writes[0] = write_at(high, "new");
  EXPECT(partitions.apply(other, prepare).kind == OutcomeKind::done);
  if (decided) {
    Command decide;
    decide.kind = CommandKind::decide;
    decide.transaction = prepare.transaction;
    decide.commit = true;
    EXPECT(partitions.apply(home, decide).state == TransactionState::committed);
  }
  return prepare.transaction;
}

Task<Status> read_both(RecordsRig& rig, std::uint8_t low, std::uint8_t high, std::string wanted) {
  for (std::uint8_t place : {low, high}) {
    CO_ASSIGN_OR_RETURN(auto record, co_await rig.client.get(at(place), seconds(5)));
    EXPECT_EQ(as_text(record->value), wanted);
    CO_ASSIGN_OR_RETURN(Page page, co_await rig.client.scan(at(place).partition_key, ByteVector(), ByteVector(),
                                                            ScanLimits(), seconds(5)));
    EXPECT_EQ(page.records.size(), 1);
    EXPECT_EQ(as_text(page.records[0].value), wanted);
  }
  co_return Status();
}

}  // namespace

TEST_CASE("readers see a dead coordinator's decision immediately, and undecided writes not at all") {
  for (bool decided : {true, false}) {
    with_partitions(6, [decided](Env& env, LocalPartitions& partitions) -> Task<Status> {
      return [](Env& e, LocalPartitions& p, bool is_decided) -> Task<Status> {
        RecordsRig rig(e, p);
        auto [low, high] = two_places(p.count());
        Batch both;
        both.writes.push_back(write_at(low, "old"));
        both.writes.push_back(write_at(high, "old"));
        CO_RETURN_IF_ERROR(co_await rig.client.commit(both, seconds(5)));
        CO_RETURN_IF_ERROR(co_await rig.await_transactions());
        abandoned(p, low, high, is_decided);
        const Instant before = e.now();
        const std::string wanted = is_decided ? "new" : "old";
        CO_RETURN_IF_ERROR(co_await read_both(rig, low, high, wanted));
        EXPECT(e.now() - before < milliseconds(200));
        co_await rig.stop();
        co_return Status();
      }(env, partitions, decided);
    });
  }
}

TEST_CASE("a writer aborts a transaction whose coordinator does not respond in time") {
  with_partitions(7, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    auto [low, high] = two_places(partitions.count());
    Batch both;
    both.writes.push_back(write_at(low, "old"));
    both.writes.push_back(write_at(high, "old"));
    CO_RETURN_IF_ERROR(co_await rig.client.commit(both, seconds(5)));
    CO_RETURN_IF_ERROR(co_await rig.await_transactions());
    TransactionId gone = abandoned(partitions, low, high, false);
    const Instant before = env.now();
    Batch one;
    one.writes.push_back(write_at(high, "mine"));
    CO_ASSIGN_OR_RETURN(Commit commit, co_await rig.client.commit(one, seconds(10)));
    EXPECT(commit.done);
    EXPECT(env.now() - before >= seconds(2));
    EXPECT(env.now() - before < seconds(4));
    // The coordinator was still alive: it cannot commit any more.
    Command decide;
    decide.kind = CommandKind::decide;
    decide.transaction = gone;
    decide.commit = true;
    EXPECT(partitions.apply(gone.home, decide).state == TransactionState::aborted);
    EXPECT_EQ(as_text(partitions.get(at(low))->value), "old");
    EXPECT_EQ(as_text(partitions.get(at(high))->value), "mine");
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE(
    "a commit that conflicts with a transaction of unknown state is refused, or unknown if an attempt was not "
    "answered") {
  with_partitions(8, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    auto [low, high] = two_places(partitions.count());
    Batch both;
    both.writes.push_back(write_at(low, "old"));
    both.writes.push_back(write_at(high, "old"));
    CO_RETURN_IF_ERROR(co_await rig.client.commit(both, seconds(5)));
    CO_RETURN_IF_ERROR(co_await rig.await_transactions());
    abandoned(partitions, low, high, false);
    Batch one;
    one.writes.push_back(write_at(high, "mine"));
    LocalPartitionClientOptions no_state;
    no_state.state_error = Code::permission_denied;
    rig.port.set_options(no_state);
    auto refused = co_await rig.client.commit(one, seconds(5));
    EXPECT(refused.is(Code::permission_denied));
    LocalPartitionClientOptions silent = no_state;
    silent.answer_lost = 1;
    rig.port.set_options(silent);
    env.clock().call_at(env.now() + milliseconds(50), [&rig, no_state] { rig.port.set_options(no_state); });
    auto unknown = co_await rig.client.commit(one, seconds(5));
    EXPECT(unknown.is(Code::outcome_unknown));
    rig.port.set_options(LocalPartitionClientOptions());
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE("an epoch is either confirmed or given up, whichever comes first") {
  with_partitions(1, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    for (int round = 0; round < 2; ++round) {
      const bool confirmed = round == 0;
      CO_ASSIGN_OR_RETURN(const SnapshotEpoch epoch, co_await rig.keep_epoch());
      if (confirmed) CO_RETURN_IF_ERROR(co_await rig.confirm(epoch));
      for (int attempt = 0; attempt < 2; ++attempt) {
        CO_ASSIGN_OR_RETURN(const bool given_up, co_await rig.epochs.give_up(epoch));
        EXPECT_NE(given_up, confirmed);
      }
      CO_ASSIGN_OR_RETURN(const Commit late, co_await rig.confirm(epoch));
      EXPECT(!late.done);
      EpochRecords then(env, rig.port, epoch);
      auto read = co_await then.get(at(1), seconds(5));
      EXPECT_EQ(read.ok(), confirmed);
    }
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE("a scan of an epoch finds its records among many later ones, and the epoch cannot be changed") {
  with_partitions(1, [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    Batch before, after;
    for (int n = 1000; n < 1600; ++n) {
      if (n >= 1200 && n < 1400) before.writes.push_back(write_at(1, "old", std::to_string(n)));
      if (n % 3 != 0) after.writes.push_back(write_at(1, "new", std::to_string(n)));
      if (n % 6 == 1) after.writes.back().value.reset();
    }
    CO_RETURN_IF_ERROR(co_await rig.client.commit(before, seconds(5)));
    CO_ASSIGN_OR_RETURN(const SnapshotEpoch epoch, co_await rig.keep_epoch());
    CO_RETURN_IF_ERROR(co_await rig.client.commit(after, seconds(5)));
    EpochRecords then(env, rig.port, epoch);
    auto changed = co_await then.commit(after, seconds(5));
    EXPECT(changed.is(Code::unsupported));
    const Id partition_key = at(1).partition_key;
    const ScanLimits limits{.records = 64};
    std::vector<Write> found;
    ByteVector from;
    do {
      CO_ASSIGN_OR_RETURN(Page page, co_await then.scan(partition_key, from, ByteVector(), limits, seconds(5)));
      EXPECT((!page.records.empty() || page.next.empty()));
      for (const auto& record : page.records) found.push_back(Write{record.key, record.value});
      from = page.next;
    } while (!from.empty());
    EXPECT(encode(found) == encode(before.writes));
    co_await rig.stop();
    co_return Status();
  });
}

TEST_CASE("at the limit of epochs another one is refused until one is released") {
  auto body = [](Env& env, LocalPartitions& partitions) -> Task<Status> {
    RecordsRig rig(env, partitions);
    SnapshotEpoch epoch = 0;
    for (std::size_t n = 0; n < kEpochsMax; ++n) {
      CO_ASSIGN_OR_RETURN(epoch, co_await rig.keep_epoch());
      CO_RETURN_IF_ERROR(co_await rig.confirm(epoch));
    }
    auto refused = co_await rig.keep_epoch();
    EXPECT(refused.is(Code::failed));
    Batch batch;
    EpochCoordinator::release(batch, epoch, Key());
    CO_RETURN_IF_ERROR(co_await rig.client.commit(batch, seconds(5)));
    CO_RETURN_IF_ERROR(co_await rig.keep_epoch());
    co_await rig.stop();
    co_return Status();
  };
  with_partitions(1, body, 1);
}
