#include "node/gateway/s3/lifecycle_rules.h"

#include <algorithm>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/version_label.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kLifecycleRulesMax = 100, kRuleIdMax = 255;
// With these, times fit into nanoseconds.
constexpr std::uint64_t kDaysMax = 36'500;
constexpr std::int64_t kLastDateS = 7'000'000'000;
constexpr std::int64_t kNanoseconds = 1'000'000'000;

Error impossible_rule(const std::string& why) { return Error(Code::invalid_argument, "lifecycle rule: " + why); }
Error malformed_rule(const std::string& why) { return Error(Code::bad_message, "lifecycle rule: " + why); }

Status read_count(const HttpField& field, std::uint64_t least, std::uint64_t most, std::optional<std::uint64_t>& into) {
  into = parse_number(field.value);
  if (into && *into >= least && *into <= most) return Status();
  return impossible_rule(field.name + " must be a number from " + std::to_string(least) + " to " +
                         std::to_string(most));
}

// What is not understood must not be ignored: the rule would delete more than it says.
Status read_filter(const HttpField& field, LifecycleRule& rule) {
  rule.has_filter = true;
  std::string_view name = field.name;
  if (name == "Filter") return trimmed(field.value).empty() ? Status() : malformed_rule("Filter contains text");
  name.remove_prefix(std::string_view(name.starts_with("Filter/And/") ? "Filter/And/" : "Filter/").size());
  if (name == "ObjectSizeGreaterThan") return read_count(field, 0, INT64_MAX, rule.larger_than);
  if (name == "ObjectSizeLessThan") return read_count(field, 1, INT64_MAX, rule.smaller_than);
  if (name == "Tag/Key" || name == "Tag/Value") return Status();
  if (name != "Prefix") return malformed_rule("unknown element " + field.name);
  // Both must hold.
  if (!field.value.starts_with(rule.prefix) && !rule.prefix.starts_with(field.value))
    return impossible_rule("it has two prefixes");
  rule.prefix = std::max(rule.prefix, field.value);
  return Status();
}

Status read_date(const HttpField& field, std::optional<std::uint64_t>& into) {
  const auto date = parse_iso_date(field.value);
  if (!date || *date < 0 || *date > kLastDateS || *date % (kDay / seconds(1)) != 0)
    return impossible_rule("Date must be at midnight UTC, like 2030-01-01T00:00:00Z");
  into = static_cast<std::uint64_t>(*date);
  return Status();
}

bool is_whole_transition(const LifecycleTransition& one) {
  return one.days.has_value() != one.date_s.has_value() && !one.storage_class.empty();
}

Status read_transition(const HttpField& field, std::vector<LifecycleTransition>& all) {
  const bool noncurrent = field.name.starts_with("Noncurrent");
  const std::string name = field.name.substr(field.name.find('/') + 1);
  if (name.empty()) {
    all.push_back({noncurrent});
    return Status();
  }
  LifecycleTransition& last = all.back();
  if (name == "NewerNoncurrentVersions" && noncurrent && !last.kept) return read_count(field, 1, INT32_MAX, last.kept);
  if (name == (noncurrent ? "NoncurrentDays" : "Days") && !last.days) return read_count(field, 0, kDaysMax, last.days);
  if (name == "Date" && !noncurrent && !last.date_s) return read_date(field, last.date_s);
  if (name != "StorageClass" || !last.storage_class.empty())
    return impossible_rule(field.name + " is repeated, or not supported");
  last.storage_class = field.value;
  return Status();
}

Status read_rule_field(const HttpField& field, LifecycleRule& rule) {
  const std::string& name = field.name;
  if (name.starts_with("Transition/") || name.starts_with("NoncurrentVersionTransition/"))
    return read_transition(field, rule.transitions);
  if (name.ends_with('/')) return Status();
  if (name == "Filter" || name.starts_with("Filter/")) return read_filter(field, rule);
  if (name == "Expiration/Days") return read_count(field, 1, kDaysMax, rule.days);
  if (name == "NoncurrentVersionExpiration/NoncurrentDays") return read_count(field, 1, kDaysMax, rule.noncurrent_days);
  if (name == "NoncurrentVersionExpiration/NewerNoncurrentVersions")
    return read_count(field, 1, INT32_MAX, rule.noncurrent_kept);
  if (name == "AbortIncompleteMultipartUpload/DaysAfterInitiation")
    return read_count(field, 1, kDaysMax, rule.upload_days);
  if (name == "ID") {
    rule.id = field.value;
  } else if (name == "Status" && (field.value == "Enabled" || field.value == "Disabled")) {
    rule.enabled = field.value == "Enabled";
  } else if (name == "Prefix" && rule.prefix.empty()) {
    rule.prefix = field.value;
  } else if (name == "Expiration/ExpiredObjectDeleteMarker") {
    rule.expires_markers = field.value == "true";
  } else if (name == "Expiration/Date") {
    return read_date(field, rule.date_s);
  } else {
    return malformed_rule("unknown element or value of " + name);
  }
  return Status();
}

Result<LifecycleRule> read_rule(const HttpFields& fields) {
  LifecycleRule rule;
  std::vector<std::string> values;
  for (const HttpField& field : fields) {
    RETURN_IF_ERROR(read_rule_field(field, rule));
    if (field.name.ends_with("/Tag/Key")) rule.tags.emplace_back().name = field.value;
    if (field.name.ends_with("/Tag/Value")) values.push_back(field.value);
  }
  if (values.size() != rule.tags.size()) return malformed_rule("a Tag needs Key and Value");
  for (std::size_t i = 0; i < values.size(); ++i) rule.tags[i].value = values[i];
  if (std::ranges::count(fields, "Status", &HttpField::name) != 1) return malformed_rule("Status is missing");
  if (rule.id.size() > kRuleIdMax) return impossible_rule("its ID has more than 255 bytes");
  const int expirations = rule.days.has_value() + rule.date_s.has_value() + rule.expires_markers;
  if (expirations > 1) return malformed_rule("Expiration has only one of Days, Date and ExpiredObjectDeleteMarker");
  if (rule.noncurrent_kept && !rule.noncurrent_days) return malformed_rule("NoncurrentDays is missing");
  if (!std::ranges::all_of(rule.transitions, is_whole_transition))
    return impossible_rule("a transition needs a StorageClass, and either days or a date");
  if (expirations == 0 && rule.transitions.empty() && !rule.noncurrent_days && !rule.upload_days)
    return impossible_rule("nothing expires by it");
  if (rule.upload_days && (!rule.tags.empty() || rule.larger_than || rule.smaller_than))
    return impossible_rule("unfinished uploads can be selected by a prefix only");
  return rule;
}

void add_count(XmlWriter& xml, std::string_view name, const std::optional<std::uint64_t>& count) {
  if (count) xml.add(name, std::to_string(*count));
}

void write_filter(XmlWriter& xml, const LifecycleRule& rule) {
  const std::size_t others = rule.tags.size() + rule.larger_than.has_value() + rule.smaller_than.has_value();
  const bool with_prefix = others == 0 || !rule.prefix.empty(), several = others + with_prefix > 1;
  if (rule.has_filter) xml.open("Filter");
  if (several) xml.open("And");
  if (with_prefix) xml.add("Prefix", rule.prefix);
  for (const HttpField& tag : rule.tags) xml.open("Tag").add("Key", tag.name).add("Value", tag.value).close();
  add_count(xml, "ObjectSizeGreaterThan", rule.larger_than);
  add_count(xml, "ObjectSizeLessThan", rule.smaller_than);
  if (several) xml.close();
  if (rule.has_filter) xml.close();
}

}  // namespace

bool LifecycleRule::applies_to(const std::string& key, const node::Inode& file) const {
  if (!enabled || !key.starts_with(prefix)) return false;
  if ((larger_than && object_size(file) <= *larger_than) || (smaller_than && object_size(file) >= *smaller_than))
    return false;
  if (tags.empty()) return true;
  const HttpFields present = tags_of(file.attributes.xattrs);
  return std::ranges::all_of(tags, [&present](const HttpField& tag) { return std::ranges::count(present, tag) > 0; });
}

Result<std::vector<LifecycleRule>> read_lifecycle_rules(std::string_view xml) {
  ASSIGN_OR_RETURN(const std::vector<HttpFields> groups, read_groups(xml, "LifecycleConfiguration", "Rule", true));
  if (groups.empty()) return Error(Code::bad_message, "there is no lifecycle rule");
  if (groups.size() > kLifecycleRulesMax) return impossible_rule("a bucket can have 100 of them");
  std::vector<LifecycleRule> rules;
  for (const HttpFields& fields : groups) {
    ASSIGN_OR_RETURN(LifecycleRule rule, read_rule(fields));
    if (rule.id.empty()) rule.id = "unnamed-" + std::to_string(rules.size() + 1);
    if (std::ranges::count(rules, rule.id, &LifecycleRule::id) > 0) return impossible_rule("two have the same ID");
    rules.push_back(std::move(rule));
  }
  return rules;
}

std::string lifecycle_xml(const std::vector<LifecycleRule>& rules) {
  XmlWriter xml("LifecycleConfiguration");
  for (const LifecycleRule& rule : rules) {
    xml.open("Rule").add("ID", rule.id);
    write_filter(xml, rule);
    xml.add("Status", rule.enabled ? "Enabled" : "Disabled");
    if (rule.days) xml.open("Expiration").add("Days", std::to_string(*rule.days)).close();
    if (rule.date_s)
      xml.open("Expiration").add("Date", iso_date(static_cast<std::int64_t>(*rule.date_s) * kNanoseconds)).close();
    if (rule.expires_markers) xml.open("Expiration").add("ExpiredObjectDeleteMarker", "true").close();
    if (rule.noncurrent_days) {
      add_count(xml.open("NoncurrentVersionExpiration"), "NoncurrentDays", rule.noncurrent_days);
      add_count(xml, "NewerNoncurrentVersions", rule.noncurrent_kept);
      xml.close();
    }
    for (const LifecycleTransition& one : rule.transitions) {
      xml.open(one.noncurrent ? "NoncurrentVersionTransition" : "Transition");
      add_count(xml, one.noncurrent ? "NoncurrentDays" : "Days", one.days);
      if (one.date_s) xml.add("Date", iso_date(static_cast<std::int64_t>(*one.date_s) * kNanoseconds));
      add_count(xml, "NewerNoncurrentVersions", one.kept);
      xml.add("StorageClass", one.storage_class).close();
    }
    if (rule.upload_days)
      xml.open("AbortIncompleteMultipartUpload").add("DaysAfterInitiation", std::to_string(*rule.upload_days)).close();
    xml.close();
  }
  return xml.finish();
}

node::FileTime days_after(node::FileTime since, std::uint64_t days, Duration day) {
  const std::int64_t length = day.count(), wait = static_cast<std::int64_t>(days) * length;
  // Files can have any time.
  const node::FileTime end = std::clamp<node::FileTime>(since, 0, INT64_MAX - wait - length) + wait;
  return day == kDay ? (end + length - 1) / length * length : end;
}

node::FileTime stored_at(const node::Inode& file) {
  const node::FileTime stored = std::max(file.attributes.modified, file.attributes.born);
  // Other clients give old files new content with an old time of modification. Versions are kept when they expire.
  const bool of_s3 = label_of(file) || etag_of(file) != to_hex(file.etag) + "-1";
  return of_s3 ? stored : std::max(stored, file.attributes.changed);
}

std::optional<Expiry> expiry_of(const std::vector<LifecycleRule>& rules, const std::string& key,
                                const node::Inode& file, Duration day) {
  std::optional<Expiry> earliest;
  for (const LifecycleRule& rule : rules) {
    if ((!rule.days && !rule.date_s) || !rule.applies_to(key, file)) continue;
    const node::FileTime at = rule.days ? days_after(stored_at(file), *rule.days, day)
                                        : static_cast<std::int64_t>(*rule.date_s) * kNanoseconds;
    if (!earliest || at < earliest->at) earliest = Expiry{at, rule.id};
  }
  return earliest;
}

std::string due_class(const std::vector<LifecycleRule>& rules, const std::string& key, const node::Inode& file,
                      std::optional<NoncurrentAge> noncurrent, node::FileTime now, Duration day) {
  const std::string present = storage_class_of(file);
  // The age does not count from stored_at(), which a transition may change.
  const node::FileTime since =
      noncurrent ? noncurrent->since : std::max(file.attributes.modified, file.attributes.born);
  std::pair<node::FileTime, std::string> latest;
  for (const LifecycleRule& rule : rules)
    for (const LifecycleTransition& one : rule.transitions) {
      if (one.noncurrent != noncurrent.has_value() || !rule.applies_to(key, file)) continue;
      const node::FileTime at =
          one.days ? days_after(since, *one.days, day) : static_cast<std::int64_t>(*one.date_s) * kNanoseconds;
      const bool due = at <= now && (!one.kept || noncurrent->newer >= *one.kept);
      if (due || one.storage_class == present) latest = std::max(latest, std::pair(at, one.storage_class));
    }
  return latest.second == present ? std::string() : latest.second;
}

LifecycleText split_lifecycle(std::string_view setting) {
  const std::size_t first = setting.find(' '), second = setting.find(' ', first + 1);
  if (second == std::string_view::npos) return LifecycleText();
  return {setting.substr(0, first), setting.substr(first + 1, second - first - 1), setting.substr(second + 1)};
}

std::string join_lifecycle(const std::string& key, const net::Secret& secret, const Id& bucket, std::string_view xml) {
  const std::string proven = "vortex lifecycle " + bucket.hex() + " " + std::string(xml);
  return key + " " + hmac_sha256(secret.view(), as_bytes(proven)).hex() + " " + std::string(xml);
}

}  // namespace vnetfs::gateway
