// What the ledger says about one change (docs/formats/ledger.md).
#pragma once

#include <string>
#include <string_view>

#include "base/codec.h"

namespace vnetfs::node {

inline constexpr std::size_t kLedgerDetailMax = 40 * 1024, kLedgerEntryMax = 192 * 1024;

// Why an event is recorded.
enum class EventReason : std::uint8_t {
  administration,
  precaution,  // it may concern an audited file under another path; tenants that audit nothing do not get it
  audit,       // it is below a directory with audit=on, or sets that policy
};
constexpr EventReason max_enum_value(EventReason) { return EventReason::audit; }

struct LedgerEvent {
  std::string time;       // "2026-11-20 10:26:37.123456", in UTC
  std::string user, key;  // both are empty for a member
  std::string action;
  std::string path, from;  // `from`: the other path of a rename or link
  std::string detail;
  std::string content;  // see content_digest.h
  // The remaining fields are not part of the entry. An event without a path may concern a tenant, too.
  std::string tenant;
  EventReason reason = EventReason::administration;

  // Adds NAME=VALUE to the detail.
  LedgerEvent& with(std::string_view name, std::string_view value);
  LedgerEvent& with(std::string_view name, std::uint64_t value) { return with(name, std::to_string(value)); }

  // A line without its line feed.
  std::string to_entry() const;
  static Result<LedgerEvent> parse(std::string_view entry);
  // An upper bound for the size of the entry.
  std::size_t entry_size_max() const;
  VORTEX_FIELDS(time, user, key, action, path, from, detail, content)
};

// The ledger of a tenant begins with this event, so that it has nothing of a former tenant with the same name.
inline constexpr std::string_view kTenantCreated = "tenant create";

}  // namespace vnetfs::node
