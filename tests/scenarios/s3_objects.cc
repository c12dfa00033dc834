// The code with which gateways store and delete the objects of S3, on a cluster of complete nodes.
// s3-exclusive-create: 50 clients race with "If-None-Match: *" through different nodes while nodes die. One wins,
// also while a directory with the name of the object comes and goes.
// s3-versions: gateways add and remove versions of the same keys, and are killed between their steps. No version that
// was acknowledged is lost, and none returns that was removed.
// In both, half of the objects are encrypted with a client's key (SSE-C).
#include <map>
#include <set>

#include "node/gateway/objects/object_writer.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

using gateway::Versioning;

constexpr std::size_t kS3Nodes = 3, kRacingGateways = 5, kRacersInGateway = 10, kRaces = 6, kVersionGateways = 3;
// In the first races no directory takes the name.
constexpr std::size_t kPlainRaces = 2, kStirRounds = 12;
constexpr Duration kS3Timeout = seconds(10), kBetweenRaces = seconds(2);
// The first one has its escaped path, since "a" is a directory. A directory "c" comes and goes.
const std::array<std::string, 3> kVersionedKeys = {"a", "a/b", "c"};

struct S3Gateway {
  S3Gateway(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key)
      : client(env, session_options(plan, key), kS3Timeout), memory(env.loop(), kGiB) {}

  // Keys that begin with "plain" are in a bucket without versions.
  static gateway::KeyPaths paths(const std::string& key) {
    return *gateway::paths_of(key.starts_with("plain") ? "plain" : "bucket", key);
  }

  // Returns the id of the version.
  Task<Result<std::string>> put(std::string key, std::string content, std::string none_match) {
    gateway::ObjectConditions conditions;
    conditions.none_match = std::move(none_match);
    gateway::ObjectTarget target(client, paths(key), std::move(conditions));
    gateway::ObjectWriter writer(client, memory, [] { return gateway::ContentLabels(); });
    writer.use_target(target);
    Random& random = client.env.random();
    if (random.next() % 2 == 0) writer.use_cipher(gateway::ObjectCipher::create(SecretKey(), random));
    node::MemorySource source(as_bytes(content));
    CO_RETURN_IF_ERROR(co_await writer.store(target.path(), source, gateway::object_options(client, content.size())));
    co_return target.version_id();
  }
  Task<Result<std::string>> content_at(std::string path) {
    node::MemorySink sink;
    node::Fetcher fetcher(client.env, client.files, client.holders);
    node::FetchOptions options;
    options.accept_ciphertext = true;
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await fetcher.fetch(std::move(path), sink, options));
    const ByteVector stored = sink.take();
    const auto layout = gateway::encrypted_layout_of(file);
    if (!layout) co_return std::string(as_text(stored));
    const auto cipher = gateway::ObjectCipher::open(SecretKey(), *layout);
    if (!cipher) co_return Error(Code::damaged, "an object does not accept its key");
    gateway::RangeDecryptor decryptor(*cipher, {0, layout->size()});
    CO_ASSIGN_OR_RETURN(const ByteView plain, decryptor.add(stored));
    co_return std::string(as_text(plain));
  }

  node::ClientParts client;
  gateway::SharedLimit memory;
};

Task<Status> make_s3_bucket(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  S3Gateway gateway(env, plan, key);
  Status status = co_await gateway.client.session.connect(seconds(30));
  auto made = co_await gateway.client.names.make_directory("/bucket/a", true, node::Attributes(), seconds(30));
  if (made.ok()) made = co_await gateway.client.names.make_directory("/plain", true, node::Attributes(), seconds(30));
  node::AttributeChange versioned;
  versioned.settings = node::SettingsChange::of({.versioning = Versioning::enabled});
  if (made.ok()) made = co_await gateway.client.names.set("/bucket", false, versioned, seconds(30));
  co_await gateway.client.session.stop();
  if (!made.ok()) co_return made.error();
  co_return status;
}

// Starts the nodes, and creates the bucket.
std::optional<node::AccessKeyText> start_s3_cluster(Run& run, World& world, const ClusterPlan& plan) {
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return std::nullopt;
  world.run_for(seconds(5));
  const Status made = world.run(world.add_machine("creator"), make_s3_bucket, plan, key);
  return run.expect(made.ok(), FailureKind::liveness, "cannot create the bucket") ? std::optional(key) : std::nullopt;
}

void expect_s3_audit(Run& run, const Result<std::string>& trouble) {
  if (!run.expect(trouble.ok(), FailureKind::liveness, trouble.ok() ? "" : trouble.error().to_string())) return;
  run.expect(trouble->empty(), FailureKind::safety, *trouble);
}

struct CreationRaces {
  struct Race {
    std::set<std::string> winners, uncertain;  // contents
    std::size_t answered = 0;
  };
  std::array<Race, kRaces> races;
  std::size_t announced = 0, begun = 0;

  static std::string key_of(std::size_t race) {
    return (race % 2 == 0 ? "plain-" : "race-") + std::to_string(race) + "/lock";
  }
};

// Asks until it is told whether it has won.
Task<void> race_to_create(S3Gateway& gateway, CreationRaces& all, std::size_t number, std::string content) {
  CreationRaces::Race& race = all.races[number];
  while (true) {
    auto stored = co_await gateway.put(CreationRaces::key_of(number), content, "*");
    if (stored.ok()) race.winners.insert(content);
    if (stored.ok() || stored.is(Code::precondition_failed) || stored.is(Code::exists)) break;
    if (stored.is(Code::outcome_unknown)) race.uncertain.insert(content);
    Status slept = co_await sleep_for(gateway.client.env, milliseconds(500));
    if (!slept.ok()) co_return;
  }
  ++race.answered;
}

Task<void> run_racers(Env& env, ClusterPlan plan, node::AccessKeyText key, std::size_t number, CreationRaces* all) {
  S3Gateway gateway(env, plan, key);
  TaskGroup racers(env.loop());
  Status status = co_await gateway.client.session.connect(seconds(30));
  for (std::size_t next = 0; next < kRaces && status.ok();) {
    status = co_await sleep_for(env, milliseconds(2));
    if (next == all->begun) continue;
    for (std::size_t i = 0; i < kRacersInGateway; ++i)
      racers.spawn(race_to_create(gateway, *all, next, std::to_string(number) + "-" + std::to_string(i)));
    ++next;
  }
  co_await racers.join();
  co_await gateway.client.session.stop();
}

// Stores and deletes an object below the key, so that the object with the key changes its path.
Task<void> stir_directory(S3Gateway& gateway, std::string key) {
  const std::string below = key + "/below";
  gateway::ObjectVersions versions(gateway.client, S3Gateway::paths(below));
  (void)(co_await gateway.put(below, "below", std::string())).ok();
  while (true) {
    const auto place = co_await locate_object(gateway.client, versions.paths(), gateway::SymbolicLinks::refuse);
    if (!place.ok() || !place->file) break;
    const auto removed =
        co_await versions.remove_version(gateway::version_id_of(place->file->inode), gateway::ObjectConditions());
    if (!removed.ok()) break;
  }
}

Task<void> stir_directories(Env& env, ClusterPlan plan, node::AccessKeyText key, const CreationRaces* all) {
  S3Gateway gateway(env, plan, key);
  Status status = co_await gateway.client.session.connect(seconds(30));
  for (std::size_t next = 0; next < kRaces && status.ok();) {
    status = co_await sleep_for(env, milliseconds(2));
    if (next == all->announced) continue;
    for (std::size_t round = 0; round < kStirRounds && next >= kPlainRaces; ++round)
      co_await stir_directory(gateway, CreationRaces::key_of(next));
    ++next;
  }
  co_await gateway.client.session.stop();
}

Task<Result<std::string>> check_races(S3Gateway& gateway, const CreationRaces& all) {
  CO_RETURN_IF_ERROR(co_await gateway.client.session.connect(seconds(30)));
  for (std::size_t number = 0; number < kRaces; ++number) {
    const CreationRaces::Race& race = all.races[number];
    const std::string key = CreationRaces::key_of(number);
    if (race.winners.size() > 1) co_return std::to_string(race.winners.size()) + " clients have created " + key;
    const gateway::KeyPaths paths = S3Gateway::paths(key);
    CO_ASSIGN_OR_RETURN(const auto place,
                        co_await locate_object(gateway.client, paths, gateway::SymbolicLinks::refuse));
    if (!place.file) co_return key + " is lost";
    CO_ASSIGN_OR_RETURN(const std::string content, co_await gateway.content_at(place.path));
    const std::set<std::string>& possible = race.winners.empty() ? race.uncertain : race.winners;
    if (!possible.contains(content)) co_return key + " has the content of a client that was refused";
  }
  co_return std::string();
}

Task<Result<std::string>> audit_races(Env& env, ClusterPlan plan, node::AccessKeyText key, const CreationRaces* all) {
  S3Gateway gateway(env, plan, key);
  auto trouble = co_await check_races(gateway, *all);
  co_await gateway.client.session.stop();
  co_return trouble;
}

void s3_exclusive_create(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("s3-exclusive-create");
  ClusterPlan plan;
  plan.nodes = kS3Nodes;
  const auto key = start_s3_cluster(run, world, plan);
  if (!key) return;
  CreationRaces all;
  KilledAtEnd killed(world);
  for (std::size_t number = 0; number < kRacingGateways; ++number) {
    ClusterPlan through = plan;
    through.contacts = {1 + number % kS3Nodes};
    world.add_machine("gateway-" + std::to_string(number)).start(program(run_racers, through, *key, number, &all));
  }
  const CreationRaces* result = &all;
  Machine& stirrer = world.add_machine("stirrer");
  stirrer.start(program(stir_directories, plan, *key, result));
  world.run_for(seconds(1));
  for (const CreationRaces::Race& race : all.races) {
    ++all.announced;
    world.run_for(dice.between(milliseconds(10), milliseconds(100)));
    ++all.begun;
    // A node dies while the requests are in flight.
    world.run_for(dice.between(Duration(0), milliseconds(20)));
    const std::size_t victim = 1 + dice.between(0, kS3Nodes - 1);
    world.machine(victim).power_cut();
    world.run_for(dice.between(Duration(0), kBetweenRaces));
    restart_node(world, plan, victim);
    auto answered = [&] { return race.answered == kRacingGateways * kRacersInGateway && is_ready(world, victim); };
    if (!run.expect(world.run_until(answered, seconds(120)), FailureKind::liveness, "clients got no answer")) return;
    world.run_for(kBetweenRaces);
  }
  stirrer.power_cut();
  world.run_for(kS3Timeout);
  expect_s3_audit(run, world.run(world.add_machine("auditor"), audit_races, plan, *key, result));
}

// What the gateways were told about the versions of one key.
struct VersionLedger {
  struct Version {
    std::string content;  // empty for a delete marker
    std::size_t begun = 0, ended = 0;
  };
  std::map<std::string, Version> added;   // by id
  std::set<std::string> doomed, removed;  // their removal was requested; acknowledged
  std::size_t events = 0;
};
struct VersionLedgers {
  std::array<VersionLedger, kVersionedKeys.size()> keys;
  bool over = false;
};

// Changes the file by another interface, which must keep its version all the same.
Task<Status> change_as_file(node::ClientParts& client, Dice& dice, std::string path) {
  const ByteVector bytes = to_vector(as_bytes("changed"));
  node::EditRequest write;
  write.ranges.push_back({0, bytes.size()});
  write.bytes = bytes;
  const std::string outside = "/plain/" + std::to_string(dice.below(1'000'000));
  const std::array<node::FileOperation, 5> operations = {node::op::Store{bytes}, write, write, node::op::Remove(),
                                                         node::op::Link{outside}};
  return client.files.apply_for_status(std::move(path), operations[dice.below(operations.size())],
                                       client.names.change(client.timeout));
}

Task<void> change_versions(S3Gateway& gateway, Dice& dice, std::string key, VersionLedger& ledger) {
  gateway::ObjectVersions versions(gateway.client, S3Gateway::paths(key));
  VersionLedger::Version version;
  version.begun = ++ledger.events;
  std::string id;
  if (dice.one_in(3)) {
    // One of the latest, so that others become current.
    auto victim = std::ranges::find_if(
        ledger.added, [&](const auto& one) { return !ledger.removed.contains(one.first) && !dice.one_in(3); });
    if (victim == ledger.added.end()) co_return;
    ledger.doomed.insert(victim->first);
    auto removed = co_await versions.remove_version(victim->first, gateway::ObjectConditions());
    if (removed.ok()) ledger.removed.insert(victim->first);
  } else if (dice.one_in(4)) {
    (void)(co_await change_as_file(gateway.client, dice, versions.paths().natural)).ok();
  } else if (dice.one_in(3)) {
    auto deleted = co_await versions.remove_current(Versioning::enabled, gateway::ObjectConditions());
    if (deleted.ok()) id = deleted->version;
  } else {
    version.content = std::to_string(version.begun) + std::string(dice.one_in(5) ? kInlineMax : 0, '.');
    auto stored = co_await gateway.put(key, version.content, std::string());
    if (stored.ok()) id = *stored;
  }
  version.ended = ++ledger.events;
  if (!id.empty()) ledger.added[id] = std::move(version);
}

Task<void> use_versions(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, VersionLedgers* ledgers) {
  S3Gateway gateway(env, plan, key);
  Dice dice = world->dice("gateway", env.random().next());
  Status status = co_await gateway.client.session.connect(kS3Timeout);
  while (!ledgers->over && !status.is(Code::cancelled)) {
    if (dice.one_in(4)) co_await stir_directory(gateway, kVersionedKeys[2]);
    const std::size_t number = dice.one_in(2) ? 2 : dice.one_in(4) ? 1 : 0;
    co_await change_versions(gateway, dice, kVersionedKeys[number], ledgers->keys[number]);
    status = co_await sleep_for(env, dice.between(Duration(0), milliseconds(100)));
  }
  co_await gateway.client.session.stop();
}

Task<Result<std::string>> check_versions(S3Gateway& gateway, std::string key, const VersionLedger& ledger) {
  gateway::ObjectVersions versions(gateway.client, S3Gateway::paths(key));
  std::size_t earliest_end = SIZE_MAX;  // of the versions that are listed as later ones
  for (const auto& each : ledger.added) {
    const std::string& id = each.first;
    CO_ASSIGN_OR_RETURN(const auto file, co_await versions.find(id));
    if (file && ledger.removed.contains(id)) co_return "the removed version " + id + " has returned";
    if (!file && !ledger.doomed.contains(id)) co_return "the version " + id + " of " + key + " is lost";
    if (!file) continue;
    CO_ASSIGN_OR_RETURN(const std::string content, co_await gateway.content_at(file->path));
    if (content != each.second.content) co_return "the version " + id + " has the content of another one";
    if (each.second.begun > earliest_end) co_return "the version " + id + " is listed as earlier than it is";
    earliest_end = std::min(earliest_end, each.second.ended);
  }
  CO_ASSIGN_OR_RETURN(const auto latest, co_await versions.noncurrent().latest());
  CO_ASSIGN_OR_RETURN(const auto now,
                      co_await locate_object(gateway.client, versions.paths(), gateway::SymbolicLinks::refuse));
  if (latest && !now.file && !latest->label.marker) co_return key + " is deleted without a marker";
  if (latest && now.file && gateway::label_of(now.file->inode) &&
      gateway::label_of(now.file->inode)->name() >= latest->label.name())
    co_return "the current version of " + key + " is not its latest";
  // When a new version is removed, the latest of the others is current.
  CO_ASSIGN_OR_RETURN(const std::string id, co_await gateway.put(key, "last", std::string()));
  CO_ASSIGN_OR_RETURN(const auto before, co_await versions.noncurrent().latest());
  CO_RETURN_IF_ERROR(co_await versions.remove_version(id, gateway::ObjectConditions()));
  CO_ASSIGN_OR_RETURN(const auto place,
                      co_await locate_object(gateway.client, versions.paths(), gateway::SymbolicLinks::refuse));
  const std::string current = place.file ? gateway::version_id_of(place.file->inode) : "";
  if (current != (before && !before->label.marker ? before->label.id() : "")) co_return key + " has a wrong version";
  co_return std::string();
}

Task<Result<std::string>> audit_versions(Env& env, ClusterPlan plan, node::AccessKeyText key,
                                         const VersionLedgers* ledgers) {
  S3Gateway gateway(env, plan, key);
  Status connected = co_await gateway.client.session.connect(seconds(30));
  Result<std::string> trouble = std::string();
  if (!connected.ok()) trouble = connected.error();
  for (std::size_t i = 0; i < kVersionedKeys.size() && trouble.ok() && trouble->empty(); ++i)
    trouble = co_await check_versions(gateway, kVersionedKeys[i], ledgers->keys[i]);
  co_await gateway.client.session.stop();
  co_return trouble;
}

void s3_versions(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("s3-versions");
  ClusterPlan plan;
  plan.nodes = kS3Nodes;
  const auto key = start_s3_cluster(run, world, plan);
  if (!key) return;
  VersionLedgers ledgers;
  KilledAtEnd killed(world);
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= kS3Nodes; ++number) faults.machines.push_back(world.machine(number).name());
  std::vector<Machine*> gateways;
  for (std::size_t number = 0; number < kVersionGateways; ++number) {
    gateways.push_back(&world.add_machine("gateway-" + std::to_string(number)));
    gateways.back()->keep_running(milliseconds(100));
    gateways.back()->start(program(use_versions, &world, plan, *key, &ledgers));
    faults.machines.push_back(gateways.back()->name());
  }
  faults.lasts_max = seconds(2);
  faults.disk_hang = faults.disk_full = 0;
  run.inject_faults(faults);
  for (int kills = 0; kills < 40; ++kills) {
    world.run_for(dice.between(Duration(0), seconds(1)));
    Machine& victim = *gateways[dice.between(0, kVersionGateways - 1)];
    if (victim.running()) victim.restart();
  }
  run.stop_faults();
  auto enough = [&ledgers] { return ledgers.keys[0].added.size() >= 20 && !ledgers.keys[0].removed.empty(); };
  run.expect(world.run_until(enough, seconds(120)), FailureKind::liveness, "too few versions were stored");
  ledgers.over = true;
  for (Machine* machine : gateways) machine->power_cut();
  world.run_for(seconds(15));
  for (const VersionLedger& ledger : ledgers.keys) {
    run.measure("versions", ledger.added.size());
    run.measure("removed", ledger.removed.size());
  }
  const VersionLedgers* result = &ledgers;
  expect_s3_audit(run, world.run(world.add_machine("auditor"), audit_versions, plan, *key, result));
}

const Registration s3_exclusive_create_registration("s3-exclusive-create",
                                                    "50 clients race to create an object while nodes die",
                                                    s3_exclusive_create);
const Registration s3_versions_registration("s3-versions", "gateways change the versions of objects while they fail",
                                            s3_versions);

}  // namespace

}  // namespace vnetfs::sim
