// A tenant sends the most expensive requests that it can think of. They may be refused, but none may hold an event loop
// or take memory beyond a budget, or make the requests of another tenant fail.
#include "node/client/remote/remote_quotas.h"
#include "node/model/protocol/lookup_messages.h"
#include "tests/scenarios/features_library.h"
#include "tests/scenarios/s3_bucket.h"
#include "tests/scenarios/work_budget.h"
#include "tests/support/repetitions.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kExpensiveTimeout = seconds(600);
const std::string kHostileBucket = "/tenants/hostile/bucket";

std::string hostile_policy(const std::string& effect, const std::string& resources) {
  return with_repetitions(R"({"Statement":{"Action":"*","Principal":{"AWS":"arn:aws:iam:::root"},"Effect":")" + effect +
                          R"(","Resource":[)" + resources + "]}}");
}

class ExpensiveInput {
 public:
  ExpensiveInput(Env& env, Run& run, const ClusterPlan& plan, const node::AccessKeyText& key)
      : env_(env), run_(run), plan_(plan), dice_(run.world().dice("input")), admin_(env, plan, key) {}

  Task<Status> create_tenants() {
    CO_RETURN_IF_ERROR(co_await admin_.session.connect(kActorTimeout));
    CO_RETURN_IF_ERROR(co_await create_tenant("modest", victim_));
    CO_ASSIGN_OR_RETURN(attackers_key, co_await create_tenant("hostile", attacker_));
    gateway_.emplace(env_, session_options(plan_, attackers_key), records, admin_);
    s3_.emplace(env_, gateway_->listen(run_.world().find_machine("clients")->host()).value(), attackers_key);
    co_return Status();
  }
  Task<void> stop() {
    if (gateway_) co_await gateway_->stop();
    if (attacker_) co_await attacker_->client().session.stop();
    if (victim_) co_await victim_->client().session.stop();
    co_await admin_.session.stop();
  }

  Task<Status> policies();
  Task<Status> patterns();
  Task<Status> documents();
  Task<Status> links();
  Task<Status> deep_tree();
  Task<Status> versions_and_parts();
  Task<Status> serve_victim();

  node::AccessKeyText attackers_key;
  KeyRecords records;

 private:
  node::RemoteNamespace& names() { return attacker_->client().names; }
  Task<Status> make_directories(std::string path) {
    return node::without_response(names().make_directory(path, true, node::Attributes(), kExpensiveTimeout));
  }
  Task<Result<node::AccessKeyText>> create_tenant(std::string name, std::optional<LibraryActor>& actor);
  Task<Status> set_policy(std::string text);

  Env& env_;
  Run& run_;
  const ClusterPlan plan_;
  Dice dice_;
  FullClient admin_;
  std::optional<LibraryActor> attacker_, victim_;
  std::optional<SimulatedGateway> gateway_;
  std::optional<S3Client> s3_;
};

Task<Result<node::AccessKeyText>> ExpensiveInput::create_tenant(std::string name, std::optional<LibraryActor>& actor) {
  const net::ChangeAccountRequest tenant{net::AccountKind::tenant, net::AccountAction::create, name};
  net::ChangeAccountRequest user{net::AccountKind::user, net::AccountAction::create, name + "/" + std::string(56, 'u')};
  user.change.groups.emplace(1, name + "/admins");
  const net::CreateKeyRequest request{.user = user.name};
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await admin_.session.ask<net::ChangeAccount>(tenant, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await admin_.session.ask<net::ChangeAccount>(user, kActorTimeout));
  CO_ASSIGN_OR_RETURN(const auto made, co_await admin_.session.ask<net::CreateKey>(request, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await admin_.names.make_directory("/tenants/" + name + "/bucket", true, usual, kActorTimeout));
  const node::AccessKeyText key = *node::AccessKeyText::parse(made.key);
  actor.emplace(env_, plan_, Key::tenant, key);
  CO_RETURN_IF_ERROR(co_await actor->client().session.connect(kActorTimeout));
  co_return key;
}

Task<Status> ExpensiveInput::set_policy(std::string text) {
  CO_ASSIGN_OR_RETURN(const node::Inode bucket, co_await admin_.names.stat(kHostileBucket, false, kActorTimeout));
  const net::ChangeBucketAccessRequest request{kHostileBucket, bucket.id, std::move(text)};
  CO_RETURN_IF_ERROR(co_await attacker_->client().session.ask<net::ChangeBucketAccess>(request, kExpensiveTimeout));
  co_return Status();
}

// As its backup does.
Task<Status> ExpensiveInput::serve_victim() {
  const net::ListPoliciesRequest all;
  CO_RETURN_IF_ERROR(co_await victim_->store("/tenants/modest/bucket/file", "text"));
  CO_RETURN_IF_ERROR(co_await node::list_quotas(victim_->client().files, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await victim_->client().session.ask<net::ListPolicies>(all, kActorTimeout));
  co_return Status();
}

// From the largest size down to those that are accepted.
Task<Status> ExpensiveInput::policies() {
  for (std::uint64_t size = 1300 + dice_.below(100); size > 0; size /= 2) {
    const std::string resources = "\"arn:aws:s3:::bucket/(" + std::to_string(size) +
                                  "|${aws:userid})/*\",\"arn:aws:s3:::bucket/*(" + std::to_string(size / 20) +
                                  "|${aws:userid})x\"";
    const Status set = co_await set_policy(hostile_policy("Allow", resources));
    if (!set.is(Code::invalid_argument) || size == 1) CO_RETURN_IF_ERROR(set);
  }
  co_return co_await set_policy("");
}

// The slowest pattern is matched with each path of a wide directory.
Task<Status> ExpensiveInput::patterns() {
  const std::string directory = kHostileBucket + with_repetitions("/wide(7|/(250|a))");
  CO_RETURN_IF_ERROR(co_await make_directories(directory));
  for (std::uint64_t left = 130 + dice_.below(20); left > 0; --left)
    CO_RETURN_IF_ERROR(co_await attacker_->store(directory + "/" + std::to_string(left), "x"));
  CO_RETURN_IF_ERROR(co_await set_policy(hostile_policy("Deny", "\"arn:aws:s3:::bucket/wide/*(900|?)!\"")));
  net::ListTreeRequest request{.path = directory};
  request.query.content = true;
  CO_RETURN_IF_ERROR(co_await attacker_->client().session.ask<net::ListTree>(request, kExpensiveTimeout));
  CO_RETURN_IF_ERROR(co_await set_policy(""));
  CO_RETURN_IF_ERROR(co_await names().remove_tree(kHostileBucket + "/wide", kExpensiveTimeout));
  co_return Status();
}

Task<Status> ExpensiveInput::documents() {
  static constexpr const char* kDocuments[][3] = {
      {"POST", "?delete", "<Delete>(800000|<a/>x)</Delete>"},
      {"POST", "?delete", "<Delete>(1300000|<a>)"},
      {"POST", "?delete", "<Delete (800000|a='' )/>"},
      {"PUT", "?cors",
       "<CORSConfiguration><CORSRule>(3|<(255|n)>)(15000|<a/>)(3|</(255|n)>)</CORSRule></CORSConfiguration>"},
      {"PUT", "?policy", "[(6800|{},){}]"}};
  for (const auto& each : kDocuments) {
    const auto answer = co_await s3_->ask(each[0], each[1], with_repetitions(each[2]));
    if (!answer.is(Code::invalid_argument)) co_return violation(std::string("not refused as malformed: ") + each[2]);
  }
  co_return Status();
}

// A loop of links, each of which goes down and up many times.
Task<Status> ExpensiveInput::links() {
  const std::string directory = kHostileBucket + with_repetitions("(100|/l)");
  CO_RETURN_IF_ERROR(co_await make_directories(directory + "/d"));
  CO_RETURN_IF_ERROR(co_await attacker_->make_symlink(with_repetitions("(200|d/../)loop"), directory + "/loop"));
  const auto found = co_await names().stat(directory + "/loop", true, kExpensiveTimeout);
  co_return found.ok() ? violation("a loop of links has an end") : Status();
}

// Renames move a directory with a quota far below the longest path.
Task<Status> ExpensiveInput::deep_tree() {
  const std::string deep = kHostileBucket + "/deep", top = kHostileBucket + "/top";
  const std::string chain = top + with_repetitions("(15|/(250|n))");
  CO_RETURN_IF_ERROR(co_await make_directories(deep + "/limited"));
  CO_RETURN_IF_ERROR(co_await node::set_quota(names(), deep + "/limited", kMiB, 100, kActorTimeout));
  for (int levels = run_.seed() % 100 == 0 ? 10'100 : 800; levels > 0; levels -= 16) {
    CO_RETURN_IF_ERROR(co_await make_directories(chain));
    CO_RETURN_IF_ERROR(co_await attacker_->rename(deep, chain + "/below"));
    CO_RETURN_IF_ERROR(co_await attacker_->rename(top, deep));
  }
  CO_RETURN_IF_ERROR(co_await serve_victim());
  CO_RETURN_IF_ERROR(co_await s3_->ask("GET", "?list-type=2", ""));
  CO_RETURN_IF_ERROR(co_await names().remove_tree(deep, kExpensiveTimeout));
  co_return Status();
}

Task<Status> ExpensiveInput::versions_and_parts() {
  CO_RETURN_IF_ERROR(co_await s3_->enable_versions("/bucket"));
  CO_ASSIGN_OR_RETURN(std::string upload, co_await s3_->ask("POST", "/parts?uploads", ""));
  upload.erase(upload.find("</UploadId>"));
  upload = "/parts?uploadId=" + upload.substr(upload.rfind('>') + 1);
  for (int number = run_.seed() % 100 == 50 ? 10'000 : 100; number > 0; --number) {
    CO_RETURN_IF_ERROR(co_await s3_->ask("PUT", "/key", "x"));
    CO_RETURN_IF_ERROR(co_await s3_->ask("PUT", upload + "&partNumber=" + std::to_string(number), "x"));
  }
  CO_RETURN_IF_ERROR(co_await s3_->ask("GET", "?versions&prefix=key", ""));
  CO_RETURN_IF_ERROR(co_await s3_->ask("GET", upload, ""));
  const std::string parts = with_repetitions(
      "<CompleteMultipartUpload>(10000|<Part><PartNumber>#</PartNumber><ETag>e</ETag></Part>)</"
      "CompleteMultipartUpload>");
  const auto completed = co_await s3_->ask("POST", upload, parts);
  if (!completed.is(Code::invalid_argument)) CO_RETURN_IF_ERROR(completed);
  CO_RETURN_IF_ERROR(co_await s3_->ask("DELETE", upload, ""));
  const std::string keys = with_repetitions("<Delete>(200|<Object><Key>key</Key></Object>)</Delete>");
  CO_RETURN_IF_ERROR(co_await s3_->ask("POST", "?delete", keys));
  co_return Status();
}

Task<void> send_expensive_input(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText key, WorkBudget* budget,
                                ExpensiveInput** shared) {
  static constexpr std::pair<const char*, Task<Status> (ExpensiveInput::*)()> kAttacks[] = {
      {"policies", &ExpensiveInput::policies},   {"patterns", &ExpensiveInput::patterns},
      {"documents", &ExpensiveInput::documents}, {"links", &ExpensiveInput::links},
      {"deep tree", &ExpensiveInput::deep_tree}, {"versions and parts", &ExpensiveInput::versions_and_parts}};
  ExpensiveInput input(env, *run, plan, key);
  Status status = co_await input.create_tenants();
  *shared = &input;
  while (status.ok() && input.records.keys.empty()) status = co_await sleep_for(env, seconds(1));
  for (const auto& attack : kAttacks) {
    if (!status.ok()) break;
    budget->begin(attack.first, run->seed() % 50 == 0 ? 512 << 20 : 0);
    status = co_await std::invoke(attack.second, input);
    if (status.ok()) status = co_await input.serve_victim();
    if (!status.ok()) status = std::move(status).error().with_context(attack.first);
    budget->end();
  }
  if (!status.ok() && !status.is(Code::cancelled)) run->expect(false, FailureKind::safety, status.error().to_string());
  co_await input.stop();
  *shared = nullptr;
}

void expensive_input(Run& run) {
  WorldOptions options;
  options.network.window = 4 * kMiB;
  options.network.read_splits = 0;
  World& world = run.make_world(options);
  const ClusterPlan plan{.nodes = 1, .partitions = 4};
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  ExpensiveInput* input = nullptr;
  WorkBudget budget(run);
  KilledAtEnd killed(world);
  world.add_machine("clients").start(program(send_expensive_input, &run, plan, key, &budget, &input));
  if (!world.run_until([&] { return input != nullptr; }) || world.failure() != FailureKind::none) return;
  const std::string id = input->attackers_key.id();
  Machine& server = world.machine(1);
  input->records.keys[id] = *world.run(server, [&](Env&) { return server.as<FullNode>().node()->find_access_key(id); });
  run.expect(world.run_until([&] { return input == nullptr; }), FailureKind::liveness, "the attacks do not end");
}

const Registration expensive_input_registration("expensive-input",
                                                "no request holds the event loop or takes memory beyond a budget",
                                                expensive_input);

}  // namespace

}  // namespace vnetfs::sim::features
