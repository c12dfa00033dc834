#include "node/gateway/s3/notification_rules.h"

#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

constexpr const char* kNotificationRoot = "NotificationConfiguration";

Result<net::NotificationRule> notification_rule(const HttpFields& fields) {
  net::NotificationRule rule;
  std::vector<std::string> names, values;
  for (const HttpField& field : fields) {
    if (field.name == "Id") {
      rule.id = field.value;
    } else if (field.name == "Queue") {
      rule.target = field.value;
    } else if (field.name == "Event") {
      rule.events.push_back(field.value);
    } else if (field.name == "Filter/S3Key/FilterRule/Name") {
      names.push_back(lower_case(field.value));
    } else if (field.name == "Filter/S3Key/FilterRule/Value") {
      values.push_back(field.value);
    } else if (field.name != "Filter" && field.name != "Filter/S3Key") {
      return Error(Code::bad_message, "a QueueConfiguration cannot have " + field.name);
    }
  }
  if (names.size() != values.size()) return Error(Code::bad_message, "a FilterRule has a Name and a Value");
  for (std::size_t i = 0; i < names.size(); ++i) {
    std::string& filter = names[i] == "prefix" ? rule.prefix : rule.suffix;
    if (!filter.empty() || (names[i] != "prefix" && names[i] != "suffix"))
      return Error(Code::invalid_argument, "a filter can have one prefix and one suffix");
    filter = values[i];
  }
  return rule;
}

}  // namespace

Result<std::vector<net::NotificationRule>> read_notification_rules(std::string_view xml) {
  for (const char* other : {"TopicConfiguration", "CloudFunctionConfiguration", "EventBridgeConfiguration"}) {
    ASSIGN_OR_RETURN(const std::vector<HttpFields> found, read_groups(xml, kNotificationRoot, other));
    if (!found.empty())
      return Error(Code::invalid_argument, "the only destinations are webhooks, in a QueueConfiguration");
  }
  ASSIGN_OR_RETURN(const std::vector<HttpFields> groups, read_groups(xml, kNotificationRoot, "QueueConfiguration"));
  std::vector<net::NotificationRule> rules;
  for (const HttpFields& fields : groups) {
    ASSIGN_OR_RETURN(rules.emplace_back(), notification_rule(fields));
  }
  return rules;
}

std::string notification_xml(const std::vector<net::NotificationRule>& rules) {
  XmlWriter xml(kNotificationRoot);
  for (const net::NotificationRule& rule : rules) {
    xml.open("QueueConfiguration").add("Id", rule.id).add("Queue", rule.target);
    for (const std::string& event : rule.events) xml.add("Event", event);
    if (!rule.prefix.empty() || !rule.suffix.empty()) {
      xml.open("Filter").open("S3Key");
      if (!rule.prefix.empty()) xml.open("FilterRule").add("Name", "prefix").add("Value", rule.prefix).close();
      if (!rule.suffix.empty()) xml.open("FilterRule").add("Name", "suffix").add("Value", rule.suffix).close();
      xml.close().close();
    }
    xml.close();
  }
  return xml.finish();
}

}  // namespace vnetfs::gateway
