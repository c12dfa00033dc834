#include "node/model/access/policy_cost.h"

#include <algorithm>
#include <map>
#include <set>

#include "node/model/access/access_changes.h"

namespace vnetfs::node {

namespace {

// Fixed costs: of handling a pattern or a principal, of replacing a variable, and of making a rule.
constexpr std::uint64_t kItemSteps = 32, kVariableSteps = 128, kRuleSteps = 1024;
// The cost of each byte of a directory's path, which is parsed and printed.
constexpr std::uint64_t kPathByteSteps = 16;
// Each directory is examined for reading, listing, storing and deleting.
constexpr std::uint64_t kQuestionsPerDirectory = 4;
// A key is named by its id, its user and the groups of that user.
constexpr std::size_t kNamesOfKeyMax = 2 + kGroupsOfUserMax;

// What statements add to the work for a key that they name.
struct GrantWeight {
  std::uint64_t directories = 0;  // for which they may grant rights
  std::uint64_t steps = 0;        // of one question

  void add(const GrantWeight& other) {
    directories += other.directories;
    steps += other.steps;
  }
};

std::uint64_t matching_steps(const std::vector<std::string>& patterns, std::size_t text_bytes) {
  std::uint64_t steps = 0;
  for (const std::string& pattern : patterns) {
    const std::string longest = with_longest_variables(pattern).value_or(pattern);
    steps += kItemSteps + kVariableSteps * static_cast<std::uint64_t>(std::ranges::count(pattern, '$'));
    steps += longest.size() + bytes_behind_wildcard(longest) * text_bytes;
  }
  return steps;
}

std::uint64_t naming_steps(const PolicyStatement& statement) {
  std::uint64_t steps = kItemSteps;
  for (const std::string& principal : statement.principals)
    steps += kItemSteps * (principal.starts_with("group/") ? kGroupsOfUserMax / 2 : 1);
  return steps;
}

GrantWeight weight_of(const PolicyStatement& statement, std::size_t text_bytes) {
  std::set<std::string_view> directories;
  for (const std::string& resource : statement.resources) directories.insert(directory_in_resource(resource));
  GrantWeight weight{directories.size(), naming_steps(statement) + matching_steps(statement.resources, text_bytes)};
  for (const PolicyCondition& condition : statement.conditions)
    weight.steps += kVariableSteps + matching_steps(condition.values, text_bytes);
  return weight;
}

// The sum of a field over as many principals as can name one key.
std::uint64_t sum_of_largest(const std::map<std::string_view, GrantWeight>& weights,
                             std::uint64_t GrantWeight::* field) {
  std::vector<std::uint64_t> values;
  for (const auto& each : weights) values.push_back(each.second.*field);
  std::ranges::sort(values, std::greater());
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < std::min(values.size(), kNamesOfKeyMax); ++i) sum += values[i];
  return sum;
}

}  // namespace

std::optional<std::string> with_longest_variables(std::string_view pattern) {
  KeyIdentity longest;
  longest.user.assign(kAccountNameMax, 'u');
  longest.tenant.assign(kTenantNameMax, 't');
  return with_variables(pattern, &longest);
}

std::size_t bytes_behind_wildcard(std::string_view pattern) {
  const std::size_t star = pattern.find('*');
  return star == std::string_view::npos ? 0 : pattern.size() - star - 1;
}

std::uint64_t policy_cost(const std::vector<PolicyStatement>& statements, std::string_view bucket) {
  std::uint64_t selecting = 0;
  std::size_t longest = 0;
  for (const PolicyStatement& each : statements) {
    selecting += naming_steps(each);
    for (const std::string& resource : each.resources)
      longest = std::max(longest, directory_in_resource(with_longest_variables(resource).value_or(resource)).size());
  }
  GrantWeight all, common;
  std::map<std::string_view, GrantWeight> named;
  for (const PolicyStatement& each : statements) {
    if (each.denies) continue;
    GrantWeight weight = weight_of(each, bucket.size() + longest);
    weight.steps += longest;
    all.add(weight);
    for (const std::string& principal : each.principals)
      (principal == "*" || principal == "root" ? common : named[principal]).add(weight);
  }
  auto for_one_key = [&](std::uint64_t GrantWeight::* field) {
    return std::min(all.*field, common.*field + sum_of_largest(named, field));
  };
  const std::uint64_t directories = std::min<std::uint64_t>(for_one_key(&GrantWeight::directories), kAccessRulesMax);
  return selecting + directories * (kRuleSteps + kPathByteSteps * longest +
                                    kQuestionsPerDirectory * for_one_key(&GrantWeight::steps));
}

}  // namespace vnetfs::node
