#include "node/gateway/s3/lock_settings.h"

#include <charconv>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

using node::RetentionMode;

constexpr const char *kLockModeHeader = "x-amz-object-lock-mode",
                     *kLockUntilHeader = "x-amz-object-lock-retain-until-date",
                     *kLegalHoldHeader = "x-amz-object-lock-legal-hold";
constexpr std::uint64_t kDaysInYear = 365;
constexpr std::int64_t kNanosecondsInSecond = 1'000'000'000;

const char* mode_name(RetentionMode mode) { return mode == RetentionMode::compliance ? "COMPLIANCE" : "GOVERNANCE"; }

Result<RetentionMode> mode_named(std::string_view name) {
  for (const RetentionMode mode : {RetentionMode::governance, RetentionMode::compliance})
    if (name == mode_name(mode)) return mode;
  return Error(Code::bad_message, "the mode of a retention must be GOVERNANCE or COMPLIANCE");
}

Result<bool> hold_named(std::string_view name) {
  if (name == "ON" || name == "OFF") return name == "ON";
  return Error(Code::bad_message, "a legal hold must be ON or OFF");
}

// Clients compare it with the time that they read back, so it keeps its milliseconds.
std::optional<node::FileTime> precise_time(std::string text) {
  if (text.ends_with("+00:00")) text.replace(text.size() - 6, 6, "Z");
  const auto whole = parse_iso_date(text);
  if (!whole || *whole <= 0 || *whole >= INT64_MAX / kNanosecondsInSecond) return std::nullopt;
  node::FileTime time = *whole * kNanosecondsInSecond, unit = kNanosecondsInSecond / 10;
  const std::size_t dot = text.find('.');
  for (std::size_t at = dot + 1; dot != text.npos && text[at] >= '0' && text[at] <= '9'; ++at, unit /= 10)
    time += (text[at] - '0') * unit;
  return time;
}

Result<node::RetentionTerm> term_named(std::string_view mode, std::string_view until, node::FileTime now) {
  node::RetentionTerm term;
  ASSIGN_OR_RETURN(term.mode, mode_named(mode));
  term.until = precise_time(std::string(until)).value_or(0);
  if (term.until > now) return term;
  return Error(Code::invalid_argument, "a retention must end at a time in the future, such as 2030-01-31T12:00:00Z");
}

}  // namespace

Result<node::LockChange> lock_in_headers(const HttpRequest& request, node::FileTime now) {
  node::LockChange lock;
  const std::string_view mode = request.header(kLockModeHeader), until = request.header(kLockUntilHeader);
  if (mode.empty() != until.empty())
    return Error(Code::invalid_argument,
                 std::string(kLockModeHeader) + " and " + kLockUntilHeader + " belong together");
  if (!mode.empty()) {
    ASSIGN_OR_RETURN(lock.retention, term_named(mode, until, now));
  }
  if (const std::string_view hold = request.header(kLegalHoldHeader); !hold.empty()) {
    ASSIGN_OR_RETURN(lock.legal_hold, hold_named(hold));
  }
  return lock;
}

void describe_lock(const node::Inode& file, HttpResponse& response) {
  if (!file.lock) return;
  if (file.lock->legal_hold) response.add(kLegalHoldHeader, "ON");
  if (file.lock->retention.mode == RetentionMode::none) return;
  response.add(kLockModeHeader, mode_name(file.lock->retention.mode));
  response.add(kLockUntilHeader, iso_date(file.lock->retention.until));
}

Result<node::DirectoryLock> read_lock_configuration(std::string_view xml) {
  constexpr std::string_view kRoot = "ObjectLockConfiguration";
  ASSIGN_OR_RETURN(const std::string enabled, read_value(xml, kRoot, "ObjectLockEnabled"));
  ASSIGN_OR_RETURN(const std::vector<HttpFields> rules, read_groups(xml, kRoot, "Rule"));
  if (enabled != "Enabled" || rules.size() > 1)
    return Error(Code::bad_message, "object lock must be Enabled, with at most one rule");
  node::DirectoryLock lock{.own = true};
  if (rules.empty()) return lock;
  unsigned periods = 0;
  std::int64_t count = 0;
  for (const HttpField& field : rules.front()) {
    if (field.name == "DefaultRetention/Mode") {
      ASSIGN_OR_RETURN(lock.mode, mode_named(field.value));
      continue;
    }
    lock.in_years = field.name == "DefaultRetention/Years";
    const char* end = field.value.data() + field.value.size();
    const bool is_period = lock.in_years || field.name == "DefaultRetention/Days";
    if (!is_period || std::from_chars(field.value.data(), end, count).ptr != end)
      return Error(Code::bad_message, "the rule is malformed");
    ++periods;
  }
  if (periods != 1 || lock.mode == RetentionMode::none)
    return Error(Code::bad_message, "a default retention needs a mode, and either days or years");
  const std::uint64_t unit_days = lock.in_years ? kDaysInYear : 1;
  if (count <= 0 || static_cast<std::uint64_t>(count) > node::kRetentionDaysMax / unit_days)
    return Error(Code::invalid_argument, "a default retention lasts from one day to 100 years");
  lock.period_s = static_cast<std::uint64_t>(count) * unit_days * node::kSecondsInDay;
  return lock;
}

std::string lock_configuration_xml(const node::DirectoryLock& lock) {
  XmlWriter xml("ObjectLockConfiguration");
  xml.add("ObjectLockEnabled", "Enabled");
  if (lock.mode == RetentionMode::none) return xml.finish();
  const std::uint64_t days = (lock.period_s + node::kSecondsInDay - 1) / node::kSecondsInDay;
  xml.open("Rule").open("DefaultRetention").add("Mode", mode_name(lock.mode));
  xml.add(lock.in_years ? "Years" : "Days", std::to_string(lock.in_years ? days / kDaysInYear : days));
  return xml.finish();
}

Result<node::RetentionTerm> read_retention(std::string_view xml, node::FileTime now) {
  ASSIGN_OR_RETURN(const std::string mode, read_value(xml, "Retention", "Mode"));
  ASSIGN_OR_RETURN(const std::string until, read_value(xml, "Retention", "RetainUntilDate"));
  if (mode.empty() && until.empty()) return node::RetentionTerm();
  return term_named(mode, until, now);
}

std::string retention_xml(const node::RetentionTerm& term) {
  return XmlWriter("Retention").add("Mode", mode_name(term.mode)).add("RetainUntilDate", iso_date(term.until)).finish();
}

Result<bool> read_legal_hold(std::string_view xml) {
  ASSIGN_OR_RETURN(const std::string status, read_value(xml, "LegalHold", "Status"));
  return hold_named(status);
}

std::string legal_hold_xml(bool held) { return XmlWriter("LegalHold").add("Status", held ? "ON" : "OFF").finish(); }

}  // namespace vnetfs::gateway
