#include "node/api/c/views.h"

#include <array>

namespace vortex::c {
namespace {

static_assert(VORTEX_TYPE_BLOCK_DEVICE == static_cast<int>(FileType::block_device));
static_assert(VORTEX_CHANGE_RESCAN == static_cast<int>(ChangeKind::rescan));

constexpr std::array kHealthNames{"alive", "suspect", "dead"};
constexpr std::array kStateNames{"joining", "active", "draining", "left", "evicted"};

int64_t nanoseconds_of(Time time) { return time.time_since_epoch().count(); }

// An array of pointers, so that later versions can extend the structs.
template <class Values>
auto views(const Values& values, Arena& arena) {
  std::vector<const decltype(view(*values.begin(), arena))*> pointers;
  for (const auto& value : values) pointers.push_back(arena.keep(view(value, arena)));
  return arena.keep(std::move(pointers))->data();
}

const char* const* views(const std::vector<std::string>& texts, Arena& arena) {
  std::vector<const char*> pointers;
  for (const std::string& text : texts) pointers.push_back(text.c_str());
  return arena.keep(std::move(pointers))->data();
}

}  // namespace

vortex_error view(const Error& error, Arena&) {
  return {.code = static_cast<uint32_t>(error.code),
          .retry_may_help = error.retry_may_help,
          .quota_exceeded = error.quota_exceeded,
          .name = error.name.c_str(),
          .message = error.message.c_str()};
}

vortex_xattr view(const Xattr& xattr, Arena&) {
  return {.name = xattr.first.c_str(), .value = xattr.second.data(), .size = xattr.second.size()};
}

vortex_info view(const FileInfo& info, Arena& arena) {
  return {.file_type = static_cast<uint32_t>(info.type),
          .mode = info.mode,
          .uid = info.uid,
          .gid = info.gid,
          .links = info.links,
          .size = info.size,
          .version = info.version.number,
          .modified = nanoseconds_of(info.modified),
          .etag = info.version.etag.c_str(),
          .target = info.target.c_str(),
          .device = info.device,
          .xattrs = views(info.xattrs, arena),
          .xattr_count = info.xattrs.size()};
}

vortex_entry view(const DirectoryEntry& entry, Arena& arena) {
  return {.name = entry.name.c_str(), .info = arena.keep(view(entry.info, arena))};
}

vortex_listing view(const Listing& listing, Arena& arena) {
  return {.entries = views(listing.entries, arena), .count = listing.entries.size(), .more = listing.more};
}

vortex_change view(const ChangeEvent& change, Arena&) {
  return {.kind = static_cast<uint32_t>(change.kind),
          .file_type = static_cast<uint32_t>(change.type),
          .path = change.path.c_str(),
          .from = change.from.c_str(),
          .present_path = change.present_path.c_str(),
          .present_from = change.present_from.c_str(),
          .size = change.size,
          .version = change.version,
          .time = nanoseconds_of(change.time)};
}

vortex_changes view(const ChangePage& page, Arena& arena) {
  return {.changes = views(page.changes, arena),
          .count = page.changes.size(),
          .cursor = page.cursor.c_str(),
          .more = page.more};
}

vortex_snapshot view(const Snapshot& snapshot, Arena&) {
  return {.name = snapshot.name.c_str(),
          .path = snapshot.path.c_str(),
          .created = nanoseconds_of(snapshot.created),
          .unconfirmed = snapshot.unconfirmed};
}

vortex_snapshots view(const std::vector<Snapshot>& all, Arena& arena) {
  return {.snapshots = views(all, arena), .count = all.size()};
}

vortex_trash_item view(const TrashItem& item, Arena&) {
  return {.path = item.path.c_str(),
          .file_type = static_cast<uint32_t>(item.type),
          .size = item.size,
          .removed = nanoseconds_of(item.removed),
          .expires = nanoseconds_of(item.expires),
          .id = item.id};
}

vortex_trash view(const std::vector<TrashItem>& all, Arena& arena) {
  return {.items = views(all, arena), .count = all.size()};
}

vortex_restored view(const Restored& tree, Arena&) { return {.restored = tree.restored, .skipped = tree.skipped}; }

vortex_quota view(const Quota& quota, Arena&) {
  return {.path = quota.path.c_str(),
          .bytes_max = quota.limits.bytes.value_or(UINT64_MAX),
          .files_max = quota.limits.files.value_or(UINT64_MAX),
          .has_usage = quota.usage.has_value(),
          .bytes = quota.usage ? quota.usage->bytes : 0,
          .files = quota.usage ? quota.usage->files : 0};
}

vortex_quotas view(const std::vector<Quota>& all, Arena& arena) {
  return {.quotas = views(all, arena), .count = all.size()};
}

vortex_space view(const Space& space, Arena&) {
  return {.total = space.total,
          .available = space.available,
          .available_for_files = space.available_for_files,
          .files_available = space.files_available.value_or(UINT64_MAX)};
}

vortex_node view(const NodeInfo& node, Arena&) {
  return {.id = node.id.c_str(),
          .name = node.name.c_str(),
          .address = node.address.c_str(),
          .machine = node.machine.c_str(),
          .zone = node.zone.c_str(),
          .health = kHealthNames.at(static_cast<size_t>(node.health)),
          .state = kStateNames.at(static_cast<size_t>(node.state)),
          .maintenance = node.maintenance,
          .capacity = node.capacity,
          .used = node.used};
}

vortex_status view(const ClusterStatus& status, Arena& arena) {
  return {.cluster_id = status.cluster_id.c_str(),
          .healthy = status.healthy,
          .problems = views(status.problems, arena),
          .problem_count = status.problems.size(),
          .nodes = views(status.nodes, arena),
          .node_count = status.nodes.size(),
          .tolerates_disks = status.tolerates.disks,
          .tolerates_machines = status.tolerates.machines,
          .tolerates_zones = status.tolerates.zones,
          .partitions = status.partitions,
          .partitions_without_leader = status.partitions_without_leader,
          .chunks = status.chunks,
          .chunks_underreplicated = status.chunks_underreplicated,
          .chunks_misplaced = status.chunks_misplaced,
          .bytes_stored = status.bytes_stored,
          .bytes_capacity = status.bytes_capacity};
}

vortex_token view(const std::string& token, Arena&) { return {.text = token.c_str()}; }

vortex_new_key view(const NewKey& made, Arena&) {
  return {.id = made.id.c_str(), .key = made.key.c_str(), .s3_secret = made.s3_secret.c_str()};
}

vortex_key view(const KeyInfo& key, Arena& arena) {
  return {.id = key.id.c_str(),
          .label = key.label.c_str(),
          .user = key.user.c_str(),
          .rules = views(key.rules, arena),
          .rule_count = key.rules.size(),
          .created = nanoseconds_of(key.created),
          .expires = nanoseconds_of(key.expires.value_or(Time()))};
}

vortex_keys view(const std::vector<KeyInfo>& all, Arena& arena) {
  return {.keys = views(all, arena), .count = all.size()};
}

}  // namespace vortex::c
