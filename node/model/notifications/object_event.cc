#include "node/model/notifications/object_event.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "net/http/dates.h"
#include "net/http/uri.h"

namespace vnetfs::node {

namespace {

bool names_event(std::string_view pattern, std::string_view name) {
  return pattern.ends_with(":*") ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
}

std::string sequencer_of(const ObjectEvent& event) {
  ByteVector bytes = encode(event.time);
  std::reverse(bytes.begin(), bytes.end());
  return to_hex(bytes);
}

}  // namespace

bool is_reported_event(std::string_view pattern) {
  for (const std::string_view name :
       {kObjectPut, kObjectCopied, kObjectPosted, kUploadCompleted, kObjectDeleted, kMarkerCreated})
    if (names_event(pattern, name)) return true;
  return false;
}

bool selects(const net::NotificationRule& rule, const ObjectEvent& event) {
  auto names_it = [&event](const std::string& pattern) { return names_event(pattern, event.name); };
  const bool within = event.key.starts_with(rule.prefix);
  return (event.is_prefix ? within || rule.prefix.starts_with(event.key)
                          : within && event.key.ends_with(rule.suffix)) &&
         std::ranges::any_of(rule.events, names_it);
}

std::string event_message(const std::string& bucket, const net::NotificationRule& rule, const ObjectEvent& event,
                          EventKey form) {
  const std::string name = bucket.substr(bucket.rfind('/') + 1);
  nlohmann::json message = {{"EventName", event.name}, {"Key", name + "/" + event.key}};
  nlohmann::json& record = message["Records"][0];
  record = {{"eventVersion", "2.1"},
            {"eventSource", "aws:s3"},
            {"awsRegion", "us-east-1"},
            {"eventTime", http::iso_date(event.time)},
            {"eventName", event.name}};
  record["userIdentity"]["principalId"] = "";
  record["s3"] = {{"s3SchemaVersion", "1.0"}, {"configurationId", rule.id}};
  record["s3"]["bucket"] = {{"name", name}, {"arn", "arn:aws:s3:::" + name}};
  nlohmann::json& object = record["s3"]["object"];
  object = {{"key", form == EventKey::plain ? event.key : http::uri_encode(event.key, http::Slashes::keep)},
            {"sequencer", sequencer_of(event)}};
  if (!event.etag.empty()) object.update({{"eTag", event.etag}, {"size", event.size}});
  if (!event.version.empty()) object["versionId"] = event.version;
  return message.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

std::string webhook_in(std::string_view arn) {
  const std::vector<std::string_view> parts = http::split_at(arn, ':');
  return std::string(parts.size() == 6 && parts[0] == "arn" && parts[5] == "webhook" ? parts[4] : "");
}

}  // namespace vnetfs::node
