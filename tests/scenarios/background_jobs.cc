// Jobs of unused features rest, and a record wakes them. A job that cannot decode its record is reported, also by the
// next leader, until the record is repaired. Restarts and a lost majority cause errors, but no job counts as failing.
#include "node/model/schema/keys.h"
#include "node/model/schema/record_codec.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/trash.h"
#include "node/server/jobs/job_scheduler.h"
#include "tests/scenarios/client_steps.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {

class JobsStory {
 public:
  explicit JobsStory(Run& run) : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("jobs")) {}

  void run() {
    plan_.partitions = 4;
    steps_.key = start_cluster(world_, plan_);
    if (!steps_.eventually(&JobsStory::unused_jobs_rest, FailureKind::liveness, "an idle cluster")) return;
    if (!restart_nodes() || !write_mirrors(ByteVector{0xff})) return;
    world_.run_for(seconds(3));
    if (!run_.expect(nodes_with(kLastError, "mirrors").size() > 0, FailureKind::liveness, "the job was not woken"))
      return;
    if (!steps_.eventually(&JobsStory::mirrors_fail, FailureKind::liveness, "a damaged record")) return;
    for (const std::size_t leader : nodes_with(kFailing, "mirrors")) restart_node(world_, plan_, leader);
    if (!steps_.eventually(&JobsStory::mirrors_fail, FailureKind::liveness, "the next leader")) return;
    if (!write_mirrors(std::nullopt)) return;
    if (steps_.eventually(&JobsStory::no_job_fails, FailureKind::liveness, "a repaired record")) damage_snapshot();
  }

 private:
  static constexpr Duration kTimeout = seconds(10);
  // Ends between two fallback passes, so that only a wake-up lets a job run soon afterwards.
  static constexpr Duration kSettleTime = node::JobScheduler::kFallbackEvery * 3 / 2;
  static constexpr const char *kFailing = "vortex_job_failing", *kLastError = "vortex_job_last_error_timestamp_seconds";

  node::Node& node_at(std::size_t number) { return *dynamic_cast<FullNode&>(*world_.machine(number).program()).node(); }

  // The running nodes on which this metric of the job is not 0.
  std::vector<std::size_t> nodes_with(const char* metric, const std::string& job) {
    std::vector<std::size_t> found;
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      if (is_ready(world_, number) &&
          node_at(number).env().metrics().gauge(metric, "", {{"background_job", job}}).value() > 0)
        found.push_back(number);
    return found;
  }

  bool no_job_fails_for(Duration time) {
    for (const Duration end = world_.now() + time; world_.now() < end; world_.run_for(seconds(1)))
      for (const std::string& job : names_)
        if (!run_.expect(nodes_with(kFailing, job).empty(), FailureKind::safety, job + " is failing")) return false;
    return true;
  }

  bool restart_nodes() {
    for (std::size_t number = 1; number <= plan_.nodes; ++number) {
      restart_node(world_, plan_, number);
      if (!no_job_fails_for(seconds(dice_.between(1, 20)))) return false;
    }
    const std::size_t first = dice_.between(1, 2);
    for (const std::size_t number : {first, first + 1}) world_.machine(number).kill();
    if (!no_job_fails_for(seconds(200))) return false;
    const bool noticed = !nodes_with(kLastError, "repair-settings").empty();
    for (const std::size_t number : {first, first + 1}) restart_node(world_, plan_, number);
    return run_.expect(noticed, FailureKind::safety, "the outage has left no error") && no_job_fails_for(kSettleTime);
  }

  bool write(dht::Key key, std::optional<ByteVector> value) {
    dht::Batch batch;
    batch.writes.push_back({std::move(key), std::move(value)});
    const auto commit = world_.run(world_.machine(1), [&](Env&) { return node_at(1).commit_records(batch); });
    return run_.expect(commit.ok() && commit->done, FailureKind::liveness, "cannot write a record");
  }

  bool write_mirrors(std::optional<ByteVector> value) {
    return write(node::key_of(node::trash_bins(plan_.partitions)[0], node::RecordKind::mirrors), std::move(value));
  }

  // A new snapshot needs the indexer, which cannot decode the record of another one.
  void damage_snapshot() {
    const dht::Key damaged = node::snapshot_key(node::kRootDirectory, "damaged");
    const dht::Key fresh = node::snapshot_key(node::kRootDirectory, "new");
    if (!write(damaged, ByteVector{0xff}) || !write(fresh, node::encode_record(node::SnapshotRecord()))) return;
    if (!steps_.eventually(&JobsStory::indexer_fails, FailureKind::liveness, "a damaged snapshot")) return;
    if (write(fresh, std::nullopt) && write(damaged, std::nullopt))
      steps_.eventually(&JobsStory::no_job_fails, FailureKind::liveness, "deleted snapshots");
  }

  Task<Status> indexer_fails(node::ClientParts&) {
    if (nodes_with(kFailing, "snapshot-index").empty()) co_return Error(Code::busy, "the indexer is not failing");
    co_return Status();
  }

  Task<Status> unused_jobs_rest(node::ClientParts& client) {
    CO_ASSIGN_OR_RETURN(const auto before, co_await client.session.report(net::status::kJobs, kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(15)));
    CO_ASSIGN_OR_RETURN(const auto after, co_await client.session.report(net::status::kJobs, kTimeout));
    for (const net::JobReport& job : after.jobs) names_.insert(job.name);
    for (const std::string name : {"mirrors", "notifications", "snapshot-schedule", "trash-expiry", "ledger-backlog",
                                   "tier-probe", "recovery-check", "trash-space", "former-member-keys"}) {
      auto successes = [&name](const net::StatusReport& report) {
        std::set<std::int64_t> times;
        for (const net::JobReport& job : report.jobs)
          if (job.name == name && job.success_ns != 0) times.insert(job.success_ns);
        return times;
      };
      if (successes(before).empty() || successes(before) != successes(after))
        co_return Error(Code::busy, name + " does not rest");
    }
    co_return Status();
  }

  Task<Status> mirrors_fail(node::ClientParts& client) {
    CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(net::status::kMaintenance, kTimeout));
    if (report.problems.size() != 1 || !report.problems[0].text.starts_with("the background job mirrors "))
      co_return Error(Code::busy, "the job is not the only problem");
    co_return Status();
  }

  Task<Status> no_job_fails(node::ClientParts& client) {
    CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(net::status::kJobs, kTimeout));
    for (const net::JobReport& job : report.jobs)
      if (job.failing || job.stalled || (job.name == "mirrors" && job.failures > 0))
        co_return Error(Code::busy, job.error);
    co_return Status();
  }

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_;
  std::set<std::string> names_;  // of all jobs
  ClientSteps<JobsStory> steps_{run_, world_, *this, plan_, kTimeout};
  KilledAtEnd killed_{world_};
};

void background_jobs(Run& run) { JobsStory(run).run(); }

const Registration background_jobs_registration("background-jobs",
                                                "jobs rest without work, and only lasting errors are problems",
                                                background_jobs);

}  // namespace

}  // namespace vnetfs::sim
