#include "node/managers/mirror/mirror_manager.h"

#include "base/log.h"
#include "node/client/mirror/mirror_run.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/model/access/key_use.h"

namespace vnetfs::node {

namespace {
constexpr Duration kMirrorsCheckedEvery = seconds(1), kProgressStoredEvery = seconds(30);
constexpr Duration kMirrorRecordTimeout = seconds(5), kMirrorRequestTimeout = seconds(20);
constexpr Duration kMirrorRestartMin = seconds(1), kMirrorRestartMax = seconds(16);
// A longer lag is a problem, even without a failure.
constexpr std::chrono::minutes kMirrorLagMax(15);

std::optional<net::Problem> problem_with(const net::MirrorReport& mirror) {
  const std::string subject = "the mirror " + mirror.name;
  if (mirror.state == net::MirrorState::promoted)
    return net::Problem{subject + " has ended, since its target was promoted",
                        "stop writing to " + mirror.source + ", and run 'vortex mirror remove " + mirror.name + "'"};
  if (!mirror.failure.empty())
    return net::Problem{subject + " is failing: " + mirror.failure,
                        "remove that cause; if it is a key or an address, 'vortex mirror resume " + mirror.name +
                            "' at its source can change them"};
  if (mirror.lag_ms.value_or(0) < std::uint64_t(kMirrorLagMax / milliseconds(1))) return std::nullopt;
  return net::Problem{subject + " is more than " + std::to_string(kMirrorLagMax.count()) + " minutes behind",
                      "'vortex mirror status' at its source shows whether it is paused or limited; if that cluster is "
                      "lost, run 'vortex mirror promote' at the target"};
}

template <class T>
Task<Result<T>> read_own_replica(Metadata& metadata, dht::Key key) {
  CO_ASSIGN_OR_RETURN(const std::optional<ByteVector> value, co_await metadata.read_locally(std::move(key)));
  if (!value) co_return T();
  co_return decode_record<T>(*value);
}
}  // namespace

// One revision of a mirror. After a failure it begins anew, so that the target refuses its late requests.
class MirrorManager::Worker {
 public:
  Worker(MirrorManager& manager, OutgoingMirror mirror)
      : manager_(manager), mirror_(std::move(mirror)), task_(manager.env_.loop()) {
    if (!mirror_.paused) task_.spawn(keep_running());
  }
  Task<void> stop() { return task_.stop(); }
  const OutgoingMirror& current();
  net::MirrorReport report();

 private:
  Task<void> keep_running();
  Task<Status> connect_and_run();
  Task<Status> run(ClientParts& source, ClientParts& target);

  MirrorManager& manager_;
  OutgoingMirror mirror_;
  const MirrorLink* link_ = nullptr;  // these two during run()
  const MirrorRun* run_ = nullptr;
  std::uint64_t counted_ = 0;  // of the bytes that the link has sent
  Status failure_;             // of the last run, until the next one makes progress
  bool promoted_ = false;
  TaskGroup task_;
};

const OutgoingMirror& MirrorManager::Worker::current() {
  if (!link_ || link_->token == 0) return mirror_;
  const MirrorProgress& now = link_->progress;
  if (run_->state() != net::MirrorState::starting &&
      (link_->bytes_sent > 0 || now.complete_at > mirror_.progress.complete_at))
    failure_ = Status();
  manager_.sent_.add(link_->bytes_sent - std::exchange(counted_, link_->bytes_sent));
  mirror_.progress = {.complete_at = now.complete_at, .files_sent = now.files_sent, .bytes_sent = now.bytes_sent};
  if (!now.points.empty()) mirror_.progress.points.push_back(now.points.back());
  return mirror_;
}

net::MirrorReport MirrorManager::Worker::report() {
  net::MirrorReport report = current().report(manager_.tree_.wall_now());
  if (run_) report.state = run_->state();
  if (run_) report.failure = run_->failure();
  if (!failure_.ok() && report.failure.empty()) report.failure = failure_.error().message();
  if (!report.failure.empty()) report.state = promoted_ ? net::MirrorState::promoted : net::MirrorState::failing;
  return report;
}

Task<Status> MirrorManager::Worker::run(ClientParts& source, ClientParts& target) {
  CO_RETURN_IF_ERROR(co_await source.session.connect(kMirrorRecordTimeout));
  Status connected = co_await target.session.connect(kMirrorRequestTimeout);
  if (!connected.ok()) co_return std::move(connected).error().with_context("cannot connect to the target");
  const MirrorSettings& settings = mirror_.settings;
  MirrorLink link(source, target, mirror_.target, *settings.rate);
  CO_ASSIGN_OR_RETURN(link.generation, co_await read_generation(manager_.tree_, mirror_, kMirrorRecordTimeout));
  link.raise_generation = [this] { return raise_generation(manager_.tree_, mirror_, kMirrorRequestTimeout); };
  MirrorRun running(link, {mirror_.id(manager_.membership_.cluster()), mirror_.source, seconds(*settings.point_every_s),
                           *settings.points_kept});
  link_ = &link;
  run_ = &running;
  counted_ = 0;
  const Status ended = co_await running.run();
  promoted_ = link.token == 0 && ended.is(Code::precondition_failed);
  current();
  link_ = nullptr;
  run_ = nullptr;
  if (link.token == 0 && ended.is(Code::failed)) {
    // A former leader may have raised the generation just before the claim.
    CO_ASSIGN_OR_RETURN(const auto generation, co_await read_generation(manager_.tree_, mirror_, kMirrorRecordTimeout));
    if (generation != link.generation) co_return mirror_superseded();
  }
  co_return ended;
}

Task<Status> MirrorManager::Worker::connect_and_run() {
  const auto key = co_await manager_.keys_.find_access_key(mirror_.reader);
  if (key.is(Code::not_found))
    co_return Error(Code::unauthenticated, "the access key with which it reads the source is not valid any more");
  if (!key.ok()) co_return key.error();
  SessionOptions own;
  own.addresses.push_back(manager_.membership_.address());
  own.key = {manager_.membership_.cluster(), key->secret};
  own.credential = credential_for(own.key.id(), KeyUse::backup);
  own.transport = manager_.transport_;
  const auto source = std::make_unique<ClientParts>(manager_.env_, std::move(own), kMirrorRequestTimeout);
  const auto target = std::make_unique<ClientParts>(manager_.env_, mirror_.target_session(), kMirrorRequestTimeout);
  const Status ended = co_await run(*source, *target);
  co_await target->session.stop();
  co_await source->session.stop();
  co_return ended;
}

Task<void> MirrorManager::Worker::keep_running() {
  for (Duration pause = kMirrorRestartMin; !promoted_; pause = std::min(2 * pause, kMirrorRestartMax)) {
    const Status ended = co_await connect_and_run();
    if (task_.cancelled()) co_return;
    if (failure_.ok()) {
      pause = kMirrorRestartMin;
      manager_.env_.log().warn("mirror", "a mirror was interrupted", Field("name", mirror_.name),
                               Field("why", ended.error()));
    }
    failure_ = ended;
    const Status slept = co_await sleep_for(manager_.env_, pause);
    if (!slept.ok()) co_return;
  }
}

MirrorManager::MirrorManager(Tree& tree, dht::Membership& membership, Metadata& metadata, AccessRegistryAdapter& keys,
                             StatusService& status, net::Transport transport)
    : env_(tree.env()),
      tree_(tree),
      membership_(membership),
      metadata_(metadata),
      keys_(keys),
      transport_(transport),
      report_problems_(status.problems_of("mirrors")),
      lag_(env_.metrics().gauge(
          "vortex_mirror_lag_seconds",
          "Longest lag of the mirrors that the cluster sends or receives; 0 on all nodes but one")),
      failing_(env_.metrics().gauge("vortex_mirrors_failing", "Mirrors on this node that cannot copy everything")),
      sent_(
          env_.metrics().counter("vortex_mirror_sent_bytes_total", "Content that mirrors have sent to their targets")) {
  status.provide(net::status::kMaintenance, [this](net::StatusReport& report) { report.mirrors = reports(); });
}

MirrorManager::~MirrorManager() = default;

void MirrorManager::start(JobScheduler& jobs) {
  jobs.start({.name = "mirrors",
              .run_once = [this] { return run_once(); },
              .delay = kMirrorsCheckedEvery,
              .woken_by = {RecordKind::mirrors, RecordKind::change_rules},
              .leader_of = 0,
              .resign = [this] { return resign(); }});
}

Task<JobRun> MirrorManager::run_once() {
  Status followed = co_await follow_records();
  publish_health();
  for (const net::MirrorReport& mirror : reports())
    if (followed.ok() && mirror.state == net::MirrorState::failing)
      followed = Error(Code::unreachable, mirror.name + ": " + mirror.failure);
  co_return JobRun(workers_.empty() && incoming_.empty() ? kWhenWoken : env_.now() + kMirrorsCheckedEvery, followed);
}

Task<void> MirrorManager::resign() {
  incoming_.clear();
  co_await run_only(std::vector<OutgoingMirror>());
  publish_health();
}

Task<Status> MirrorManager::follow_records() {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree_));
  CO_ASSIGN_OR_RETURN(auto outgoing,
                      co_await read_own_replica<OutgoingMirrors>(metadata_, key_of(bin, RecordKind::mirrors)));
  co_await run_only(std::move(outgoing.all));
  CO_ASSIGN_OR_RETURN(const auto rules, co_await read_own_replica<ChangeRules>(metadata_, ChangeRules::key(bin)));
  CO_ASSIGN_OR_RETURN(incoming_, co_await report_incoming(tree_, rules, kMirrorRecordTimeout));
  if (!workers_.empty() && env_.now() - stored_at_ >= kProgressStoredEvery)
    CO_RETURN_IF_ERROR(co_await store_progress());
  // The node that has changed the rules may have failed halfway.
  if (rules.revision != published_) CO_RETURN_IF_ERROR(co_await publish_rules(tree_, kMirrorRecordTimeout));
  published_ = rules.revision;
  co_return Status();
}

Task<void> MirrorManager::run_only(std::vector<OutgoingMirror> mirrors) {
  for (auto next = workers_.begin(); next != workers_.end();) {
    const auto worker = next++;
    const auto wanted = std::ranges::find(mirrors, worker->first, &OutgoingMirror::name);
    if (wanted != mirrors.end() && wanted->revision == worker->second->current().revision) continue;
    co_await worker->second->stop();
    const OutgoingMirror& ended = worker->second->current();
    if (wanted != mirrors.end() && wanted->source == ended.source && wanted->target == ended.target &&
        wanted->settings.key->cluster == ended.settings.key->cluster)
      wanted->progress = ended.progress;
    workers_.erase(worker);
  }
  for (const OutgoingMirror& mirror : mirrors)
    if (!workers_.contains(mirror.name)) workers_.emplace(mirror.name, std::make_unique<Worker>(*this, mirror));
}

Task<Status> MirrorManager::store_progress() {
  stored_at_ = env_.now();
  CO_ASSIGN_OR_RETURN(auto stored, co_await read_outgoing(tree_, kMirrorRecordTimeout));
  for (OutgoingMirror& mirror : stored.value.all) {
    const auto worker = workers_.find(mirror.name);
    if (worker != workers_.end() && worker->second->current().revision == mirror.revision)
      mirror = worker->second->current();
  }
  const dht::Batch nothing;
  co_return co_await write_outgoing(tree_, std::move(stored), nothing, kMirrorRecordTimeout);
}

std::vector<net::MirrorReport> MirrorManager::reports() const {
  std::vector<net::MirrorReport> all = incoming_;
  for (const auto& worker : workers_) all.push_back(worker.second->report());
  return all;
}

void MirrorManager::publish_health() {
  std::vector<net::Problem> problems;
  std::uint64_t lag_ms = 0, failing = 0;
  for (const net::MirrorReport& mirror : reports()) {
    lag_ms = std::max(lag_ms, mirror.lag_ms.value_or(0));
    failing += !mirror.failure.empty();
    if (std::optional<net::Problem> problem = problem_with(mirror)) problems.push_back(std::move(*problem));
  }
  lag_.set(static_cast<double>(lag_ms) / 1000);
  failing_.set(failing);
  report_problems_(std::move(problems));
}

}  // namespace vnetfs::node
