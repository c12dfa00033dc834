#include "node/managers/tiering/tiering.h"

#include "base/metrics.h"
#include "dht/groups/group_recovery.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTierListEvery = seconds(60), kTierTick = seconds(1), kTierRetry = seconds(3);
// A store may charge for each request. After a failed one, it is probed at once.
constexpr Duration kProbeEvery = seconds(60);
constexpr Duration kFirstTierScrub = std::chrono::hours(24), kTierScrubEvery = 30 * kFirstTierScrub;
constexpr Duration kSearchPauseMin = seconds(5), kSearchPauseMax = std::chrono::hours(24);

Task<void> probe_store(TierRegistry::Store store) { (void)(co_await store->probe()).ok(); }

}  // namespace

Tiering::Tiering(Env& env, dht::Membership& membership, Metadata& metadata, FilesStack& files,
                 MemberPlacement& placement, RepairPort& copies, Copier& copier, TierRegistry::Options options)
    : env_(env),
      placement_(placement),
      led_(metadata.host()),
      registry_(env, metadata.records(), std::move(options)),
      objects_(env, registry_, files),
      service_(env, membership, metadata, registry_, placement, files.service().names()),
      scrub_context_{env,
                     registry_,
                     objects_,
                     files.chunk_records(),
                     led_,
                     placement,
                     copies,
                     [&metadata] { return metadata.table().partitions(); },
                     [&metadata] { return metadata.host().recovery().known().unchecked(); },
                     [this] { scrub_.note_progress(); }},
      tasks_(env.loop()) {
  registry_.on_change = [this] {
    publish();
    store_watch_.wake();
    scrub_.wake();
  };
  ChunkRecords& records = files.chunk_records();
  records.has_disks = std::bind_front(&MemberPlacement::has_class, &placement);
  records.has_tier = [this](const std::string& name) {
    const Tier* tier = registry_.list().find(name);
    return tier && !tier->removing;
  };
  records.erase_object = std::bind_front(&TierObjects::erase, &objects_);
  files.chunk_service().read_tier = std::bind_front(&TierObjects::read, &objects_);
  files.chunk_service().tier_progress = [this] {
    Instant last;
    for (const auto& named : registry_.stores()) last = std::max(last, named.second->last_progress());
    return last;
  };
  copier.read_object = std::bind_front(&TierObjects::read_all, &objects_);
  copies.tiers = &objects_;
}

void Tiering::start(JobScheduler& jobs) {
  next_regular_ = env_.now() + kFirstTierScrub;
  jobs.start({.name = "tier-list", .run_once = [this] { return follow_list(); }, .delay = kTierRetry});
  store_watch_ = jobs.start({.name = "tier-probe", .run_once = [this] { return watch_stores(); }});
  scrub_ = jobs.start({.name = "tier-scrub", .run_once = [this] { return scrub_if_due(); }});
}

Task<JobRun> Tiering::follow_list() {
  CO_RETURN_IF_ERROR(co_await registry_.refresh());
  co_return env_.now() + kTierListEvery;
}

// The result of a probe becomes the health of its store, which publish() reports.
Task<JobRun> Tiering::watch_stores() {
  const auto stores = registry_.stores();
  for (const auto& named : stores)
    if (named.second->needs_probe(kProbeEvery)) tasks_.spawn(probe_store(named.second));
  publish();
  Status health;
  for (const auto& named : stores)
    if (const Status own = named.second->health(); !own.ok())
      health = Error(Code::unreachable, std::string(own.error().message()));
  co_return JobRun(stores.empty() ? kWhenWoken : env_.now() + kTierTick, health);
}

void Tiering::publish() {
  std::vector<net::Problem> problems;
  for (const Tier& tier : registry_.list().tiers) {
    const Status health = tier.removed ? Status() : registry_.stores().at(tier.name)->health();
    TierState state = health.ok() ? TierState::ready : TierState::failing;
    if (tier.removing) state = tier.removed ? TierState::removed : TierState::removing;
    placement_.set_tier(tier.name, state);
    env_.metrics()
        .gauge("vortex_tier_failing", "1 if this node cannot use the store of a tier", {{"tier", tier.name}})
        .set(health.ok() ? 0 : 1);
    if (health.ok()) continue;
    problems.push_back({"cannot use " + std::string(health.error().message()),
                        tier.url.starts_with('/')
                            ? "check that the directory is mounted and writable on all machines"
                            : "check the store and the network; repeat 'vortex tier add' to renew the credentials"});
  }
  if (scrubbed_.orphans > 0 && !registry_.stores().empty())
    problems.push_back({"a tier has objects that no file needs",
                        "'vortex scrub start --erase-orphans' erases them. Do not run it if this cluster was restored "
                        "from old disks: they may belong to newer files"});
  report_problems(std::move(problems));
}

void Tiering::note_counts(const net::ChunkCounts& counts) {
  if (std::exchange(lost_, counts.lost) < counts.lost) {
    search_pause_ = kSearchPauseMin;
    next_search_ = std::min(next_search_, env_.now() + kSearchPauseMin);
    scrub_.wake(kTierTick);
  }
  for (const Tier& tier : registry_.list().tiers) {
    const auto own = std::ranges::find(counts.tiers, tier.name, &net::TierCounts::tier);
    env_.metrics()
        .gauge("vortex_tier_bytes", "Data in a tier, in the partitions that this node leads", {{"tier", tier.name}})
        .set(own == counts.tiers.end() ? 0 : own->bytes);
  }
}

void Tiering::add_to(net::MaintenanceReport& report) const {
  for (const auto& [name, store] : registry_.stores())
    if (!store->health().ok()) report.failing_tiers.push_back(name);
  report.scrub.active = report.scrub.active || scrubbing_ || asked_ >= TierScrub::Depth::full;
  report.scrub.values += scrubbed_.objects;
  report.scrub.damaged += scrubbed_.damaged;
}

void Tiering::scrub(TierScrub::Depth depth) {
  if (registry_.stores().empty()) return;
  asked_ = std::max(asked_.value_or(depth), depth);
  scrub_.wake(kTierTick);
}

Instant Tiering::next_scrub() const { return lost_ > 0 ? std::min(next_regular_, next_search_) : next_regular_; }

Task<JobRun> Tiering::scrub_if_due() {
  if (!asked_ && registry_.stores().empty()) co_return kWhenWoken;
  if (env_.now() >= next_regular_) scrub(TierScrub::Depth::regular);
  if (lost_ > 0 && env_.now() >= next_search_) scrub(TierScrub::Depth::lost);
  if (!asked_) co_return JobRun::skipped(next_scrub());
  scrubbing_ = asked_ != TierScrub::Depth::lost;
  TierScrub pass(scrub_context_, *std::exchange(asked_, std::nullopt));
  const Status done = co_await pass.run();
  if (done.is(Code::cancelled)) co_return done.error();
  next_search_ = env_.now() + search_pause_;
  search_pause_ = std::min(2 * search_pause_, kSearchPauseMax);
  if (!std::exchange(scrubbing_, false)) co_return JobRun(next_scrub(), done);
  next_regular_ = env_.now() + (done.ok() ? kTierScrubEvery : kFirstTierScrub);
  scrubbed_ = pass.counts();
  if (!done.ok()) on_event("scrub", "not all objects in tiers were checked: " + std::string(done.error().message()));
  if (scrubbed_.damaged > 0)
    on_event("scrub", std::to_string(scrubbed_.damaged) + " objects in tiers are missing or damaged");
  co_return JobRun(next_scrub(), done);
}

}  // namespace vnetfs::node
