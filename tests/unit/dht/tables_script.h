// Random commands for a partition, and the model of their results.
#pragma once

#include <algorithm>
#include <map>
#include <set>

#include "dht/partition/partition.h"
#include "tests/sim/dice.h"

namespace vnetfs::dht::tables_test {

using Content = std::map<Key, std::pair<Version, ByteVector>>;
struct Model {
  Content present;
  std::map<SnapshotEpoch, Content> epochs;
};

// Counts the records of two sections and their bytes, and notes those of an odd size.
inline constexpr std::uint8_t kTotal = 0xf0, kNote = 0xf1;
inline const Summarizer kCounting{[](ByteView name) { return section_of(name) == 1 || section_of(name) == 2; },
                                  [](const KeyView& key, ByteView value) {
                                    const std::uint8_t kind = value.size() % 2 == 1 ? kNote : 0;
                                    return Summary{{Addend{{key.partition_key, {kTotal}}, {{1, value.size(), 0}}}},
                                                   kind,
                                                   to_vector(value.last(kind == 0 ? 0 : 1))};
                                  }};

inline std::map<Key, ByteVector> derived_from(const Content& content) {
  std::map<Key, ByteVector> derived;
  for (const auto& [key, record] : content) {
    if (!kCounting.covers(key.name)) continue;
    ByteVector& total = derived[Key{key.partition_key, {kTotal}}];
    const Sums sums = sums_in(total);
    total.clear();
    Encoder{total}(sums.of[0] + 1, sums.of[1] + record.second.size(), sums.of[2]);
    Key note = key;
    note.name.insert(note.name.begin(), kNote);
    if (record.second.size() % 2 == 1) derived[note] = {record.second.back()};
  }
  return derived;
}

// Commands from index 1 on, with what a std::map makes of them.
class Script {
 public:
  Script(std::uint64_t seed, std::size_t steps, std::size_t keys) : dice_(seed), keys_(keys) {
    add({.kind = CommandKind::open_session});
    while (commands.size() < steps) step();
  }

  struct Step {
    ByteVector command;
    std::optional<std::uint32_t> failed;
    std::optional<Key> found;
    std::shared_ptr<const Model> after;
  };
  std::vector<Step> commands;

  // Names of several sections, some of which are prefixes of others.
  static Key key_number(std::uint64_t number) {
    static constexpr std::uint8_t kFirstBytes[] = {0x00, 0x0f, 0x10, 0x21, 0xff};
    Key key;
    key.partition_key.bytes[number % 2 * 31] = static_cast<std::uint8_t>(number % 3);
    if (number >= 6) key.name = {kFirstBytes[number / 6 % 5]};
    for (number /= 30; number > 0; number /= 3) key.name.push_back(number % 3 == 2 ? 0xff : std::uint8_t(number % 3));
    return key;
  }

 private:
  void add(Command command, std::optional<std::uint32_t> failed = {}, std::optional<Key> found = {}) {
    commands.push_back({encode_command(command), failed, std::move(found), std::make_shared<Model>(model_)});
  }
  Key any_key() { return key_number(dice_.below(keys_)); }

  // Whether it holds, and the record that it finds.
  std::pair<bool, std::optional<Key>> check(const Condition& condition) const {
    std::optional<Key> first;
    auto look = [&](const Content& content) {
      const auto at = content.lower_bound(condition.key);
      if (at == content.end() || at->first.partition_key != condition.key.partition_key) return;
      if ((condition.end.empty() || at->first.name < condition.end) && (!first || at->first < *first))
        first = at->first;
    };
    look(model_.present);
    if (condition.must == Must::range_unused)
      for (const auto& epoch : model_.epochs) look(epoch.second);
    if (is_range(condition.must)) return {!first, first};
    if (first != condition.key) return {condition.version == 0, std::nullopt};
    return {model_.present.at(*first).first == condition.version, first};
  }

  Condition any_condition() {
    Condition condition{.key = any_key()};
    const auto known = model_.present.find(condition.key);
    if (known != model_.present.end() && !dice_.one_in(4)) condition.version = known->second.first;
    if (!dice_.one_in(3)) return condition;
    Condition range{condition.key, dice_.one_in(2) ? Must::range_empty : Must::range_unused, 0, any_key().name};
    if (range.end <= range.key.name) range.end.clear();
    return range;
  }

  void write(Version version, const std::vector<Write>& writes) {
    const std::map<Key, ByteVector> before = derived_from(model_.present);
    for (const Write& one : writes) {
      model_.present.erase(one.key);
      if (one.value) model_.present.emplace(one.key, std::pair(version, *one.value));
    }
    const std::map<Key, ByteVector> after = derived_from(model_.present);
    for (const auto& [key, value] : before)
      if (!after.contains(key) || after.at(key) != value) model_.present.erase(key);
    for (const auto& [key, value] : after) model_.present.try_emplace(key, commands.size() + 1, value);
  }

  std::vector<Write> any_writes() {
    // The number of records rises and falls.
    const bool grows = commands.size() / 60 % 2 == 0;
    std::map<Key, std::optional<ByteVector>> writes;
    for (std::uint64_t count = dice_.between(1, 6); count > 0; --count) {
      ByteVector value(dice_.one_in(6) ? dice_.between(kTableValueMax - 1, 3 * kTableValueMax) : dice_.below(40));
      for (std::uint8_t& byte : value) byte = static_cast<std::uint8_t>(dice_.below(4));
      writes[any_key()] = dice_.one_in(5) == grows ? std::nullopt : std::optional(value);
    }
    std::vector<Write> list;
    for (const auto& [key, value] : writes) list.push_back({key, value});
    return list;
  }

  SnapshotEpoch any_epoch() {
    return std::next(model_.epochs.begin(), std::ptrdiff_t(dice_.below(model_.epochs.size())))->first;
  }

  void purge() {
    const SnapshotEpoch until = any_epoch();
    std::set<Key> keys;
    for (std::size_t i = 0; i < keys_ / 3; ++i) keys.insert(any_key());
    for (const Key& key : keys) {
      auto spares = [&](const auto& epoch) { return epoch.first > until && epoch.second.contains(key); };
      if (model_.present.contains(key) || std::ranges::any_of(model_.epochs, spares)) continue;
      for (auto& epoch : model_.epochs) epoch.second.erase(key);
    }
    add({.kind = CommandKind::purge, .epoch = until, .keys = {keys.begin(), keys.end()}});
  }

  void step() {
    const Version index = commands.size() + 1;
    const std::uint64_t kind = dice_.below(40);
    if (kind == 0 && model_.epochs.size() < 4) {
      add({.kind = CommandKind::pause, .epoch = index});
      model_.epochs[index] = model_.present;
      return add({.kind = CommandKind::keep, .epoch = index});
    }
    if (kind == 1 && !model_.epochs.empty()) {
      const SnapshotEpoch epoch = any_epoch();
      model_.epochs.erase(epoch);
      return add({.kind = CommandKind::forget, .epoch = epoch});
    }
    if (kind >= 38 && !model_.epochs.empty()) return purge();
    Command command{.operation = {1, sequence_}, .acknowledged = sequence_, .batch = {.writes = any_writes()}};
    ++sequence_;
    if (kind < 8) {
      // Its versions are lower than the index at which it takes effect.
      command.kind = CommandKind::prepare;
      command.transaction = {9, {index, 0}};
      add(command);
      write(index, command.batch.writes);
      return add({.kind = CommandKind::resolve, .transaction = command.transaction, .commit = true});
    }
    for (std::uint32_t i = 0; dice_.one_in(2); ++i) {
      const auto [holds, found] = check(command.batch.conditions.emplace_back(any_condition()));
      if (!holds) return add(command, i, found);
    }
    write(index, command.batch.writes);
    add(command);
  }

  sim::Dice dice_;
  const std::size_t keys_;
  Model model_;
  std::uint64_t sequence_ = 0;
};

}  // namespace vnetfs::dht::tables_test
