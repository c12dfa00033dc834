#include "dht/partition/snapshot_epochs.h"

#include <map>

#include "tests/sim/dice.h"
#include "tests/unit/dht/partition_rig.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

struct EpochsRig : PartitionRig {
  dht::Outcome epoch(CommandKind kind, SnapshotEpoch epoch) {
    Command command;
    command.kind = kind;
    command.epoch = epoch;
    return apply(command);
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
      const std::optional<Version> position = partition.epochs().position_of(id);
      if (!position) return std::nullopt;
      const ScanResult page = scan_now(partition, key("").partition_key, from, end, limits, *position);
      for (const PackedRecordPtr& record : page.records)
        content[std::string(as_text(record->key().name))] = std::string(as_text(record->value()));
      if (page.next.empty()) return content;
      EXPECT(from < page.next);
      from = page.next;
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

Condition unused_range(std::string_view from, std::string_view end) {
  Condition condition = empty_range(from, end);
  condition.must = Must::range_unused;
  return condition;
}

}  // namespace

TEST_CASE("a range can be required to be unused only after an epoch") {
  EpochsRig rig;
  rig.batch({}, {put("a", "1")});
  rig.keep(5);
  rig.keep(7);
  auto is_unused_after = [&rig](SnapshotEpoch epoch) {
    Condition condition = unused_range("a", "b");
    condition.version = epoch;
    return rig.batch({condition}, {put("x", "1")}).kind == OutcomeKind::done;
  };
  EXPECT(!is_unused_after(7));
  rig.batch({}, {without("a")});
  rig.keep(9);
  EXPECT(!is_unused_after(5));
  EXPECT(is_unused_after(7));
}

TEST_CASE("a purge waits for a transaction that creates one of its records again") {
  EpochsRig rig;
  rig.batch({}, {put("a", "1"), put("b", "1")});
  rig.keep(5);
  rig.batch({}, {without("a"), without("b")});
  REQUIRE(rig.prepare(rig.transaction(), {}, {put("a", "2")}).kind == OutcomeKind::done);
  Command purge{.kind = CommandKind::purge, .epoch = 5, .keys = {key("a"), key("b")}};
  EXPECT(rig.apply(purge).kind == OutcomeKind::busy);
  purge.keys = {key("b"), key("b")};
  EXPECT(validate(purge).is(Code::invalid_argument));
  purge.keys = {key("b")};
  EXPECT(rig.apply(purge).kind == OutcomeKind::done);
  const EpochsRig::Content left = {{"a", "1"}};
  EXPECT(rig.at(5) == left);
}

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

// All epochs have their content after any sequence of changes, while others are forgotten, and checkpoints fail.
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
        rig.partition.records().seal();
      } else if (kind == 18) {
        rig.partition.records().unseal();
        rig.partition = rig.partition.copy();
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
    EXPECT(rig.partition.epochs().retained().empty());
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
