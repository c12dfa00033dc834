// The events of S3 objects, and the rules that select them.
#pragma once

#include <string>
#include <string_view>

#include "net/messages/notifications.h"

namespace vnetfs::node {

inline constexpr std::string_view kObjectPut = "s3:ObjectCreated:Put", kObjectCopied = "s3:ObjectCreated:Copy",
                                  kObjectPosted = "s3:ObjectCreated:Post",
                                  kUploadCompleted = "s3:ObjectCreated:CompleteMultipartUpload",
                                  kObjectDeleted = "s3:ObjectRemoved:Delete",
                                  kMarkerCreated = "s3:ObjectRemoved:DeleteMarkerCreated";

struct ObjectEvent {
  std::string_view name;  // one of the above
  std::string key;
  std::int64_t time = 0;
  std::string version;
  std::string etag;  // empty for a removal
  std::uint64_t size = 0;
  bool is_prefix = false;  // it concerns all keys that begin with this one
};

// Whether a rule with this name of an event can select any.
bool is_reported_event(std::string_view pattern);
bool selects(const net::NotificationRule& rule, const ObjectEvent& event);
// MinIO encodes the key of a record for webhooks, but not for watchers.
enum class EventKey { encoded, plain };
// One line of JSON, as MinIO sends it. `bucket`: its path.
std::string event_message(const std::string& bucket, const net::NotificationRule& rule, const ObjectEvent& event,
                          EventKey form);

inline std::string webhook_arn(const std::string& name) { return "arn:vortex:sqs::" + name + ":webhook"; }
// Empty if the text names none.
std::string webhook_in(std::string_view arn);

}  // namespace vnetfs::node
