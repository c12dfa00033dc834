#include "node/gateway/s3/public_policy.h"

#include <nlohmann/json.hpp>
#include <set>

namespace vnetfs::gateway {

namespace {

std::string bucket_resource(const std::string& bucket) { return "arn:aws:s3:::" + bucket; }

// A list with one element means the same as the element.
const nlohmann::json& only_element(const nlohmann::json& value) {
  return value.is_array() && value.size() == 1 ? value.front() : value;
}

bool member_is(const nlohmann::json& object, const char* name, const std::string& text) {
  const auto member = object.find(name);
  if (member == object.end()) return false;
  const auto* value = only_element(*member).get_ptr<const std::string*>();
  return value && *value == text;
}

// Adds the actions that a statement permits to everyone. False if it says anything else.
bool add_actions(const nlohmann::json& statement, const std::string& bucket, std::set<std::string>& actions) {
  const auto principal = statement.find("Principal"), named = statement.find("Action");
  const bool everyone = member_is(statement, "Principal", "*") ||
                        (principal != statement.end() && principal->size() == 1 && member_is(*principal, "AWS", "*"));
  // Any other member, such as a condition, would restrict what is permitted.
  const bool nothing_else = statement.size() == 4 + statement.count("Sid");
  if (!everyone || !nothing_else || !member_is(statement, "Effect", "Allow") || named == statement.end()) return false;
  // A single value is a range of one.
  for (const nlohmann::json& action : *named) {
    const auto* name = action.get_ptr<const std::string*>();
    if (!name || (*name != "s3:GetObject" && *name != "s3:ListBucket" && *name != "s3:GetBucketLocation")) return false;
    if (!member_is(statement, "Resource", bucket_resource(bucket) + (*name == "s3:GetObject" ? "/*" : "")))
      return false;
    actions.insert(*name);
  }
  return true;
}

std::string public_statement(const std::string& actions, const std::string& resource) {
  const std::string quoted = nlohmann::json(resource).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  return R"({"Effect":"Allow","Principal":"*","Action":)" + actions + R"(,"Resource":)" + quoted + "}";
}

}  // namespace

Result<PublicAccess> read_public_policy(std::string_view json, const std::string& bucket) {
  const auto policy = nlohmann::json::parse(json, nullptr, false);
  const auto statements = policy.find("Statement");
  if (statements == policy.end()) return Error(Code::bad_message, "the policy is not JSON with a Statement");
  std::set<std::string> actions;
  bool possible = statements->is_array() || add_actions(*statements, bucket, actions);
  if (statements->is_array())
    for (const nlohmann::json& statement : *statements) possible = possible && add_actions(statement, bucket, actions);
  if (possible && actions.contains("s3:GetObject"))
    return actions.contains("s3:ListBucket") ? PublicAccess::objects_and_list : PublicAccess::objects;
  return Error(Code::unsupported, "the only possible policy, with or without its first statement, is " +
                                      public_policy(bucket, PublicAccess::objects_and_list));
}

std::string public_policy(const std::string& bucket, PublicAccess access) {
  std::string policy = R"({"Version":"2012-10-17","Statement":[)";
  if (access == PublicAccess::objects_and_list)
    policy += public_statement(R"(["s3:GetBucketLocation","s3:ListBucket"])", bucket_resource(bucket)) + ",";
  return policy + public_statement(R"("s3:GetObject")", bucket_resource(bucket) + "/*") + "]}";
}

}  // namespace vnetfs::gateway
