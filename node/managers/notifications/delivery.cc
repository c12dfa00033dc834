#include "node/managers/notifications/delivery.h"

#include <algorithm>
#include <array>

#include "base/backoff.h"
#include "base/bounded_tasks.h"
#include "base/deadline.h"
#include "base/hash.h"
#include "base/log.h"
#include "net/handshaker.h"
#include "node/model/access/access_events.h"
#include "node/model/access/tenant_names.h"
#include "node/model/ledger/outbox.h"

namespace vnetfs::node {

namespace {

constexpr Duration kDeliveryTimeout = DeliveryParts::kTimeout;
constexpr Duration kFeedPolledEvery = milliseconds(300), kIdleCursorSavedEvery = seconds(60);
constexpr Duration kFirstDeliveryPause = milliseconds(100), kDeliveryPauseMax = seconds(15);
constexpr Duration kFailureShownAfter = seconds(5);
constexpr std::size_t kDeliveryLanes = 8;

// The path of the bucket after a change of its name, or an empty one if it is gone. Nothing for other changes.
std::optional<std::string> bucket_path_after(const Subscription& subscription, const FeedChange& change) {
  const std::string& bucket = subscription.bucket;
  if (change.file.id == subscription.directory && !change.from.empty()) return change.path;
  // Each half of an exchange is a change of its own.
  const bool exchanges = change.kind == ChangeKind::created && !change.from.empty();
  if (exchanges && (change.from == bucket || change.path == bucket)) return bucket;
  auto leads_to_it = [&bucket](const std::string& path) {
    return !path.empty() && (bucket + "/").starts_with(path + "/");
  };
  const bool replaces = change.kind == ChangeKind::removed || change.kind == ChangeKind::renamed;
  if (leads_to_it(change.from) || (replaces && leads_to_it(change.path))) return std::string();
  return std::nullopt;
}

// Near a rename of the bucket, a change can have its `other` path: partitions commit independently, and nodes cache
// the paths of handles. Gives it the path of `bucket` if its directory is in the `renamed` one now.
void correct_bucket_path(FeedChange& change, const std::string& other, const std::string& renamed,
                         const std::string& bucket) {
  auto correct = [&](std::string& path, const std::string& present) {
    if (!other.empty() && path.starts_with(other + "/") && present == renamed + path.substr(other.size()))
      path.replace(0, other.size(), bucket);
  };
  correct(change.path, change.present_path);
  correct(change.from, change.present_from);
}

}  // namespace

Delivery::Delivery(const DeliveryParts& parts, Subscription subscription)
    : parts_(parts), env_(parts.env), subscription_(std::move(subscription)), tasks_(env_.loop()) {
  tasks_.spawn(run());
}

void Delivery::note_failure(const Error& error) {
  if (!failure_) failing_since_ = env_.now();
  failure_ = error;
  parts_.failures.add();
}

std::optional<net::Problem> Delivery::problem() const {
  if (!failure_ || env_.now() - failing_since_ < kFailureShownAfter) return std::nullopt;
  return net::Problem{"the events of " + subscription_.bucket + " do not reach the webhook " + subscription_.webhook +
                          ": " + std::string(failure_->message()),
                      "repair the receiver, or correct the webhook with 'vortex webhook set'; the events wait for it"};
}

Task<Status> Delivery::read_settings() {
  const dht::Key key = NotificationTable::key();
  CO_ASSIGN_OR_RETURN(auto table, co_await read_stored<NotificationTable>(parts_.records, key, kDeliveryTimeout));
  const Subscription* own = table.value.subscription(subscription_.id);
  const net::Webhook* webhook = table.value.webhook(subscription_.webhook);
  if (!own || !webhook) co_return Code::superseded;
  subscription_.rules = own->rules;
  if (webhook->url != webhook_.url || webhook->authorities != webhook_.authorities) {
    CO_ASSIGN_OR_RETURN(http::Url url, http::Url::parse(webhook->url));
    http::ClientOptions options;
    if (!webhook->authorities.empty()) {
      CO_ASSIGN_OR_RETURN(options.trusted, http::TlsCertificate::trust_pem(webhook->authorities));
    }
    client_.emplace(env_, std::move(url), std::move(options));
  }
  webhook_ = *webhook;
  co_return Status();
}

Task<Status> Delivery::send(Lane& lane) {
  http::Request request{{}, "POST", client_->server().target, {{"Content-Type", "application/json"}}};
  request.sink = [](ByteView, std::uint64_t) { return Status(); };
  request.text_max = 0;
  // As with MinIO, a token may name its own scheme.
  if (const std::string& token = webhook_.token; !token.empty())
    request.headers.push_back({"Authorization", token.find(' ') == token.npos ? "Bearer " + token : token});
  for (; !lane.empty(); lane.pop_front()) {
    request.set_body(lane.front());
    CO_ASSIGN_OR_RETURN(const auto response, co_await with_timeout(env_, kDeliveryTimeout, client_->send(request)));
    if (response.status >= 300)
      co_return Error(Code::failed, "it responds with status " + std::to_string(response.status));
    parts_.delivered.add();
    failure_.reset();
  }
  co_return Status();
}

// The rules are read after the changes, so a rule applies to every change that follows it.
Task<Status> Delivery::deliver(std::vector<ObjectEvent> events) {
  const std::string_view tenant = tenant_of_path(subscription_.bucket);
  const LoopCharge charge(env_.loop(), {tenant.empty() ? "" : net::share_of_tenant(tenant), "/notifications"});
  // Each event costs as little as an ordinary request, so deliveries keep up with the requests that cause them.
  LoopScheduler::note_transfer(env_.loop());
  CO_RETURN_IF_ERROR(co_await read_settings());
  std::array<Lane, kDeliveryLanes> lanes;
  for (const ObjectEvent& event : events) {
    const auto rule = std::ranges::find_if(subscription_.rules, [&](const auto& each) { return selects(each, event); });
    if (rule != subscription_.rules.end())
      lanes[xxh3(as_bytes(event.key)) % lanes.size()].push_back(
          event_message(subscription_.bucket, *rule, event, EventKey::encoded));
  }
  for (Backoff backoff(env_, Instant::max(), kFirstDeliveryPause, kDeliveryPauseMax);;) {
    BoundedTasks senders(env_.loop(), lanes.size());
    for (Lane& lane : lanes) co_await senders.start(send(lane));
    const Status sent = co_await senders.join();
    if (sent.ok() || sent.is(Code::cancelled)) co_return sent;
    if (!failure_) backoff.reset();
    note_failure(sent.error());
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    CO_RETURN_IF_ERROR(co_await read_settings());
  }
}

Task<Status> Delivery::end_subscription() {
  const ChangeTable remove = [this](NotificationTable& table) {
    std::erase_if(table.subscriptions, [this](const Subscription& each) { return each.id == subscription_.id; });
    return Status();
  };
  LedgerEvent event = event_by(nullptr, "bucket notifications", subscription_.bucket);
  event.with("ended-webhook", subscription_.webhook);
  RecordedAct act(env_, parts_.records, std::move(event));
  CO_RETURN_IF_ERROR(co_await change_table(env_, act, remove, "", kDeliveryTimeout));
  env_.log().warn("webhooks", "notifications have ended, since the bucket was removed or moved away",
                  Field("bucket", subscription_.bucket), Field("webhook", subscription_.webhook));
  co_return Code::superseded;
}

Task<Status> Delivery::follow_bucket(std::string path) {
  if (path == subscription_.bucket) co_return Status();
  if (!subscription_.belongs_to(subscription_.directory, path)) co_return co_await end_subscription();
  const ChangeTable rename = [&](NotificationTable& table) {
    if (Subscription* own = table.subscription(subscription_.id)) own->bucket = path;
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await change_table(env_, parts_.records, rename, "", kDeliveryTimeout));
  former_path_ = std::exchange(subscription_.bucket, std::move(path));
  co_return Status();
}

Task<Result<bool>> Delivery::deliver_changes(std::vector<FeedChange> changes) {
  const std::string& bucket = subscription_.bucket;
  bool concerned = false;
  for (auto next = changes.begin(); next != changes.end();) {
    std::vector<FeedChange> before_move;
    std::optional<std::string> moved_to;
    for (; next != changes.end() && !moved_to; ++next) {
      moved_to = bucket_path_after(subscription_, *next);
      if (!moved_to) before_move.push_back(std::move(*next));
    }
    const bool continues = moved_to && subscription_.belongs_to(subscription_.directory, *moved_to);
    for (FeedChange& change : before_move) {
      correct_bucket_path(change, former_path_, bucket, bucket);
      if (continues) correct_bucket_path(change, *moved_to, *moved_to, bucket);
    }
    for (EventReader reader(parts_.files, bucket, std::move(before_move));; concerned = true) {
      CO_ASSIGN_OR_RETURN(std::vector<ObjectEvent> events, co_await reader.next());
      if (events.empty()) break;
      CO_RETURN_IF_ERROR(co_await deliver(std::move(events)));
    }
    if (!moved_to) break;
    CO_RETURN_IF_ERROR(co_await follow_bucket(std::move(*moved_to)));
    concerned = true;
  }
  co_return concerned;
}

Task<Result<FeedPage>> Delivery::skip_lost_events() {
  CO_ASSIGN_OR_RETURN(FeedPage present, co_await parts_.read_feed(""));
  const Result<Path> bucket = co_await parts_.ancestors.present_path(subscription_.directory, kDeliveryTimeout);
  if (bucket.is(Code::not_found)) CO_RETURN_IF_ERROR(co_await end_subscription());
  CO_RETURN_IF_ERROR(bucket);
  CO_RETURN_IF_ERROR(co_await follow_bucket(bucket->to_string()));
  const ChangeTable note = [this](NotificationTable& table) {
    if (Subscription* own = table.subscription(subscription_.id)) own->lost_events = true;
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await change_table(env_, parts_.records, note, "", kDeliveryTimeout));
  co_return present;
}

// `superseded` if the subscription has ended, or another node has moved its cursor.
Task<Status> Delivery::follow_feed() {
  const dht::Key key = DeliveryCursor::key(subscription_.id);
  CO_ASSIGN_OR_RETURN(auto stored, co_await read_stored<DeliveryCursor>(parts_.records, key, kDeliveryTimeout));
  if (stored.exists()) subscription_.bucket = stored.value.bucket;
  for (Instant saved = env_.now(); stored.exists();) {
    Result<FeedPage> page = co_await parts_.read_feed(stored.value.cursor);
    const bool saves = page.is(Code::expired) || env_.now() - saved > kIdleCursorSavedEvery;
    if (page.is(Code::expired)) page = co_await skip_lost_events();
    if (!page.ok()) co_return page.error();
    CO_ASSIGN_OR_RETURN(const bool concerned, co_await deliver_changes(std::move(page->changes)));
    stored.value.bucket = subscription_.bucket;
    stored.value.cursor = std::move(page->cursor);
    if (saves || concerned) {
      dht::Batch batch;
      batch.conditions.push_back({.key = key, .version = stored.version});
      batch.writes.push_back({key, encode_record(stored.value)});
      CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await parts_.records.commit(std::move(batch), kDeliveryTimeout));
      stored.version = commit.done ? commit.versions.front() : 0;
      saved = env_.now();
    }
    failure_.reset();
    if (!page->more) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kFeedPolledEvery));
  }
  co_return Code::superseded;
}

Task<void> Delivery::run() {
  for (Status slept; slept.ok(); slept = co_await sleep_for(env_, seconds(1))) {
    const Status ended = co_await follow_feed();
    if (!ended.is(Code::superseded) && !ended.is(Code::cancelled)) note_failure(ended.error());
  }
}

}  // namespace vnetfs::node
