#include "node/model/access/policy_document.h"

#include <algorithm>
#include <ctime>
#include <nlohmann/json.hpp>
#include <set>

#include "node/model/access/policy_cost.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

namespace {

using PolicyJson = nlohmann::json;
using ConditionTest = PolicyCondition::Test;

// The opposite of each has "Not" in its name.
constexpr std::pair<std::string_view, ConditionTest> kConditionOperators[] = {
    {"StringEquals", ConditionTest::equal},
    {"StringEqualsIgnoreCase", ConditionTest::equal_any_case},
    {"StringLike", ConditionTest::like},
    {"ArnEquals", ConditionTest::like},
    {"ArnLike", ConditionTest::like},
    {"Bool", ConditionTest::equal_any_case},
    {"IpAddress", ConditionTest::address},
    {"Null", ConditionTest::null},
    {"NumericEquals", ConditionTest::same},
    {"NumericLessThan", ConditionTest::less},
    {"NumericLessThanEquals", ConditionTest::at_most},
    {"NumericGreaterThan", ConditionTest::more},
    {"NumericGreaterThanEquals", ConditionTest::at_least}};

constexpr std::string_view kConditionKeys[] = {"aws:currenttime",
                                               "aws:epochtime",
                                               "aws:principalarn",
                                               "aws:principaltype",
                                               "aws:referer",
                                               "aws:securetransport",
                                               "aws:sourceip",
                                               "aws:useragent",
                                               "aws:userid",
                                               "aws:username",
                                               "s3:delimiter",
                                               "s3:existingobjecttag/?*",
                                               "s3:if-match",
                                               "s3:if-none-match",
                                               "s3:max-keys",
                                               "s3:prefix",
                                               "s3:requestobjecttag/?*",
                                               "s3:requestobjecttagkeys",
                                               "s3:versionid",
                                               "s3:x-amz-?*"};

// Policies from other systems name actions for features that do not exist here, or that another action covers.
constexpr std::string_view kWordsOfOtherActions[] = {
    "accelerate",   "allmybuckets", "analytics", "attributes",     "inventory", "logging", "metrics",
    "notification", "ownership",    "replicat",  "requestpayment", "restore",   "tiering", "torrent"};

Error wrong_policy(std::string why) { return Error(Code::invalid_argument, std::move(why)); }

bool cut_prefix(std::string& text, std::string_view prefix) {
  const bool there = text.starts_with(prefix);
  if (there) text.erase(0, prefix.size());
  return there;
}

bool cut_word(std::string& text, std::string_view word) {
  const std::size_t at = text.find(word);
  if (at != std::string::npos) text.erase(at, word.size());
  return at != std::string::npos;
}

// A single value stands for a list of one.
Result<std::vector<std::string>> policy_texts(const PolicyJson& value, const std::string& name) {
  const Error wrong = wrong_policy(name + " must be a text or a list of texts");
  if (value.is_object() || value.empty()) return wrong;
  std::vector<std::string> texts;
  for (const PolicyJson& each : value) {
    if (each.is_structured() || each.is_null()) return wrong;
    texts.push_back(each.is_string() ? each.get<std::string>() : each.dump());
  }
  return texts;
}

Status check_elements(const PolicyJson& object, const std::string& what,
                      std::initializer_list<std::string_view> known) {
  if (!object.is_object() || object.empty()) return wrong_policy(what + " must be a JSON object with elements");
  for (auto each = object.begin(); each != object.end(); ++each)
    if (std::ranges::count(known, each.key()) == 0)
      return wrong_policy(what + " cannot have the element " + each.key());
  return Status();
}

Result<const PolicyJson*> element_or_opposite(const PolicyJson& statement, const std::string& name, bool& opposite) {
  opposite = statement.contains("Not" + name);
  if (opposite == statement.contains(name)) return wrong_policy("a statement needs either " + name + " or Not" + name);
  return &statement[opposite ? "Not" + name : name];
}

// Other texts stay as they are.
std::string time_as_seconds(const std::string& text) {
  for (const char* format : {"%Y-%m-%dT%H:%M:%S%z", "%Y-%m-%dT%H:%M:%S.000%z", "%Y-%m-%d"}) {
    std::tm time{};
    if (strptime(text.c_str(), format, &time) != text.c_str() + text.size()) continue;
    const long offset = time.tm_gmtoff;
    return std::to_string(timegm(&time) - offset);
  }
  return text;
}

Result<ActionSet> read_actions(const PolicyJson& value) {
  ASSIGN_OR_RETURN(const auto texts, policy_texts(value, "Action"));
  static const std::vector<std::string> kNames = [] {
    std::vector<std::string> names;
    for (const S3Action& action : kS3Actions) names.push_back("s3:" + ascii_lower(action.name));
    return names;
  }();
  ActionSet all = 0;
  for (const std::string& text : texts) {
    const std::string pattern = ascii_lower(text);
    ActionSet named = 0;
    for (std::size_t i = 0; i < kNames.size(); ++i)
      if (match_wildcards(pattern, kNames[i]) == Applies::yes) named |= ActionSet(1) << i;
    auto occurs = [&pattern](std::string_view word) { return pattern.contains(word); };
    if (named == 0 && std::ranges::none_of(kWordsOfOtherActions, occurs))
      return wrong_policy("there is no action " + text);
    all |= named;
  }
  return all;
}

class StatementReader {
 public:
  explicit StatementReader(std::string_view bucket)
      : tenant_(tenant_of_path(bucket)), bucket_(bucket.substr(bucket.rfind('/') + 1)) {}
  Result<PolicyStatement> read(const PolicyJson& json);

 private:
  Status read_principals(const PolicyJson& value, PolicyStatement& into) const;
  Status read_resources(const PolicyJson& value, PolicyStatement& into);
  Result<PolicyCondition> read_condition(const std::string& name, const std::string& key, const PolicyJson& values);
  Status check_pattern(const std::string& text);

  const std::string tenant_, bucket_;
  std::size_t behind_wildcards_ = 0;
};

Status StatementReader::check_pattern(const std::string& text) {
  const std::optional<std::string> longest = with_longest_variables(text);
  if (!longest) return wrong_policy(text + " has an unknown variable; use ${aws:username} or ${aws:userid}");
  behind_wildcards_ += bytes_behind_wildcard(*longest);
  if (behind_wildcards_ <= kBytesBehindWildcardsMax) return Status();
  return wrong_policy("all patterns together can have " + std::to_string(kBytesBehindWildcardsMax) +
                      " bytes behind their first *; a variable counts as its longest value");
}

Status StatementReader::read_principals(const PolicyJson& value, PolicyStatement& into) const {
  if (into.not_principal && !into.denies) return wrong_policy("NotPrincipal requires the effect Deny");
  if (value.is_object()) RETURN_IF_ERROR(check_elements(value, "a principal", {"AWS"}));
  ASSIGN_OR_RETURN(const auto texts, policy_texts(value.is_object() ? value["AWS"] : value, "Principal"));
  for (const std::string& text : texts) {
    std::string name = text;
    const bool arn = cut_prefix(name, "arn:aws:iam::");
    const std::string tenant = arn ? name.substr(0, name.find(':')) : std::string();
    if (arn) name.erase(0, tenant.size() + 1);
    std::string rest = name;
    const bool named =
        cut_prefix(rest, "user/") || cut_prefix(rest, "group/") ||
        (cut_prefix(rest, "key/") && rest.size() == 32 && rest.find_first_not_of("0123456789abcdef") == rest.npos);
    if (named && rest.find('/') != rest.npos)
      return wrong_policy("the principal " + text +
                          " has a slash in its name; a policy names only users and groups of the bucket's tenant, "
                          "without the tenant, as in arn:aws:iam:::" +
                          name.substr(0, name.find('/')) + rest.substr(rest.rfind('/')));
    if (text != "*" && (!arn || !(named || name == "root") || rest.empty() || rest.find_first_of("*?/:") != rest.npos))
      return wrong_policy("the principal " + text +
                          " is neither * nor arn:aws:iam::: with user/NAME, group/NAME, key/ID or root");
    if (tenant.empty() || tenant == tenant_) {
      into.principals.push_back(std::move(name));
    } else if (into.denies) {
      return wrong_policy("the principal " + text + " is not of the bucket's tenant");
    }
  }
  return Status();
}

Status StatementReader::read_resources(const PolicyJson& value, PolicyStatement& into) {
  ASSIGN_OR_RETURN(const auto texts, policy_texts(value, "Resource"));
  for (const std::string& text : texts) {
    std::string pattern = text;
    const bool arn = cut_prefix(pattern, "arn:aws:s3:::") || cut_prefix(pattern, "arn:aws:s3::" + tenant_ + ":");
    cut_prefix(pattern, tenant_ + ":");
    RETURN_IF_ERROR(check_pattern(pattern));
    if (text != "*" && (!arn || match_wildcards(pattern.substr(0, pattern.find('/')), bucket_) == Applies::no))
      return wrong_policy("the resource " + text + " is not arn:aws:s3:::" + bucket_ + " or in it");
    into.resources.push_back(std::move(pattern));
  }
  return Status();
}

Result<PolicyCondition> StatementReader::read_condition(const std::string& name, const std::string& key,
                                                        const PolicyJson& values) {
  PolicyCondition condition;
  std::string plain = name;
  const bool all = cut_prefix(plain, "ForAllValues:"), any = !all && cut_prefix(plain, "ForAnyValue:");
  const bool date = cut_prefix(plain, "Date");
  if (date) plain.insert(0, "Numeric");
  condition.negated = cut_word(plain, "Not");
  condition.for_all = all || (condition.negated && !any);
  condition.if_absent = cut_word(plain, "IfExists") || condition.for_all;
  const auto* known =
      std::ranges::find_if(kConditionOperators, [&plain](const auto& each) { return each.first == plain; });
  if (known == std::end(kConditionOperators) || (plain == "Null" && name != plain))
    return wrong_policy("there is no condition operator " + name);
  condition.test = known->second;
  condition.key = ascii_lower(key.substr(0, key.find('/')));
  condition.key += key.substr(condition.key.size());
  auto is_key = [&condition](std::string_view each) { return match_wildcards(each, condition.key) == Applies::yes; };
  if (std::ranges::none_of(kConditionKeys, is_key))
    return wrong_policy("the condition key " + key + " is not supported");
  ASSIGN_OR_RETURN(condition.values, policy_texts(values, key));
  for (std::string& value : condition.values) {
    RETURN_IF_ERROR(check_pattern(value));
    const bool truth = plain == "Bool" || plain == "Null";
    if (date) value = time_as_seconds(value);
    if (truth) value = ascii_lower(value);
    if ((truth && value != "true" && value != "false") || (plain.starts_with("Numeric") && !policy_number(value)) ||
        (plain == "IpAddress" && !IpNetwork::parse(value)))
      return wrong_policy(value + " is no value for " + name);
  }
  return condition;
}

Result<PolicyStatement> StatementReader::read(const PolicyJson& json) {
  RETURN_IF_ERROR(check_elements(
      json, "a statement",
      {"Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource", "Condition"}));
  const auto* effect = json.contains("Effect") ? json["Effect"].get_ptr<const std::string*>() : nullptr;
  if (!effect || (*effect != "Allow" && *effect != "Deny")) return wrong_policy("Effect must be Allow or Deny");
  PolicyStatement statement;
  statement.denies = *effect == "Deny";
  bool not_action = false;
  ASSIGN_OR_RETURN(const auto* principals, element_or_opposite(json, "Principal", statement.not_principal));
  ASSIGN_OR_RETURN(const auto* actions, element_or_opposite(json, "Action", not_action));
  ASSIGN_OR_RETURN(const auto* resources, element_or_opposite(json, "Resource", statement.not_resource));
  RETURN_IF_ERROR(read_principals(*principals, statement));
  RETURN_IF_ERROR(read_resources(*resources, statement));
  ASSIGN_OR_RETURN(statement.actions, read_actions(*actions));
  if (not_action) statement.actions = ~statement.actions;
  const auto conditions = json.find("Condition");
  if (conditions == json.end()) return statement;
  const Error malformed = wrong_policy(R"(Condition must be like {"OPERATOR": {"KEY": "VALUE"}})");
  if (!conditions->is_object()) return malformed;
  for (auto test = conditions->begin(); test != conditions->end(); ++test) {
    if (!test->is_object() || test->empty()) return malformed;
    for (auto key = test->begin(); key != test->end(); ++key) {
      ASSIGN_OR_RETURN(statement.conditions.emplace_back(), read_condition(test.key(), key.key(), *key));
    }
  }
  return statement;
}

// The parser with a callback would take quadratic time for a list of objects.
struct RepetitionFinder final : PolicyJson::json_sax_t {
  std::vector<std::set<std::string>> open;
  std::optional<std::string> repeated;

  bool start_object(std::size_t) override {
    open.emplace_back();
    return true;
  }
  bool key(std::string& name) override {
    if (!open.back().insert(name).second) repeated = name;
    return !repeated;
  }
  bool end_object() override {
    open.pop_back();
    return true;
  }
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const std::string&) override { return true; }
  bool string(std::string&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_array(std::size_t) override { return true; }
  bool end_array() override { return true; }
  bool parse_error(std::size_t, const std::string&, const PolicyJson::exception&) override { return false; }
};

// Of two elements with one name, the parser would drop the first, which may be a condition.
Status parse_without_repetitions(std::string_view text, PolicyJson& into) {
  RepetitionFinder finder;
  if (PolicyJson::sax_parse(text, &finder)) into = PolicyJson::parse(text, nullptr, false);
  if (finder.repeated) return wrong_policy("an object has the element " + *finder.repeated + " twice");
  return Status();
}

}  // namespace

Result<std::vector<PolicyStatement>> parse_bucket_policy(std::string_view json, std::string_view bucket) {
  if (json.size() > kBucketPolicyBytesMax) return wrong_policy("a policy can have at most 20 KiB");
  PolicyJson policy;
  RETURN_IF_ERROR(parse_without_repetitions(json, policy));
  RETURN_IF_ERROR(check_elements(policy, "a policy", {"Version", "Id", "ID", "Statement"}));
  const auto list = policy.find("Statement");
  if (list == policy.end() || list->empty()) return wrong_policy("a policy needs a Statement");
  StatementReader reader(bucket);
  std::vector<PolicyStatement> statements(list->is_array() ? list->size() : 1);
  for (std::size_t i = 0; i < statements.size(); ++i) {
    auto statement = reader.read(list->is_array() ? (*list)[i] : *list);
    if (!statement.ok()) return std::move(statement).error().with_context("statement " + std::to_string(i + 1));
    statements[i] = std::move(*statement);
  }
  if (const std::uint64_t cost = policy_cost(statements, bucket); cost > kPolicyCostMax)
    return wrong_policy("evaluating the policy takes up to " + std::to_string(cost) + " steps, and the limit is " +
                        std::to_string(kPolicyCostMax) + "; use fewer or shorter resources, variables and wildcards");
  return statements;
}

}  // namespace vnetfs::node
