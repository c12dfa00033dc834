// Sends the events of one subscription to its webhook. The cursor is stored after the events before it were accepted,
// so the change feed is the only queue. If two nodes do this at once, events arrive twice.
#pragma once

#include "base/metrics.h"
#include "base/task_group.h"
#include "net/http/client.h"
#include "net/messages/problem.h"
#include "node/managers/notifications/notification_table.h"
#include "node/model/notifications/event_reader.h"
#include "node/server/settings/ancestors.h"

namespace vnetfs::node {

// What all deliveries of a node use.
struct DeliveryParts {
  static constexpr Duration kTimeout = seconds(10);
  Env& env;
  dht::Records& records;
  Ancestors& ancestors;
  // The feed of the root, since that of a bucket could not be read to its end after the bucket's removal.
  std::function<Task<Result<FeedPage>>(std::string cursor)> read_feed;
  EventReader::Files files;
  Counter &delivered, &failures;
};

class Delivery {
 public:
  // Starts at once. `parts` must outlive it.
  Delivery(const DeliveryParts& parts, Subscription subscription);
  Task<void> stop() { return tasks_.stop(); }
  // Nothing unless it has failed for a while.
  std::optional<net::Problem> problem() const;

 private:
  using Lane = std::deque<std::string>;  // messages that must arrive in order

  Task<void> run();
  Task<Status> follow_feed();
  Task<Result<FeedPage>> skip_lost_events();
  Task<Status> end_subscription();
  // Ends the subscription unless the path is that of a bucket of the same tenant.
  Task<Status> follow_bucket(std::string path);
  // Returns whether any of them has concerned the subscription.
  Task<Result<bool>> deliver_changes(std::vector<FeedChange> changes);
  Task<Status> read_settings();
  Task<Status> deliver(std::vector<ObjectEvent> events);
  Task<Status> send(Lane& lane);
  void note_failure(const Error& error);

  const DeliveryParts& parts_;
  Env& env_;
  Subscription subscription_;
  std::string former_path_;  // of the bucket, before the last rename that this delivery has seen
  net::Webhook webhook_;
  std::optional<http::Client> client_;  // for `webhook_`
  std::optional<Error> failure_;
  Instant failing_since_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
