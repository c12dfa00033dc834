// Serves the requests about webhooks and their rules. The leader of their partition delivers the events.
#pragma once

#include <map>

#include "node/managers/notifications/delivery.h"
#include "node/server/feed/feed_service.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

class Notifier {
 public:
  // The arguments must outlive it. Registers message handlers, so the dispatcher must not be in use yet.
  Notifier(net::Dispatcher& dispatcher, FileService& files, FeedService& feed, dht::groups::Host& host,
           net::ReportProblems report);
  void start(JobScheduler& jobs, std::uint32_t partitions);

 private:
  Task<Status> answer(Caller caller, net::SetWebhookRequest request, Duration timeout);
  Task<Result<net::ListWebhooksResponse>> answer(Caller caller, net::ListWebhooksRequest request, Duration timeout);
  Task<Result<net::BucketNotifications>> answer(Caller caller, net::GetNotificationsRequest request, Duration timeout);
  Task<Status> answer(Caller caller, net::BucketNotifications request, Duration timeout);
  Task<Result<StoredRecord<NotificationTable>>> read_table(Duration timeout);
  Task<JobRun> follow_table(dht::PartitionNumber partition);
  Task<void> resign();
  void report_problems();

  Env& env_;
  Namespace& names_;
  const HostRecords led_;
  const net::ReportProblems report_;
  const DeliveryParts parts_;
  Gauge& failing_;
  StoredRecord<NotificationTable> table_;  // empty unless this node leads
  std::map<Id, Delivery> deliveries_;      // of its subscriptions
};

}  // namespace vnetfs::node
