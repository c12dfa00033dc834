// A bucket on three complete nodes, with a gateway and its client on a fourth machine.
#pragma once

#include "tests/scenarios/features_http.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

class S3Client final : public features::S3Actor {
 public:
  S3Client(Env& env, Address gateway, const node::AccessKeyText& key)
      : S3Actor(env, std::move(gateway), features::Key::admin, key) {}
  // Returns the body of the response. `target`: behind the name of the bucket. `hash`: of a body that is to be signed.
  Task<Result<std::string>> ask(std::string method, std::string target, std::string body,
                                std::optional<Id> hash = std::nullopt) {
    http::HttpRequest request = request_for(std::move(method), "/bucket" + target);
    if (hash) request.headers.push_back({"x-amz-content-sha256", hash->hex()});
    CO_ASSIGN_OR_RETURN(Response response, co_await send(std::move(request), std::move(body)));
    last_etag = response.headers["etag"];
    co_return std::move(response.body);
  }

  std::string last_etag;
  gateway::SharedLimit* gateway_memory = nullptr;
  FullClient* library = nullptr;  // on the same machine
};

// `work` runs on the machine of the gateway; its error is a violation of safety.
using BucketWork = std::function<Task<Status>(Env& env, S3Client& s3)>;

inline Task<void> serve_bucket(Env& env, std::string host, ClusterPlan plan, node::AccessKeyText key,
                               features::KeyRecords records, BucketWork work, std::optional<Status>* ended) {
  FullClient library(env, plan, key);
  features::SimulatedGateway gateway(env, session_options(plan, key), records, library);
  S3Client s3(env, gateway.listen(host).value(), key);
  s3.gateway_memory = &gateway.memory();
  s3.library = &library;
  const node::Attributes attributes;
  Status status = co_await library.session.connect(features::kActorTimeout);
  if (status.ok())
    status = co_await node::without_response(
        library.names.make_directory("/bucket", false, attributes, features::kActorTimeout));
  if (status.ok()) status = co_await work(env, s3);
  co_await gateway.stop();
  co_await library.session.stop();
  *ended = std::move(status);
}

inline void run_in_bucket(Run& run, const BucketWork& work, const std::function<void()>& meanwhile = nullptr,
                          const ClusterPlan& plan = ClusterPlan()) {
  World& world = run.world();
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  // Replicas and leaderships spread.
  world.run_for(seconds(15));
  node::Node& node = *world.machine(1).as<FullNode>().node();
  auto record = world.run(world.machine(1), [&](Env&) { return node.find_access_key(key.id()); });
  if (!run.expect(record.ok(), FailureKind::liveness, "a node does not find the access key")) return;
  const features::KeyRecords records{.keys = {{key.id(), std::move(*record)}}};
  std::optional<Status> ended;
  KilledAtEnd killed(world);
  Machine& machine = world.add_machine();
  machine.start(program(serve_bucket, machine.host(), plan, key, records, work, &ended));
  if (meanwhile) meanwhile();
  world.run_until([&ended] { return ended.has_value(); });
  if (ended && !ended->ok()) world.violation(FailureKind::safety, ended->error().to_string());
  run.expect(ended.has_value(), FailureKind::liveness, "the client does not finish");
}

}  // namespace vnetfs::sim
