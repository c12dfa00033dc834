// The records of webhooks and their subscriptions. They are in one partition, and no client may read them.
#pragma once

#include <functional>

#include "base/env.h"
#include "net/messages/notifications.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

// The rules of one bucket for one webhook.
struct Subscription {
  Id id;
  std::string bucket;  // follows a rename when the delivery reaches that; its tenant never changes
  Id directory;        // a later bucket with the same path has no rules
  std::string webhook;
  std::vector<net::NotificationRule> rules;
  bool lost_events = false;  // since the rules were set
  bool belongs_to(const Id& its_directory, std::string_view path) const;
  VORTEX_FIELDS(id, bucket, directory, webhook, rules, lost_events, kExtensions)
};

// All events of a subscription before this cursor were delivered.
struct DeliveryCursor {
  static constexpr std::uint8_t kFormat = 1;
  std::string cursor;
  std::string bucket;  // its path at the cursor
  static dht::Key key(const Id& subscription);
  VORTEX_FIELDS(cursor, bucket, kExtensions)
};

struct NotificationTable {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kWebhooksMax = 32, kWebhookBytesMax = 8 * kKiB;
  static constexpr std::size_t kSubscriptionsMax = 128, kSubscriptionsOfTenantMax = 16, kRuleBytesMax = 2 * kKiB;

  std::vector<net::Webhook> webhooks;
  std::vector<Subscription> subscriptions;

  static dht::Key key();
  // Null if there is none.
  const net::Webhook* webhook(const std::string& name) const;
  Subscription* subscription(const Id& id);
  Status set_webhook(const net::SetWebhookRequest& request);
  // A subscription that continues keeps its id, and so its pending events. After an error, the table is undefined.
  Status set_rules(const net::BucketNotifications& request, const Id& directory, Random& random);
  VORTEX_FIELDS(webhooks, subscriptions, kExtensions)
};

// Applies `change` until no other node interferes. New subscriptions begin at `cursor`.
using ChangeTable = std::function<Status(NotificationTable&)>;
Task<Status> change_table(Env& env, dht::Records& records, ChangeTable change, std::string cursor, Duration timeout);

}  // namespace vnetfs::node
