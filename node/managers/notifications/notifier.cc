#include "node/managers/notifications/notifier.h"

#include "dht/partition/key_space.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_events.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/ledger/outbox.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTableCheckedEvery = seconds(1);

DeliveryParts delivery_parts(Env& env, Namespace& names, FeedService& feed) {
  auto read = [&feed](std::string cursor) {
    return feed.read(Caller::root(), net::ReadChangesRequest{"/", std::move(cursor)}, DeliveryParts::kTimeout);
  };
  auto stat = [&names](std::string path) {
    return names.stat(Caller::root(), std::move(path), FollowSymlinks::no, DeliveryParts::kTimeout);
  };
  auto list = [&names](std::string path, std::string after) {
    // A symbolic link that takes the place of the directory must not lead into another bucket.
    Caller caller = Caller::root();
    const auto readable = static_cast<std::uint8_t>(Permission::read);
    caller.rights = std::make_shared<const Rights>(
        std::vector{AccessRule{.prefix = std::string(bucket_of_path(path)), .permissions = readable}});
    return names.list_details(std::move(caller), std::move(path), std::move(after), EventReader::kPage,
                              DeliveryParts::kTimeout);
  };
  return {env,
          names.tree().records(),
          names.tree().ancestors(),
          read,
          {stat, list},
          env.metrics().counter("vortex_webhook_events_total", "Events that webhooks have accepted from this node"),
          env.metrics().counter("vortex_webhook_failures_total", "Failed attempts to deliver events to webhooks")};
}

std::string origin_of(const net::Webhook& webhook) {
  const Result<http::Url> url = http::Url::parse(webhook.url);
  return url.ok() ? url->origin() : std::string();
}

Status check_bucket_path(const std::string& bucket) {
  ASSIGN_OR_RETURN(const Path path, Path::parse(bucket));
  if (path.to_string() == bucket && is_bucket_path(bucket)) return Status();
  return Error(Code::invalid_path, "not the path of a bucket");
}

}  // namespace

Notifier::Notifier(net::Dispatcher& dispatcher, FileService& files, FeedService& feed, dht::groups::Host& host,
                   net::ReportProblems report)
    : env_(files.env()),
      names_(files.names()),
      led_(host),
      report_(std::move(report)),
      parts_(delivery_parts(env_, names_, feed)),
      failing_(env_.metrics().gauge("vortex_webhook_problems",
                                    "Buckets whose events are held up or were lost, for each webhook")) {
  serve_callers<net::SetWebhook, net::ListWebhooks, net::GetNotifications, net::SetNotifications>(
      dispatcher, files, [this](Caller caller, auto request, Duration timeout) {
        return answer(std::move(caller), std::move(request), timeout);
      });
}

Task<Result<StoredRecord<NotificationTable>>> Notifier::read_table(Duration timeout) {
  return read_stored<NotificationTable>(parts_.records, NotificationTable::key(), timeout);
}

Task<Status> Notifier::answer(Caller caller, net::SetWebhookRequest request, Duration timeout) {
  const net::Webhook& webhook = request.webhook;
  LedgerEvent event = event_by(caller.rights.get(), webhook.url.empty() ? "webhook remove" : "webhook set");
  event.with("name", webhook.name);
  if (!webhook.url.empty()) event.with("server", origin_of(webhook)).with("tenant", webhook.tenant);
  RecordedAct act(env_, parts_.records, std::move(event));
  const ChangeTable change = [&request](NotificationTable& table) { return table.set_webhook(request); };
  co_return co_await change_table(env_, act, change, "", timeout);
}

Task<Result<net::ListWebhooksResponse>> Notifier::answer(Caller, net::ListWebhooksRequest, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto table, co_await read_table(timeout));
  net::ListWebhooksResponse response;
  for (const net::Webhook& webhook : table.value.webhooks) {
    response.webhooks.push_back({webhook.name, webhook.tenant, origin_of(webhook)});
    for (const Subscription& each : table.value.subscriptions) {
      if (each.webhook != webhook.name) continue;
      // Backups ask for the rules by this path, also while the delivery has not reached a rename.
      const auto path = co_await parts_.ancestors.present_path(each.directory, timeout);
      if (!path.ok() && !path.is(Code::not_found)) co_return path.error();
      const bool stays = path.ok() && each.belongs_to(each.directory, path->to_string());
      response.webhooks.back().buckets.push_back(stays ? path->to_string() : each.bucket);
    }
  }
  co_return response;
}

Task<Result<net::BucketNotifications>> Notifier::answer(Caller caller, net::GetNotificationsRequest request,
                                                        Duration timeout) {
  CO_RETURN_IF_ERROR(check_bucket_path(request.bucket));
  if (!caller.rights->allow(Permission::read, request.bucket))
    co_return caller.denied("read", *Path::parse(request.bucket));
  CO_ASSIGN_OR_RETURN(const Inode directory, co_await names_.stat(caller, request.bucket, FollowSymlinks::no, timeout));
  CO_ASSIGN_OR_RETURN(const auto table, co_await read_table(timeout));
  net::BucketNotifications response{request.bucket};
  for (const Subscription& each : table.value.subscriptions)
    if (each.belongs_to(directory.id, request.bucket))
      response.rules.insert(response.rules.end(), each.rules.begin(), each.rules.end());
  co_return response;
}

Task<Status> Notifier::answer(Caller caller, net::BucketNotifications request, Duration timeout) {
  CO_RETURN_IF_ERROR(check_bucket_path(request.bucket));
  const Rights& rights = caller.rights->direct();
  if (!rights.own().allow(Permission::manage, request.bucket) || !rights.allow(Permission::manage, request.bucket) ||
      !rights.allow_all(Permission::read, request.bucket) || !rights.allow_listing(request.bucket))
    co_return Error(Code::permission_denied, "notifications require the rights r and m (manage) for the whole bucket");
  // First, so that the feed shows it if the directory loses its path.
  FeedPage present;
  if (!request.rules.empty()) {
    CO_ASSIGN_OR_RETURN(present, co_await parts_.read_feed(""));
  }
  CO_ASSIGN_OR_RETURN(const Inode directory, co_await names_.stat(caller, request.bucket, FollowSymlinks::no, timeout));
  if (directory.type != FileType::directory)
    co_return Error(Code::invalid_argument, request.bucket + " is no directory itself");
  LedgerEvent event = event_by(caller.rights.get(), "bucket notifications", request.bucket);
  std::set<std::string> webhooks;
  for (const net::NotificationRule& rule : request.rules)
    if (webhooks.insert(webhook_in(rule.target)).second) event.with("webhook", webhook_in(rule.target));
  TenantSpace& space = *names_.tree().tenant_space;
  CO_ASSIGN_OR_RETURN(const auto reserved,
                      co_await space.reserve(caller.tenant(), ledger_footprint(event), SpaceUse::history));
  RecordedAct act(env_, parts_.records, std::move(event));
  const ChangeTable change = [&](NotificationTable& table) {
    return table.set_rules(request, directory.id, env_.random());
  };
  co_return co_await change_table(env_, act, change, present.cursor, timeout);
}

// The local replica tells whether the table has changed, so an idle cluster sends no message for it.
Task<JobRun> Notifier::follow_table(dht::PartitionNumber partition) {
  dht::Version version = 0;
  const VisitRecord note = [&version](const dht::PackedRecord& record) {
    version = record.version();
    return false;
  };
  if (const dht::Partition* state = led_.state(partition)) {
    const dht::RecordRange range = all_of_kind(NotificationTable::key().partition_key, RecordKind::notifications);
    CO_RETURN_IF_ERROR(co_await walk_records(env_, *state, range, note));
  }
  if (version == 0) table_ = StoredRecord<NotificationTable>();
  if (version != table_.version) {
    CO_ASSIGN_OR_RETURN(table_, co_await read_table(DeliveryParts::kTimeout));
  }
  for (auto& [id, delivery] : deliveries_)
    if (!table_.value.subscription(id)) co_await delivery.stop();
  std::erase_if(deliveries_, [this](const auto& each) { return !table_.value.subscription(each.first); });
  for (const Subscription& each : table_.value.subscriptions) deliveries_.try_emplace(each.id, parts_, each);
  report_problems();
  co_return deliveries_.empty() ? kWhenWoken : rounded_up(env_.now() + Duration(1), kTableCheckedEvery);
}

void Notifier::report_problems() {
  std::vector<net::Problem> problems;
  for (const Subscription& each : table_.value.subscriptions) {
    if (const auto problem = deliveries_.at(each.id).problem()) {
      problems.push_back(*problem);
    } else if (each.lost_events) {
      problems.push_back({"the webhook " + each.webhook + " has missed events of " + each.bucket +
                              ", which the change feed no longer has",
                          "let the receiver list the bucket, and then set its notification configuration again"});
    }
  }
  failing_.set(problems.size());
  problems.resize(std::min(problems.size(), net::kProblemsMax));
  report_(std::move(problems));
}

void Notifier::start(JobScheduler& jobs, std::uint32_t partitions) {
  const dht::PartitionNumber partition = dht::partition_of(NotificationTable::key().partition_key, partitions);
  jobs.start({.name = "notifications",
              .run_once = [this, partition] { return follow_table(partition); },
              .delay = kTableCheckedEvery,
              .woken_by = {RecordKind::notifications},
              .leader_of = partition,
              .resign = [this] { return resign(); }});
}

Task<void> Notifier::resign() {
  for (auto& [id, delivery] : deliveries_) co_await delivery.stop();
  deliveries_.clear();
  table_ = StoredRecord<NotificationTable>();
  report_problems();
}

}  // namespace vnetfs::node
