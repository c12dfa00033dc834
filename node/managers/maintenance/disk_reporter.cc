#include "node/managers/maintenance/disk_reporter.h"

#include <algorithm>
#include <set>

#include "base/metrics.h"
#include "net/typed_handlers.h"
#include "node/server/admin/ask_members.h"
#include "wal/value_store/catalog.h"

namespace vnetfs::node {
namespace {

constexpr Duration kAnnounceEvery = seconds(10);
static_assert(2 * kAnnounceEvery < FreeSpace::kValid, "one lost announcement does not matter");
constexpr Duration kAnnounceTimeout = seconds(4);
constexpr Duration kCompareDevicesEvery = seconds(60);
constexpr std::size_t kFailuresKept = 256, kFailureTextMax = 1000;
// A fast disk overflows before its space is scarce: it has the metadata, and scarcity would shorten the trash.
constexpr std::uint32_t kOverflowPermille = kScarcePermille + 50;
constexpr std::size_t kOverflowMachinesMin = 3;

// `free_permille`: of the space that this node may use for chunks.
void publish_space(Metrics& metrics, const net::DiskReport& disks, const ChunkStore& chunks,
                   std::uint32_t free_permille) {
  metrics.gauge("vortex_space_used_bytes", "Copies of chunks on this node").set(chunks.stats().live_bytes);
  metrics.gauge("vortex_space_metadata_bytes", "Metadata and small files on this node").set(disks.metadata.bytes);
  metrics.gauge("vortex_space_chunk_index_ratio", "Share of the memory for the index of chunks that is used")
      .set(double(chunks.stats().values * sizeof(wal::values::ValueIndex::Entry)) /
           double(std::max<std::uint64_t>(disks.metadata.memory_max, 1)));
  metrics.gauge("vortex_space_free_ratio", "Share of the space for chunks that is free").set(free_permille / 1000.0);
  metrics.gauge("vortex_space_reclaimable_bytes", "Deleted data that still takes up space")
      .set(disks.bytes_dead + disks.bytes_condemned);
  metrics.gauge("vortex_disk_available_bytes", "Free space on the fuller disk of this node").set(disks.available);
  metrics.gauge("vortex_disk_nearly_full", "1 if this node takes no new files").set(disks.nearly_full);
}

std::vector<std::string> devices_in(const net::DiskReport& report) {
  std::vector<std::string> all = report.chunk_storage.devices;
  all.insert(all.end(), report.metadata_storage.devices.begin(), report.metadata_storage.devices.end());
  return all;
}

bool have_common_device(const net::DiskReport& one, const net::DiskReport& other) {
  const std::vector<std::string> devices = devices_in(one);
  return one.host == other.host && std::ranges::find_first_of(devices, devices_in(other)) != devices.end();
}

}  // namespace

DiskReporter::DiskReporter(Env& env, dht::Membership& membership, const ChunkStore& chunks, NodeDisks disks,
                           FreeSpace& free_space, EventLog& events)
    : env_(env),
      membership_(membership),
      chunks_(chunks),
      disks_(disks),
      free_space_(free_space),
      events_(events),
      chunk_syncs_(env.metrics().histogram("vortex_value_store_sync_seconds", "Time to sync a segment")),
      metadata_syncs_(
          env.metrics().histogram("vortex_wal_group_commit_seconds", "Time to write and sync a group commit")) {}

Task<void> DiskReporter::find_devices(std::string chunks, std::string metadata) {
  auto found = co_await env_.disk().hardware(std::move(chunks));
  if (found.ok()) chunk_hardware_ = *found;
  found = co_await env_.disk().hardware(std::move(metadata));
  if (found.ok()) metadata_hardware_ = *found;
}

void DiskReporter::add_problem(std::string text) {
  events_.add("damage", text);
  problems_.push_back(std::move(text));
}

std::uint64_t DiskReporter::dead_bytes() const {
  const wal::values::ValueStoreStats stats = chunks_.stats();
  return stats.stored_bytes - std::min(stats.stored_bytes, stats.live_bytes);
}

// Dead data counts as free: no grace period delays its space.
std::uint32_t DiskReporter::free_permille() const {
  const std::uint64_t metadata = metadata_usage ? metadata_usage().bytes : 0;
  const std::uint64_t stored = chunks_.stats().stored_bytes + metadata;
  std::uint64_t size = std::max<std::uint64_t>(disks_.data->space().total, 1);
  std::uint64_t left = disks_.data->available_for_chunks();
  if (disks_.capacity > 0) {
    size = std::min(size, disks_.capacity);
    left = std::min(left, disks_.capacity - std::min(disks_.capacity, stored));
  }
  double share = static_cast<double>(left + dead_bytes()) / static_cast<double>(size);
  // A disk for metadata may be the system disk, whose other files do not count.
  if (disks_.metadata != disks_.data) {
    const auto available = static_cast<double>(disks_.metadata->available_for_chunks());
    share = std::min(share, available / (available + static_cast<double>(metadata) + 1));
  }
  return static_cast<std::uint32_t>(std::min(share, 1.0) * 1000);
}

Status DiskReporter::takes_chunks(const dht::Ring& ring) const {
  const net::NodeLocation& own = disks_.location;
  if (own.read_only) return Error(Code::no_space, "the disk is read-only");
  // The copies must not lose a zone or a machine by it.
  std::set<std::string> machines;
  for (const dht::RingNode& other : ring.nodes())
    if (net::speed_rank(other.location.disk_class) > net::speed_rank(own.disk_class) &&
        other.location.zone == own.zone && !other.location.read_only &&
        free_space_.permille(other.id) >= kScarcePermille &&
        membership_.directory().health(other.id) != dht::Health::dead)
      machines.insert(other.location.machine);
  const bool can_overflow = machines.contains(own.machine) || machines.size() >= kOverflowMachinesMin;
  if (!can_overflow || free_permille() >= kOverflowPermille) return Status();
  return Error(Code::no_space, "the rest of this fast disk is kept for metadata");
}

void DiskReporter::start(JobScheduler& jobs) {
  publish_space(env_.metrics(), report(), chunks_, free_permille());
  jobs.start({.name = "free-space", .run_once = [this] { return announce(); }, .first_after = kAnnounceEvery});
  jobs.start(
      {.name = "shared-devices", .run_once = [this] { return compare_devices(); }, .first_after = kAnnounceEvery});
}

Task<JobRun> DiskReporter::announce() {
  chunk_syncs_.end_interval();
  metadata_syncs_.end_interval();
  publish_space(env_.metrics(), report(), chunks_, free_permille());
  const std::uint32_t free = disks_.location.read_only ? kScarcePermille : free_permille();
  free_space_.note(membership_.id(), free);
  if (free < kScarcePermille) {
    net::AnnounceSpaceRequest request{.disk_permille = free};
    auto take = [](net::Empty) {};
    co_await ask_members<net::AnnounceSpace>(env_, membership_, request, env_.now() + kAnnounceTimeout, take);
  }
  co_return env_.now() + kAnnounceEvery;
}

std::vector<net::Target> DiskReporter::other_disks() const {
  const net::FailureDomains own = membership_.directory().domains(membership_.id());
  std::vector<net::Target> nodes;
  membership_.directory().for_each([&](const dht::Member& member) {
    if (!dht::is_member(member.state) || member.health != dht::Health::alive) return;
    const net::FailureDomains other = member.domains();
    if (other.machine == own.machine && other.disk != own.disk) nodes.emplace_back(member.id, member.address);
  });
  return nodes;
}

Task<JobRun> DiskReporter::compare_devices() {
  const net::ReportStatusRequest request(net::status::kDisks, false);
  const net::CallOptions options(kAnnounceTimeout);
  const net::DiskReport own = report();
  if (devices_in(own).empty()) co_return kWhenWoken;
  Status status;
  bool shared = false;
  for (const net::Target& node : other_disks()) {
    auto reply = co_await membership_.peers().call<net::ReportStatus>(node, request, options);
    if (reply.is(Code::cancelled)) co_return reply.error();
    if (!reply.ok()) status = reply.error();
    shared = reply.ok() && !reply->response.disks.empty() && have_common_device(own, reply->response.disks.front());
    if (shared) break;
  }
  shares_device_ = shared;
  co_return JobRun(env_.now() + kCompareDevicesEvery, status);
}

Task<void> DiskReporter::announce_failure(std::string why) {
  net::AnnounceSpaceRequest request{.disk_failure = std::move(why)};
  auto take = [](net::Empty) {};
  co_await ask_members<net::AnnounceSpace>(env_, membership_, request, env_.now() + kAnnounceTimeout, take);
}

void DiskReporter::announce_failure_now(std::string_view why) {
  const net::AnnounceSpaceRequest request{.disk_failure = std::string(why.substr(0, kFailureTextMax))};
  membership_.directory().for_each([&](const dht::Member& member) {
    if (net::Channel* channel = membership_.peers().connected(member.id, net::Purpose::control))
      (void)channel->notify<net::AnnounceSpace>(request, Buffer()).ok();
  });
}

net::DiskReport DiskReporter::report() const {
  net::DiskReport report{.node = membership_.id(), .bytes_dead = dead_bytes(), .problems = problems_};
  report.available = std::min(disks_.data->available(), disks_.metadata->available());
  report.nearly_full = disks_.data->nearly_full() || disks_.metadata->nearly_full();
  report.full = disks_.data->full() || disks_.metadata->full();
  report.host = metadata_hardware_.host;
  report.chunk_storage = {chunk_hardware_.devices, chunk_syncs_.median_us()};
  report.metadata_storage = {metadata_hardware_.devices, metadata_syncs_.median_us()};
  if (condemned_bytes) report.bytes_condemned = condemned_bytes();
  if (metadata_usage) report.metadata = metadata_usage();
  const dht::MemberDirectory& members = membership_.directory();
  for (const auto& [process, why] : failures_) {
    const auto& [node, boot_epoch] = process;
    if (members.health(node) != dht::Health::alive && members.health_version(node).boot_epoch <= boot_epoch)
      report.failures.push_back({node, why});
  }
  return report;
}

void DiskReporter::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::AnnounceSpace>([this](net::RequestContext& context, net::AnnounceSpaceRequest& request) {
    const NodeId node = context.peer->id;
    if (request.disk_permille) free_space_.note(node, *request.disk_permille);
    if (!request.disk_failure) return Status();
    if (failures_.size() >= kFailuresKept) failures_.erase(failures_.begin());
    std::string& why = failures_[{node, context.peer->boot_epoch}];
    why = request.disk_failure->substr(0, kFailureTextMax);
    events_.add("disk", "node " + membership_.directory().name(node) + " ends: " + why);
    return Status();
  });
}

}  // namespace vnetfs::node
