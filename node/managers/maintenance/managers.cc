#include "node/managers/maintenance/managers.h"

#include "base/deadline.h"
#include "dht/groups/group_recovery.h"
#include "node/managers/maintenance/report_metrics.h"
#include "wal/value_store/unreadable.h"

namespace vnetfs::node {

namespace {
constexpr Duration kFindTimeout = seconds(2);
constexpr Duration kSettingsEvery = seconds(3);
constexpr Duration kSettingsTimeout = seconds(10);
constexpr Duration kWatchDiskEvery = seconds(2);
// A disk with this many read errors within this time is considered to be failing.
constexpr std::size_t kDiskErrorsMax = 3;
constexpr Duration kDiskErrorsWithin = std::chrono::hours(24);
constexpr Duration kWatchLeadersEvery = seconds(2);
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
      placement_(env.clock(), membership.directory(),
                 [&membership](const NodeId& node) { return membership.absent_since(node); }),
      copier_(env, chunks, files.chunk_service(), files.holders()),
      repair_client_(membership.id(), copier_, membership.peers(), view_, files.holders(), files.sealer()),
      repair_(env, files.chunk_records(), placement_, repair_client_),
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
      scrub_(env, chunks, options.directory + "/scrub"),
      capacity_given_(options.disks.capacity > 0),
      leaderless_(env, metadata.host(), placement_),
      tasks_(env.loop()) {
  garbage_collector_.on_session_property(
      [&sessions](SessionProperty property) { return sessions.clean_up(std::move(property)); });
  // After a recovery, files may need chunks whose records or references were lost.
  auto unchecked = [&metadata] { return metadata.host().recovery().known().unchecked(); };
  garbage_collector_.suspended = unchecked;
  inventory_server_.keeps_orphans = unchecked;
  scanner_.on_scan([this](const std::vector<dht::PartitionNumber>& led) {
    repair_.keep_only(led);
    under_peak_ = std::max(under_peak_, scanner_.counts().under);
  });
  scanner_.on_needs(std::bind_front(&RepairManager::needs, &repair_));
  repair_.on_event = [this](std::string kind, std::string text) { events_.add(std::move(kind), std::move(text)); };
  repair_.on_repaired = [this](dht::PartitionNumber partition) { scanner_.prioritize(partition); };
  inventory_server_.on_gone = [this](const NodeId& node, const ChunkId& chunk) {
    events_.add("missing", "node " + node.short_hex() + " has lost its copy of chunk " + chunk.short_hex());
    scanner_.prioritize(dht::partition_of(chunk, leaders_.partitions()));
  };
  scrub_.on_pass = [this](const net::ScrubWork& state) {
    if (state.damaged > 0)
      events_.add("scrub",
                  std::to_string(state.values) + " chunks read, " + std::to_string(state.damaged) + " damaged");
  };
  files_.chunk_service().drains = [&membership] {
    return membership.directory().membership_state(membership.id()) == dht::MembershipState::draining;
  };
  disk_reporter_.condemned_bytes = [this] { return scanner_.counts().bytes_condemned; };
  disk_reporter_.metadata_usage = [&metadata] { return metadata.usage(); };
  serve(dispatcher);
}

void Managers::start() {
  observer_ = membership_.directory().observe(
      [this](const dht::Member& now, const dht::MemberChange& change) { member_changed(now, change); });
  for (const wal::values::Damage& damage : chunks_.open_report().damaged) damaged(damage);
  for (const wal::values::Damage& torn : chunks_.open_report().torn)
    if (torn.id && !chunks_.has(*torn.id)) damaged(torn);
  if (const std::size_t ranges = metadata_.host().new_damage().size(); ranges > 0)
    disk_reporter_.add_problem("the metadata log was damaged in " + std::to_string(ranges) +
                               (ranges == 1 ? " place" : " places") +
                               "; replicas that lost records are replaced by copies from other nodes");
  disk_reporter_.start();
  scanner_.start();
  session_watch_.start();
  repair_.start();
  files_.chunk_service().on_durable = [this](const ChunkId& chunk) { inventory_.expected(chunk); };
  inventory_.start();
  scrub_.start();
  tasks_.spawn(follow_settings());
  tasks_.spawn(watch_disk());
  tasks_.spawn(watch_leaders());
}

Task<void> Managers::stop() {
  if (observer_ != 0) membership_.directory().unobserve(observer_);
  observer_ = 0;
  co_await tasks_.stop();
  co_await disk_reporter_.stop();
  co_await scrub_.stop();
  files_.chunk_service().on_durable = nullptr;
  co_await inventory_.stop();
  co_await repair_.stop();
  co_await session_watch_.stop();
  co_await scanner_.stop();
  co_await garbage_collector_.stop();
}

void Managers::restored(const std::string& replicas) {
  events_.add("restored", "the disk of node " + membership_.id().short_hex() +
                              " was restored to an earlier state: " + replicas + ", and its chunks are checked");
  scrub_.ask();
  tasks_.spawn(report_missing_copies(env_, inventory_));
}

void Managers::damaged(const wal::values::Damage& damage) {
  if (wal::values::unreadable(damage)) disk_errors_.push_back(env_.now());
  if (disk_errors_.size() > kDiskErrorsMax) disk_errors_.pop_front();
  if (!damage.id) return;
  // An interrupted write is no damage. If the copy was recorded nevertheless, the leader of its record reports it
  // missing.
  if (damage.torn) return inventory_.lost(*damage.id);
  events_.add("damage", "the local copy of chunk " + damage.id->short_hex() + " is damaged: " + damage.what);
  inventory_.lost(*damage.id);
}

void Managers::member_changed(const dht::Member& now, const dht::MemberChange& change) {
  std::string who = "node " + now.id.short_hex() + " at " + now.address.to_string();
  if (change.added) events_.add("member", who + " joined");
  if (change.health) events_.add("health", who + " is " + std::string(dht::to_string(now.health)));
  if (change.decision && !change.added)
    events_.add("membership", who + " is " + std::string(dht::to_string(now.state)));
}

Task<void> Managers::watch_leaders() {
  constexpr Duration kPublishEvery = seconds(5);
  Instant publish_at = env_.now();
  while (true) {
    leaderless_.observe();
    if (env_.now() >= publish_at) {
      publish_at = env_.now() + kPublishEvery;
      publish_replication(env_.metrics(), report());
      publish_tolerance(env_.metrics(), replication_report());
      publish_members(env_.metrics(), membership_);
    }
    Status slept = co_await sleep_for(env_, kWatchLeadersEvery);
    if (!slept.ok()) co_return;
  }
}

Task<void> Managers::watch_disk() {
  while (true) {
    Status slept = co_await sleep_for(env_, kWatchDiskEvery);
    if (!slept.ok()) co_return;
    const dht::MemberDirectory& members = membership_.directory();
    const bool active = dht::takes_data(members.membership_state(membership_.id()));
    const bool failing_now =
        disk_errors_.size() == kDiskErrorsMax && env_.now() - disk_errors_.front() < kDiskErrorsWithin;
    if (active && !failing_now) disk_warning_.clear();
    if (!active || !failing_now) continue;
    const std::string failing = "the disk of node " + membership_.id().short_hex() + " reports errors";
    // Without this node, there would be too few nodes for all copies.
    bool needed = placement_.size() <= membership_.settings().replicas;
    if (!needed) {
      auto draining =
          removal_.set_membership_state(membership_.id(), dht::MembershipState::draining, false, kDecideTimeout);
      auto decided = co_await std::move(draining);
      needed = decided.is(Code::precondition_failed);
      if (!needed && !decided.ok()) continue;
    }
    if (needed) {
      disk_warning_ = failing + ": add a node, then drain this one and replace the disk";
      continue;
    }
    disk_warning_ = failing + ": the node is draining; remove it when it is empty, and replace the disk";
    disk_errors_.clear();
    events_.add("disk", disk_warning_);
    env_.log().warn("disk", disk_warning_);
  }
}

// Applies the managers' settings, which one record has for the whole cluster.
Task<void> Managers::follow_settings() {
  while (true) {
    auto wanted = co_await read_settings(metadata_.records(), kSettingsTimeout);
    if (wanted.ok()) {
      const bool anyway = wanted->anyway_until > env_.clock().wall_now().time_since_epoch().count();
      const RepairSettings now{wanted->repair_paused, wanted->rebalance_paused, anyway};
      if (now != repair_.settings()) repair_.apply(now);
      copier_.set_rate(static_cast<double>(wanted->rate_bytes));
    }
    Status slept = co_await sleep_for(env_, kSettingsEvery);
    if (!slept.ok()) co_return;
  }
}

}  // namespace vnetfs::node
