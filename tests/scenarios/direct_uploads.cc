// Files of one chunk are committed without an upload record. Whatever happens between the receipts and the commit, a
// file must have a content that was stored, and the last one that was acknowledged or a later one. A member pauses with
// a planned commit while the only holder is evicted; a client pauses until its copies are collected as orphans; all
// nodes lose power at the moment of a response; and the policy changes behind a client's back.
#include "node/model/protocol/kill_points.h"
#include "tests/scenarios/damage_steps.h"
#include "tests/scenarios/kill_point_env.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class DirectUploads {
 public:
  explicit DirectUploads(Run& run) : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("direct")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(10), kPatience = std::chrono::minutes(30);
  static constexpr const char* kPath = "/files/photo";

  Task<Status> set_policy(node::ClientParts& client);
  Task<Status> store(node::ClientParts& client, std::size_t size, Duration timeout);
  Task<Status> store_small(node::ClientParts& client) { return store(client, 100, kTimeout); }
  Task<Status> store_chunk(node::ClientParts& client) {
    return store(client, dice_.between(kInlineMax + 1, 2 * node::kCodedBytesMin), kTimeout);
  }
  Task<Status> store_and_lose_power(node::ClientParts& client);
  Task<Status> store_with_two_policies(node::ClientParts& client);
  Task<Status> check_file(node::ClientParts& client);
  Task<Status> evict_holder(node::ClientParts& client);
  Task<Status> remove_all(node::ClientParts& client) { return remove_all_chunks(client, "/files", kTimeout); }
  // A client that waits for long, and passes the kill points of `point`.
  Task<void> store_patiently(Env& env, std::shared_ptr<ArmedPoint> point);
  Machine& start_patient_client(std::shared_ptr<ArmedPoint> point);

  bool pause_member_during_eviction();
  bool pause_client();
  bool cut_power();
  bool use_policy(std::uint8_t replicas, std::uint8_t replicas_min, bool coded);
  bool expect_file(const std::string& after);

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.nodes = 5, .partitions = 4, .reclaim_grace = seconds(20), .rereplicate_after = seconds(30)};
  ClientSteps<DirectUploads> client_{run_, world_, *this, plan_, kTimeout};
  std::map<const Env*, std::shared_ptr<ArmedPoint>> points_;  // of the nodes
  node::FilePolicy policy_;
  std::set<Id> possible_;  // the hashes of the contents that the file may have
  std::optional<NodeId> holder_;
  bool patient_client_ended_ = false;
};

Task<Status> DirectUploads::set_policy(node::ClientParts& client) {
  const node::Attributes usual;
  node::AttributeChange change;
  change.policy = policy_;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/files", true, usual, kTimeout));
  co_return co_await node::without_response(client.names.set("/files", false, change, kTimeout));
}

Task<Status> DirectUploads::store(node::ClientParts& client, std::size_t size, Duration timeout) {
  ByteVector content(size);
  dice_.fill(content);
  node::Storer storer(client.env, client.files, client.holders);
  node::MemorySource source(content);
  node::StoreOptions options;
  options.change = client.names.change(timeout);
  possible_.insert(sha256(content));
  CO_RETURN_IF_ERROR(co_await storer.store(kPath, source, options));
  possible_.clear();
  possible_.insert(sha256(content));
  co_return Status();
}

Task<Status> DirectUploads::store_and_lose_power(node::ClientParts& client) {
  CO_RETURN_IF_ERROR(co_await store_chunk(client));
  world_.after(Duration(0), [this] {
    for (const std::size_t number : plan_.contacts) world_.machine(number).power_cut();
  });
  co_return Status();
}

// The client remembers the first policy.
Task<Status> DirectUploads::store_with_two_policies(node::ClientParts& client) {
  for (policy_.replicas = 2; policy_.replicas <= 3; ++policy_.replicas) {
    policy_.chunks.compression = policy_.replicas == 2 ? chunker::Compression::lz4 : chunker::Compression::none;
    CO_RETURN_IF_ERROR(co_await set_policy(client));
    // Nodes that have not made the change may use the settings that they know for a moment.
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, 2 * node::kSettingsKnownFor));
    const ByteVector zeros(2 * kInlineMax, policy_.replicas);
    node::MemorySource source(zeros);
    node::Storer storer(client.env, client.files, client.holders);
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await storer.store("/files/other", source, node::StoreOptions()));
    const bool compressed = chunker::decode_extent(file.manifest->records.front())->compressed;
    if (compressed != (policy_.replicas == 2)) co_return Error(Code::failed, "a file has an earlier policy");
  }
  co_return Status();
}

Task<Status> DirectUploads::check_file(node::ClientParts& client) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kTimeout;
  CO_RETURN_IF_ERROR(co_await fetcher.fetch(kPath, sink, options));
  co_return possible_.contains(sha256(sink.take())) ? Status() : Error(Code::failed, "it has a wrong content");
}

// Only one node has a chunk.
Task<Status> DirectUploads::evict_holder(node::ClientParts& client) {
  if (!holder_) {
    CO_ASSIGN_OR_RETURN(const auto reports, co_await client.session.report(net::status::kNodes, kTimeout));
    const auto holder = std::ranges::find(reports.nodes, 1u, &net::NodeReport::chunks);
    if (holder == reports.nodes.end()) co_return Status();  // it is the one that pauses
    holder_ = holder->id;
  }
  net::SetMembershipStateRequest request;
  request.ids.push_back(*holder_);
  request.state = net::MembershipState::draining;
  // It may be evicted already.
  (void)(co_await client.session.ask<net::SetMembershipState>(request, kTimeout)).ok();
  request.state = net::MembershipState::evicted;
  co_return co_await node::without_response(client.session.ask<net::SetMembershipState>(request, kTimeout));
}

Task<void> DirectUploads::store_patiently(Env& env, std::shared_ptr<ArmedPoint> point) {
  KillPointEnv watched(env, std::move(point));
  const auto client = std::make_unique<node::ClientParts>(watched, session_options(plan_, client_.key), kTimeout);
  const Status connected = co_await client->session.connect(kPatience);
  if (connected.ok()) (void)(co_await store(*client, 2 * kInlineMax, kPatience)).ok();
  co_await client->session.stop();
  patient_client_ended_ = true;
}

Machine& DirectUploads::start_patient_client(std::shared_ptr<ArmedPoint> point) {
  patient_client_ended_ = false;
  Machine& machine = world_.add_machine();
  machine.start(program([this, point](Env& env) { return store_patiently(env, point); }));
  return machine;
}

bool DirectUploads::use_policy(std::uint8_t replicas, std::uint8_t replicas_min, bool coded) {
  policy_ = {.replicas = replicas, .replicas_min = replicas_min};
  if (coded) policy_.chunks.code = {2, 1};
  if (!client_.eventually(&DirectUploads::set_policy, FailureKind::liveness, "setting the policy")) return false;
  world_.run_for(2 * node::kSettingsKnownFor);
  return true;
}

bool DirectUploads::expect_file(const std::string& after) {
  return client_.eventually(&DirectUploads::check_file, FailureKind::safety, "the file is lost after " + after);
}

bool DirectUploads::pause_member_during_eviction() {
  if (!use_policy(1, 1, false) || !client_.eventually(&DirectUploads::store_small, FailureKind::liveness, "storing"))
    return false;
  Machine* paused = nullptr;
  for (const std::size_t number : plan_.contacts) {
    ArmedPoint& point = *points_.at(&world_.machine(number).env());
    point.armed = node::kill_points::kAddingCopies;
    point.instead = [this, number, &paused] { (paused = &world_.machine(number))->pause(); };
  }
  Machine& client = start_patient_client(std::make_shared<ArmedPoint>());
  const bool reached = world_.run_until([&paused] { return paused != nullptr; }, seconds(100));
  for (auto& [env, point] : points_) *point = ArmedPoint();
  if (!run_.expect(reached, FailureKind::liveness, "no member has planned a commit")) return false;
  client.power_cut();
  world_.run_for(seconds(10));
  if (!client_.eventually(&DirectUploads::evict_holder, FailureKind::liveness, "evicting the holder")) return false;
  for (const std::size_t number : std::set(plan_.contacts)) {
    Machine& machine = world_.machine(number);
    if (machine.running() && machine.as<FullNode>().node()->id() != holder_) continue;
    machine.keep_running(std::chrono::hours(10));
    machine.kill();
    plan_.contacts.erase(number);
  }
  run_.measure("evictions", holder_ ? 1 : 0);
  paused->resume();
  world_.run_for(seconds(10));
  return expect_file("an eviction");
}

bool DirectUploads::pause_client() {
  if (!use_policy(3, 2, false)) return false;
  const auto point = std::make_shared<ArmedPoint>(std::string(node::kill_points::kClientUploaded));
  Machine& client = start_patient_client(point);
  // It pauses only after it has sent the commit.
  point->instead = [&client] {
    client.faults().link_down = true;
    client.pause();
  };
  if (!run_.expect(world_.run_until([&point] { return point->reached; }, seconds(100)), FailureKind::liveness,
                   "the client has not sent its chunk"))
    return false;
  world_.run_for(dice_.between(seconds(20), seconds(280)));
  client.faults().link_down = false;
  client.resume();
  const bool ended = world_.run_until([this] { return patient_client_ended_; }, seconds(100));
  return run_.expect(ended, FailureKind::liveness, "the client hangs after its pause") && expect_file("a pause");
}

bool DirectUploads::cut_power() {
  const auto replicas = static_cast<std::uint8_t>(dice_.between(1, 3));
  if (!use_policy(replicas, replicas, dice_.one_in(3)) ||
      !client_.eventually(&DirectUploads::store_and_lose_power, FailureKind::liveness, "storing"))
    return false;
  world_.run_for(seconds(1));
  for (const std::size_t number : plan_.contacts)
    if (!world_.machine(number).running()) world_.machine(number).start();
  return expect_file("a power cut");
}

void DirectUploads::run() {
  plan_.encrypted = encrypts_nodes(world_);
  plan_.wrap = [this](Env& env) {
    return std::make_unique<KillPointEnv>(env, points_[&env] = std::make_shared<ArmedPoint>());
  };
  for (std::size_t number = 1; number <= plan_.nodes; ++number) plan_.contacts.insert(number);
  const KilledAtEnd killed(world_);
  client_.key = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none) return;
  world_.run_for(seconds(15));
  if (!pause_member_during_eviction() || !pause_client() || !cut_power() || !cut_power()) return;
  if (!use_policy(2, 2, false)) return;
  if (client_.eventually(&DirectUploads::store_with_two_policies, FailureKind::safety, "changing the policy"))
    client_.eventually(&DirectUploads::remove_all, FailureKind::liveness, "space does not return");
}

void direct_uploads(Run& run) { DirectUploads(run).run(); }

const Registration direct_uploads_registration("direct-uploads", "no commit names copies that are gone or not durable",
                                               direct_uploads);

}  // namespace

}  // namespace vnetfs::sim
