// Webhooks, and the events of buckets that are sent to them (docs/guides/notifications.md).
#pragma once

#include <string>
#include <vector>

#include "net/messages/message_row.h"

namespace vnetfs::net {

struct Webhook {
  std::string name;
  std::string tenant;  // whose buckets may use it; empty: the buckets outside of tenants
  std::string url, token;
  std::string authorities;  // certificates in PEM; empty: those of the system
  VORTEX_FIELDS(name, tenant, url, token, authorities, kExtensions)
};

// Adds or replaces a webhook, or removes it if its URL is empty.
struct SetWebhookRequest {
  Webhook webhook;
  bool force = false;  // remove it although buckets use it
  VORTEX_FIELDS(webhook, force, kExtensions)
};

struct ListWebhooksRequest : Empty {};
struct ListedWebhook {
  std::string name, tenant;
  std::string origin;  // the rest of a URL is often a secret
  std::vector<std::string> buckets;
  VORTEX_FIELDS(name, tenant, origin, buckets, kExtensions)
};
struct ListWebhooksResponse {
  std::vector<ListedWebhook> webhooks;
  VORTEX_FIELDS(webhooks, kExtensions)
};

struct NotificationRule {
  std::string id;
  std::string target;               // arn:PARTITION:SERVICE:REGION:NAME:webhook
  std::vector<std::string> events;  // such as s3:ObjectCreated:*
  std::string prefix, suffix;
  bool operator==(const NotificationRule&) const = default;
  VORTEX_FIELDS(id, target, events, prefix, suffix, kExtensions)
};

struct GetNotificationsRequest {
  std::string bucket;  // its path
  VORTEX_FIELDS(bucket, kExtensions)
};
// As a request, it replaces all rules of the bucket.
struct BucketNotifications {
  std::string bucket;
  std::vector<NotificationRule> rules;
  VORTEX_FIELDS(bucket, rules, kExtensions)
};

// clang-format off
#define VORTEX_NOTIFICATION_MESSAGES(X) \
  X(370, SetWebhook,       SetWebhookRequest,       Empty,                64 * kKiB,     0, 0, frame, true, admin,  normal) \
  X(371, ListWebhooks,     ListWebhooksRequest,     ListWebhooksResponse, kFrameBodyMax, 0, 0, frame, true, admin,  normal) \
  X(372, GetNotifications, GetNotificationsRequest, BucketNotifications,  128 * kKiB,    0, 0, frame, true, client, normal) \
  X(373, SetNotifications, BucketNotifications,     Empty,                128 * kKiB,    0, 0, frame, true, client, normal)
// clang-format on
VORTEX_NOTIFICATION_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
