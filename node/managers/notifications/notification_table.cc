#include "node/managers/notifications/notification_table.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/hash.h"
#include "net/http/https_stream.h"
#include "net/http/url.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/notifications/object_event.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kWebhookNameMax = 64;

Id notifications_home() { return sha256(as_bytes("vortex notifications")); }

Status check_webhook(const net::Webhook& webhook) {
  auto plain = [](unsigned char c) { return c < 128 && (std::isalnum(c) != 0 || c == '-' || c == '_'); };
  if (webhook.name.empty() || webhook.name.size() > kWebhookNameMax || !std::ranges::all_of(webhook.name, plain))
    return Error(Code::invalid_argument, "the name of a webhook has 1 to 64 letters, digits, hyphens and underscores");
  if (encode(webhook).size() > NotificationTable::kWebhookBytesMax)
    return Error(Code::too_large, "the URL, token and certificates of a webhook can have 8 KiB together");
  if (auto url = http::Url::parse(webhook.url); !url.ok()) return std::move(url).error().with_context("invalid URL");
  if (std::ranges::any_of(webhook.token, [](unsigned char c) { return c < ' ' || c > '~'; }))
    return Error(Code::invalid_argument, "the token must be one line of ASCII");
  if (!webhook.authorities.empty()) RETURN_IF_ERROR(http::TlsCertificate::trust_pem(webhook.authorities));
  return Status();
}

}  // namespace

// A webhook must not learn of the files of another tenant.
bool Subscription::belongs_to(const Id& its_directory, std::string_view path) const {
  return its_directory == directory && is_bucket_path(path) && tenant_of_path(path) == tenant_of_path(bucket);
}

dht::Key NotificationTable::key() { return key_of(notifications_home(), RecordKind::notifications); }
dht::Key DeliveryCursor::key(const Id& subscription) {
  return key_of(notifications_home(), RecordKind::delivery_cursor, subscription.bytes);
}

const net::Webhook* NotificationTable::webhook(const std::string& name) const {
  const auto found = std::ranges::find(webhooks, name, &net::Webhook::name);
  return found == webhooks.end() ? nullptr : &*found;
}

Subscription* NotificationTable::subscription(const Id& id) {
  const auto found = std::ranges::find(subscriptions, id, &Subscription::id);
  return found == subscriptions.end() ? nullptr : &*found;
}

Status NotificationTable::set_webhook(const net::SetWebhookRequest& request) {
  const net::Webhook& wanted = request.webhook;
  const bool removes = wanted.url.empty();
  if (removes && !webhook(wanted.name)) return Error(Code::not_found, "there is no webhook with this name");
  auto loses_it = [&](const Subscription& each) {
    return each.webhook == wanted.name && (removes || tenant_of_path(each.bucket) != wanted.tenant);
  };
  if (const auto user = std::ranges::find_if(subscriptions, loses_it); user != subscriptions.end() && !request.force)
    return Error(Code::precondition_failed,
                 user->bucket + " uses the webhook" +
                     (removes ? " (--force drops its rules and pending events)" : ", so its tenant cannot change"));
  std::erase_if(subscriptions, loses_it);
  std::erase_if(webhooks, [&](const net::Webhook& each) { return each.name == wanted.name; });
  if (removes) return Status();
  RETURN_IF_ERROR(check_webhook(wanted));
  if (webhooks.size() >= kWebhooksMax) return Error(Code::too_large, "a cluster can have 32 webhooks");
  webhooks.insert(std::ranges::lower_bound(webhooks, wanted.name, {}, &net::Webhook::name), wanted);
  return Status();
}

Status NotificationTable::set_rules(const net::BucketNotifications& request, const Id& directory, Random& random) {
  const std::string_view tenant = tenant_of_path(request.bucket);
  auto is_own = [&](const Subscription& each) { return each.belongs_to(directory, request.bucket); };
  for (Subscription& each : subscriptions)
    if (is_own(each)) each = {each.id, each.bucket, directory, each.webhook};
  for (const net::NotificationRule& rule : request.rules) {
    const net::Webhook* target = webhook(webhook_in(rule.target));
    if (!target || target->tenant != tenant)
      return Error(Code::invalid_argument,
                   "'" + rule.target.substr(0, 2 * kWebhookNameMax) +
                       "' is no webhook for this bucket; an administrator adds one with 'vortex webhook set'");
    if (rule.events.empty() || !std::ranges::all_of(rule.events, is_reported_event))
      return Error(
          Code::invalid_argument,
          "the only events are those of s3:ObjectCreated and s3:ObjectRemoved (with mc, use --event put,delete)");
    auto own = std::ranges::find_if(
        subscriptions, [&](const Subscription& each) { return is_own(each) && each.webhook == target->name; });
    if (own == subscriptions.end())
      own = subscriptions.insert(own, Subscription{random.id(), request.bucket, directory, target->name});
    own->rules.push_back(rule);
    if (encode(own->rules).size() > kRuleBytesMax)
      return Error(Code::invalid_argument, "the rules of a bucket for one webhook can have 2 KiB");
  }
  std::erase_if(subscriptions, [](const Subscription& each) { return each.rules.empty(); });
  auto of_tenant = [tenant](const Subscription& each) {
    return !tenant.empty() && tenant_of_path(each.bucket) == tenant;
  };
  if (subscriptions.size() > kSubscriptionsMax ||
      std::cmp_greater(std::ranges::count_if(subscriptions, of_tenant), kSubscriptionsOfTenantMax))
    return Error(Code::invalid_argument, "a cluster can have 128 pairs of a bucket and a webhook, and a tenant 16");
  return Status();
}

Task<Status> change_table(Env& env, dht::Records& records, ChangeTable change, std::string cursor, Duration timeout) {
  const dht::Key key = NotificationTable::key();
  for (Backoff backoff(env, env.now() + timeout, milliseconds(5), milliseconds(200));;) {
    CO_ASSIGN_OR_RETURN(auto before, co_await read_stored<NotificationTable>(records, key, backoff.left()));
    NotificationTable after = before.value;
    CO_RETURN_IF_ERROR(change(after));
    if (encode_record(after) == encode_record(before.value)) co_return Status();
    if (encode_record(after).size() > kRecordValueMax)
      co_return Error(Code::invalid_argument, "all webhooks and their rules can have 256 KiB together");
    dht::Batch batch;
    batch.conditions.push_back({.key = key, .version = before.version});
    batch.writes.push_back({key, encode_record(after)});
    for (const Subscription& each : before.value.subscriptions)
      if (!after.subscription(each.id)) batch.writes.push_back({DeliveryCursor::key(each.id)});
    for (const Subscription& each : after.subscriptions)
      if (!before.value.subscription(each.id))
        batch.writes.push_back({DeliveryCursor::key(each.id), encode_record(DeliveryCursor{cursor, each.bucket})});
    CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records.commit(std::move(batch), backoff.left()));
    if (commit.done) co_return Status();
    CO_RETURN_IF_ERROR(co_await backoff.wait());
  }
}

}  // namespace vnetfs::node
