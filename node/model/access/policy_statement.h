// The statements of a bucket policy, and whether they apply. The gateway asks about a request that it knows; the nodes
// ask about paths and whole trees, and know no request. So the answer has three values.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/model/access/rights.h"
#include "node/model/access/s3_actions.h"

namespace vnetfs::node {

// In this order, "and" is the minimum and "or" the maximum.
enum class Applies : std::uint8_t { no, maybe, yes };

// Matches the text against a pattern with the wildcards * and ?. `open`: the question is about all texts that begin
// with `text`.
Applies match_wildcards(std::string_view pattern, std::string_view text, bool open = false);
std::string ascii_lower(std::string_view text);

// The values of a condition key: none if the request lacks it, and nothing if they are not known.
using ConditionValues = std::optional<std::vector<std::string>>;

inline constexpr std::string_view kSecureTransportKey = "aws:securetransport";

struct PolicyQuestion {
  const KeyIdentity* who = nullptr;                                 // null: anonymous, or not of the bucket's tenant
  ActionSet actions = 0;                                            // any of them
  std::string_view bucket;                                          // its name, without a tenant
  std::string_view key;                                             // of the object, or the prefix of a listing
  bool open = false;                                                // all keys that begin like this
  std::function<ConditionValues(const std::string& name)> request;  // empty: it is no request to S3
  std::optional<bool> uses_tls;                                     // without a request, if it is known
};

// IPv4 addresses are mapped to IPv6.
struct IpNetwork {
  std::array<std::uint8_t, 16> address{};
  unsigned bits = 128;

  static std::optional<IpNetwork> parse(const std::string& text);
  bool contains(const IpNetwork& host) const;
};

struct PolicyCondition {
  enum class Test : std::uint8_t { equal, equal_any_case, like, address, null, same, less, at_most, more, at_least };
  Test test = Test::equal;
  bool negated = false;
  bool for_all = false;             // of the request's values, instead of any
  bool if_absent = false;           // the result for a request without values
  std::string key;                  // in lower case, except for the name of a tag
  std::vector<std::string> values;  // times are seconds since 1970

  Applies holds(const PolicyQuestion& question) const;
};

struct PolicyStatement {
  bool denies = false;
  bool not_principal = false, not_resource = false;
  // "*", or within the tenant of the bucket: "root" (all its keys), "user/NAME", "group/NAME" and "key/ID".
  std::vector<std::string> principals;
  ActionSet actions = 0;
  std::vector<std::string> resources;  // patterns for "BUCKET" and "BUCKET/KEY"
  std::vector<PolicyCondition> conditions;

  bool names(const KeyIdentity* who) const;
  Applies applies(const PolicyQuestion& question) const;
  bool allows_everyone() const { return !denies && names(nullptr); }
  // The same, unless a condition confines it to certain users or networks.
  bool is_public() const;
};

// Replaces ${aws:username} and ${aws:userid}. Nothing if a variable has no value.
std::optional<std::string> with_variables(std::string_view text, const KeyIdentity* who);
// The directories before the first wildcard in the key of a resource: "a/b/" for "bucket/a/b/c*".
std::string_view directory_in_resource(std::string_view resource);
std::optional<std::int64_t> policy_number(std::string_view text);

}  // namespace vnetfs::node
