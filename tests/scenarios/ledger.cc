// Clients change audited directories and administer the cluster while nodes fail, and then all lose power. Each
// acknowledged change is in the ledger exactly once, any other one at most once, and every checkpoint stays valid.
#include <map>

#include "net/messages/access.h"
#include "node/client/remote/remote_ledger.h"
#include "node/client/remote/remote_quotas.h"
#include "node/model/ledger/ledger_event.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kLedgerTimeout = seconds(8);
const std::vector<std::string> kAuditedTops = {"/a", "/b", "/c"};

// Lives outside the world.
struct LedgerModel {
  ClusterPlan plan;
  node::AccessKeyText key;
  std::map<std::string, bool> acknowledged;  // of all that were requested, by action and subject
  std::vector<node::SignedCheckpoint> checkpoints;
  std::uint64_t next = 0;
  std::size_t working = 0;
  bool ending = false;

  template <class T>
  Task<Status> request(std::string what, Task<Result<T>> change) {
    acknowledged[what] = false;
    CO_RETURN_IF_ERROR(co_await std::move(change));
    acknowledged[what] = true;
    co_return Status();
  }
};

Task<Status> prepare_audits(FullClient& client, LedgerModel& model) {
  const node::DirectorySettings policy{.audit = true};
  const node::Attributes usual;
  for (const std::string& top : kAuditedTops) {
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(top, false, usual, kLedgerTimeout));
    CO_RETURN_IF_ERROR(co_await model.request(
        "policy set " + top, client.names.change_settings(top, node::SettingsChange::of(policy), kLedgerTimeout)));
  }
  co_return Status();
}

Task<Status> change_audited(FullClient& client, LedgerModel& model) {
  Random& random = client.env.random();
  const std::string name = "n" + std::to_string(model.next++), outside = "/" + name;
  const std::string directory = kAuditedTops[random.below(3)] + outside, file = directory + "/file";
  const std::string moved = kAuditedTops[random.below(3)] + outside + "-moved";
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(outside, false, usual, kLedgerTimeout));
  CO_RETURN_IF_ERROR(
      co_await model.request("rename " + directory, client.names.rename(outside, directory, true, kLedgerTimeout)));
  for (const char* action : {"create ", "write "}) {
    const ByteVector content(random.chance(0.2) ? 70'000 : 100, static_cast<std::uint8_t>(*action));
    node::MemorySource source(content);
    node::StoreOptions options;
    options.change = client.names.change(kLedgerTimeout);
    CO_RETURN_IF_ERROR(co_await model.request(action + file, client.storer.store(file, source, options)));
  }
  CO_RETURN_IF_ERROR(co_await model.request("rename " + moved, client.names.rename(file, moved, true, kLedgerTimeout)));
  CO_RETURN_IF_ERROR(
      co_await model.request("remove " + moved, client.names.remove(moved, node::RemoveWhat::file, kLedgerTimeout)));
  if (random.chance(0.8)) co_return Status();
  CO_RETURN_IF_ERROR(co_await model.request(
      "quota set " + directory, node::set_quota(client.names, directory, kGiB, std::nullopt, kLedgerTimeout)));
  const net::ChangeAccountRequest user{.action = net::AccountAction::create, .name = name};
  co_return co_await model.request("user create name=" + name,
                                   client.session.ask<net::ChangeAccount>(user, kLedgerTimeout));
}

Task<Status> work_audited(FullClient& client, LedgerModel& model) {
  node::RemoteLedger ledger(client.session, kLedgerTimeout);
  while (!model.ending) {
    const Status changed = co_await change_audited(client, model);
    if (changed.is(Code::cancelled)) co_return changed;
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(100)));
    if (client.env.random().chance(0.9)) continue;
    const auto checkpoint = co_await ledger.checkpoint();
    if (checkpoint.is(Code::cancelled)) co_return Code::cancelled;
    if (checkpoint.ok()) model.checkpoints.push_back(*checkpoint);
  }
  co_return Status();
}

// The backlog must vanish without a request for the ledger.
Task<Result<node::SignedCheckpoint>> final_checkpoint(FullClient& client, node::RemoteLedger& ledger) {
  while (true) {
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(10)));
    const auto report = co_await client.session.report(net::status::kMaintenance, kLedgerTimeout);
    if (!report.ok() || report->ledger.pending_bytes + report->ledger.partitions_full > 0) continue;
    auto checkpoint = co_await ledger.checkpoint();
    if (checkpoint.ok() && ledger.behind().empty()) co_return checkpoint;
  }
}

Task<Status> compare_ledger(FullClient& client, LedgerModel& model) {
  node::RemoteLedger ledger(client.session, seconds(30));
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint last, co_await final_checkpoint(client, ledger));
  model.checkpoints.push_back(last);
  std::map<std::string, bool> missing = model.acknowledged;
  std::vector<Id> roots;
  std::set<std::string> of_nodes;
  const node::VisitEntry visit = [&](const std::string& entry, const node::MerkleTree& before) -> Status {
    roots.push_back(before.root());
    ASSIGN_OR_RETURN(const node::LedgerEvent event, node::LedgerEvent::parse(entry));
    if (event.key.empty() && event.path.empty() && of_nodes.insert(event.action + event.detail).second) return Status();
    const std::string subject = event.path.empty() ? event.detail.substr(0, event.detail.find(' ')) : event.path;
    if (event.key == model.key.id() && missing.erase(event.action + " " + subject) == 1) return Status();
    return Error(Code::damaged, "the ledger has this twice, or without a request: " + entry);
  };
  CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(0, last.size, visit));
  roots.push_back(tree.root());
  auto is_join = [](const std::string& event) { return event.starts_with("join"); };
  if (std::cmp_less(std::ranges::count_if(of_nodes, is_join) + 1, model.plan.nodes))
    co_return Error(Code::damaged, "the ledger lacks the join of a node");
  for (const auto& [what, acknowledged] : missing)
    if (acknowledged) co_return Error(Code::damaged, "the ledger lacks " + what);
  for (const node::SignedCheckpoint& each : model.checkpoints)
    if (each.key != last.key || each.size > last.size || roots[each.size] != each.root)
      co_return Error(Code::damaged, "the ledger does not continue its checkpoint " + std::to_string(each.size));
  co_return Status();
}

using LedgerWork = Task<Status> (*)(FullClient&, LedgerModel&);
Task<void> ledger_client(Env& env, Run* run, LedgerModel* model, LedgerWork work) {
  // The end of the faults starts all machines again.
  if (work == prepare_audits && !model->acknowledged.empty()) co_return;
  FullClient client(env, model->plan, model->key);
  Status status = co_await client.session.connect(seconds(60));
  if (status.ok()) status = co_await work(client, *model);
  if (!status.ok())
    run->expect(false, status.is(Code::damaged) ? FailureKind::safety : FailureKind::liveness,
                status.error().to_string());
  co_await client.session.stop();
  --model->working;
}

void ledger_scenario(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  LedgerModel model;
  model.plan.nodes = world.dice("nodes").between(3, 5);
  model.plan.partitions = 4;
  if (run.seed() % 2 == 0) model.plan.ledger_backlog = 2 * kKiB;
  model.key = start_cluster(world, model.plan);
  KilledAtEnd killed(world);
  auto start = [&](LedgerWork work, std::size_t clients) {
    for (; model.working < clients; ++model.working)
      world.add_machine().start(program(ledger_client, &run, &model, work));
  };
  auto finish = [&] {
    const bool done = world.run_until([&model] { return model.working == 0; }, seconds(600));
    return world.failure() == FailureKind::none && run.expect(done, FailureKind::liveness, "the clients are stuck");
  };
  world.run_for(seconds(5));
  start(prepare_audits, 1);
  if (!finish()) return;
  start(work_audited, 4);
  world.run_for(seconds(2));
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= model.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  run.inject_faults(faults);
  world.run_for(seconds(40));
  run.stop_faults();
  world.run_for(seconds(10));
  model.ending = true;
  cut_power_and_restart(world, model.plan);
  if (!finish()) return;
  start(compare_ledger, 1);
  if (!finish()) return;
  run.measure("entries", model.checkpoints.back().size);
  run.measure("checkpoints", model.checkpoints.size());
}

const Registration ledger_registration("ledger", "each acknowledged change is in the ledger exactly once",
                                       ledger_scenario);

}  // namespace

}  // namespace vnetfs::sim
