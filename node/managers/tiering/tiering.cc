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
                     [&metadata] { return metadata.host().recovery().known().unchecked(); }},
      changed_(env.loop()),
      tasks_(env.loop()) {
  registry_.on_change = [this] {
    publish();
    changed_.notify_all();
  };
  ChunkRecords& records = files.chunk_records();
  records.has_disks = std::bind_front(&MemberPlacement::has_class, &placement);
  records.has_tier = [this](const std::string& name) {
    const Tier* tier = registry_.list().find(name);
    return tier && !tier->removing;
  };
  records.erase_object = std::bind_front(&TierObjects::erase, &objects_);
  files.chunk_service().read_tier = std::bind_front(&TierObjects::read, &objects_);
  copier.read_object = std::bind_front(&TierObjects::read_all, &objects_);
  copies.tiers = &objects_;
}

void Tiering::start() {
  tasks_.spawn(follow_list());
  tasks_.spawn(watch_stores());
  tasks_.spawn(run_scrubs());
}

Task<void> Tiering::follow_list() {
  for (Status waited; waited.ok();) {
    const auto read = co_await registry_.refresh();
    const Duration pause = read.ok() ? kTierListEvery : kTierRetry;
    waited = co_await sleep_for(env_, pause);
  }
}

Task<Status> Tiering::tick() { return registry_.stores().empty() ? changed_.notified() : sleep_for(env_, kTierTick); }

Task<void> Tiering::watch_stores() {
  for (Status waited; waited.ok();) {
    const auto stores = registry_.stores();
    for (const auto& named : stores)
      if (named.second->needs_probe(kProbeEvery)) tasks_.spawn(probe_store(named.second));
    publish();
    waited = co_await tick();
  }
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
  if (!registry_.stores().empty()) asked_ = std::max(asked_.value_or(depth), depth);
}

Task<void> Tiering::run_scrubs() {
  Instant next_regular = env_.now() + kFirstTierScrub;
  while (true) {
    const Status waited = co_await tick();
    if (!waited.ok()) co_return;
    if (env_.now() >= next_regular) scrub(TierScrub::Depth::regular);
    if (lost_ > 0 && env_.now() >= next_search_) scrub(TierScrub::Depth::lost);
    if (!asked_) continue;
    scrubbing_ = asked_ != TierScrub::Depth::lost;
    TierScrub pass(scrub_context_, *std::exchange(asked_, std::nullopt));
    const Status done = co_await pass.run();
    if (done.is(Code::cancelled)) co_return;
    next_search_ = env_.now() + search_pause_;
    search_pause_ = std::min(2 * search_pause_, kSearchPauseMax);
    if (!std::exchange(scrubbing_, false)) continue;
    next_regular = env_.now() + (done.ok() ? kTierScrubEvery : kFirstTierScrub);
    scrubbed_ = pass.counts();
    if (!done.ok()) on_event("scrub", "not all objects in tiers were checked: " + std::string(done.error().message()));
    if (scrubbed_.damaged > 0)
      on_event("scrub", std::to_string(scrubbed_.damaged) + " objects in tiers are missing or damaged");
  }
}

}  // namespace vnetfs::node
