#include "node/gateway/s3/cors.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kCorsRulesMax = 100;
constexpr std::array<std::string_view, 5> kCorsMethods = {"DELETE", "GET", "HEAD", "POST", "PUT"};

bool matches(std::string_view pattern, std::string_view text) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == text;
  const std::string_view begin = pattern.substr(0, star), end = pattern.substr(star + 1);
  return text.size() >= begin.size() + end.size() && text.starts_with(begin) && text.ends_with(end);
}

std::string joined(const std::vector<std::string>& texts) {
  std::string out;
  for (const std::string& text : texts) out.append(out.empty() ? "" : ", ").append(text);
  return out;
}

Status check_rule(const CorsRule& rule) {
  auto wild = [](const std::string& text) { return std::ranges::count(text, '*') > 1; };
  if (rule.origins.empty() || rule.methods.empty())
    return Error(Code::bad_message, "a rule has no AllowedOrigin or no AllowedMethod");
  for (const std::string& method : rule.methods)
    if (!std::ranges::contains(kCorsMethods, method))
      return Error(Code::invalid_argument, "unsupported AllowedMethod: " + method);
  if (std::ranges::any_of(rule.origins, wild) || std::ranges::any_of(rule.headers, wild))
    return Error(Code::invalid_argument, "AllowedOrigin and AllowedHeader can contain only one \"*\"");
  return Status();
}

bool allows(const CorsRule& rule, const CorsQuestion& question) {
  auto from = [&question](const std::string& pattern) { return matches(pattern, question.origin); };
  auto header = [&rule](const std::string& wanted) {
    return std::ranges::any_of(rule.headers,
                               [&wanted](const std::string& pattern) { return matches(lower_case(pattern), wanted); });
  };
  return std::ranges::any_of(rule.origins, from) && std::ranges::contains(rule.methods, question.method) &&
         std::ranges::all_of(question.headers, header);
}

}  // namespace

Result<std::vector<CorsRule>> read_cors_rules(std::string_view xml) {
  ASSIGN_OR_RETURN(const std::vector<HttpFields> groups, read_groups(xml, "CORSConfiguration", "CORSRule"));
  if (groups.empty() || groups.size() > kCorsRulesMax)
    return Error(Code::bad_message, "there must be 1 to " + std::to_string(kCorsRulesMax) + " rules");
  std::vector<CorsRule> rules;
  for (const HttpFields& group : groups) {
    CorsRule& rule = rules.emplace_back();
    for (const HttpField& field : group) {
      if (field.name == "ID") rule.id = field.value;
      if (field.name == "AllowedOrigin") rule.origins.push_back(field.value);
      if (field.name == "AllowedMethod") rule.methods.push_back(field.value);
      if (field.name == "AllowedHeader") rule.headers.push_back(field.value);
      if (field.name == "ExposeHeader") rule.exposed.push_back(field.value);
      if (field.name != "MaxAgeSeconds") continue;
      const char* end = field.value.data() + field.value.size();
      auto [at, failure] = std::from_chars(field.value.data(), end, rule.max_age_s.emplace());
      if (failure != std::errc() || at != end) return Error(Code::bad_message, "MaxAgeSeconds is not a number");
    }
    RETURN_IF_ERROR(check_rule(rule));
  }
  return rules;
}

std::string cors_xml(const std::vector<CorsRule>& rules) {
  XmlWriter xml("CORSConfiguration");
  for (const CorsRule& rule : rules) {
    xml.open("CORSRule");
    if (!rule.id.empty()) xml.add("ID", rule.id);
    for (const std::string& method : rule.methods) xml.add("AllowedMethod", method);
    for (const std::string& origin : rule.origins) xml.add("AllowedOrigin", origin);
    for (const std::string& header : rule.headers) xml.add("AllowedHeader", header);
    for (const std::string& header : rule.exposed) xml.add("ExposeHeader", header);
    if (rule.max_age_s) xml.add("MaxAgeSeconds", std::to_string(*rule.max_age_s));
    xml.close();
  }
  return xml.finish();
}

std::optional<CorsQuestion> cors_question(const HttpRequest& request) {
  const std::string_view origin = request.header("origin"), method = request.header("access-control-request-method");
  if (origin.empty()) return std::nullopt;
  CorsQuestion question{.origin = std::string(origin), .method = method.empty() ? request.method : std::string(method)};
  std::string_view wanted = request.header("access-control-request-headers");
  while (!wanted.empty()) {
    std::string_view one = take_until(wanted, ',');
    one.remove_prefix(std::min(one.find_first_not_of(' '), one.size()));
    if (!one.empty()) question.headers.push_back(lower_case(one.substr(0, one.find(' '))));
  }
  return question;
}

HttpFields cors_answer(const std::vector<CorsRule>& rules, const CorsQuestion& question) {
  HttpFields fields;
  const auto rule = std::ranges::find_if(rules, [&question](const CorsRule& one) { return allows(one, question); });
  if (rule == rules.end()) return fields;
  const bool any = std::ranges::contains(rule->origins, "*");
  fields.push_back({"Access-Control-Allow-Origin", any ? "*" : question.origin});
  fields.push_back({"Access-Control-Allow-Methods", joined(rule->methods)});
  if (!question.headers.empty()) fields.push_back({"Access-Control-Allow-Headers", joined(question.headers)});
  if (!rule->exposed.empty()) fields.push_back({"Access-Control-Expose-Headers", joined(rule->exposed)});
  if (rule->max_age_s) fields.push_back({"Access-Control-Max-Age", std::to_string(*rule->max_age_s)});
  fields.push_back({"Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"});
  return fields;
}

HttpFields cors_answer_for_all(const CorsQuestion& question) {
  const CorsRule all{.origins = {"*"}, .methods = {kCorsMethods.begin(), kCorsMethods.end()}, .headers = {"*"}};
  return cors_answer({all}, question);
}

}  // namespace vnetfs::gateway
