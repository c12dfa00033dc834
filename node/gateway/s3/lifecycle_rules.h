// Lifecycle rules of a bucket: when objects, noncurrent versions and unfinished uploads expire, or change their class.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "net/messages/secret.h"
#include "node/gateway/http/shared_names.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::gateway {

inline constexpr Duration kDay = std::chrono::hours(24);

struct LifecycleTransition {
  bool noncurrent = false;
  std::optional<std::uint64_t> days, date_s;  // one of them
  std::string storage_class;
  std::optional<std::uint64_t> kept;  // so many of the newest noncurrent versions keep their class
  bool operator==(const LifecycleTransition&) const = default;
};

struct LifecycleRule {
  std::string id;
  bool enabled = false;
  // What it applies to.
  bool has_filter = false;  // otherwise the client has used the older form, with a prefix only
  std::string prefix;
  HttpFields tags;
  std::optional<std::uint64_t> larger_than, smaller_than;
  // What expires.
  std::optional<std::uint64_t> days, date_s;
  bool expires_markers = false;  // delete markers without a version behind them
  std::optional<std::uint64_t> noncurrent_days, noncurrent_kept;
  std::optional<std::uint64_t> upload_days;
  std::vector<LifecycleTransition> transitions;

  bool applies_to(const std::string& key, const node::Inode& file) const;
  bool operator==(const LifecycleRule&) const = default;
};

// The body of a request that sets the rules. `bad_message` if it is malformed, `invalid_argument` if a rule is not
// possible.
Result<std::vector<LifecycleRule>> read_lifecycle_rules(std::string_view xml);
std::string lifecycle_xml(const std::vector<LifecycleRule>& rules);

// The end of a number of days. As with AWS it is at midnight UTC, unless days are shorter for a test.
node::FileTime days_after(node::FileTime since, std::uint64_t days, Duration day);
// A file that was copied here with an old time of modification is new nevertheless.
node::FileTime stored_at(const node::Inode& file);

struct Expiry {
  node::FileTime at = 0;
  std::string rule;
};
// When the current version of an object expires, by the earliest rule.
std::optional<Expiry> expiry_of(const std::vector<LifecycleRule>& rules, const std::string& key,
                                const node::Inode& file, Duration day);

struct NoncurrentAge {
  node::FileTime since = 0;
  std::uint64_t newer = 0;  // noncurrent versions
};
// The class that the object should get now; empty if it has that, or that of a later transition.
std::string due_class(const std::vector<LifecycleRule>& rules, const std::string& key, const node::Inode& file,
                      std::optional<NoncurrentAge> noncurrent, node::FileTime now, Duration day);

// The setting of the bucket. Rules are applied with the rights of the access key that has set them; the proof keeps
// others who may set rules from naming that key, and a copy of the bucket from expiring.
struct LifecycleText {
  std::string_view key, proof, xml;
};
LifecycleText split_lifecycle(std::string_view setting);
std::string join_lifecycle(const std::string& key, const net::Secret& secret, const Id& bucket, std::string_view xml);

}  // namespace vnetfs::gateway
