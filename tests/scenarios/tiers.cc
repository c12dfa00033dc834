// Files move between two disk classes, shards and a tier while they are read. A node ends at each step; then nodes and
// the store fail at random, and the store lies. No read returns wrong bytes, nothing is lost, and no object is left.
#include "net/messages/tiers.h"

#include "chunker/pack.h"
#include "net/messages/repair.h"
#include "node/model/protocol/kill_points.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/kill_point_env.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/simulated_store.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::tiering {

namespace {

constexpr Duration kAskTimeout = seconds(20), kStepWithin = seconds(400);
constexpr std::size_t kFiles = 8, kCompressedFile = 1;

// Lives outside the world.
struct Shared {
  ClusterPlan plan;
  node::AccessKeyText key;
  std::shared_ptr<SimulatedStore> store = std::make_shared<SimulatedStore>();
  std::vector<ByteVector> files;  // of one chunk each
  bool coded = false, reading = false, reads_may_fail = false;
};
// Is repeated while it fails, unless with `internal`.
using Step = std::function<Task<Status>(FullClient&, Shared&)>;

std::string path_of(std::size_t file) { return "/" + std::to_string(file); }
Error not_yet(const std::string& why) { return Error(Code::busy, why); }

template <class Method>
Task<Status> send(typename Method::Request request, FullClient& client, Shared&) {
  CO_RETURN_IF_ERROR(co_await client.session.ask<Method>(request, kAskTimeout));
  co_return Status();
}

Task<Status> set_classes(std::string first, std::string after, FullClient& client, Shared& shared) {
  node::AttributeChange change;
  node::FilePolicy& policy = change.policy.emplace();
  if (shared.coded) policy.chunks.code = {2, 1};
  CHECK(policy.classes.set_class(first).ok() && policy.classes.set_after(after).ok());
  CO_RETURN_IF_ERROR(co_await client.names.set("/", false, change, kAskTimeout));
  const node::op::ApplyPolicy apply;
  for (std::size_t file = 0; file < kFiles; ++file) {
    const Status done = co_await client.files.apply_for_status(path_of(file), apply, client.names.change(kAskTimeout));
    if (!done.ok() && !done.is(Code::not_found)) co_return done;
  }
  co_return Status();
}

Task<Status> store_file(std::size_t file, FullClient& client, Shared& shared) {
  node::MemorySource source(shared.files[file]);
  node::StoreOptions options;
  options.change = client.names.change(kAskTimeout);
  CO_RETURN_IF_ERROR(co_await client.storer.store(path_of(file), source, options));
  co_return Status();
}

Task<Status> read_file_range(std::size_t file, bool whole, FullClient& client, Shared& shared) {
  const ByteVector& content = shared.files[file];
  node::FetchOptions options;
  options.offset = whole ? 0 : client.env.random().below(content.size() - kKiB);
  options.length = whole ? content.size() : kKiB;
  node::MemorySink sink;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(path_of(file), sink, options));
  const ByteVector read = sink.take();
  if (read.size() < options.length ||
      !equal(ByteView(read).last(options.length), ByteView(content).subspan(options.offset, options.length)))
    co_return Error(Code::internal, "wrong bytes in " + path_of(file));
  co_return Status();
}

Task<Status> keep_reading(FullClient& client, Shared& shared) {
  while (shared.reading) {
    Random& random = client.env.random();
    const bool could_fail = shared.reads_may_fail, whole = random.chance(0.2);
    const Status read = co_await read_file_range(random.below(kFiles), whole, client, shared);
    if (read.is(Code::internal) || (!read.ok() && !could_fail && !shared.reads_may_fail))
      co_return Error(Code::internal, read.error().to_string());
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(200)));
  }
  co_return Status();
}

Task<Status> are_in(std::string wanted, FullClient& client, Shared& shared) {
  std::vector<ChunkId> chunks;
  for (std::size_t file = 0; file < shared.files.size(); ++file) {
    CO_ASSIGN_OR_RETURN(chunks.emplace_back(), co_await chunk_of_file(client.files, path_of(file), kAskTimeout));
  }
  CO_ASSIGN_OR_RETURN(const auto records, co_await client.files.find_chunks(chunks, kAskTimeout));
  const bool cold = wanted == "cold";
  for (const auto& record : records) {
    if (!record || !record->held()) co_return Error(Code::internal, "a chunk is lost");
    std::set<std::string> machines;
    for (const node::Holder& holder : record->all_holders())
      for (const net::Member& member : client.session.members().members)
        if (member.id == holder.node && member.location.disk_class == wanted) machines.insert(member.location.machine);
    if (record->all_holders().size() != machines.size() || machines.size() != (cold ? 0 : 3) || record->has_drops() ||
        record->object.has_value() != cold || !record->readable())
      co_return not_yet("a chunk is not in " + wanted);
  }
  co_return Status();
}

Task<Status> has_objects(std::size_t count, FullClient&, Shared& shared) {
  co_return shared.store->chunks() == count ? Status() : not_yet(std::to_string(shared.store->chunks()) + " objects");
}

Task<Status> has_empty_disks(FullClient& client, Shared& shared) {
  CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(net::status::kNodes, kAskTimeout));
  const auto empty = std::ranges::count(report.nodes, 0u, &net::NodeReport::chunks);
  co_return std::cmp_equal(empty, shared.plan.nodes) ? Status() : not_yet("a node has a copy");
}

Task<Status> reports(bool failing, std::uint64_t lost, FullClient& client, Shared&) {
  CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(net::status::kMaintenance, kAskTimeout));
  for (const net::MaintenanceReport& node : report.maintenance) lost -= node.counts.lost;
  co_return lost == 0 && report.problems.empty() != failing ? Status() : not_yet("the status is wrong");
}

Task<Status> fails_with(Code code, FullClient& client, Shared& shared) {
  const Status read = co_await read_file_range(0, true, client, shared);
  co_return read.is(code) ? Status() : Error(Code::internal, read.ok() ? "it is read" : read.error().to_string());
}

// Nodes do not compare the bytes of a key that may read everything with their id.
Task<Status> store_wrong_bytes(ChunkId chunk, FullClient& client, Shared& shared) {
  const Buffer wrong = chunker::pack(chunker::ChunkBuffer::copy_of(shared.files.back()), chunker::PackOptions()).stored;
  CO_ASSIGN_OR_RETURN(const auto opened, co_await client.files.open_upload("/wrong", 0, kAskTimeout));
  std::vector<node::StoredCopies> stored(1);
  stored[0].chunk = chunk;
  const std::vector<NodeId> owners = client.holders.owners(chunk, 3);
  for (const NodeId& owner : owners) {
    std::vector<node::Receipt> one(1);
    CO_ASSIGN_OR_RETURN(one[0], co_await client.holders.put(owner, chunk, 0, wrong, kAskTimeout));
    CO_ASSIGN_OR_RETURN(one, co_await client.holders.sync(owner, one, kAskTimeout));
    stored[0].receipts.push_back(one.at(0));
  }
  co_return co_await client.files.add_copies(opened.upload, stored, kAskTimeout);
}

Task<Status> is_found_wrong(ChunkId chunk, FullClient& client, Shared&) {
  const std::vector<ChunkId> one(1, chunk);
  CO_ASSIGN_OR_RETURN(const auto records, co_await client.files.find_chunks(one, kAskTimeout));
  if (!records[0] || records[0]->object) co_return Error(Code::internal, "they were sent to the store");
  co_return records[0]->holders.size() < 3 ? Status() : not_yet("all copies still count");
}

Task<Status> remove_tier(FullClient& client, Shared&) {
  const net::RemoveTierRequest request{"cold"};
  CO_ASSIGN_OR_RETURN(const auto response, co_await client.session.ask<net::RemoveTier>(request, kAskTimeout));
  co_return response.removed ? Status() : not_yet("the tier is in use");
}

Task<void> repeat_step(Env& env, Shared* shared, Step step, Status* last) {
  FullClient client(env, shared->plan, shared->key);
  for (bool connected = false; !last->ok() && !last->is(Code::internal);) {
    Task<Status> contact = connected ? client.session.refresh(kAskTimeout) : client.session.connect(kAskTimeout);
    Status status = co_await std::move(contact);
    connected = connected || status.ok();
    if (status.ok()) status = co_await step(client, *shared);
    *last = status;
    status = co_await sleep_for(env, seconds(1));
    if (!status.ok()) break;
  }
  co_await client.session.stop();
}

// After a failure, all steps do nothing.
class Story {
 public:
  explicit Story(Run& run) : run_(run), world_(run.world()), dice_(world_.dice("tiers")), killed_(world_) {}

  void start() {
    ClusterPlan& plan = shared_.plan;
    plan.nodes = 6;
    plan.partitions = 4;
    plan.encrypted = encrypts_nodes(world_);
    plan.reclaim_grace = seconds(20);
    plan.backends = backends_for(shared_.store);
    plan.wrap = [point = point_](Env& env) { return std::make_unique<KillPointEnv>(env, point); };
    for (std::size_t i = 0; i < plan.nodes; ++i)
      plan.locations.push_back({"", "machine" + std::to_string(i % 3), std::to_string(i), i < 3 ? "ssd" : "hdd"});
    shared_.key = start_cluster(world_, plan);
    shared_.coded = run_.seed() % 2 == 0;
    for (std::size_t file = 0; file < kFiles; ++file) {
      ByteVector& content = shared_.files.emplace_back(file < 3 ? node::kCodedBytesMin : 70 * kKiB);
      dice_.fill(content);
      if (file == kCompressedFile) content.resize(2 * content.size());
    }
    admin_ = &world_.add_machine("admin");
    reader_ = &world_.add_machine("reader");
    step("adding the tier", send<net::AddTier>, net::AddTierRequest{"cold", "simulated://"});
  }

  void age() {
    // The clock of a leader may be two minutes before or behind that of the node that has stored the chunk.
    step("policy", set_classes, "ssd", "3m:hdd,8m:cold");
    for (std::size_t file = 0; file < kFiles; ++file) step("storing", store_file, file);
    for (const char* reached : {"ssd", "hdd", "cold"}) step("aging", are_in, reached);
    for (const std::size_t file : {std::size_t(0), kCompressedFile}) {
      const std::uint64_t before = shared_.store->reads;
      step("reading a range", read_file_range, file, false);
      run_.expect(shared_.store->reads == before + 1, FailureKind::safety, "a range does not take one request");
    }
  }

  void end_at_steps() {
    shared_.reading = true;
    reader_->start(program(repeat_step, &shared_, Step(keep_reading), &reads_));
    constexpr std::size_t kOutward = 5, kInward = node::kill_points::kTiering.size() - kOutward;
    for (std::uint64_t round = 2 * run_.seed(); round < 2 * run_.seed() + 2; ++round)
      for (const bool outward : {false, true}) {
        point_->armed = node::kill_points::kTiering[outward ? round % kOutward : kOutward + round % kInward];
        move_to(outward ? "cold" : "hdd");
        step("orphans after a crash", has_objects, outward ? kFiles : 0);
        run_.expect(point_->armed.empty(), FailureKind::liveness, "not reached: " + point_->armed);
      }
  }

  void move_under_faults() {
    FaultInjectorOptions faults;
    for (std::size_t i = 1; i <= shared_.plan.nodes; ++i) faults.machines.push_back(world_.machine(i).name());
    shared_.reads_may_fail = true;
    shared_.store->trouble = 0.1;
    run_.inject_faults(faults);
    for (int round = 0; round < 6; ++round) {
      step("policy", set_classes, round % 2 == 1 ? "cold" : dice_.one_in(2) ? "ssd" : "hdd", "none");
      if (dice_.one_in(3)) scrub();
      if (dice_.one_in(3)) step("storing again", store_file, dice_.below(kFiles));
      world_.run_for(seconds(static_cast<std::int64_t>(dice_.between(3, 25))));
    }
    run_.stop_faults();
    shared_.store->trouble = 0;
    shared_.reading = false;
    world_.run_until([this] { return !reader_->running(); }, kStepWithin);
    run_.expect(reads_.ok(), FailureKind::safety, reads_.ok() ? "" : "reading: " + reads_.error().to_string());
    cut_power_and_restart(world_, shared_.plan);
    move_to("cold");
    step("erasing the copies of interrupted moves", has_empty_disks);
    read_all();
  }

  void lose_the_store() {
    SimulatedStore& store = *shared_.store;
    store.down = true;
    step("reading without the store", fails_with, Code::io_error);
    scrub();
    step("a store that is down", reports, true, 0);
    store.down = false;
    step("a store that is back", reports, false, 0);
    store.hangs = true;
    step("a store that hangs", reports, true, 0);
    world_.run_for(seconds(80));  // until all nodes have probed it
    step("reading from a store that hangs", fails_with, Code::io_error);
    store.hangs = false;
    step("a store that responds again", reports, false, 0);
    const auto saved = store.objects;
    std::erase_if(store.objects, [](const auto& object) { return !object.first.starts_with("marker/"); });
    step("reading a lost object", fails_with, Code::damaged);
    // These copies must not give way to the object that the record names.
    step("storing again", store_file, kFiles - 1);
    step("uploading again", has_objects, 1);
    scrub();
    step("lost objects", reports, false, kFiles - 1);
    store.objects.insert(saved.begin(), saved.end());
    move_to("cold");
    // To a cluster on old disks, the objects of newer files look like this orphan.
    scrub(false);
    world_.run_for(seconds(30));
    run_.expect(store.chunks() > kFiles, FailureKind::safety, "a plain scrub has erased an orphan");
    scrub();
    step("erasing orphans", has_objects, kFiles);
  }

  void finish() {
    dice_.fill(shared_.files.back());
    step("replacing a file", store_file, kFiles - 1);
    move_to("cold");
    if (dice_.one_in(2)) step("erasing what was replaced", has_objects, kFiles);
    const ChunkId forged = dice_.id();
    step("storing wrong bytes", store_wrong_bytes, forged);
    step("wrong bytes", is_found_wrong, forged);
    step("removing the tier", remove_tier);
    run_.expect(shared_.store->chunks() == 0, FailureKind::safety, "a removed tier has objects");
    shared_.store->down = true;
    read_all();
  }

 private:
  template <class Function, class... Arguments>
  void step(const std::string& what, Function function, Arguments... arguments) {
    if (world_.failure() != FailureKind::none) return;
    admin_->kill();
    last_ = Code::timed_out;
    admin_->start(program(repeat_step, &shared_, Step(std::bind_front(function, arguments...)), &last_));
    world_.run_until([this] { return last_.ok() || last_.is(Code::internal); }, kStepWithin);
    admin_->kill();
    if (!last_.ok())
      run_.expect(false, last_.is(Code::internal) ? FailureKind::safety : FailureKind::liveness,
                  what + ": " + last_.error().to_string());
  }
  void move_to(const std::string& wanted) {
    step("policy", set_classes, wanted, "none");
    step("moving", are_in, wanted);
  }
  void scrub(bool erase_orphans = true) {
    const net::ControlManagersRequest request{
        .what = net::ManagerCommand::start_scrub, .everywhere = true, .erase_orphans = erase_orphans};
    step("scrubbing", send<net::ControlManagers>, request);
  }
  void read_all() {
    for (std::size_t file = 0; file < kFiles; ++file) step("reading all", read_file_range, file, true);
  }

  Run& run_;
  World& world_;
  Dice dice_;
  Shared shared_;
  const std::shared_ptr<ArmedPoint> point_ = std::make_shared<ArmedPoint>();
  Machine *admin_ = nullptr, *reader_ = nullptr;
  Status reads_ = Code::timed_out;
  Status last_;  // of the latest step, whose program the end of the faults starts again
  KilledAtEnd killed_;
};

void classes_and_tiers(Run& run) {
  run.make_world(WorldOptions());
  Story story(run);
  for (const auto part : {&Story::start, &Story::age, &Story::end_at_steps, &Story::move_under_faults,
                          &Story::lose_the_store, &Story::finish})
    if (run.world().failure() == FailureKind::none) (story.*part)();
}

const Registration tiers_registration("tiers", "files move between disk classes and a tier that fails and lies",
                                      classes_and_tiers);

}  // namespace

}  // namespace vnetfs::sim::tiering
