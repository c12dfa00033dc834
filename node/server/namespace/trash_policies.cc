#include "node/server/namespace/trash_policies.h"

#include <algorithm>

#include "node/model/access/unfinished_uploads.h"

namespace vnetfs::node {

namespace {
constexpr int kAscents = 3;
}  // namespace

const std::vector<Id>& TrashPolicies::bins() {
  if (bins_.empty() && options_.partitions) bins_ = trash_bins(options_.partitions());
  return bins_;
}

const Id& TrashPolicies::bin_near(const Id& partition_key) {
  const std::vector<Id>& all = bins();
  return all[dht::partition_of(partition_key, static_cast<std::uint32_t>(all.size()))];
}

dht::Key TrashPolicies::retention_key(const Id& directory) {
  return key_of(bin_near(directory), RecordKind::retention, directory.bytes);
}

Task<Result<RetentionPolicy>> TrashPolicies::read(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(retention_key(directory), timeout));
  if (!record) co_return RetentionPolicy();
  co_return decode_record<RetentionPolicy>(record->value);
}

Task<Result<TrashPolicies::Known>> TrashPolicies::load(Id directory, Duration timeout) {
  Known known;
  known.until = env_.now() + kCached;
  // The policy of a directory moves with it.
  const Known* cached = known_.find(directory);
  const bool has_policy = cached && env_.now() < cached->until;
  if (has_policy) known = *cached;
  if (directory != kRootDirectory) {
    const dht::Key key = key_of(directory, RecordKind::header);
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await records_.get(key, timeout));
    if (!record) co_return Code::stale;
    CO_ASSIGN_OR_RETURN(DirectoryHeader header, decode_record<DirectoryHeader>(record->value));
    known.parent = header.parent;
    known.name = std::move(header.name);
  }
  if (!has_policy) {
    CO_ASSIGN_OR_RETURN(RetentionPolicy policy, co_await read(directory, timeout));
    known.trash_s = policy.trash_s;
  }
  known_[directory] = known;
  co_return known;
}

// `stale` when the parents do not lead to the root. Then those that were used are forgotten: they may have been moved.
Task<Result<TrashTarget>> TrashPolicies::try_ascend(Id directory, Parents parents, Instant deadline) {
  TrashTarget target;
  std::optional<std::uint32_t> retention_s;
  std::vector<Id> used;
  for (std::size_t length = 0; length <= kPathMax;) {
    const Known* cached = known_.find(directory);
    Result<Known> known = Code::stale;
    if (parents == Parents::cached && cached && env_.now() < cached->until) {
      known = *cached;
    } else {
      known = co_await load(directory, std::max<Duration>(deadline - env_.now(), Duration(1)));
    }
    if (known.is(Code::stale)) break;
    if (!known.ok()) co_return known.error();
    if (!retention_s) retention_s = known->trash_s;
    if (directory == kRootDirectory) {
      const auto usual = std::chrono::ceil<std::chrono::seconds>(options_.kept).count();
      target.retention_s = retention_s.value_or(static_cast<std::uint32_t>(usual));
      std::ranges::reverse(target.directory.names);
      co_return target;
    }
    used.push_back(directory);
    length += known->name.size() + 1;
    target.directory.names.push_back(std::move(known->name));
    directory = known->parent;
  }
  for (const Id& each : used) forget(each);
  co_return Code::stale;
}

Task<Result<std::optional<TrashTarget>>> TrashPolicies::ascend(Id directory, Parents parents, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  for (int ascents = 0; ascents < kAscents; ++ascents) {
    auto target = co_await try_ascend(directory, parents, deadline);
    if (target.ok()) co_return std::optional<TrashTarget>(std::move(*target));
    if (!target.is(Code::stale)) co_return target.error();
  }
  co_return std::optional<TrashTarget>();
}

Task<Result<std::optional<TrashTarget>>> TrashPolicies::target_for(Id directory, Path path, bool by_handle,
                                                                   Duration timeout) {
  if (!options_.partitions || suspended_) co_return std::optional<TrashTarget>();
  if (bins().empty()) co_return Error(Code::busy, "the node is starting");
  // The place decides the policy, and who may restore the item. So cached parents count only if a path that was just
  // resolved confirms them: another member may have moved a directory.
  std::optional<TrashTarget> target;
  if (!by_handle) {
    CO_ASSIGN_OR_RETURN(target, co_await ascend(directory, Parents::cached, timeout));
  }
  if (!target || target->directory.names != path.names) {
    CO_ASSIGN_OR_RETURN(target, co_await ascend(directory, Parents::current, timeout));
  }
  if (!target) co_return target;
  const std::vector<std::string>& names = target->directory.names;
  // The S3 gateway removes the parts of an upload when it has joined them.
  if (std::ranges::find(names, kUploadsDirectory) != names.end()) target.reset();
  co_return target;
}

Task<Result<std::uint32_t>> TrashPolicies::retention_in(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<TrashTarget> target, co_await ascend(directory, Parents::current, timeout));
  if (!target) co_return Error(Code::not_found, "the directory has been removed");
  co_return target->retention_s;
}

}  // namespace vnetfs::node
