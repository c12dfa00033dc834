#include "tests/scenarios/event_receiver.h"

#include <nlohmann/json.hpp>

#include "node/model/notifications/object_event.h"

namespace vnetfs::sim {

EventReceiver::EventReceiver(Env& env)
    : env_(env), server_(env, env.metrics(), std::bind_front(&EventReceiver::serve, this)) {}

Task<Status> EventReceiver::subscribe(node::Session& admin, std::string host, std::string bucket) {
  const Address any{"0.0.0.0", 8099};
  CO_RETURN_IF_ERROR(server_.listen(any));
  const net::SetWebhookRequest webhook{{.name = "test", .url = "http://" + host + ":8099/events"}};
  CO_RETURN_IF_ERROR(co_await admin.ask<net::SetWebhook>(webhook, seconds(30)));
  net::BucketNotifications rules{bucket};
  rules.rules.push_back({.target = node::webhook_arn("test"), .events = std::vector<std::string>(1, "s3:*")});
  CO_RETURN_IF_ERROR(co_await admin.ask<net::SetNotifications>(rules, seconds(30)));
  co_return Status();
}

Task<void> EventReceiver::serve(gateway::HttpConnection& connection) {
  ByteVector body(connection.request().length.value_or(0));
  for (std::size_t have = 0; have < body.size();) {
    const Result<std::size_t> got = co_await connection.read_body(MutableBytes(body).subspan(have));
    if (!got.ok() || env_.random().chance(0.05)) co_return connection.close();
    have += *got;
  }
  const http::HttpResponse response(env_.random().chance(0.1) ? 500 : 200);
  // The simulated network may damage what is not encrypted.
  nlohmann::json message = nlohmann::json::parse(as_text(body), nullptr, false);
  if (!message.is_object()) co_return connection.close();
  const nlohmann::json& object = message["Records"][0]["s3"]["object"];
  if (response.status == 200 && object.contains("size")) {
    const std::string path = "/" + message.value("Key", "");
    stored_.emplace(path, object["size"].dump());
    stored_.emplace(path, object.value("versionId", ""));
  }
  (void)(co_await connection.respond(response, "")).ok();
}

Task<Status> EventReceiver::expect_stored(std::string path, std::string detail) {
  for (const Instant end = env_.now() + seconds(180); !stored_.contains(std::pair(path, detail));) {
    if (env_.now() > end) co_return Error(Code::failed, "the webhook has no event for " + path + " with " + detail);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(200)));
  }
  co_return Status();
}

}  // namespace vnetfs::sim
