// Clients add to a tree with nested quotas in every way, while it is renamed and nodes fail: it must fill up, and not
// exceed its quotas by more than is promised. In another tree they replace and remove files that always fit its quota,
// if only just: nothing may be refused there. New quotas must apply as soon as they are set.
#include "node/client/remote/remote_quotas.h"
#include "node/client/transfer/storer.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

using node::TreeUsage;

constexpr Duration kQuotaTimeout = seconds(8);
constexpr std::size_t kFillers = 3, kChurners = 2, kChurnedFiles = 3, kChurnedMax = kChurners * kChurnedFiles;
// The most that one change adds.
constexpr TreeUsage kAddedMax{3000, 2};
constexpr TreeUsage kOuterLimit{100'000, node::kUnlimited}, kInnerLimit{node::kUnlimited, 20};
constexpr TreeUsage kChurnLimit{kChurnedMax * kAddedMax.bytes, kChurnedMax};

// Lives outside the world.
struct QuotaRun {
  World* world = nullptr;
  ClusterPlan plan;
  node::AccessKeyText key;
  std::string filled = "/even";  // the last known path of the tree that fills up
  std::uint64_t names = 0, added = 0, refused = 0, churned = 0, limited = 0;
};

Task<Status> without_inode(Task<Result<node::Inode>> task) {
  auto result = co_await std::move(task);
  if (!result.ok()) co_return result.error();
  co_return Status();
}

Task<Status> write_sized(FullClient& client, std::string path, std::size_t size, bool append) {
  const ByteVector content(size, static_cast<std::uint8_t>(size));
  node::MemorySource source(content);
  node::StoreOptions options;
  options.change = client.names.change(kQuotaTimeout);
  options.record_timeout = kQuotaTimeout;
  if (!append) co_return co_await without_inode(client.storer.store(std::move(path), source, options));
  node::Storer editor(client.env, client.files, client.holders);
  co_return co_await without_inode(editor.write(std::move(path), node::Storer::kAtEnd, source, options));
}

Task<Status> make_place(FullClient& client, std::string path) {
  const node::Attributes attributes;
  co_return co_await without_inode(client.names.make_directory(std::move(path), false, attributes, kQuotaTimeout));
}

Task<Status> set_up_quotas(FullClient& client, QuotaRun*) {
  // Larger files are in chunks.
  node::AttributeChange change;
  change.policy.emplace().inline_max = 2 * kKiB;
  CO_RETURN_IF_ERROR(co_await without_inode(client.names.set("/", true, change, kQuotaTimeout)));
  CO_RETURN_IF_ERROR(co_await make_place(client, "/outside"));
  const std::map<std::string, TreeUsage> limits = {
      {"/even", kOuterLimit}, {"/even/inner", kInnerLimit}, {"/churn", kChurnLimit}};
  for (const auto& [path, limit] : limits) {
    CO_RETURN_IF_ERROR(co_await make_place(client, path));
    auto set = co_await node::set_quota(client.names, path, limit.bytes, limit.files, kQuotaTimeout);
    if (!set.ok()) co_return set.error();
  }
  co_return Status();
}

Task<Status> add_something(FullClient& client, QuotaRun* run) {
  Random& random = client.env.random();
  const std::string name = "/n" + std::to_string(run->names++), outside = "/outside" + name;
  const std::string directory = run->filled + (random.chance(0.4) ? "/inner" : ""), path = directory + name;
  const std::size_t size = 1 + random.below(kAddedMax.bytes);
  const std::uint64_t way = random.below(7);
  if (way == 0) co_return co_await write_sized(client, path, size, false);
  if (way == 1) co_return co_await write_sized(client, directory + "/log", size, true);
  if (way == 2) co_return co_await make_place(client, path);
  if (way == 3) CO_RETURN_IF_ERROR(co_await make_place(client, outside));
  const std::string file = way == 3 ? outside + "/file" : outside;
  CO_RETURN_IF_ERROR(co_await write_sized(client, file, size, false));
  if (way <= 4) co_return co_await client.names.rename(outside, path, true, kQuotaTimeout);
  if (way == 5) co_return co_await without_inode(client.names.copy(outside, path, kQuotaTimeout));
  co_return co_await without_inode(client.names.link(outside, path, kQuotaTimeout));
}

Task<Status> fill_quota(FullClient& client, QuotaRun* run) {
  while (true) {
    Status added = co_await add_something(client, run);
    run->added += added.ok() ? 1 : 0;
    run->refused += !added.ok() && node::is_quota_exceeded(added.error()) ? 1 : 0;
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(client.env.random().below(500))));
  }
}

Task<Status> churn_files(FullClient& client, QuotaRun* run) {
  const std::string own = "/churn/" + std::to_string(run->names++) + "-";
  Random& random = client.env.random();
  while (true) {
    const std::string path = own + std::to_string(random.below(kChurnedFiles));
    Status done;
    if (random.chance(0.3)) {
      done = co_await client.names.remove(path, node::RemoveWhat::file, kQuotaTimeout);
    } else {
      done = co_await write_sized(client, path, kAddedMax.bytes - random.below(2) * random.below(2000), false);
    }
    run->churned += done.ok() ? 1 : 0;
    // A full disk refuses it, too.
    if (!done.ok() && node::is_quota_exceeded(done.error()))
      run->world->violation(FailureKind::safety, path + " fits: " + done.error().to_string());
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(random.below(500))));
  }
}

Task<Status> limit_new_directory(FullClient& client, QuotaRun* run) {
  const std::string top = "/outside/limited" + std::to_string(run->names++);
  CO_RETURN_IF_ERROR(co_await make_place(client, top));
  CO_RETURN_IF_ERROR(co_await make_place(client, top + "/in"));
  CO_RETURN_IF_ERROR(co_await write_sized(client, top + "/in/before", 1, false));
  CO_RETURN_IF_ERROR(co_await node::set_quota(client.names, top, std::nullopt, 1, kQuotaTimeout));
  CO_RETURN_IF_ERROR(co_await write_sized(client, top + "/in/after", 1, false));
  run->world->violation(FailureKind::safety, "the new quota of " + top + " does not apply");
  co_return Status();
}

Task<Status> set_new_quotas(FullClient& client, QuotaRun* run) {
  while (true) {
    const Status ended = co_await limit_new_directory(client, run);
    run->limited += !ended.ok() && node::is_quota_exceeded(ended.error()) ? 1 : 0;
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(2)));
  }
}

Task<Status> rename_quota(FullClient& client, QuotaRun* run) {
  while (true) {
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(3)));
    const std::string to = run->filled == "/even" ? "/odd" : "/even";
    Status renamed = co_await client.names.rename(run->filled, to, true, kQuotaTimeout);
    if (renamed.ok() || renamed.is(Code::not_found)) run->filled = to;
  }
}

Task<Result<TreeUsage>> listed_usage(FullClient& client, std::string path) {
  CO_ASSIGN_OR_RETURN(auto listing, co_await client.names.list(path, std::string(), 1000, kQuotaTimeout));
  TreeUsage sum;
  for (const auto& entry : listing.entries) {
    sum = sum + TreeUsage{entry.inode.size, 1};
    if (entry.inode.type != node::FileType::directory) continue;
    CO_ASSIGN_OR_RETURN(const TreeUsage below, co_await listed_usage(client, path + "/" + entry.name));
    sum = sum + below;
  }
  co_return sum;
}

// Nothing was removed from the tree, so its usage has never been higher.
Task<Status> check_quotas(FullClient& client, QuotaRun* run) {
  CO_ASSIGN_OR_RETURN(auto quotas, co_await node::list_quotas(client.files, kQuotaTimeout));
  const std::size_t limited = std::erase_if(quotas, [](const auto& each) { return each.path.starts_with("/outside"); });
  if (quotas.size() != 3 || limited < run->limited) co_return Error(Code::failed, "a quota is lost");
  for (const net::QuotaReport& quota : quotas) {
    CO_ASSIGN_OR_RETURN(const TreeUsage usage, co_await listed_usage(client, quota.path));
    const TreeUsage limit{quota.bytes_max, quota.files_max};
    // Changes on different nodes at the same time; as many again may be completed after their clients have given up.
    const TreeUsage tolerated = limit + TreeUsage{limit.bytes / 20 + 2 * (kFillers - 1) * kAddedMax.bytes,
                                                  limit.files / 20 + 2 * (kFillers - 1) * kAddedMax.files};
    const std::string has =
        quota.path + " has " + std::to_string(usage.bytes) + " bytes in " + std::to_string(usage.files) + " files";
    if (usage != TreeUsage{quota.bytes, quota.files})
      run->world->violation(FailureKind::safety, has + ", but other numbers are reported");
    if (!(usage - tolerated).empty()) run->world->violation(FailureKind::safety, has + ", too much");
  }
  const std::string outer = quotas[1].path;
  const std::uint64_t left = kOuterLimit.bytes - std::min(kOuterLimit.bytes, quotas[1].bytes);
  if (left > 0) CO_RETURN_IF_ERROR(co_await write_sized(client, outer + "/rest", left, false));
  CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(10)));
  Status beyond = co_await write_sized(client, outer + "/beyond", 1, false);
  if (!beyond.is(Code::no_space)) run->world->violation(FailureKind::safety, "a full quota does not refuse a byte");
  CO_ASSIGN_OR_RETURN(const auto listing, co_await client.names.list(outer, std::string(), 1000, kQuotaTimeout));
  for (const auto& entry : listing.entries) {
    auto removed = co_await client.names.remove_tree(outer + "/" + entry.name, kQuotaTimeout);
    if (!removed.ok()) co_return removed.error();
  }
  co_return co_await write_sized(client, outer + "/all", kOuterLimit.bytes, false);
}

using QuotaWork = Task<Status> (*)(FullClient&, QuotaRun*);
Task<Status> as_quota_client(Env& env, QuotaWork work, QuotaRun* run) {
  FullClient client(env, run->plan, run->key);
  Status status = co_await client.session.connect(seconds(30));
  if (status.ok()) status = co_await work(client, run);
  co_await client.session.stop();
  co_return status;
}
Task<void> quota_client(Env& env, QuotaWork work, QuotaRun* run) {
  (void)(co_await as_quota_client(env, work, run)).ok();
}

void quotas(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("quotas");
  QuotaRun state;
  state.world = &world;
  state.plan.nodes = dice.between(3, 4);
  state.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  state.key = start_cluster(world, state.plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  KilledAtEnd killed(world);
  Status done = world.run(world.add_machine("administrator"), as_quota_client, &set_up_quotas, &state);
  if (!run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : "setting up: " + done.error().to_string())) return;
  std::vector<QuotaWork> works(kFillers, fill_quota);
  works.insert(works.end(), kChurners, churn_files);
  works.push_back(rename_quota);
  works.push_back(set_new_quotas);
  std::vector<Machine*> clients;
  for (const QuotaWork work : works) {
    clients.push_back(&world.add_machine("client" + std::to_string(clients.size())));
    clients.back()->start(program(quota_client, work, &state));
  }
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= state.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  world.run_for(seconds(2));
  run.inject_faults(faults);
  world.run_for(seconds(30));
  run.stop_faults();
  world.run_for(seconds(15));
  const std::uint64_t churned = state.churned;
  auto progress = [&state, churned] { return state.refused >= 50 && state.churned > churned && state.limited > 0; };
  run.expect(world.run_until(progress, seconds(120)), FailureKind::liveness, "too few changes were made or refused");
  for (Machine* client : clients) client->kill();
  run.measure("added", state.added);
  run.measure("refused", state.refused);
  run.measure("churned", state.churned);
  if (world.failure() != FailureKind::none) return;
  world.run_for(kQuotaTimeout);
  done = world.run(world.add_machine("checker"), as_quota_client, &check_quotas, &state);
  run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : "checking: " + done.error().to_string());
}

const Registration quotas_registration("quotas", "quotas refuse what exceeds them, and nothing else", quotas);

}  // namespace

}  // namespace vnetfs::sim
