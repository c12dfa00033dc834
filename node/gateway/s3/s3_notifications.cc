// The notification configuration of a bucket, and ListenBucketNotification of MinIO, which `mc watch` uses.
#include <algorithm>

#include "node/client/remote/change_feed.h"
#include "node/gateway/s3/notification_rules.h"
#include "node/gateway/s3/s3_request.h"
#include "node/model/notifications/event_reader.h"

namespace vnetfs::gateway {

namespace {

// Only a write shows that the client is gone.
constexpr Duration kWatcherPingedEvery = seconds(1);

std::string policy_text_of(const BucketSettings& bucket) {
  return bucket.access ? bucket.access->record.policy.text : "";
}

Task<Status> stream_events(S3Request& request, const net::NotificationRule& rule, std::string bucket,
                           node::FeedPage page) {
  node::ClientParts& client = request.client;
  node::ChangeFeed feed(client.env, client.files, client.timeout);
  node::EventReader::Files files;
  files.stat = [&client](std::string path) { return client.names.stat(std::move(path), false, client.timeout); };
  files.list = [&client](std::string path, std::string after) {
    return client.names.list(std::move(path), std::move(after), node::EventReader::kPage, client.timeout);
  };
  const std::string ping = request.head.parameter("ping") ? "{\"Records\":null}\n" : " ";
  while (!request.http.closes_soon()) {
    CO_RETURN_IF_ERROR(co_await request.http.write(as_bytes(ping)));
    Result<node::FeedPage> next = co_await feed.read(page.directory, page.cursor, kWatcherPingedEvery);
    // A client that connects again would miss the events in between.
    if (!next.ok() && code_info(next.error().code()).retry_may_help) {
      CO_RETURN_IF_ERROR(co_await sleep_for(client.env, kWatcherPingedEvery));
      CO_RETURN_IF_ERROR(co_await request.keys.look_up(request.signer));
      continue;
    }
    CO_ASSIGN_OR_RETURN(page, std::move(next));
    CO_ASSIGN_OR_RETURN(const BucketCache::Settings now, co_await request.buckets.find(request.bucket));
    if (policy_text_of(*now) != policy_text_of(*request.settings)) break;
    for (node::EventReader reader(files, bucket, std::move(page.changes));;) {
      CO_ASSIGN_OR_RETURN(const std::vector<node::ObjectEvent> events, co_await reader.next());
      if (events.empty()) break;
      std::string lines;
      for (const node::ObjectEvent& event : events)
        if (node::selects(rule, event))
          lines += node::event_message(request.bucket, rule, event, node::EventKey::plain);
      if (!lines.empty()) CO_RETURN_IF_ERROR(co_await request.http.write(as_bytes(lines)));
    }
  }
  co_return co_await request.http.end_body();
}

}  // namespace

Task<Reply> get_notifications(S3Request& request) {
  const net::GetNotificationsRequest question{"/" + request.bucket};
  CO_ASSIGN_OR_EXPLAIN(const auto found,
                       co_await request.client.session.ask<net::GetNotifications>(question, request.client.timeout),
                       s3::kNoSuchBucket);
  co_return xml_reply(notification_xml(found.rules));
}

Task<Reply> put_notifications(S3Request& request, ObjectFile bucket, std::string text) {
  auto rules = read_notification_rules(text);
  if (!rules.ok())
    co_return refuse(rules.is(Code::invalid_argument) ? s3::kInvalidArgument : s3::kMalformedXml, rules.error());
  const net::BucketNotifications change{bucket.path, std::move(*rules)};
  const auto set = co_await request.client.session.ask<net::SetNotifications>(change, request.client.timeout);
  if (set.is(Code::invalid_argument)) co_return refuse(s3::kInvalidArgument, set.error());
  co_return set.ok() ? Reply() : explain(set.error(), s3::kNoSuchBucket);
}

Task<Reply> listen_to_bucket(S3Request& request) {
  // A policy may permit listings only with a delimiter, which would have no effect here.
  if (request.anonymous || request.head.parameter("delimiter")) co_return refuse(s3::kAccessDenied);
  net::NotificationRule rule{.prefix = request.head.parameter_text("prefix"),
                             .suffix = request.head.parameter_text("suffix")};
  for (const HttpField& field : request.head.query)
    if (field.name == "events" && node::is_reported_event(field.value)) rule.events.push_back(field.value);
  if (rule.events.empty())
    co_return refuse(s3::kNotImplemented, "the only events are those of s3:ObjectCreated and s3:ObjectRemoved");
  CO_ASSIGN_OR_EXPLAIN(std::string bucket, path_of_bucket(request.bucket), s3::kNoSuchBucket);
  node::ClientParts& client = request.client;
  node::ChangeFeed feed(client.env, client.files, client.timeout);
  // The key may have rights for a part of the bucket only.
  Result<node::FeedPage> present = Code::permission_denied;
  for (const std::string& prefix : natural_prefixes(rule.prefix)) {
    if (!present.is(Code::permission_denied)) break;
    present = co_await feed.read(bucket + "/" + prefix, "");
    // The bucket may be a symbolic link.
    if (present.ok() && prefix.empty()) bucket = present->directory;
  }
  if (!present.ok()) co_return explain(present.error(), s3::kNoSuchBucket);
  HttpResponse head;
  head.add("Content-Type", "text/event-stream");
  head.add("Cache-Control", "no-cache");
  head.add("X-Accel-Buffering", "no");
  Status sent = co_await request.http.begin_response(std::move(head), std::nullopt);
  if (sent.ok()) sent = co_await stream_events(request, rule, std::move(bucket), std::move(*present));
  if (!sent.ok()) request.http.close();
  co_return already_sent();
}

}  // namespace vnetfs::gateway
