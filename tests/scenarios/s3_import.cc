// A client changes a bucket with versions while nodes fail, and an import of it is killed again and again. In the end,
// one more import must make both buckets equal, and a webhook must have got an event for each acknowledged version.
#include "base/hash.h"
#include "tests/scenarios/event_receiver.h"
#include "tests/scenarios/s3_bucket.h"
#include "tools/import/job.h"

namespace vnetfs::sim {

namespace {

// Lives outside the world.
struct ImportRun {
  ClusterPlan plan;
  node::AccessKeyText key;
  features::KeyRecords records;
  s3_client::Location source;                                     // set when it is served
  std::vector<std::pair<std::string, std::string>> acknowledged;  // keys and versions
  bool over = false;
  std::optional<Status> ended;
};

Task<Result<importer::Totals>> import_once(Env& env, const ImportRun* run) {
  node::ClientParts cluster(env, session_options(run->plan, run->key), features::kActorTimeout);
  const auto source = s3_client::Bucket::open(env, run->source, s3_client::ClientOptions()).value();
  remote::Progress progress(env.clock(), false);
  importer::Job job{cluster, *source, progress, {.bucket = "copy", .deletes = true}};
  Status status = co_await cluster.session.connect(cluster.timeout);
  if (status.ok()) status = co_await importer::prepare_bucket(job);
  if (status.ok()) status = co_await importer::copy_objects(job);
  co_await cluster.session.stop();
  CO_RETURN_IF_ERROR(status);
  co_return job.totals;
}

Task<void> import_repeatedly(Env& env, const ImportRun* run) {
  for (Status slept; slept.ok(); slept = co_await sleep_for(env, milliseconds(500)))
    (void)(co_await import_once(env, run)).ok();
}

Task<void> change_import_source(Random& random, s3_client::Bucket& bucket, ImportRun& run) {
  static const std::vector<std::string> keys = {"a", "a/b", "a/b/c", "a-b", "d//e", "f"};
  const std::string& key = keys[random.below(keys.size())];
  s3_client::Request request = bucket.for_object(random.chance(0.7) ? "PUT" : "DELETE", key);
  if (request.method == "PUT") {
    request.set_body(std::string(random.chance(0.1) ? 70'000 : 0, 'x') + random.id().hex());
  } else if (random.chance(0.5) && !run.acknowledged.empty()) {
    const auto& victim = run.acknowledged[random.below(run.acknowledged.size())];
    request = bucket.for_object("DELETE", victim.first);
    request.query.push_back({"versionId", victim.second});
  }
  const Result<http::Response> response = co_await bucket.client().send(request);
  if (response.ok() && request.method == "PUT")
    run.acknowledged.emplace_back(key, response->header("x-amz-version-id"));
}

Task<Result<std::string>> history_of_bucket(Env& env, s3_client::Location location, std::string name) {
  location.bucket = std::move(name);
  const auto bucket = s3_client::Bucket::open(env, location, s3_client::ClientOptions()).value();
  CO_ASSIGN_OR_RETURN(const s3_client::Listing listing, co_await bucket->list_versions("", "", ""));
  std::string history;
  for (const s3_client::ListedObject& each : listing.objects) {
    history += "\n" + each.key + " " + each.version + " " + each.etag + (each.latest ? " latest " : " ");
    if (each.delete_marker) continue;
    s3_client::Request request = bucket->for_object("GET", each.key);
    request.query.push_back({"versionId", each.version});
    CO_ASSIGN_OR_RETURN(const http::Response response, co_await bucket->client().send(request));
    history += std::to_string(xxh3(as_bytes(response.text)));
  }
  co_return history;
}

Task<Status> change_and_compare(Env& env, Address served, FullClient& admin, EventReceiver& events, ImportRun& run) {
  S3Client s3(env, served, run.key);
  CO_RETURN_IF_ERROR(co_await admin.session.connect(features::kActorTimeout));
  CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "", ""));
  CO_RETURN_IF_ERROR(co_await s3.store("/bucket/a", "the null version"));
  CO_RETURN_IF_ERROR(co_await s3.enable_versions("/bucket"));
  CO_RETURN_IF_ERROR(co_await events.subscribe(admin.session, served.host, "/bucket"));
  run.source = {"http://" + served.to_string(),
                "bucket",
                "",
                {run.key.id(), node::s3_secret_of(run.records.keys.at(run.key.id()))}};
  const auto bucket = s3_client::Bucket::open(env, run.source, s3_client::ClientOptions()).value();
  while (!run.over) {
    co_await change_import_source(env.random(), *bucket, run);
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
  for (const auto& [key, version] : run.acknowledged)
    CO_RETURN_IF_ERROR(co_await events.expect_stored("/bucket/" + key, version));
  // Requests of the killed import, and those that the client has given up, run out.
  CO_RETURN_IF_ERROR(co_await sleep_for(env, features::kActorTimeout));
  for (const bool repeated : {false, true}) {
    CO_ASSIGN_OR_RETURN(const importer::Totals totals, co_await import_once(env, &run));
    if (totals.problems.count > 0) co_return features::violation(totals.problems.listed.front().second);
    if (repeated && totals.copied + totals.removed > 0) co_return features::violation("a repeated import finds work");
  }
  CO_ASSIGN_OR_RETURN(const std::string theirs, co_await history_of_bucket(env, run.source, "bucket"));
  CO_ASSIGN_OR_RETURN(const std::string ours, co_await history_of_bucket(env, run.source, "copy"));
  co_return theirs == ours ? Status() : features::violation("the source has" + theirs + "\nbut the copy has" + ours);
}

Task<void> serve_import_source(Env& env, std::string host, ImportRun* run) {
  FullClient admin(env, run->plan, run->key);
  features::SimulatedGateway gateway(env, session_options(run->plan, run->key), run->records, admin);
  EventReceiver events(env);
  const Address served = gateway.listen(host).value();
  const Status status = co_await change_and_compare(env, served, admin, events, *run);
  co_await events.stop();
  co_await gateway.stop();
  co_await admin.session.stop();
  run->ended = status;
}

void s3_import(Run& run) {
  World& world = run.make_world(WorldOptions());
  ImportRun state;
  state.key = start_cluster(world, state.plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));
  node::Node& first = *world.machine(1).as<FullNode>().node();
  state.records.keys[state.key.id()] =
      world.run(world.machine(1), [&](Env&) { return first.find_access_key(state.key.id()); }).value();
  KilledAtEnd killed(world);
  Machine& source = world.add_machine("source");
  source.start(program(serve_import_source, source.host(), &state));
  world.run_until([&] { return !state.acknowledged.empty() || state.ended; });
  if (state.ended) return world.violation(FailureKind::liveness, state.ended->error().to_string());
  Machine& importing = world.add_machine("import");
  importing.start(program(import_repeatedly, &state));
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= state.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  faults.disk_full = 0;
  run.inject_faults(faults);
  Dice dice = world.dice("kills of the import");
  for (int kills = 0; kills < 40; ++kills) {
    world.run_for(dice.between(Duration(0), seconds(1)));
    if (importing.running()) importing.restart();
  }
  run.stop_faults();
  world.run_until([&] { return state.acknowledged.size() >= 30; }, seconds(120));
  state.over = true;
  importing.power_cut();
  cut_power_and_restart(world, state.plan);
  run.expect(world.run_until([&] { return state.ended.has_value(); }, seconds(600)), FailureKind::liveness,
             "the client is stuck");
  if (state.ended && !state.ended->ok()) world.violation(FailureKind::safety, state.ended->error().to_string());
  run.measure("versions", state.acknowledged.size());
}

const Registration s3_import_registration("s3-import", "an import and a webhook follow a bucket while nodes fail",
                                          s3_import);

}  // namespace

}  // namespace vnetfs::sim
