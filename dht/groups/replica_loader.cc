#include "dht/groups/replica_loader.h"

#include <limits>
#include <utility>

#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
std::string describe(const wal::OwnerLoss& loss) {
  std::string text = loss.certain ? "its log lacks records" : "its log may lack records";
  return text + " after " + loss.after.to_string() + " and before " + loss.before.to_string();
}
}  // namespace

Task<Status> ReplicaLoader::load() {
  ReplicaImageReader reader;
  // recovery() names the owners of damaged records. Damage that has appeared since concerns all groups.
  CO_RETURN_IF_ERROR(co_await context_.log->replay(reader));
  for (const wal::OwnerLoss& loss : context_.log->recovery().losses) {
    if (loss.owner == 0 || loss.owner > std::numeric_limits<GroupId>::max()) continue;
    ReplicaImage& image = reader.images()[static_cast<GroupId>(loss.owner - 1)];
    if (image.damage.empty()) image.damage = describe(loss);
    if (loss.before > image.last_entry_position) image.end_uncertain = true;
  }
  for (auto& [id, image] : reader.images())
    if (image.base && image.base->self.node != context_.options.self)
      co_return Error(Code::bad_config,
                      context_.options.directory + " has the metadata of another node, " + image.base->self.node.hex());
  for (auto& [id, image] : reader.images()) CO_RETURN_IF_ERROR(co_await load_one(id, std::move(image)));
  co_return co_await remove_unknown_files();
}

Task<Status> ReplicaLoader::load_one(GroupId id, ReplicaImage image) {
  if (image.base) instances_.used(image.base->instance);
  if (!image.base && image.damage.empty()) image.damage = "the base record is missing";
  // Only the last base record counts: the log may have been truncated behind the entries that follow an earlier one.
  if (image.damage.empty() && !image.entries.empty() && image.entries.front().index != image.base->index + 1)
    image.damage = "entries after its checkpoint are missing";
  const bool outdated = context_.starts.given_up(image.base ? image.base_position : image.last_entry_position);
  if (image.damage.empty() && outdated) image.damage = kOldDisk;
  std::shared_ptr<Instance> instance;
  if (image.base && !outdated) {
    auto loaded = co_await instances_.load(id, *image.base);
    if (!loaded.ok() && !is_damage(loaded.error())) co_return std::move(loaded).error();
    if (!loaded.ok() && image.damage.empty()) image.damage = loaded.error().to_string();
    if (loaded.ok()) instance = std::move(*loaded);
  }
  if (!image.damage.empty()) {
    if (instance) co_await instance->machine->stop();
    add_damaged(id, image);
    if (outdated) co_return Status();
    co_return co_await add_remains(id, image, instance != nullptr);
  }
  Instant votes_from = context_.env.now();
  if (context_.options.boot_epoch > 1) votes_from += context_.options.lease;
  replicas_.add(id, std::move(image), std::move(instance), votes_from);
  co_return Status();
}

void ReplicaLoader::add_damaged(GroupId id, const ReplicaImage& image) {
  context_.env.log().error(
      "raft", "a replica is damaged and does not vote any more; unless its group replaces it, run 'vortex recover'",
      Field("group", id), Field("why", image.damage));
  DamagedReplica replica;
  if (image.base) replica.self = image.base->self;
  if (image.base) replica.group_epoch = image.base->group_epoch;
  if (!image.base && !image.entries.empty())
    replica.group_epoch = static_cast<std::uint32_t>(image.entries.back().index / start_of(1));
  if (image.lost) replica = *image.lost;
  replica.why = image.damage;
  damaged_.add(id, std::move(replica));
}

Task<Status> ReplicaLoader::add_remains(GroupId id, const ReplicaImage& image, bool state_loads) {
  if (!image.lost || (image.base && image.base->self != image.lost->self)) {
    damaged_.add_remains(id,
                         {image.base, {image.entries.begin(), image.entries.end()}, image.end_uncertain, state_loads});
    co_return Status();
  }
  // An outdated replica has no such file.
  const Result<ByteVector> saved = co_await instances_.read_log(id);
  if (!saved.ok()) co_return is_damage(saved.error()) ? Status() : Status(saved.error());
  if (auto remains = decode<LogRemains>(*saved); remains.ok()) damaged_.add_remains(id, std::move(*remains));
  co_return Status();
}

// Removes directories to which no base record refers, which are left over from a crash. Those of damaged replicas stay.
// All of them stay if the log may have lost replicas that cannot be identified.
Task<Status> ReplicaLoader::remove_unknown_files() {
  const bool all_known = context_.log->recovery().losses_complete;
  if (!all_known) context_.env.log().error("raft", "the log may have lost replicas; keeping all their remaining files");
  CO_ASSIGN_OR_RETURN(std::vector<Instances::Found> found, co_await instances_.list());
  for (const Instances::Found& one : found) {
    if (!all_known || damaged_.find(one.group)) continue;
    auto group = replicas_.find(one.group);
    if (group && group->base().instance == one.number) {
      CO_RETURN_IF_ERROR(co_await remove_old_checkpoints(*group, one.directory));
    } else {
      co_await instances_.remove(one.directory);
    }
  }
  co_return Status();
}

Task<Status> ReplicaLoader::remove_old_checkpoints(const Group& group, std::string directory) {
  CO_RETURN_IF_ERROR(co_await wal::remove_unfinished_checkpoints(context_.env, directory));
  std::string current = "state-" + std::to_string(group.base().checkpoint);
  CO_ASSIGN_OR_RETURN(auto files, co_await context_.env.disk().list(directory));
  // Without a checkpoint, the state machine does not look at its files.
  for (const DirectoryEntry& file : files)
    if ((file.name.starts_with("state-") && file.name != current) || group.base().checkpoint == 0)
      CO_RETURN_IF_ERROR(co_await context_.env.disk().remove(directory + "/" + file.name));
  co_return Status();
}

}  // namespace vnetfs::dht::groups
