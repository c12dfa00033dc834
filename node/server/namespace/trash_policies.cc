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
Task<Result<TrashTerms>> TrashPolicies::try_ascend(Id directory, Parents parents, Instant deadline) {
  TrashTerms terms;
  std::optional<std::uint32_t> kept_s;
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
    if (!kept_s) kept_s = known->trash_s;
    if (directory == kRootDirectory) {
      const auto usual = std::chrono::ceil<std::chrono::seconds>(options_.kept).count();
      terms.kept_s = kept_s.value_or(static_cast<std::uint32_t>(usual));
      std::ranges::reverse(terms.directory.names);
      co_return terms;
    }
    used.push_back(directory);
    length += known->name.size() + 1;
    terms.directory.names.push_back(std::move(known->name));
    directory = known->parent;
  }
  for (const Id& each : used) forget(each);
  co_return Code::stale;
}

Task<Result<std::optional<TrashTerms>>> TrashPolicies::ascend(Id directory, Parents parents, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  for (int ascents = 0; ascents < kAscents; ++ascents) {
    auto terms = co_await try_ascend(directory, parents, deadline);
    if (terms.ok()) co_return std::optional<TrashTerms>(std::move(*terms));
    if (!terms.is(Code::stale)) co_return terms.error();
  }
  co_return std::optional<TrashTerms>();
}

Task<Result<std::optional<TrashTerms>>> TrashPolicies::terms(Id directory, Path path, bool by_handle,
                                                             Duration timeout) {
  if (!options_.partitions || suspended_) co_return std::optional<TrashTerms>();
  if (bins().empty()) co_return Error(Code::busy, "the node is starting");
  // The place decides the policy, and who may restore the item. So cached parents count only if a path that was just
  // resolved confirms them: another member may have moved a directory.
  std::optional<TrashTerms> terms;
  if (!by_handle) {
    CO_ASSIGN_OR_RETURN(terms, co_await ascend(directory, Parents::cached, timeout));
  }
  if (!terms || terms->directory.names != path.names) {
    CO_ASSIGN_OR_RETURN(terms, co_await ascend(directory, Parents::current, timeout));
  }
  if (!terms) co_return terms;
  const std::vector<std::string>& names = terms->directory.names;
  // The S3 gateway removes the parts of an upload when it has joined them.
  if (std::ranges::find(names, kUploadsDirectory) != names.end()) terms.reset();
  co_return terms;
}

Task<Result<std::uint32_t>> TrashPolicies::kept_in(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<TrashTerms> terms, co_await ascend(directory, Parents::current, timeout));
  if (!terms) co_return Error(Code::not_found, "the directory has been removed");
  co_return terms->kept_s;
}

}  // namespace vnetfs::node
