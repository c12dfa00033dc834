#include "dht/groups/replicas.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
constexpr std::size_t kCreateTogether = 64;
constexpr const char* kDiverged = "the group continued with older data than this replica has";
}  // namespace

std::shared_ptr<Group> Replicas::find(GroupId id) const {
  auto at = groups_.find(id);
  return at == groups_.end() ? nullptr : at->second;
}

void Replicas::add(GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance, Instant votes_from) {
  CHECK(!groups_.contains(id) && !damaged_.find(id));
  auto group = std::make_shared<Group>(context_, id, std::move(image), std::move(instance), votes_from);
  groups_[id] = group;
  if (group->base().group_epoch < context_.recoveries.epoch_of(id)) group->fence();
  context_.schedule(*group);
}

void Replicas::replace(GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance) {
  if (auto old = find(id)) {
    detach(*old);
    tasks_.spawn(delete_files(old->instance()));
  }
  add(id, std::move(image), std::move(instance), context_.env.now());
}

Base Replicas::new_base(const Instance& instance) const {
  const raft::Replica self{context_.options.self, std::max<std::uint64_t>(1, context_.env.random().next())};
  return {.self = self, .instance = instance.number, .discard = true};
}

Task<Status> Replicas::create(std::vector<GroupId> ids) {
  for (GroupId id : ids)
    if (groups_.contains(id) || damaged_.find(id)) co_return Code::exists;
  while (!ids.empty()) {
    std::size_t count = std::min(ids.size(), kCreateTogether);
    std::vector<ReplicaImage> images;
    CO_ASSIGN_OR_RETURN(auto instances, co_await instances_.create_all(std::span(ids).first(count)));
    std::vector<Batch> batches;
    std::vector<wal::Record> records;
    for (std::size_t i = 0; i < count; ++i) {
      Base base = new_base(*instances[i]);
      base.configuration.voters.push_back(base.self);
      batches.emplace_back(ids[i]).add(base);
      images.push_back({.base = std::move(base)});
    }
    for (const Batch& batch : batches)
      for (const wal::Record& record : batch.records()) records.push_back(record);
    CO_RETURN_IF_ERROR(co_await context_.log->append(records));
    for (std::size_t i = 0; i < count; ++i)
      add(ids[i], std::move(images[i]), std::move(instances[i]), context_.env.now());
    ids.erase(ids.begin(), ids.begin() + static_cast<std::ptrdiff_t>(count));
  }
  co_return Status();
}

Task<Result<std::uint64_t>> Replicas::create_empty(GroupId id, std::uint32_t group_epoch) {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Instance> instance, co_await instances_.create(id));
  Base base = new_base(*instance);
  base.group_epoch = group_epoch;
  CO_RETURN_IF_ERROR(co_await append_record(*context_.log, id, base));
  ReplicaImage image{.base = base};
  add(id, std::move(image), std::move(instance), context_.env.now());
  co_return base.self.generation;
}

// Ends the work of a replica. The caller holds a reference to it.
void Replicas::detach(Group& group) {
  group.abandon();
  scheduler_.forget(group);
  snapshots_.forget(group.id());
  groups_.erase(group.id());
}

Task<Status> Replicas::remove(GroupId id) {
  auto group = find(id);
  if (!group) co_return Status();
  detach(*group);
  Status dropped = co_await context_.log->drop_owner(owner_of(id));
  if (!dropped.ok()) tasks_.spawn(discard_records(id, context_.log->end()));
  while (group->checkpointing || group->installing)
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kStatePollPeriod));
  if (context_.env.buggify("groups: the removal of a replica ends late"))
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, seconds(1)));
  std::shared_ptr<Instance> instance = group->instance();
  group.reset();
  if (context_.listener) context_.listener->left(id);
  tasks_.spawn(delete_files(std::move(instance)));
  co_return dropped;
}

// Records that belong to no replica would keep the log from ever being truncated. Those from `end` on may be a new
// replica's.
Task<void> Replicas::discard_records(GroupId id, wal::Lsn end) {
  Status discarded = Code::no_space;
  while (discarded.is(Code::no_space) || discarded.is(Code::busy)) {
    discarded = co_await sleep_for(context_.env, kNoSpaceRetry);
    if (discarded.ok()) discarded = co_await context_.log->truncate(owner_of(id), end);
  }
}

Task<void> Replicas::delete_files(std::shared_ptr<Instance> instance) {
  std::string directory = instance->directory;
  co_await instances_.retire(std::move(instance));
  co_await instances_.remove(std::move(directory));
}

void Replicas::set_aside(std::shared_ptr<Group> group) {
  const GroupId id = group->id();
  context_.env.log().error("raft", std::string(kDiverged) + "; the group will replace it", Field("group", id));
  damaged_.add(id, damaged_replica(*group, kDiverged));
  std::shared_ptr<Instance> instance = group->instance();
  detach(*group);
  group.reset();
  tasks_.spawn(record_diverged(id, std::move(instance)));
}

Task<void> Replicas::record_diverged(GroupId id, std::shared_ptr<Instance> instance) {
  // If this fails, the next start finds the same contradiction.
  Status recorded = co_await damaged_.record(id);
  if (!recorded.ok() && !recorded.is(Code::cancelled))
    context_.env.log().warn("raft", "cannot record that a replica is outdated", Field("group", id),
                            Field("error", recorded.error()));
  if (context_.listener) context_.listener->left(id);
  co_await instances_.retire(std::move(instance));
}

Task<void> Replicas::disable(std::set<GroupId> ids) {
  for (GroupId id : ids) {
    auto group = find(id);
    if (!group) continue;
    damaged_.add(id, damaged_replica(*group, kOldDisk));
    detach(*group);
    co_await group->machine().stop();
  }
}

Task<void> Replicas::close() {
  for (auto& [id, group] : groups_) co_await group->machine().stop();
  co_await instances_.stop();
  groups_.clear();
}

}  // namespace vnetfs::dht::groups
