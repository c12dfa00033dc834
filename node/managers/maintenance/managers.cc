#include "node/managers/maintenance/managers.h"

#include <algorithm>
#include <map>

#include "base/deadline.h"
#include "base/metrics.h"
#include "dht/cluster/membership.h"
#include "dht/groups/group_recovery.h"
#include "net/messages/repair.h"
#include "net/messages/status.h"
#include "net/typed_handlers.h"
#include "node/client/health/tolerance.h"
#include "node/managers/recovery/block_repair.h"
#include "node/managers/replication/stripe_scrub.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/server/admin/ask_members.h"
#include "node/server/disks/chunk_store.h"
#include "wal/value_store/options.h"

namespace vnetfs::node {
namespace {

constexpr std::size_t kCutOffReported = 16;
constexpr Duration kFindTimeout = seconds(2);
constexpr Duration kSettingsEvery = seconds(3);
constexpr Duration kSettingsTimeout = seconds(10);
constexpr Duration kWatchDiskEvery = seconds(2);
// A disk with this many read errors within this time is considered to be failing.
constexpr std::size_t kDiskErrorsMax = 3;
constexpr Duration kDiskErrorsWithin = std::chrono::hours(24);
constexpr Duration kPublishEvery = seconds(5);
// All members scan their records to answer.
constexpr Duration kDecideTimeout = seconds(120);

// Returns a key that belongs to this partition.
dht::Key key_in(dht::PartitionNumber partition, std::uint32_t partitions) {
  dht::Key key;
  for (std::uint32_t number = 0; dht::partition_of(key.partition_key, partitions) != partition; ++number)
    for (std::size_t i = 0; i < 4; ++i) key.partition_key.bytes[i] = static_cast<std::uint8_t>(number >> (8 * i));
  return key;
}

MaintenanceScanOptions scan_options(MaintenanceScanOptions options, const FreeSpace& free_space) {
  options.free_space = &free_space;
  return options;
}

// After that time, as while a partition has no leader, the regular inventories report the rest.
Task<void> report_missing_copies(Env& env, Inventory& inventory) {
  constexpr Duration kRepeatedFor = std::chrono::minutes(2);
  (void)(co_await with_timeout<void>(env, kRepeatedFor, inventory.confirm_copies())).ok();
}

InventoryOptions inventory_options(InventoryOptions options, const FreeSpace& free_space, const NodeId& self) {
  options.shorten = [&free_space, self](Duration full) { return shortened_grace(full, free_space.permille(self)); };
  return options;
}

// Two steps of this duration leave time to collect the responses of all members.
constexpr Duration kCountWithin = milliseconds(700);
static_assert(2 * kCountWithin < kMembersAnswerWithin);

// During a change of the configuration, both the old and the new voters need a majority.
net::FailureTolerance tolerance_of_group(dht::groups::Host& host, dht::groups::GroupId group,
                                         const Placement& placement, dht::Membership& membership) {
  net::FailureTolerance tolerance;
  const auto view = host.view(group);
  if (!view) return tolerance;
  const std::vector<dht::raft::Replica> lost = host.lost_members(group);
  for (const auto* voters : {&view->configuration.voters, &view->configuration.outgoing}) {
    dht::Spread available;
    for (const dht::raft::Replica& voter : *voters)
      if (placement.health(voter.node) == HolderState::available && std::ranges::count(lost, voter) == 0 &&
          !membership.failure_detector().link_is_down(voter.node) && !membership.directory().impairment(voter.node))
        available.add(placement.domains(voter.node));
    if (!voters->empty()) tolerance.lower_to(tolerance_of(available, voters->size() / 2 + 1));
  }
  return tolerance;
}

// What `vortex status` shows about replication and members, as metrics of this node.

Labels one_label(std::string name, std::string_view value) { return {{std::move(name), std::string(value)}}; }

void publish_work(Metrics& metrics, std::string_view manager, const net::WorkReport& work) {
  const Labels labels = one_label("manager", manager);
  metrics.gauge("vortex_background_pending_chunks", "Chunks that repair or rebalancing has yet to handle", labels)
      .set(work.left);
  metrics.gauge("vortex_background_pending_bytes", "Bytes that repair or rebalancing has yet to copy", labels)
      .set(work.bytes_left);
  metrics.gauge("vortex_background_paused", "1 if an administrator has paused the manager", labels).set(work.paused);
}

// Chunks are counted by the leaders of their partitions, so the sum over all nodes is that of the cluster.
void publish_replication(Metrics& metrics, const net::MaintenanceReport& report) {
  auto leader_gauge = [&metrics](std::string_view name, std::string_view help, std::uint64_t chunks) {
    metrics.gauge(name, std::string(help) + ", in the partitions that this node leads").set(chunks);
  };
  const net::ChunkCounts& counts = report.counts;
  leader_gauge("vortex_chunks", "Chunks", counts.chunks);
  leader_gauge("vortex_chunks_under_replicated", "Chunks that lack copies", counts.under);
  leader_gauge("vortex_chunks_endangered", "Chunks that one more failure may lose", counts.endangered);
  leader_gauge("vortex_chunks_lost", "Chunks of which no remaining node has a copy", counts.lost);
  leader_gauge("vortex_chunks_given_up", "Chunks whose loss an administrator has accepted", counts.given_up);
  leader_gauge("vortex_chunks_misplaced", "Chunks with copies on other nodes than their owners", counts.misplaced);
  leader_gauge("vortex_chunks_coded", "Chunks that are stored as shards", counts.coded);
  leader_gauge("vortex_chunks_converting", "Chunks to be converted between copies, shards and tiers",
               counts.converting);
  leader_gauge("vortex_chunks_uncodable", "Chunks whose code needs more available disks", counts.uncodable);
  leader_gauge("vortex_coding_saved_bytes", "Space that erasure coding saves", counts.bytes_saved);
  publish_work(metrics, "conversion", report.conversion);
  publish_work(metrics, "repair", report.repair);
  publish_work(metrics, "rebalance", report.rebalance);
  metrics.gauge("vortex_scrub_finished_timestamp_seconds", "When all local copies were last verified; 0: never")
      .set(report.scrub.finished_ns / 1'000'000'000);
}

// The minimum over all nodes is that of the cluster.
void publish_tolerance(Metrics& metrics, const net::ReplicationReport& report, bool shares_device) {
  net::FailureTolerance tolerance = report.metadata;
  tolerance.lower_to(report.chunks);
  // At worst, a shared device fails like its whole machine.
  if (shares_device) tolerance.disks = std::min(tolerance.disks, tolerance.machines);
  for (const auto& [domain, failures] : {std::pair("disk", tolerance.disks), std::pair("machine", tolerance.machines),
                                         std::pair("zone", tolerance.zones)})
    metrics
        .gauge("vortex_tolerated_failures", "Failures that the partitions led by this node and their chunks survive",
               one_label("domain", domain))
        .set(failures);
  metrics
      .gauge("vortex_chunk_records_unreadable", "Unreadable metadata records, in the partitions that this node leads")
      .set(report.unreadable);
}

// The members by their health, and the capacity of this node.
void publish_members(Metrics& metrics, dht::Membership& membership) {
  std::map<net::Health, std::size_t> counts = {
      {net::Health::alive, 0}, {net::Health::suspect, 0}, {net::Health::dead, 0}};
  std::size_t in_maintenance = 0;
  membership.directory().for_each([&](const dht::Member& member) {
    if (member.maintenance) ++in_maintenance;
    if (dht::is_member(member.state)) ++counts[member.health];
    if (member.id == membership.id())
      metrics.gauge("vortex_space_capacity_bytes", "Space for chunks and metadata on this node").set(member.capacity);
  });
  metrics.gauge("vortex_members_in_maintenance", "Members that are in maintenance").set(in_maintenance);
  for (const auto& [health, count] : counts)
    metrics.gauge("vortex_members_known", "Members as this node sees them", one_label("health", dht::to_string(health)))
        .set(count);
}

}  // namespace

std::optional<NodeId> MetadataLeaders::leader(dht::PartitionNumber partition) {
  auto location = metadata_.server().location_of(partition);
  return location ? location->leader : std::nullopt;
}

// Reading any record of a partition finds its leader.
Task<Status> MetadataLeaders::find_leader(dht::PartitionNumber partition) {
  dht::Key key = key_in(partition, partitions());
  CO_RETURN_IF_ERROR(co_await metadata_.records().get(std::move(key), kFindTimeout));
  co_return Status();
}

void ManagersOptions::set_reclaim_grace(Duration grace) {
  // The least grace period for unfinished uploads: writers renew them every 10 s, the renewal may take half a minute to
  // arrive, and sent chunks are recorded within a minute.
  constexpr Duration kUnfinishedMin = std::chrono::minutes(2);
  constexpr Duration kInventoryPeriodMin = seconds(20);
  maintenance.reclaim_grace = grace;
  maintenance.upload_silence = std::clamp<Duration>(grace, kUnfinishedMin, maintenance.upload_silence);
  inventory.orphan_grace = std::max(grace, kUnfinishedMin);
  inventory.period = std::clamp<Duration>(grace, kInventoryPeriodMin, inventory.period);
}

Managers::Managers(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
                   ChunkStore& chunks, FilesStack& files, SessionService& sessions, ManagersOptions options)
    : env_(env),
      membership_(membership),
      metadata_(metadata),
      chunks_(chunks),
      files_(files),
      events_(env, membership.id()),
      view_(membership.directory()),
      records_(metadata.host()),
      free_space_(env.clock()),
      disk_reporter_(env, membership, chunks, options.disks, free_space_, events_),
      placement_(
          env.clock(), membership.directory(),
          [&membership](const NodeId& node) { return membership.absent_since(node); }, &free_space_),
      copier_(env, chunks, files.chunk_service(), files.holders()),
      repair_client_(membership.id(), copier_, membership.peers(), view_, files.holders(), files.sealer()),
      tiering_(env, membership, metadata, files, placement_, repair_client_, copier_,
               {options.directory, options.cipher, options.backends}),
      repair_(env, files.chunk_records(), placement_, repair_client_),
      snapshot_chunks_(env, metadata.records(), files.chunk_records(), files.snapshots(), metadata.epochs(),
                       options.maintenance.reclaim_grace),
      small_file_collector_(env, records_, snapshot_chunks_, metadata.epochs()),
      garbage_collector_(env, metadata.records(), files.chunk_records(), files.reader(), placement_,
                         std::bind_front(&RepairClient::erase, &repair_client_)),
      scanner_(env, records_, placement_, garbage_collector_, scan_options(options.maintenance, free_space_)),
      session_watch_(
          env, records_, [&metadata] { return metadata.table().partitions(); }, sessions.registry()),
      leaders_(metadata),
      inventory_server_(env, records_, files.chunk_records(), placement_, repair_client_, leaders_),
      inventory_client_(membership.id(), inventory_server_, membership.peers(), view_, leaders_),
      inventory_(env, chunks, inventory_client_, inventory_options(options.inventory, free_space_, membership.id())),
      removal_check_(env, membership, metadata.host(), records_, placement_, files.service(), inventory_),
      removal_(env, membership, metadata.records(), removal_check_),
      scrub_(env, chunks, options.directory + "/scrub", options.cipher),
      capacity_given_(options.disks.capacity > 0),
      leaderless_(env, metadata.host(), placement_),
      tasks_(env.loop()) {
  garbage_collector_.on_session_property(
      [&sessions](SessionProperty property) { return sessions.clean_up(std::move(property)); });
  // After a recovery, files may need chunks whose records or references were lost.
  auto unchecked = [&metadata] { return metadata.host().recovery().known().unchecked(); };
  garbage_collector_.suspended = inventory_server_.keeps_orphans = unchecked;
  garbage_collector_.use_snapshot_index(snapshot_chunks_);
  files.snapshots().recoveries = [&metadata] { return metadata.host().recovery().known().checked_digest(); };
  inventory_server_.find_stripe =
      std::bind_front(&ShardFinder::find_stripe, ShardFinder(env, membership, placement_, files.chunk_service()));
  scanner_.on_scan([this](const std::vector<dht::PartitionNumber>& led) {
    repair_.keep_only(led);
    const ReplicationCounts counts = scanner_.counts();
    under_peak_ = std::max(under_peak_, counts.under);
    tiering_.note_counts(counts);
    std::uint64_t capacity = 0;
    for (const dht::RingNode& node : placement_.ring().nodes()) capacity += node.weight;
    if (!led.empty()) repair_.set_backlog(counts.bytes_to_encode, capacity / leaders_.partitions() * led.size());
  });
  scanner_.on_needs(std::bind_front(&RepairManager::needs, &repair_));
  repair_.on_event = [this](std::string kind, std::string text) { events_.add(std::move(kind), std::move(text)); };
  repair_.free_space = std::bind_front(&FreeSpace::permille, &free_space_);
  tiering_.on_event = removal_.on_event = repair_.on_event;
  removal_.is_full = [this](const NodeId& node) { return placement_.full(node) || free_space_.permille(node) == 0; };
  repair_.on_repaired = [this](dht::PartitionNumber partition) { scanner_.prioritize(partition); };
  files_.chunk_service().drains = [&membership] {
    return membership.directory().membership_state(membership.id()) == dht::MembershipState::draining;
  };
  files_.chunk_service().takes_chunks = [this] { return disk_reporter_.takes_chunks(placement_.ring()); };
  disk_reporter_.condemned_bytes = [this] { return scanner_.counts().bytes_condemned; };
  disk_reporter_.metadata_usage = [&metadata] { return metadata.usage(); };
  serve(dispatcher);
}

void Managers::start(JobScheduler& jobs) {
  observer_ = membership_.directory().observe(
      [this](const dht::Member& now, const dht::MemberChange& change) { member_changed(now, change); });
  for (const wal::values::Damage& damage : chunks_.open_report().damaged) damaged(damage);
  for (const wal::values::Damage& torn : chunks_.open_report().torn)
    if (torn.id && !chunks_.has(*torn.id)) damaged(torn);
  if (const std::size_t ranges = metadata_.host().new_damage().size(); ranges > 0)
    disk_reporter_.add_problem("the metadata log was damaged in " + std::to_string(ranges) +
                               (ranges == 1 ? " place" : " places") + " when the node started");
  disk_reporter_.start(jobs);
  scanner_.start(jobs);
  metadata_.host().idle_tracker().on_resume = [this] { scanner_.wake(); };
  snapshot_chunks_.start(jobs);
  small_file_collector_.start(jobs);
  session_watch_.start();
  tiering_.start(jobs);
  repair_.start();
  files_.chunk_service().on_durable = [this](const ChunkId& chunk) { inventory_.expected(chunk); };
  inventory_.start(jobs);
  free_space_.on_scarce([this] { inventory_.reschedule(); });
  start_scrub(jobs);
  start_block_repair();
  jobs.start({.name = "repair-settings", .run_once = [this] { return follow_settings(); }});
  disk_watch_ = jobs.start({.name = "disk-errors",
                            .run_once = [this] { return watch_disk(); },
                            .first_after = kWatchDiskEvery,
                            .delay = kWatchDiskEvery});
  jobs.start({.name = "metrics", .run_once = [this] { return publish_metrics(); }});
}

void Managers::start_scrub(JobScheduler& jobs) {
  const StripeScrub stripes(env_, membership_.id(), files_.chunk_records(), placement_, files_.holders(),
                            unchecked_stripes_, [this](std::string text) { events_.add("damage", std::move(text)); });
  scrub_.check_stripe = std::bind_front(&StripeScrub::check, stripes);
  scrub_.last_repair = std::bind_front(&Copier::last_copying, &copier_);
  tasks_.spawn(unchecked_stripes_.run(std::bind_front(&StripeScrub::check_all, stripes)));
  scrub_.on_pass = [this](const net::ScrubWork& state) {
    if (state.damaged > 0)
      events_.add("scrub",
                  std::to_string(state.values) + " chunks read, " + std::to_string(state.damaged) + " damaged");
  };
  scrub_.start(jobs);
}

void Managers::start_block_repair() {
  auto repaired = [this](const ChunkId& chunk) {
    events_.add("damage", "chunk " + chunk.short_hex() + " was restored from the intact blocks of damaged copies");
    scanner_.prioritize(dht::partition_of(chunk, leaders_.partitions()));
  };
  const BlockRepair blocks(env_, files_.chunk_records(), placement_, files_.holders(),
                           ShardFinder(env_, membership_, placement_, files_.chunk_service()), repaired);
  inventory_server_.on_gone = [this](const NodeId& node, const ChunkId& chunk) {
    events_.add("missing", "node " + placement_.name(node) + " has lost its copy of chunk " + chunk.short_hex());
    // If it was a shard, its holder may have been the one to compare the stripe in this pass of the scrub.
    unchecked_stripes_.add(chunk);
    scanner_.prioritize(dht::partition_of(chunk, leaders_.partitions()));
  };
  inventory_server_.on_unreadable = std::bind_front(&ChunkQueue::add, &unreadable_chunks_);
  tasks_.spawn(unreadable_chunks_.run(std::bind_front(&BlockRepair::repair, blocks)));
}

Task<void> Managers::stop() {
  if (observer_ != 0) membership_.directory().unobserve(observer_);
  observer_ = 0;
  metadata_.host().idle_tracker().on_resume = nullptr;
  co_await tasks_.stop();
  files_.chunk_service().on_durable = nullptr;
  co_await inventory_.stop();
  co_await repair_.stop();
  co_await copier_.stop();
  co_await tiering_.stop();
  co_await session_watch_.stop();
  co_await scanner_.stop();
  co_await garbage_collector_.stop();
  co_await snapshot_chunks_.stop();
}

void Managers::restored(const std::string& replicas) {
  events_.add("restored", "the disk of node " + placement_.name(membership_.id()) +
                              " was restored to an earlier state: " + replicas + ", and its chunks are checked");
  scrub_.ask();
  tasks_.spawn(report_missing_copies(env_, inventory_));
}

void Managers::damaged(const wal::values::Damage& damage) {
  if (wal::values::unreadable(damage)) disk_errors_.push_back(env_.now());
  if (disk_errors_.size() > kDiskErrorsMax) disk_errors_.pop_front();
  if (disk_errors_.size() == kDiskErrorsMax) disk_watch_.wake(kWatchDiskEvery);
  if (!damage.id) return;
  // An interrupted write is no damage. If the copy was recorded nevertheless, the leader of its record reports it
  // missing.
  if (damage.torn) return inventory_.changed(*damage.id);
  events_.add("damage", "the local copy of chunk " + damage.id->short_hex() + " is damaged: " + damage.what);
  inventory_.changed(*damage.id);
}

void Managers::readable(const Id& value) {
  events_.add("damage", "the local copy of chunk " + value.short_hex() + " is readable again");
  inventory_.changed(value);
}

void Managers::member_changed(const dht::Member& now, const dht::MemberChange& change) {
  scanner_.wake();
  std::string who = "node " + placement_.name(now.id) + " at " + now.address.to_string();
  if (change.added) events_.add("member", who + " joined");
  if (change.health) events_.add("health", who + " is " + std::string(dht::to_string(now.health)));
  if (change.maintenance && dht::is_member(now.state))
    events_.add("maintenance", who + (now.maintenance ? " is in maintenance" : " is no longer in maintenance"));
  else if (change.decision && !change.added)
    events_.add("membership", who + (now.state == dht::MembershipState::left ? " has " : " is ") +
                                  std::string(dht::to_string(now.state)));
}

Task<JobRun> Managers::publish_metrics() {
  const std::uint64_t damage = env_.metrics().total("vortex_metadata_damage_total");
  const bool grows = std::exchange(metadata_damage_, damage) < damage;
  if (!std::exchange(metadata_damage_grows_, grows) && grows)
    events_.add("damage", "metadata on this node is damaged; it is repaired if other replicas have that part");
  publish_replication(env_.metrics(), report());
  publish_tolerance(env_.metrics(), replication_report(), disk_reporter_.shares_device());
  publish_members(env_.metrics(), membership_);
  co_return env_.now() + kPublishEvery;
}

Task<JobRun> Managers::watch_disk() {
  const dht::MemberDirectory& members = membership_.directory();
  const bool active = dht::takes_data(members.membership_state(membership_.id()));
  const bool failing_now =
      disk_errors_.size() == kDiskErrorsMax && env_.now() - disk_errors_.front() < kDiskErrorsWithin;
  if (active && !failing_now) disk_warning_.clear();
  if (!failing_now && disk_warning_.empty()) co_return kWhenWoken;
  if (!active) co_return env_.now() + kWatchDiskEvery;
  const std::string failing = "the disk of node " + placement_.name(membership_.id()) + " reports errors";
  // Without this node, there would be too few nodes for all copies.
  bool needed = placement_.size() <= membership_.settings().metadata_replicas;
  if (!needed) {
    auto draining = removal_.change({membership_.id()}, {.state = dht::MembershipState::draining}, false,
                                    event_by(nullptr, "drain"), env_.now() + kDecideTimeout);
    auto decided = co_await std::move(draining);
    needed = decided.is(Code::precondition_failed);
    if (!needed && !decided.ok()) co_return decided.error();
  }
  if (needed) {
    disk_warning_ = failing + ": add a node, then drain this one and replace the disk";
    co_return env_.now() + kWatchDiskEvery;
  }
  disk_warning_ = failing + ": the node is draining; remove it when it is empty, and replace the disk";
  disk_errors_.clear();
  events_.add("disk", disk_warning_);
  env_.log().warn("disk", disk_warning_);
  co_return env_.now() + kWatchDiskEvery;
}

// Applies the managers' settings, which one record has for the whole cluster.
Task<JobRun> Managers::follow_settings() {
  const auto wanted = co_await read_settings(metadata_.records(), kSettingsTimeout);
  if (!wanted.ok()) co_return JobRun(env_.now() + kSettingsEvery, wanted.error());
  const bool anyway = wanted->anyway_until > env_.clock().wall_now().time_since_epoch().count();
  const RepairSettings now{wanted->repair_paused, wanted->rebalance_paused, anyway};
  if (now != repair_.settings()) repair_.apply(now);
  copier_.set_rate(static_cast<double>(wanted->rate_bytes));
  co_return env_.now() + kSettingsEvery;
}

std::string Managers::delay_reason(const std::string& waits, bool busy) const {
  if (busy && !waits.empty()) return waits;
  std::string full;
  for (const NodeId& node : placement_.all_full()) full += (full.empty() ? "" : ", ") + placement_.name(node);
  if (!full.empty()) return "no space left on " + full + ": other nodes store its share, as far as they can";
  if (!disk_warning_.empty()) return disk_warning_;
  return busy ? copier_.limit_reason() : std::string();
}

net::MaintenanceReport Managers::report() const {
  net::MaintenanceReport report{
      .node = membership_.id(), .scrub = metadata_.with_tables(scrub_.state()), .ring = placement_.ring().digest()};
  // What a scrub has found counts as lost only when the leaders know of it.
  report.scrub.active = report.scrub.active || inventory_.busy();
  MaintenanceScanner::Progress seen = scanner_.progress();
  report.partitions_led = static_cast<std::uint32_t>(seen.led);
  report.partitions_seen = static_cast<std::uint32_t>(seen.current);
  report.counts = scanner_.counts();
  report.recovery_unchecked = metadata_.host().recovery().known().unchecked();
  report.under_peak = std::max(under_peak_, report.counts.under);
  report.repair = repair_.repair();
  report.repair.waits = delay_reason(repair_.blocked_reason(), report.repair.left > 0);
  std::string behind = repair_.blocked_reason();
  if (behind.empty() && repair_.settings().rebalance_paused) behind = "paused";
  if (behind.empty() && report.repair.left > 0) behind = "waiting for repair";
  report.rebalance = repair_.rebalance();
  report.rebalance.waits = delay_reason(behind, report.rebalance.left > 0);
  if (behind.empty() && report.rebalance.left > 0) behind = "waiting for rebalancing";
  report.conversion = repair_.conversion();
  report.conversion.waits = delay_reason(behind, report.conversion.left > 0);
  tiering_.add_to(report);
  return report;
}

net::ReplicationReport Managers::replication_report() const {
  net::ReplicationReport own{.node = membership_.id(), .capacity_given = capacity_given_};
  const ReplicationCounts counts = scanner_.counts();
  own.below_policy = counts.below_policy;
  own.copies_wanted = static_cast<std::uint32_t>(counts.copies_wanted);
  own.copies_required = counts.copies_required;
  own.counted_ms = static_cast<std::uint64_t>(to_ms(scanner_.age()));
  own.chunks = counts.tolerance;
  own.degraded = counts.degraded;
  own.unreadable = counts.unreadable;
  for (dht::PartitionNumber partition : records_.led())
    own.metadata.lower_to(tolerance_of_group(metadata_.host(), partition, placement_, membership_));
  // A leader does not know of a broken link between its followers.
  const dht::FailureDetector& links = membership_.failure_detector();
  auto is_cut_off = [&links](const dht::raft::Replica& voter) { return links.link_is_down(voter.node); };
  membership_.directory().for_each([&](const dht::Member& member) {
    if (member.health == dht::Health::alive && links.link_is_down(member.id) && own.cut_off.size() < kCutOffReported)
      own.cut_off.push_back(member.id);
  });
  for (dht::groups::GroupId group : metadata_.host().groups()) {
    const auto view = metadata_.host().view(group);
    if (view && view->leader && std::ranges::any_of(view->configuration.voters, is_cut_off))
      own.metadata.lower_to(tolerance_of_group(metadata_.host(), group, placement_, membership_));
  }
  if (membership_.directory().alive() == membership_.directory().member_count()) return own;
  // Without a majority, no node would report on the partition. Other replicas without a leader may have been removed.
  for (dht::groups::GroupId group : metadata_.host().groups()) {
    const auto view = metadata_.host().view(group);
    if (!view || view->leader || view->damaged) continue;
    const auto tolerance = tolerance_of_group(metadata_.host(), group, placement_, membership_);
    if (tolerance.disks == 0) own.metadata.lower_to(tolerance);
  }
  return own;
}

Task<net::ReplicationReport> Managers::count_replication() {
  std::vector<net::LeaderlessPartition> leaderless = co_await leaderless_.report(kCountWithin);
  co_await scanner_.catch_up(kCountWithin);
  net::ReplicationReport own = replication_report();
  own.leaderless = std::move(leaderless);
  co_return own;
}

void Managers::report_to(StatusService& status) {
  tiering_.report_problems = status.problems_of("tiers");
  status.count_replication = [this] { return count_replication(); };
  status.provide(net::status::kMaintenance, [this](auto& all) { all.maintenance.push_back(report()); });
  status.provide(net::status::kDisks, [this](auto& all) { all.disks.push_back(disk_reporter_.report()); });
  status.provide(net::status::kEvents, [this](auto& all) { all.events = events_.latest(SIZE_MAX); });
}

Task<Result<net::ControlManagersResponse>> Managers::control(net::ControlManagersRequest request, LedgerEvent event,
                                                             Instant deadline) {
  net::ControlManagersResponse response{.nodes = 1};
  if (request.what == net::ManagerCommand::start_scrub) {
    // Members only pass on the request of a client.
    if (!event.key.empty()) {
      dht::Batch batch;
      event.action = "scrub start";
      if (request.erase_orphans) event.with("erase-orphans", "yes");
      add_events(env_, batch, outbox_beside(dht::DecisionStore::partition_key()), {event});
      CO_RETURN_IF_ERROR(co_await metadata_.records().commit(std::move(batch), deadline - env_.now()));
    }
    scrub_.ask();
    metadata_.scrub();
    inventory_.request();
    tiering_.scrub(request.erase_orphans ? TierScrub::Depth::erasing : TierScrub::Depth::full);
  } else if (request.what == net::ManagerCommand::reset_peaks) {
    under_peak_ = 0;
  } else {
    static constexpr std::array kActions = {"repair pause",    "repair resume",    "repair resume",
                                            "rebalance pause", "rebalance resume", "rebalance rate"};
    static_assert(kActions.size() == static_cast<std::size_t>(net::ManagerCommand::start_scrub));
    event.action = kActions[static_cast<std::size_t>(request.what)];
    if (request.what == net::ManagerCommand::resume_repair_anyway) event.with("anyway", "yes");
    if (request.what == net::ManagerCommand::set_rate) event.with("bytes", request.rate_bytes);
    RecordedAct recorded(env_, metadata_.records(), std::move(event));
    CO_RETURN_IF_ERROR(
        co_await change_settings(env_, recorded, request.what, request.rate_bytes, deadline - env_.now()));
    // The other nodes read the settings from the record.
    co_return response;
  }
  if (!request.everywhere) co_return response;
  net::ControlManagersRequest each{.what = request.what, .erase_orphans = request.erase_orphans};
  auto take = [&response](net::ControlManagersResponse) { ++response.nodes; };
  co_await ask_members<net::ControlManagers>(env_, membership_, each, deadline, take);
  co_return response;
}

void Managers::serve(net::Dispatcher& dispatcher) {
  copier_.serve(dispatcher);
  inventory_server_.serve(dispatcher);
  removal_check_.serve(dispatcher);
  tiering_.serve(dispatcher);
  removal_.serve(dispatcher);
  disk_reporter_.serve(dispatcher);
  dispatcher.on<net::ControlManagers>([this](net::RequestContext context, auto request) {
    return control(request, event_by(context.peer->rights.get(), ""), context.deadline);
  });
}

}  // namespace vnetfs::node
