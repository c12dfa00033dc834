#include "node/model/schema/directory_settings.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "base/suggest.h"
#include "base/units.h"

namespace vnetfs::node {

namespace {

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

Error invalid_setting(const std::string& name, const std::string& value, const char* expected) {
  return Error(Code::bad_config, "invalid value '" + value + "' for " + name + ": expected " + expected);
}

Status parse_audit_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  if (value != "on" && value != "off") return invalid_setting(name, value, "on or off");
  into.audit = value == "on";
  return Status();
}

Status parse_trash_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  ASSIGN_OR_RETURN(into.trash_s, parse_seconds(name, value, kTrashTimeMax));
  return Status();
}

Status parse_snapshots_setting(const std::string&, const std::string& value, DirectorySettings& into) {
  ASSIGN_OR_RETURN(into.snapshots, parse_snapshot_rules(value));
  return Status();
}

Status parse_quota_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  std::optional<std::uint64_t>& limit = name == "quota-bytes" ? into.quota_bytes : into.quota_files;
  if (value == "none") {
    limit.reset();
  } else if (name == "quota-bytes") {
    ASSIGN_OR_RETURN(limit, parse_size(value));
  } else {
    const auto [end, failure] = std::from_chars(value.data(), value.data() + value.size(), limit.emplace());
    if (failure != std::errc() || end != value.data() + value.size())
      return invalid_setting(name, value, "a number of files, or none");
  }
  return Status();
}

Status parse_copies_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  std::uint8_t& copies = (name == "replicas" ? into.replicas : into.replicas_min).emplace();
  const auto [end, failure] = std::from_chars(value.data(), value.data() + value.size(), copies);
  if (failure != std::errc() || end != value.data() + value.size())
    return invalid_setting(name, value, "a number of copies");
  return Status();
}

Status parse_inline_setting(const std::string&, const std::string& value, DirectorySettings& into) {
  ASSIGN_OR_RETURN(const std::uint64_t bytes, parse_size(value));
  if (bytes > kInlineMax)
    return Error(Code::bad_config, "invalid value for inline-max: must be at most " + format_size(kInlineMax));
  into.inline_max = static_cast<std::uint32_t>(bytes);
  return Status();
}

Status parse_chunks_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  ASSIGN_OR_RETURN(const chunker::Policy chunks, chunker::with_setting(into.policy().chunks, name, value));
  into.cut = chunks.cut;
  into.compression = chunks.compression;
  into.code = chunks.code;
  return Status();
}

Status parse_class_setting(const std::string& name, const std::string& value, DirectorySettings& into) {
  return name == "class" ? into.first_class.emplace().set_class(value) : into.later_classes.emplace().set_after(value);
}

ClassPolicy transitions_of(ClassPolicy classes, bool later) {
  std::erase_if(classes.transitions, [later](const Transition& each) { return (each.age_s > 0) != later; });
  return classes;
}

Status parse_bucket_setting(const std::string& name, const std::string&, DirectorySettings&) {
  return Error(Code::bad_config, name + " is set over S3 or in the console; " + name + "=inherit removes it");
}

std::string setting_text(Versioning state) {
  return state == Versioning::off ? "off" : state == Versioning::enabled ? "enabled" : "suspended";
}
std::string setting_text(const std::string& document) { return document.empty() ? "none" : "set"; }
std::string setting_text(bool on) { return on ? "on" : "off"; }
std::string setting_text(std::uint8_t number) { return std::to_string(number); }
std::string setting_text(std::uint64_t number) { return std::to_string(number); }
std::string setting_text(std::uint32_t number) { return std::to_string(number); }
std::string setting_text(const std::vector<SnapshotRule>& rules) { return format_snapshot_rules(rules); }
std::string setting_text(const chunker::CodePolicy& code) { return chunker::to_string(code); }
std::string setting_text(chunker::Compression compression) { return std::string(chunker::name_of(compression)); }
std::string setting_text(const chunker::CutPolicy& cut) {
  if (cut.kind == chunker::Cutting::fixed) return "fixed," + format_size(cut.average);
  return "content," + format_size(cut.minimum) + "," + format_size(cut.average) + "," + format_size(cut.maximum);
}
std::string setting_text(const ClassPolicy& classes) {
  if (classes.next(0)) return classes.after_text();
  return classes.transitions.empty() ? "none" : classes.at(0);
}
template <class T>
std::string setting_text(const std::optional<T>& value) {
  return value ? setting_text(*value) : "inherit";
}

struct SettingRow {
  enum Kind { storage, inherited, not_inherited, bucket, document };
  using Names = std::array<std::string_view, 4>;
  using Parse = Status (*)(const std::string& name, const std::string& value, DirectorySettings& into);

  Names names;  // that of the setting, then those of its parts
  Kind kind;
  Parse parse;
  const char* unit;
  bool (*differs)(const DirectorySettings&, const DirectorySettings&);
  void (*copy)(const DirectorySettings& from, DirectorySettings& to);
  std::string (*text)(const DirectorySettings&);
  bool managed = true;  // changing it needs the right to manage
  bool cached = true;
  const char* help = nullptr;

  constexpr SettingRow with_help(const char* lines) && {
    help = lines;
    return *this;
  }
  constexpr SettingRow for_writers() && {
    managed = false;
    return *this;
  }
  constexpr SettingRow never_cached() && {
    cached = false;
    return *this;
  }
  bool is_of_bucket() const { return kind == bucket || kind == document; }
  bool is_inherited() const { return kind == storage || kind == inherited; }
  bool is_indexed() const { return kind == inherited || kind == not_inherited; }
  bool is_set(const DirectorySettings& settings) const { return differs(settings, DirectorySettings()); }
};

template <auto kField>
constexpr SettingRow setting_row(SettingRow::Names names, SettingRow::Kind kind, SettingRow::Parse parse,
                                 const char* unit = "") {
  return {names,
          kind,
          parse,
          unit,
          [](const DirectorySettings& a, const DirectorySettings& b) { return a.*kField != b.*kField; },
          [](const DirectorySettings& from, DirectorySettings& to) { to.*kField = from.*kField; },
          [](const DirectorySettings& settings) { return setting_text(settings.*kField); }};
}

constexpr std::array kSettingRows = {
    setting_row<&DirectorySettings::replicas>({"replicas"}, SettingRow::storage, parse_copies_setting),
    setting_row<&DirectorySettings::replicas_min>({"min-replicas"}, SettingRow::storage, parse_copies_setting),
    setting_row<&DirectorySettings::inline_max>({"inline-max"}, SettingRow::storage, parse_inline_setting),
    setting_row<&DirectorySettings::cut>({"cut", "chunk", "chunk-min", "chunk-max"}, SettingRow::storage,
                                         parse_chunks_setting),
    setting_row<&DirectorySettings::compression>({"compression"}, SettingRow::storage, parse_chunks_setting),
    setting_row<&DirectorySettings::code>({"code"}, SettingRow::storage, parse_chunks_setting),
    setting_row<&DirectorySettings::first_class>({"class"}, SettingRow::storage, parse_class_setting),
    setting_row<&DirectorySettings::later_classes>({"after"}, SettingRow::storage, parse_class_setting),
    setting_row<&DirectorySettings::trash_s>({"trash"}, SettingRow::inherited, parse_trash_setting, "s")
        .with_help("trash=1d             keep what is removed from now on for this time; 0: not at all"),
    setting_row<&DirectorySettings::audit>({"audit"}, SettingRow::inherited, parse_audit_setting)
        .with_help("audit=off            on: record all changes in the ledger, whatever a subdirectory says"),
    setting_row<&DirectorySettings::snapshots>({"snapshots"}, SettingRow::not_inherited, parse_snapshots_setting)
        .never_cached()
        .with_help(
            "snapshots=1h:24,1d:7 take a snapshot in each interval, and keep so many of them; none: take no more.\n"
            "                     Needs an administration key. Any number of directories can have the same intervals"),
    setting_row<&DirectorySettings::quota_bytes>({"quota-bytes"}, SettingRow::not_inherited, parse_quota_setting)
        .with_help("quota-bytes=none     as 'vortex quota set --bytes'; the quotas above apply as well"),
    setting_row<&DirectorySettings::quota_files>({"quota-files"}, SettingRow::not_inherited, parse_quota_setting)
        .with_help("quota-files=none     as 'vortex quota set --files'"),
    setting_row<&DirectorySettings::versioning>({"versioning"}, SettingRow::bucket, parse_bucket_setting),
    setting_row<&DirectorySettings::encryption>({"encryption"}, SettingRow::bucket, parse_bucket_setting).for_writers(),
    setting_row<&DirectorySettings::lifecycle>({"lifecycle"}, SettingRow::document, parse_bucket_setting),
    setting_row<&DirectorySettings::cors>({"cors"}, SettingRow::document, parse_bucket_setting).for_writers(),
    setting_row<&DirectorySettings::website>({"website"}, SettingRow::document, parse_bucket_setting).for_writers(),
    setting_row<&DirectorySettings::tags>({"tags"}, SettingRow::document, parse_bucket_setting)
        .for_writers()
        .never_cached(),
};

Result<const SettingRow*> find_setting_row(std::string_view name) {
  std::vector<std::string> known;
  for (const SettingRow& row : kSettingRows) {
    for (const std::string_view each : row.names) {
      if (each.empty()) break;
      if (each == name) return &row;
      known.emplace_back(each);
    }
  }
  const std::string shown(name.substr(0, kNameMax));
  const auto similar = suggest(shown, known);
  return Error(Code::bad_config,
               "unknown setting '" + shown + "'" + (similar ? " (did you mean '" + *similar + "'?)" : ""));
}

using SettingFilter = bool (*)(const SettingRow&);

bool changes_any_setting(const SettingsChange& change, SettingFilter wanted) {
  return std::ranges::any_of(change.names, [wanted](const std::string& name) {
    const auto row = find_setting_row(name);
    return !row.ok() || wanted(**row);
  });
}

DirectorySettings select_settings(const DirectorySettings& all, SettingFilter wanted) {
  DirectorySettings selected;
  for (const SettingRow& row : kSettingRows)
    if (wanted(row)) row.copy(all, selected);
  return selected;
}

}  // namespace

DirectorySettings DirectorySettings::of(const FilePolicy& policy) {
  return {.replicas = policy.replicas,
          .replicas_min = policy.replicas_min,
          .inline_max = policy.inline_max,
          .cut = policy.chunks.cut,
          .compression = policy.chunks.compression,
          .code = policy.chunks.code,
          .first_class = transitions_of(policy.classes, false),
          .later_classes = transitions_of(policy.classes, true)};
}

FilePolicy DirectorySettings::policy() const {
  FilePolicy result;
  if (replicas) result.replicas = *replicas;
  // The two can come from different directories.
  result.replicas_min = std::min(replicas_min.value_or(result.replicas_min), result.replicas);
  if (inline_max) result.inline_max = *inline_max;
  if (cut) result.chunks.cut = *cut;
  if (compression) result.chunks.compression = *compression;
  if (code) result.chunks.code = *code;
  if (first_class) result.classes = *first_class;
  if (later_classes) std::ranges::copy(later_classes->transitions, std::back_inserter(result.classes.transitions));
  return result;
}

bool DirectorySettings::empty() const { return *this == DirectorySettings(); }
DirectorySettings DirectorySettings::only_storage() const {
  return select_settings(*this, [](const SettingRow& row) { return row.kind == SettingRow::storage; });
}
DirectorySettings DirectorySettings::without_storage() const {
  return select_settings(*this, [](const SettingRow& row) { return row.kind != SettingRow::storage; });
}
DirectorySettings DirectorySettings::only_bucket() const {
  return select_settings(*this, [](const SettingRow& row) { return row.is_of_bucket(); });
}
DirectorySettings DirectorySettings::only_unmanaged() const {
  return select_settings(*this, [](const SettingRow& row) { return !row.managed; });
}
DirectorySettings DirectorySettings::only_indexed() const {
  return select_settings(*this, [](const SettingRow& row) { return row.is_indexed(); });
}
DirectorySettings DirectorySettings::without_indexed() const {
  return select_settings(*this, [](const SettingRow& row) { return !row.is_indexed(); });
}
DirectorySettings DirectorySettings::without_documents() const {
  return select_settings(*this, [](const SettingRow& row) { return row.kind != SettingRow::document; });
}

std::size_t DirectorySettings::document_bytes() const {
  std::size_t bytes = 0;
  for (const std::string_view document : documents()) bytes += document.size();
  return bytes;
}

void DirectorySettings::inherit(const DirectorySettings& above) {
  if (above.empty()) return;
  for (const SettingRow& row : kSettingRows)
    if (row.is_inherited() && !row.is_set(*this)) row.copy(above, *this);
}

std::string DirectorySettings::text_of(std::string_view name) const {
  const SettingRow* row = find_setting_row(name).value();
  if (row->kind == SettingRow::not_inherited && !row->is_set(*this)) return "none";
  return row->text(*this) + (row->is_set(*this) ? row->unit : "");
}

SettingsChange SettingsChange::between(const DirectorySettings& from, const DirectorySettings& to) {
  SettingsChange change;
  for (const SettingRow& row : kSettingRows) {
    if (!row.differs(from, to)) continue;
    change.names.emplace_back(row.names.front());
    row.copy(to, change.values);
  }
  return change;
}

SettingsChange SettingsChange::of(const DirectorySettings& settings) { return between(DirectorySettings(), settings); }

SettingsChange SettingsChange::of_quota(std::optional<std::uint64_t> bytes, std::optional<std::uint64_t> files) {
  SettingsChange change = of({.quota_bytes = bytes, .quota_files = files});
  if (bytes == kUnlimited) change.values.quota_bytes.reset();
  if (files == kUnlimited) change.values.quota_files.reset();
  return change;
}

bool SettingsChange::has(std::string_view name) const { return std::ranges::count(names, name) > 0; }

bool SettingsChange::needs_right_to_manage() const {
  return changes_any_setting(*this, [](const SettingRow& row) { return row.managed; });
}
bool SettingsChange::has_only_bucket_settings() const {
  return !empty() && !changes_any_setting(*this, [](const SettingRow& row) { return !row.is_of_bucket(); });
}
bool SettingsChange::has_cached_settings() const {
  return changes_any_setting(*this, [](const SettingRow& row) { return row.cached; });
}

DirectorySettings SettingsChange::removed_from(DirectorySettings settings) const {
  for (const SettingRow& row : kSettingRows)
    if (has(row.names.front())) row.copy(DirectorySettings(), settings);
  return settings;
}

Status SettingsChange::add(std::string_view assignment, const DirectorySettings& applied) {
  const std::size_t equals = assignment.find('=');
  if (equals == std::string_view::npos)
    return Error(Code::invalid_argument, "invalid setting '" + std::string(assignment) + "': expected NAME=VALUE");
  const std::string name(assignment.substr(0, equals)), value(assignment.substr(equals + 1));
  ASSIGN_OR_RETURN(const SettingRow* row, find_setting_row(name));
  if (value == "inherit" && name != row->names.front())
    return Error(Code::bad_config,
                 name + " cannot be inherited by itself; use " + std::string(row->names.front()) + "=inherit");
  const bool is_new = !has(row->names.front());
  DirectorySettings parsed;
  if (value != "inherit") {
    parsed = is_new ? applied : values;
    RETURN_IF_ERROR(row->parse(name, value, parsed));
  }
  row->copy(parsed, values);
  if (is_new) names.emplace_back(row->names.front());
  return Status();
}

Status SettingsChange::apply_to(DirectorySettings& settings) const {
  for (const std::string& name : names) {
    ASSIGN_OR_RETURN(const SettingRow* row, find_setting_row(name));
    if (std::ranges::count(names, name) > 1) return Error(Code::bad_config, name + " is given twice");
    row->copy(values, settings);
  }
  return validate(settings);
}

DirectorySettings DirectorySettings::Format1::upgraded() const {
  DirectorySettings settings{.trash_s = trash_s, .audit = audit};
  for (const auto& [every_s, kept] : snapshots) settings.snapshots.push_back({every_s, kept});
  return settings;
}

std::uint64_t DirectorySettings::snapshots_kept() const {
  std::uint64_t sum = 0;
  for (const SnapshotRule& rule : snapshots) sum += rule.kept;
  return sum;
}

Status validate(const DirectorySettings& settings) {
  if (seconds(settings.trash_s.value_or(0)) > kTrashTimeMax)
    return Error(Code::bad_config, "trash must be at most " + format_duration(kTrashTimeMax));
  if (settings.snapshots_kept() > kScheduledEpochsMax)
    return Error(Code::bad_config, "snapshots: at most " + std::to_string(kScheduledEpochsMax) + " can be kept");
  for (const SnapshotRule& rule : settings.snapshots) {
    if (rule.kept == 0) return Error(Code::bad_config, "snapshots: at least 1 must be kept for each interval");
    if (seconds(rule.every_s) < kSnapshotIntervalMin || seconds(rule.every_s) > kSnapshotIntervalMax)
      return Error(Code::bad_config, "snapshots: an interval must be from " + format_duration(kSnapshotIntervalMin) +
                                         " to " + format_duration(kSnapshotIntervalMax));
    if (std::ranges::count(settings.snapshots, rule.every_s, &SnapshotRule::every_s) > 1)
      return Error(Code::bad_config, "snapshots: each interval can be given only once");
  }
  if (settings.document_bytes() > kDocumentBytesMax)
    return Error(Code::too_large, "all settings of a bucket together can have " + format_size(kDocumentBytesMax));
  // Both must fit whatever another directory sets for the other one.
  if (settings.first_class && settings.first_class->next(0)) return Error(Code::bad_config, "class has no ages");
  const ClassPolicy later = settings.later_classes.value_or(ClassPolicy());
  if (later != transitions_of(later, true) || later.transitions.size() >= kTransitionsMax)
    return Error(Code::bad_config,
                 "after can name at most " + std::to_string(kTransitionsMax - 1) + " classes, each with an age");
  return validate(settings.policy());
}

std::string settings_help() {
  std::string text;
  for (const SettingRow& row : kSettingRows)
    if (row.help != nullptr) text.append("\n").append(row.help);
  return text;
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
