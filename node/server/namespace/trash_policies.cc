#include "node/server/namespace/trash_policies.h"

#include <algorithm>

#include "node/model/access/unfinished_uploads.h"
#include "node/server/references/stored_record.h"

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

Task<Result<const TrashPolicies::Known*>> TrashPolicies::load(Id directory, Duration timeout) {
  const Instant until = env_.now() + kCached;
  CO_ASSIGN_OR_RETURN(const RetentionPolicy policy, co_await read(directory, timeout));
  const Known* known = &known_.put(directory, {policy.trash_s, policy.audit, until});
  co_return known;
}

Task<Result<bool>> TrashPolicies::audits_any(std::span<const Id> directories, Duration timeout) {
  for (const Id& id : directories) {
    const Known* known = known_.find(id);
    if (!known || known->until <= env_.now()) {
      CO_ASSIGN_OR_RETURN(known, co_await load(id, timeout));
    }
    if (known->audit) co_return true;
  }
  co_return false;
}

bool TrashPolicies::is_unaudited(const Id& directory) {
  const Instant* until = unaudited_.find(directory);
  return until != nullptr && env_.now() < *until;
}

Task<Result<std::uint32_t>> TrashPolicies::retention_of(const Ancestors& above, Duration timeout) {
  for (auto id = above.ids.rbegin(); id != above.ids.rend(); ++id) {
    const Known* known = known_.find(*id);
    if (!known || known->until <= env_.now()) {
      CO_ASSIGN_OR_RETURN(known, co_await load(*id, timeout));
    }
    if (known->trash_s) co_return *known->trash_s;
  }
  co_return static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::seconds>(options_.kept).count());
}

Task<Result<Ancestors>> TrashPolicies::try_ascend(Id directory, Duration timeout) {
  Ancestors above;
  above.ids.push_back(directory);
  for (std::size_t length = 0; above.ids.back() != kRootDirectory;) {
    CO_ASSIGN_OR_RETURN(auto header, co_await read_directory_header(records_, above.ids.back(), timeout));
    if (!header.exists() || length > kPathMax) co_return Error(Code::not_found, "the directory has been removed");
    length += header.value.name.size() + 1;
    above.path.names.push_back(std::move(header.value.name));
    above.ids.push_back(header.value.parent);
  }
  std::ranges::reverse(above.path.names);
  std::ranges::reverse(above.ids);
  co_return above;
}

// Parents are not cached: another member may have just moved a directory, and the place decides both the policy and
// who may restore an item. They are read one by one, so a concurrent move can break the chain.
Task<Result<Ancestors>> TrashPolicies::ascend(Id directory, Duration timeout) {
  Result<Ancestors> above = Code::not_found;
  for (int ascents = 0; ascents < kAscents && above.is(Code::not_found); ++ascents)
    above = co_await try_ascend(directory, timeout);
  co_return above;
}

Task<Result<std::optional<TrashTarget>>> TrashPolicies::target_for(Id directory, std::optional<Ancestors> above,
                                                                   Duration timeout) {
  if (!options_.partitions || suspended_) co_return std::nullopt;
  if (bins().empty()) co_return Error(Code::busy, "the node is starting");
  if (!above) {
    auto found = co_await ascend(directory, timeout);
    if (found.is(Code::not_found)) co_return std::nullopt;
    CO_ASSIGN_OR_RETURN(above, std::move(found));
  }
  CHECK(above->ids.front() == kRootDirectory && above->ids.back() == directory);
  // The S3 gateway removes the parts of an upload when it has joined them.
  if (std::ranges::count(above->path.names, kUploadsDirectory) > 0) co_return std::nullopt;
  TrashTarget target;
  CO_ASSIGN_OR_RETURN(target.kept_s, co_await retention_of(*above, timeout));
  CO_ASSIGN_OR_RETURN(target.audited, co_await audits_any(above->ids, timeout));
  target.directory = std::move(above->path);
  co_return target;
}

Task<Result<std::uint32_t>> TrashPolicies::retention_in(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Ancestors above, co_await ascend(directory, timeout));
  co_return co_await retention_of(above, timeout);
}

}  // namespace vnetfs::node
