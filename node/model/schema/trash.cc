#include "node/model/schema/trash.h"

#include <algorithm>
#include <charconv>

#include "base/units.h"
#include "dht/partition/limits.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kTrashBinText = "vortex trash";
constexpr std::size_t kTrashPathBytes = 900;
static_assert(1 + kTrashPathBytes + 1 + TrashLabel::kBytes <= dht::kRecordNameMax);

// With a slash at the end, the text of a directory is the beginning of exactly those of the paths below it.
ByteVector trash_prefix(std::string_view path) {
  std::string text(path);
  if (!text.ends_with('/')) text += '/';
  text.resize(std::min(text.size(), kTrashPathBytes));
  return key_of(Id(), RecordKind::trash, as_bytes(text)).name;
}

Result<SnapshotRule> parse_snapshot_rule(std::string_view text) {
  SnapshotRule rule;
  const std::size_t colon = std::min(text.find(':'), text.size());
  const std::string_view count = text.substr(std::min(colon + 1, text.size()));
  const auto [end, failure] = std::from_chars(count.data(), count.data() + count.size(), rule.kept);
  if (failure != std::errc() || end != count.data() + count.size())
    return Error(Code::bad_config, "invalid value '" + std::string(text) +
                                       "' for snapshots: expected INTERVAL:NUMBER, such as 1h:24, or none");
  ASSIGN_OR_RETURN(rule.every_s, parse_seconds("snapshots", text.substr(0, colon), kSnapshotIntervalMax));
  return rule;
}

}  // namespace

std::vector<Id> trash_bins(std::uint32_t partitions) {
  std::vector<Id> bins(partitions);
  Id key;
  std::ranges::copy(kTrashBinText, key.bytes.begin());
  for (std::uint32_t number = 0, found = 0; found < partitions; ++number) {
    store_le(key.bytes.data() + dht::kPartitionedBytes - sizeof(number), number);
    Id& bin = bins[dht::partition_of(key, partitions)];
    if (bin != Id()) continue;
    bin = key;
    ++found;
  }
  return bins;
}

dht::Key trash_key(const Id& bin, std::string_view path, const TrashLabel& label) {
  dht::Key key{.partition_key = bin, .name = trash_prefix(path)};
  key.name.push_back(0);
  Encoder encoder(key.name);
  encoder.put(label);
  return key;
}

std::optional<TrashLabel> trash_label_in(ByteView key_name) {
  const std::optional<ByteView> name = name_in(key_name, RecordKind::trash);
  if (!name || name->size() <= TrashLabel::kBytes) return std::nullopt;
  auto label = decode<TrashLabel>(name->last(TrashLabel::kBytes));
  if (!label.ok()) return std::nullopt;
  return *label;
}

bool is_listed_in_trash(ByteView key_name) {
  const std::optional<ByteView> name = name_in(key_name, RecordKind::trash);
  return name && as_text(*name).starts_with('/');
}

TrashRange trash_range(std::string_view path, bool below) {
  TrashRange range{.begin = trash_prefix(path)};
  if (!below) range.begin.push_back(0);
  range.end = range.begin;
  while (range.end.back() == 0xff) range.end.pop_back();
  ++range.end.back();
  return range;
}

RetentionPolicy RetentionPolicy::Format1::upgraded() const {
  RetentionPolicy policy{.trash_s = trash_s, .audit = audit};
  for (const auto& [every_s, kept] : snapshots) policy.snapshots.push_back({every_s, kept});
  return policy;
}

std::uint64_t RetentionPolicy::snapshots_kept() const {
  std::uint64_t sum = 0;
  for (const SnapshotRule& rule : snapshots) sum += rule.kept;
  return sum;
}

Status validate(const RetentionPolicy& policy) {
  if (seconds(policy.trash_s.value_or(0)) > kTrashTimeMax)
    return Error(Code::bad_config, "trash must be at most " + format_duration(kTrashTimeMax));
  if (policy.snapshots_kept() > kScheduledEpochsMax)
    return Error(Code::bad_config, "snapshots: at most " + std::to_string(kScheduledEpochsMax) + " can be kept");
  for (const SnapshotRule& rule : policy.snapshots) {
    if (rule.kept == 0) return Error(Code::bad_config, "snapshots: at least 1 must be kept for each interval");
    if (seconds(rule.every_s) < kSnapshotIntervalMin || seconds(rule.every_s) > kSnapshotIntervalMax)
      return Error(Code::bad_config, "snapshots: an interval must be from " + format_duration(kSnapshotIntervalMin) +
                                         " to " + format_duration(kSnapshotIntervalMax));
    if (std::ranges::count(policy.snapshots, rule.every_s, &SnapshotRule::every_s) > 1)
      return Error(Code::bad_config, "snapshots: each interval can be given only once");
  }
  return Status();
}

Result<std::uint32_t> parse_seconds(std::string_view setting, std::string_view text, Duration most) {
  auto time = parse_duration(text);
  if (!time.ok() || *time > most)
    return Error(Code::bad_config, "invalid value '" + std::string(text) + "' for " + std::string(setting) +
                                       ": expected a time of at most " + format_duration(most) + ", such as 12h");
  return static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::seconds>(*time).count());
}

Result<std::vector<SnapshotRule>> parse_snapshot_rules(std::string_view text) {
  std::vector<SnapshotRule> rules;
  if (text == "none") return rules;
  while (true) {
    const std::size_t comma = text.find(',');
    ASSIGN_OR_RETURN(SnapshotRule rule, parse_snapshot_rule(text.substr(0, comma)));
    rules.push_back(rule);
    if (comma == std::string_view::npos) return rules;
    text.remove_prefix(comma + 1);
  }
}

std::string format_snapshot_rules(const std::vector<SnapshotRule>& rules) {
  std::string text;
  for (const SnapshotRule& rule : rules)
    text += (text.empty() ? "" : ",") + format_duration(seconds(rule.every_s)) + ":" + std::to_string(rule.kept);
  return text.empty() ? "none" : text;
}

}  // namespace vnetfs::node
