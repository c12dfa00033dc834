#include "tools/gateway/public_policy.h"

#include <nlohmann/json.hpp>

namespace vnetfs::gateway {

namespace {

std::string objects_resource(const std::string& bucket) { return "arn:aws:s3:::" + bucket + "/*"; }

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

}  // namespace

Status check_public_policy(std::string_view json, const std::string& bucket) {
  const auto policy = nlohmann::json::parse(json, nullptr, false);
  const auto statements = policy.find("Statement");
  if (statements == policy.end()) return Error(Code::bad_message, "the policy is not JSON with a Statement");
  const nlohmann::json& statement = only_element(*statements);
  const auto principal = statement.find("Principal");
  const bool everyone = member_is(statement, "Principal", "*") ||
                        (principal != statement.end() && principal->size() == 1 && member_is(*principal, "AWS", "*"));
  // Any other member, such as a condition, would restrict what is permitted.
  const bool nothing_else = statement.size() == 4 + statement.count("Sid");
  if (everyone && nothing_else && member_is(statement, "Effect", "Allow") &&
      member_is(statement, "Action", "s3:GetObject") && member_is(statement, "Resource", objects_resource(bucket)))
    return Status();
  return Error(Code::unsupported, "the only possible policy is " + public_policy(bucket));
}

std::string public_policy(const std::string& bucket) {
  const std::string resource =
      nlohmann::json(objects_resource(bucket)).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  return R"({"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":)" +
         resource + "}]}";
}

}  // namespace vnetfs::gateway
