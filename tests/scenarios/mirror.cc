// A mirror between two clusters, while clients change and rename few names in every way, nodes of both crash, and links
// are cut. Both trees end equal, every consistent point shows one state, and the feed names each change once.
// A source that returns to an old image of its disks changes nothing at the target.
#include <map>

#include "node/client/mirror/mirror_run.h"
#include "node/model/schema/path_text.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/mirrored_tree.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kMirrorTimeout = seconds(4), kMirrorLongTimeout = seconds(60);

struct MirrorSite {
  std::string top;
  ClusterPlan plan;
  node::AccessKeyText key;
};

// Lives outside the world.
struct MirrorModel {
  MirrorSite source{"/site"}, target{"/copy/of"};
  std::uint64_t rate = 0;  // with a low one, most files in chunks are large, and later changes overtake them
  std::string cursor;
  // Of the moves of one file, which has a new number after each: the last acknowledged one, and those in the feed.
  std::uint64_t moves = 0;
  std::set<std::string> moves_seen;
  std::uint64_t changes = 0, points = 0;
  MirroredTree newest;  // the target, before the source returned to old disks
  std::size_t working = 0;
  bool ending = false;
};

class MirrorClient {
 public:
  MirrorClient(Env& env, MirrorModel& model)
      : env_(env),
        model_(model),
        source_(env, session_options(model.source.plan, model.source.key), kMirrorLongTimeout),
        target_(env, session_options(model.target.plan, model.target.key), kMirrorLongTimeout) {}
  using Work = Task<Status> (MirrorClient::*)();
  Task<Status> run(Work work);

  Task<Status> prepare();
  Task<Status> create();
  Task<Status> change();
  Task<Status> move_token();
  Task<Status> watch();
  Task<Status> compare();
  Task<Status> promote();
  Task<Status> remember_target();
  Task<Status> resist_old_source();

 private:
  Task<Status> control(node::MirrorAction action, bool overwrite);
  std::string any_path(const char* last_names);
  Task<Status> change_once();
  Task<Result<bool>> read_moves(Duration timeout);
  Task<Status> await_caught_up();
  std::string token_path(std::uint64_t move) const {
    return model_.source.top + (move % 2 ? "/odd/" : "/even/") + std::to_string(move);
  }

  Env& env_;
  MirrorModel& model_;
  node::ClientParts source_, target_;
};

Task<Status> MirrorClient::run(Work work) {
  Status status = co_await source_.session.connect(kMirrorLongTimeout);
  if (status.ok()) status = co_await target_.session.connect(kMirrorLongTimeout);
  if (status.ok()) status = co_await std::invoke(work, this);
  co_await target_.session.stop();
  co_await source_.session.stop();
  co_return status;
}

Task<Status> MirrorClient::prepare() {
  const node::Attributes usual;
  node::AttributeChange small;
  small.policy = node::FilePolicy{.replicas = 1, .replicas_min = 1, .inline_max = 200};
  small.policy->chunks.cut = chunker::CutPolicy::fixed(4 * kKiB);
  CO_RETURN_IF_ERROR(co_await source_.names.set("/", false, small, kMirrorLongTimeout));
  // Directories of the root are in different partitions, and stay there.
  const std::vector<std::string> names = {"/site", "/outside", "/odd", "/even", "/a", "/b"};
  for (std::size_t i = 0; i < names.size(); ++i) {
    CO_RETURN_IF_ERROR(co_await source_.names.make_directory(names[i], false, usual, kMirrorLongTimeout));
    if (i > 1)
      CO_RETURN_IF_ERROR(co_await source_.names.rename(names[i], "/site" + names[i], true, kMirrorLongTimeout));
  }
  CO_RETURN_IF_ERROR(co_await source_.names.make_symlink("token", token_path(0), usual, kMirrorLongTimeout));
  for (int i = 0; i < 30; ++i) (void)(co_await change_once()).ok();
  co_return co_await node::without_response(read_moves(kMirrorLongTimeout));
}

Task<Status> MirrorClient::control(node::MirrorAction action, bool overwrite) {
  const MirrorSite& target = model_.target;
  net::ControlMirrorRequest request{
      .action = action, .name = "m", .source = model_.source.top, .target = target.top, .overwrite = overwrite};
  request.settings = {.addresses = session_options(target.plan, target.key).addresses,
                      .key = node::TargetKey{target.key.cluster, target.key.secret},
                      .rate = model_.rate,
                      .point_every_s = node::kMirrorPointEveryMinS};
  co_return co_await node::without_response(source_.files.call<net::ControlMirror>(request, false, kMirrorLongTimeout));
}

Task<Status> MirrorClient::create() {
  CO_RETURN_IF_ERROR(co_await control(node::MirrorAction::create, true));
  const node::Attributes usual;
  const auto made =
      co_await target_.names.make_directory(model_.target.top + "/foreign", false, usual, kMirrorLongTimeout);
  co_return made.is(Code::permission_denied) ? Status() : Error(Code::damaged, "the target is not protected");
}

// Files and directories have one name in common.
std::string MirrorClient::any_path(const char* last_names) {
  Random& random = env_.random();
  std::string path = random.chance(0.1) ? "/outside" : model_.source.top;
  for (std::uint64_t depth = (1 + random.below(4)) / 2; depth > 0; --depth) path += {'/', "abc"[random.below(3)]};
  return path + '/' + last_names[random.below(std::strlen(last_names))];
}

Task<Status> MirrorClient::change_once() {
  Random& random = env_.random();
  const std::string file = any_path("cfgfgh"), other = any_path("cfgfgh"), directory = any_path("abc"),
                    to = any_path("abc");
  ByteVector content(random.chance(0.2) ? random.below(9000) : random.below(100));
  random.fill(content);
  node::MemorySource bytes(content);
  node::StoreOptions options;
  options.change = source_.names.change(kMirrorTimeout);
  options.record_timeout = kMirrorTimeout;
  node::Storer storer(env_, source_.files, source_.holders);
  const std::uint64_t kind = random.below(24);
  if (kind < 6) co_return co_await node::without_response(storer.store(file, bytes, options));
  if (kind < 8) co_return co_await node::without_response(storer.write(file, random.below(9000), bytes, options));
  node::AttributeChange attributes;
  attributes.mode = random.below(0777);
  attributes.xattrs.push_back({"user.size", ByteVector(content.size() % 5)});
  const std::pair<std::string, node::FileOperation> choices[] = {
      {file, node::op::Link{other}},
      {file, node::op::Link{other}},
      {file, node::op::Rename{other}},
      {file, node::op::Rename{other, node::RenameMode::exchange}},
      {file, node::op::Remove()},
      {file, node::op::MakeSymlink{"a"}},
      {file, node::op::SetAttributes{attributes, false}},
      {directory, node::op::SetAttributes{attributes, false}},
      {directory, node::op::MakeDirectory()},
      {directory, node::op::MakeDirectory()},
      {directory, node::op::Rename{to}},
      {directory, node::op::Rename{to}},
      {directory, node::op::Rename{to}},
      {directory, node::op::Rename{directory + std::to_string(model_.changes)}},
      {directory, node::op::Rename{to, node::RenameMode::exchange}},
      {directory, node::op::RemoveTree()}};
  co_return co_await source_.files.apply_for_status(choices[kind - 8].first, choices[kind - 8].second, options.change);
}

Task<Status> MirrorClient::change() {
  do {
    const Status changed = co_await change_once();
    model_.changes += changed.ok();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(env_.random().below(40 + 160 * changed.ok()))));
  } while (!model_.ending);
  co_return Status();
}

Task<Status> MirrorClient::move_token() {
  while (!model_.ending) {
    const Status moved =
        co_await source_.names.rename(token_path(model_.moves), token_path(model_.moves + 1), true, kMirrorTimeout);
    // Or an earlier attempt has moved it.
    model_.moves += moved.ok() || moved.is(Code::not_found);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(env_.random().below(400))));
  }
  co_return Status();
}

Task<Result<bool>> MirrorClient::read_moves(Duration timeout) {
  const std::uint64_t acknowledged = model_.moves;
  node::ChangeFeed feed(env_, source_.files, timeout);
  CO_ASSIGN_OR_RETURN(const node::FeedPage page, co_await feed.read("/site", model_.cursor));
  model_.cursor = page.cursor;
  for (const node::FeedChange& change : page.changes) {
    if (!node::is_within("/site", change.path)) co_return Error(Code::damaged, "the feed reveals " + change.path);
    const bool is_move = change.path.starts_with("/site/odd/") || change.path.starts_with("/site/even/");
    if (is_move && !model_.moves_seen.insert(change.path).second)
      co_return Error(Code::damaged, "the feed repeats " + change.path);
  }
  for (std::uint64_t move = 1; move <= acknowledged && !page.more; ++move)
    if (!model_.moves_seen.contains(token_path(move)))
      co_return Error(Code::damaged, "the feed lacks " + token_path(move));
  co_return page.more;
}

Task<Status> MirrorClient::watch() {
  while (true) {
    const bool last = model_.ending;
    const auto more = co_await read_moves(kMirrorTimeout);
    if (!more.ok() && !node::may_succeed(more.error())) co_return more.error();
    if (last && more.ok() && !*more) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(700)));
  }
}

Task<Status> MirrorClient::await_caught_up() {
  const Instant begun = env_.now();
  std::string failure;
  for (Duration waited(0); waited < 3 * kMirrorLongTimeout; waited = env_.now() - begun) {
    const auto report = co_await source_.session.report(net::status::kMaintenance, kMirrorTimeout);
    for (std::size_t i = 0; report.ok() && i < report->mirrors.size(); ++i) {
      const net::MirrorReport& mirror = report->mirrors[i];
      if (mirror.state == net::MirrorState::following && mirror.lag_ms && milliseconds(2 * *mirror.lag_ms) < waited)
        co_return Status();
      failure = mirror.failure;
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(1)));
  }
  co_return Error(Code::timed_out, "the mirror does not catch up: " + failure);
}

Task<Status> MirrorClient::compare() {
  CO_RETURN_IF_ERROR(co_await await_caught_up());
  co_return co_await compare_trees(source_, model_.source.top, target_, model_.target.top);
}

Task<Status> MirrorClient::promote() {
  const std::string top = model_.target.top;
  CO_ASSIGN_OR_RETURN(const node::MirrorProgress reached, co_await node::promote_target(target_, top, false, nullptr));
  for (const std::string& point : reached.points) {
    MirroredTree tokens;
    std::map<Id, std::string> first_names;
    CO_RETURN_IF_ERROR(
        co_await describe_tree(target_, node::snapshot_address(top, point), "/odd", tokens, first_names));
    CO_RETURN_IF_ERROR(
        co_await describe_tree(target_, node::snapshot_address(top, point), "/even", tokens, first_names));
    if (tokens.size() != 1) co_return Error(Code::damaged, point + " is not consistent");
    ++model_.points;
  }
  // The former source goes on, and its mirror must change nothing.
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(
      co_await source_.names.make_directory(model_.source.top + "/late", false, usual, kMirrorLongTimeout));
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(2)));
  const auto made = co_await target_.names.make_symlink("own", top + "/late", usual, kMirrorLongTimeout);
  co_return made.ok() ? Status() : Error(Code::damaged, "after the promotion: " + made.error().to_string());
}

Task<Status> MirrorClient::remember_target() {
  std::map<Id, std::string> first_names;
  co_return co_await describe_tree(target_, model_.target.top, "", model_.newest, first_names);
}

Task<Status> MirrorClient::resist_old_source() {
  // In some runs, the journals grow beyond the cursors.
  for (std::uint64_t left = env_.random().below(2) * 1000; left > 0; --left) (void)(co_await change_once()).ok();
  node::ChangeFeed feed(env_, source_.files, kMirrorLongTimeout);
  const auto page = co_await feed.read(model_.source.top, model_.cursor);
  if (!page.is(Code::expired) || !feed.rolled_back()) co_return Error(Code::damaged, "the feed hides the rollback");
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(10)));
  const Status removed = co_await control(node::MirrorAction::remove, false);
  if (!removed.ok() && !removed.is(Code::not_found)) co_return removed;
  const Status again = co_await control(node::MirrorAction::create, false);
  const MirroredTree before = std::exchange(model_.newest, MirroredTree());
  CO_RETURN_IF_ERROR(co_await remember_target());
  if (model_.newest != before) co_return Error(Code::damaged, "an old source has changed the target");
  if (!again.is(Code::failed)) co_return Error(Code::damaged, "the target accepts an old source");
  co_return co_await create();
}

// The end of the faults starts all machines again, so a client stays.
Task<void> mirror_client(Env& env, Run* run, MirrorModel* model, MirrorClient::Work work) {
  const auto client = std::make_unique<MirrorClient>(env, *model);
  const Status status = co_await client->run(work);
  if (!status.ok())
    run->expect(false, status.is(Code::damaged) ? FailureKind::safety : FailureKind::liveness,
                status.error().to_string());
  --model->working;
  (void)(co_await sleep_for(env, std::chrono::hours(24))).ok();
}

// Returns the names of their machines.
std::vector<std::string> start_mirror_sites(World& world, MirrorModel& model) {
  std::vector<std::string> machines;
  model.source.plan.nodes = world.seed() % 4 == 1 ? 3 : 1;
  model.target.plan.nodes = world.seed() % 8 == 2 ? 3 : 1;
  for (MirrorSite* site : {&model.source, &model.target}) {
    site->plan.partitions = 2;
    site->key = start_cluster(world, site->plan);
    while (site->plan.contacts.size() < site->plan.nodes) {
      machines.push_back(world.machine(machines.size() + 1).name());
      site->plan.contacts.insert(machines.size());
    }
  }
  // The longer a round takes, the more changes overtake it.
  for (const std::size_t from : model.source.plan.contacts)
    for (const std::size_t to : model.target.plan.contacts)
      world.network().slow(world.machine(from), world.machine(to), milliseconds(world.seed() % 3 * 15), 0);
  return machines;
}

// By the numbers of the machines.
using SiteImage = std::map<std::size_t, Backup>;

SiteImage take_image(World& world, const MirrorSite& site) {
  SiteImage image;
  for (const std::size_t number : site.plan.contacts) image[number] = world.machine(number).drive().back_up();
  return image;
}

void return_to_image(World& world, const SiteImage& image) {
  for (const auto& [number, disk] : image) {
    world.machine(number).power_cut();
    world.machine(number).drive().restore(disk);
    world.machine(number).start();
  }
  for (const auto& each : image) world.run_until([&] { return takes_part(world, each.first); }, seconds(60));
}

void mirror_scenario(Run& run) {
  World& world = run.make_world(WorldOptions());
  MirrorModel model{.rate = run.seed() % 7 < 3 ? 4 * kKiB : 0};
  FaultInjectorOptions faults;
  faults.machines = start_mirror_sites(world, model);
  faults.lasts_max = seconds(3);
  faults.pause_max = seconds(5);
  faults.wall_jump = 0;  // the lag, which tells when to compare, is measured by the wall clock
  KilledAtEnd killed(world);
  auto start = [&](MirrorClient::Work work) {
    ++model.working;
    world.add_machine().start(program(mirror_client, &run, &model, work));
  };
  auto finish = [&] {
    const bool done = world.run_until([&model] { return model.working == 0; }, seconds(600));
    return world.failure() == FailureKind::none && run.expect(done, FailureKind::liveness, "the clients are stuck");
  };
  auto perform = [&](MirrorClient::Work work) {
    start(work);
    return finish();
  };
  world.run_for(seconds(2));
  if (!perform(&MirrorClient::prepare)) return;
  SiteImage image = take_image(world, model.source);
  if (!perform(&MirrorClient::create)) return;
  for (const auto work :
       {&MirrorClient::change, &MirrorClient::change, &MirrorClient::move_token, &MirrorClient::watch})
    start(work);
  world.run_for(seconds(3));
  if (run.seed() % 9 != 4) image = take_image(world, model.source);
  world.run_for(seconds(3));
  run.inject_faults(faults);
  world.run_for(seconds(14));
  run.stop_faults();
  model.ending = true;
  if (!finish()) return;
  // Requests that the clients have given up may still take effect.
  world.run_for(2 * kMirrorTimeout);
  if (!perform(&MirrorClient::compare)) return;
  if (run.seed() % 3 == 1) {
    if (!perform(&MirrorClient::remember_target)) return;
    return_to_image(world, image);
    if (!perform(&MirrorClient::resist_old_source) || !perform(&MirrorClient::compare)) return;
  }
  if (!perform(&MirrorClient::promote)) return;
  run.measure("changes", model.changes + model.moves);
  run.measure("consistent points", model.points);
  if (run.seed() % 5 != 1) return;
  std::swap(model.source, model.target);
  if (perform(&MirrorClient::create) && perform(&MirrorClient::change)) perform(&MirrorClient::compare);
}

const Registration mirror_registration("mirror", "a mirror ends equal to its source, after crashes, cuts and renames",
                                       mirror_scenario);

}  // namespace

}  // namespace vnetfs::sim
