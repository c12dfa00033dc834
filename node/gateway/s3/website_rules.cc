#include "node/gateway/s3/website_rules.h"

#include <pugixml.hpp>
#include <span>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

using RedirectField = std::pair<const char*, WebsiteRedirect::Text WebsiteRedirect::*>;
constexpr RedirectField kRedirectConditions[] = {{"KeyPrefixEquals", &WebsiteRedirect::if_prefix},
                                                 {"HttpErrorCodeReturnedEquals", &WebsiteRedirect::if_status}};
constexpr RedirectField kRedirectTargets[] = {{"HostName", &WebsiteRedirect::host},
                                              {"Protocol", &WebsiteRedirect::protocol},
                                              {"HttpRedirectCode", &WebsiteRedirect::status},
                                              {"ReplaceKeyWith", &WebsiteRedirect::new_key},
                                              {"ReplaceKeyPrefixWith", &WebsiteRedirect::new_prefix}};

Error wrong_website(std::string why) { return Error(Code::invalid_argument, std::move(why)); }

Result<WebsiteRedirect> read_redirect(pugi::xml_node condition, pugi::xml_node target) {
  WebsiteRedirect rule;
  for (const auto& [name, field] : kRedirectConditions)
    if (condition.child(name)) rule.*field = condition.child_value(name);
  for (const auto& [name, field] : kRedirectTargets)
    if (target.child(name)) rule.*field = target.child_value(name);
  const std::uint64_t status = parse_number(rule.status.value_or("301")).value_or(0);
  if (status < 301 || status > 308 || (status > 303 && status < 307))
    return wrong_website("HttpRedirectCode must be 301, 302, 303, 307 or 308");
  if (rule.if_status && rule.if_status != "403" && rule.if_status != "404")
    return wrong_website("HttpErrorCodeReturnedEquals must be 403 or 404");
  if (rule.protocol && rule.protocol != "http" && rule.protocol != "https")
    return wrong_website("Protocol must be http or https");
  if (rule.new_key && rule.new_prefix) return wrong_website("a redirect can replace either the key or its prefix");
  if (rule.host == "" || (!rule.host && !rule.protocol && !rule.new_key && !rule.new_prefix))
    return wrong_website("a redirect needs a target");
  return rule;
}

void write_redirect(XmlWriter& xml, const char* element, std::span<const RedirectField> fields,
                    const WebsiteRedirect& rule) {
  xml.open(element);
  for (const auto& [name, field] : fields)
    if (rule.*field) xml.add(name, *(rule.*field));
  xml.close();
}

}  // namespace

const WebsiteRedirect* WebsiteRules::redirect_for(std::string_view key, unsigned status) const {
  for (const WebsiteRedirect& rule : redirects)
    if (key.starts_with(rule.if_prefix.value_or("")) && rule.if_status.value_or("0") == std::to_string(status))
      return &rule;
  return nullptr;
}

Result<WebsiteRules> read_website_rules(std::string_view xml) {
  pugi::xml_document document;
  const bool parsed = document.load_buffer(xml.data(), xml.size(), pugi::parse_escapes | pugi::parse_ws_pcdata_single);
  const pugi::xml_node root = document.child("WebsiteConfiguration");
  if (!parsed || !root) return Error(Code::bad_message, "the body is not an XML element WebsiteConfiguration");
  WebsiteRules rules;
  if (const pugi::xml_node all = root.child("RedirectAllRequestsTo")) {
    if (root.first_child() != root.last_child() || !all.child("HostName"))
      return wrong_website("RedirectAllRequestsTo needs a HostName, and no other rules");
    ASSIGN_OR_RETURN(rules.redirects.emplace_back(), read_redirect(pugi::xml_node(), all));
    return rules;
  }
  rules.index = root.child("IndexDocument").child_value("Suffix");
  rules.error = root.child("ErrorDocument").child_value("Key");
  if (rules.index.empty() || rules.index.contains('/'))
    return wrong_website("IndexDocument needs a Suffix without a slash, such as index.html");
  for (const pugi::xml_node rule : root.child("RoutingRules").children("RoutingRule")) {
    if (rules.redirects.size() == kRedirectsMax)
      return wrong_website("there can be at most " + std::to_string(kRedirectsMax) + " routing rules");
    ASSIGN_OR_RETURN(rules.redirects.emplace_back(), read_redirect(rule.child("Condition"), rule.child("Redirect")));
  }
  return rules;
}

std::string website_xml(const WebsiteRules& rules) {
  XmlWriter xml("WebsiteConfiguration");
  if (rules.index.empty()) {
    write_redirect(xml, "RedirectAllRequestsTo", kRedirectTargets, rules.redirects.front());
    return xml.finish();
  }
  xml.open("IndexDocument").add("Suffix", rules.index).close();
  if (!rules.error.empty()) xml.open("ErrorDocument").add("Key", rules.error).close();
  if (!rules.redirects.empty()) xml.open("RoutingRules");
  for (const WebsiteRedirect& rule : rules.redirects) {
    xml.open("RoutingRule");
    if (rule.if_prefix || rule.if_status) write_redirect(xml, "Condition", kRedirectConditions, rule);
    write_redirect(xml, "Redirect", kRedirectTargets, rule);
    xml.close();
  }
  return xml.finish();
}

}  // namespace vnetfs::gateway
