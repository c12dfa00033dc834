#include "node/gateway/s3/form_policy.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

Error bad_policy(const std::string& why) { return Error(Code::bad_message, "the policy is malformed: " + why); }

// Checksums cannot be known when the policy is signed, and permit nothing.
bool needs_condition(const std::string& field) {
  return field != "policy" && field != "signature" && field != "x-amz-signature" && field != "awsaccesskeyid" &&
         !field.starts_with("x-ignore-") && !field.starts_with("x-amz-checksum-");
}

class PolicyCheck {
 public:
  explicit PolicyCheck(const HttpFields& fields) : fields_(fields) {}

  Status add(const nlohmann::json& condition) {
    if (condition.is_object() && !condition.empty()) {
      for (auto member = condition.begin(); member != condition.end(); ++member)
        RETURN_IF_ERROR(compare(member.key(), member.value(), false));
      return Status();
    }
    if (!condition.is_array() || condition.size() != 3 || !condition[0].is_string())
      return bad_policy("a condition is neither an object nor a list of three");
    const std::string kind = lower_case(condition[0].get<std::string>());
    if (kind == "content-length-range") {
      if (!condition[1].is_number_unsigned() || !condition[2].is_number_unsigned())
        return bad_policy("content-length-range needs two sizes");
      sizes_.least = std::max(sizes_.least, condition[1].get<std::uint64_t>());
      sizes_.most = std::min(sizes_.most, condition[2].get<std::uint64_t>());
      return Status();
    }
    const auto* field = condition[1].get_ptr<const std::string*>();
    if ((kind != "eq" && kind != "starts-with") || !field || !field->starts_with('$'))
      return bad_policy("a condition is unknown");
    return compare(field->substr(1), condition[2], kind == "starts-with");
  }

  Result<SizeLimits> finish() const {
    if (!violated_.empty()) return Error(Code::permission_denied, "the policy does not permit this " + violated_);
    for (const HttpField& field : fields_)
      if (needs_condition(field.name) && !covered_.contains(field.name))
        return Error(Code::permission_denied, "the policy has no condition for the field " + field.name);
    return sizes_;
  }

 private:
  Status compare(const std::string& written, const nlohmann::json& wanted, bool beginning) {
    const std::string name = lower_case(written);
    const auto* text = wanted.get_ptr<const std::string*>();
    if (!text || name.empty()) return bad_policy("a condition needs a field and a text");
    const auto field = std::ranges::find(fields_, name, &HttpField::name);
    const std::string_view value = field == fields_.end() ? std::string_view() : field->value;
    // Browsers use the last type of a list.
    const bool list = beginning && !text->empty() && name == "content-type" && value.find(',') != value.npos;
    if (list || (beginning ? !value.starts_with(*text) : value != *text)) violated_ = name;
    covered_.insert(name);
    return Status();
  }

  const HttpFields& fields_;
  std::set<std::string> covered_;
  std::string violated_;
  SizeLimits sizes_;
};

}  // namespace

Result<SizeLimits> check_form_policy(std::string_view json, const HttpFields& fields, std::int64_t now_s) {
  const auto policy = nlohmann::json::parse(json, nullptr, false);
  const auto expiration = policy.find("expiration"), conditions = policy.find("conditions");
  if (conditions == policy.end() || !conditions->is_array()) return bad_policy("it has no list of conditions");
  const bool dated = expiration != policy.end() && expiration->is_string();
  const auto until = dated ? parse_iso_date(expiration->get<std::string>()) : std::nullopt;
  if (!until) return bad_policy("it needs an expiration like 2030-01-01T12:00:00Z");
  PolicyCheck check(fields);
  for (const nlohmann::json& condition : *conditions) RETURN_IF_ERROR(check.add(condition));
  if (now_s > *until) return Error(Code::permission_denied, "the policy has expired");
  return check.finish();
}

}  // namespace vnetfs::gateway
